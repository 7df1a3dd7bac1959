# SPDX-License-Identifier: Apache-2.0
"""Tests batches and transactions with temporary handles, reused buffers and failures."""
import contextlib
from concurrent.futures import ThreadPoolExecutor

import pytest

import firn
from misuse_test import run

pytestmark = pytest.mark.filterwarnings("error::RuntimeWarning")
each_kind = pytest.mark.parametrize("kind", ["batch", "transaction"])
OVERSIZED_KEY = "k" * 70_000


@pytest.fixture(name="database")
def open_in_memory():
    with firn.open("db", in_memory=True) as database:
        yield database


@each_kind
def test_writes_go_to_the_keyspaces_of_temporary_handles(kind, database):
    with getattr(database, kind)() as whole:
        for name in "abcabc":
            whole.keyspace(database.keyspace(name)).append("k", name)
    assert [database.keyspace(name).get("k") for name in "abc"] == [b"aa", b"bb", b"cc"]


@pytest.mark.parametrize("kind", ["batch", "transaction", "bulk_load"])
def test_writes_copy_a_reused_buffer(kind, database):
    buffer = bytearray(1)
    with getattr(database, kind)() as whole:
        for buffer[0] in b"ab":
            whole[buffer] = memoryview(buffer)
    assert database == {b"a": b"a", b"b": b"b"}


@pytest.mark.parametrize("blocks", ["contextlib.nullcontext()", "batch", "batch, batch.keyspace(counts)"])
def test_a_retried_commit_writes_the_batch_once(blocks, tmp_path):
    run(f"""
        import contextlib, resource
        from waiting import until
        small = firn.open(sys.argv[1] + "-small", memtable_bytes=1 << 16)
        counts, batch = small.keyspace("counts"), small.batch()
        def commits():
            try:
                with {blocks}:
                    return batch.commit() is None
            except firn.NoSpace:
                return False
        limits = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (0, limits[1]))
        for count in range(1, 1000):
            batch.keyspace(counts).add("n", 1)
            batch[str(count)] = "v" * 50_000
            if not commits():
                break
        resource.setrlimit(resource.RLIMIT_NOFILE, limits)
        assert len(batch) == 2
        until(commits, "a commit")
        batch.commit()
        assert int(counts["n"]) == len(small) == count
    """, tmp_path / "a.db")


@each_kind
def test_a_commit_that_cannot_succeed_raises_each_time(kind, database):
    whole = getattr(database, kind)()
    whole["a"] = whole[OVERSIZED_KEY] = "1"
    for _ in range(3):
        with pytest.raises(firn.DatabaseError):
            whole.commit()
    assert not database


def test_a_batch_goes_on_after_a_failed_commit_only_once_it_is_discarded(database):
    def fail(batch):
        batch.add("n", 1)
        batch[OVERSIZED_KEY] = ""
        with pytest.raises(firn.InvalidArgument):
            batch.commit()

    with database.batch() as batch:
        fail(batch)
        with pytest.raises(firn.InvalidArgument, match="failed commit"):
            batch.add("n", 1)
        batch.discard()
        batch.add("n", 1)
    with pytest.raises(firn.InvalidArgument, match="failed commit"), batch:
        fail(batch)
    assert len(batch) == 2
    assert database == {b"n": b"1"}


@pytest.mark.parametrize("kind", ["batch", "transaction", "transact"])
def test_only_the_outer_block_commits(kind, database):
    accounts = database.keyspace("accounts")

    def transfer(payee):
        def body(whole):
            for key in "alice", payee:
                with whole.keyspace(accounts) as view:
                    view.add(key, 1)
                assert not accounts

        if kind == "transact":
            database.transact(body)
        else:
            with getattr(database, kind)() as whole:
                body(whole)

    with pytest.raises(TypeError):
        transfer(None)
    assert not accounts
    transfer("bob")
    assert accounts == {b"alice": b"1", b"bob": b"1"}


@each_kind
def test_the_block_of_a_view_commits_if_it_is_the_outermost(kind, database):
    users = database.keyspace("users")
    with getattr(database, kind)().keyspace(users) as outer:
        with outer.keyspace(database) as inner:
            outer["a"] = inner["b"] = "1"
        assert not database
    assert (list(users), list(database)) == ([b"a"], [b"b"])


@pytest.mark.parametrize("kind", ["batch", "transaction", "bulk_load"])
def test_a_second_block_of_the_same_object_is_an_inner_one(kind, database):
    with pytest.raises(LookupError), getattr(database, kind)() as whole:
        with whole:
            whole["a"] = "1"
        raise LookupError
    assert not database


def test_a_batch_skips_inner_blocks_that_fail_or_discard(database):
    users = database.keyspace("users")
    with database.batch() as batch:
        for key in "ab":
            with batch.keyspace(users) as view:
                view[key] = "1"
            with pytest.raises(TypeError), view:
                view["failed"] = view[None] = "1"
            with view:
                view["discarded"] = "1"
                view.discard()
        assert len(batch) == 2
    assert list(users) == [b"a", b"b"] and not database


def swallow_an_inner_failure(whole, keyspace):
    whole["debit"] = "1"
    with pytest.raises(TypeError), whole.keyspace(keyspace) as view:
        view["note"] = view[None] = "1"


def test_a_batch_undoes_only_the_inner_block(database):
    users = database.keyspace("users")
    with database.batch() as batch:
        swallow_an_inner_failure(batch, users)
        with batch.keyspace(users) as view:
            view["discarded"] = "1"
            view.discard()
            view["kept"] = "1"
        batch["credit"] = "1"
    assert (list(database), list(users)) == ([b"credit", b"debit"], [b"kept"])


def test_a_transaction_raises_at_its_end_after_an_inner_failure(database):
    with pytest.raises(firn.Closed, match="nothing was written"), database.transaction() as transaction:
        swallow_an_inner_failure(transaction, database)
    with pytest.raises(firn.Closed, match="nothing was written"):
        database.transact(lambda transaction: swallow_an_inner_failure(transaction, database))
    with database.transaction() as transaction:
        swallow_an_inner_failure(transaction, database)
        transaction.discard()
    assert not database


def test_a_batch_undoes_no_write_of_another_thread(database):
    with pytest.raises(firn.Closed, match="nothing was written"), database.batch() as batch:
        with pytest.raises(LookupError), batch.keyspace(database), ThreadPoolExecutor() as pool:
            pool.submit(batch.put, "debit", "1").result()
            raise LookupError
        batch["credit"] = "1"
        with pytest.raises(firn.Closed, match="nothing was written"):
            batch.commit()
    with batch:
        batch["later"] = "1"
    assert list(database) == [b"later"]


def paused_in(block):
    """Returns a generator that has yielded inside `block`."""
    def generate():
        with contextlib.suppress(LookupError), contextlib.ExitStack() as stack:
            stack.enter_context(block)["a"] = "generator"
            yield

    generator = generate()
    next(generator)
    return generator


def inner_block(whole, database):
    return whole if isinstance(whole, firn.BulkLoad) else whole.keyspace(database)


@pytest.mark.parametrize("kind", ["batch", "transaction", "bulk_load"])
@pytest.mark.parametrize("end", [lambda generator: generator.close(), lambda generator: generator.throw(LookupError),
                                 lambda generator: None], ids=["closed", "failed", "still paused"])
def test_a_generator_loses_no_write_of_its_consumer(end, kind, database):
    with pytest.raises(firn.Closed, match="nothing was written"), getattr(database, kind)() as whole:
        generator = paused_in(inner_block(whole, database))
        whole["b"] = "consumer"
        with contextlib.suppress(StopIteration):
            end(generator)
    generator.close()
    assert not database


def test_transact_raises_while_a_generator_is_inside_a_block(database):
    kept = []
    with pytest.raises(firn.Closed, match="outlasted"):
        database.transact(lambda transaction: kept.append(paused_in(transaction)))
    assert not database


@pytest.mark.parametrize("kind", ["batch", "transaction", "bulk_load"])
def test_a_generator_that_finishes_commits_with_its_consumer(kind, database):
    with getattr(database, kind)() as whole, ThreadPoolExecutor() as pool:
        generator = paused_in(inner_block(whole, database))
        whole["b"] = "consumer"
        pool.submit(list, generator).result()
    assert list(database) == [b"a", b"b"]


def test_a_closed_generator_undoes_only_its_own_writes(database):
    with database.batch() as batch:
        batch["before"] = "1"
        paused_in(batch).close()
        batch["after"] = "1"
    assert list(database) == [b"after", b"before"]


def test_a_commit_raises_after_a_closed_generator_has_emptied_the_batch(database):
    batch = database.batch()
    generator = paused_in(batch.keyspace(database))
    batch["b"] = "consumer"
    generator.close()
    with pytest.raises(firn.Closed, match="generator was closed"):
        batch.commit()
    batch.discard()
    with batch:
        batch["later"] = "1"
    assert list(database) == [b"later"]


def test_a_failed_inner_block_takes_the_blocks_within_it_along(database):
    with database.batch() as batch:
        with batch.keyspace(database):
            with batch.keyspace(database) as innermost:
                innermost["kept"] = "1"
            with pytest.raises(TypeError), innermost:
                innermost["skipped"] = innermost[None] = "1"
        with pytest.raises(TypeError), batch.keyspace(database) as view:
            view["half"] = "1"
            with innermost:
                innermost["log"] = "1"
            assert len(batch) == 3
            view[None] = "1"
    assert list(database) == [b"kept"]


def test_only_the_outer_block_closes_a_snapshot(database):
    with database.snapshot().keyspace(database) as outer:
        with outer.keyspace(database.keyspace("users")) as inner:
            assert not inner
        assert not outer
    with pytest.raises(firn.Closed):
        inner.get("a")


async def pay_in_a_coroutine(transaction):
    transaction["paid"] = "1"


def pay_in_a_generator(transaction):
    yield transaction.put("paid", "1")


async def pay_in_an_async_generator(transaction):
    yield transaction.put("paid", "1")


class AwaitablePayment:
    def __init__(self, transaction):
        self._transaction = transaction

    def __await__(self):
        return pay_in_a_generator(self._transaction)


@pytest.mark.parametrize("pay", [pay_in_a_coroutine, pay_in_a_generator, pay_in_an_async_generator,
                                 AwaitablePayment])
def test_transact_refuses_a_body_that_has_not_run(pay, database):
    def begin_and_delegate(transaction):
        transaction["begun"] = "1"
        return pay(transaction.keyspace(database))

    for body in pay, begin_and_delegate:
        with pytest.raises(TypeError, match="nothing was written"):
            database.transact(body)
    assert not database


def test_a_body_may_return_work_that_does_not_have_the_transaction(database):
    def body(transaction):
        garbage = [transaction]
        garbage.append(garbage)
        transaction["ordered"] = "1"
        return pay_in_a_generator(database)

    list(database.transact(body))
    assert list(database) == [b"ordered", b"paid"]


def test_transact_refuses_an_iterator_that_has_done_none_of_its_writes(database):
    for body in (lambda t: (t.put(key, "1") for key in "ab"), lambda t: map(t.put, "ab", "12")):
        with pytest.raises(firn.Closed, match="nothing was written"):
            database.transact(body)


def test_transact_refuses_work_that_could_still_reach_the_transaction(database):
    kept = []

    def body(transaction):
        kept.append(transaction)
        transaction["ordered"] = "1"
        return pay_in_a_generator(database)

    with pytest.raises(TypeError, match="nothing was written"):
        database.transact(body)
    assert not database
