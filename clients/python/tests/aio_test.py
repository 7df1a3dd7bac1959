# SPDX-License-Identifier: Apache-2.0
"""Tests firn.aio with the same calls in a directory and on a cluster."""
import asyncio
import contextlib
import copy
import ctypes
import decimal
import gc
import inspect
import math
import pickle
import re
import time
import warnings
import weakref

import pytest
import pytest_asyncio

import firn
from remote_test import Node, url_of
from waiting import until, until_async

pytestmark = pytest.mark.filterwarnings("error::RuntimeWarning")


@pytest.fixture(name="node", scope="module")
def _node():
    with Node(tick="10ms") as node:
        yield node


@pytest.fixture(name="location", params=["directory", "cluster"])
def _location(request, tmp_path):
    """On a cluster, each test has its own keyspace."""
    if request.param == "directory":
        return tmp_path / "a.db"
    return url_of(request.getfixturevalue("node")).replace("?", f"/{tmp_path.name}?")


@pytest_asyncio.fixture(name="database")
async def _database(location):
    async with firn.aio.open(location, change_retention=3600) as database:
        yield database


async def listed(feed):
    return [each async for each in feed]


async def cancel(task):
    task.cancel()
    with contextlib.suppress(asyncio.CancelledError):
        await task


async def increment(transaction):
    transaction["n"] = str(int(await transaction.get("n", b"0")) + 1)


@pytest.mark.parametrize("name, missing, added", [
    ("Database", {"bulk_load", "catch_up", "reader_status"}, {"contains", "count"}),
    ("Snapshot", set(), {"contains", "count"}), ("Transaction", set(), {"contains", "count"}),
    ("Batch", set(), set()), ("Scan", set(), set()), ("ChangeStream", {"close"}, {"aclose"})])
def test_has_the_methods_of_the_blocking_classes(name, missing, added):
    def public(kind):
        return {each for each in dir(kind) if not each.startswith("_")}
    assert public(getattr(firn.aio, name)) == public(getattr(firn, name)) - missing | added


async def test_reads_and_writes(database):
    await database.put("a", b"1", durability="disk")
    await database.update({b"b": "2"}, c=memoryview(b"3"))
    await database.add("a", 41)
    await database.append("b", bytes="!")
    assert await database.multi_get(iter(["a", b"b", bytearray(b"c"), "d"])) == [b"42", b"2!", b"3", None]
    assert [await database.get("d"), await database.get("d", 7), await database.get("c", 7)] == [None, 7, b"3"]
    assert [await database.contains("a"), await database.contains("d")] == [True, False]
    assert [await database.count(), await database.count("b"), await database.count(prefix="c")] == [3, 2, 1]
    assert [await database.setdefault("a", "0"), await database.setdefault("d", "4")] == [b"42", b"4"]
    assert [await database.pop("d"), await database.pop("d", None)] == [b"4", None]
    with pytest.raises(KeyError, match="b'd'"):
        await database.pop("d")
    assert await database.popitem() == (b"a", b"42")
    await database.delete("b")
    await database.update([("d", ""), ("e", "5")])
    await database.delete_range("e", None)
    assert await listed(database.items()) == [(b"c", b"3"), (b"d", b"")]
    assert await database.get("d", 7) == b""
    assert (await database.estimate()).keys() == {"bytes", "entries"}
    await database.sync()
    await database.clear()
    with pytest.raises(KeyError, match="empty"):
        await database.popitem()


async def test_scans_a_range_of_many_fetches(database):
    entries = [(b"k%05d" % number, b"%d" % number) for number in range(5_000)]
    await database.update(entries)
    assert await listed(database.scan()) == entries
    assert await listed(database.scan("k00010", "k04000", reverse=True)) == entries[3999:9:-1]
    assert await listed(database.keys(prefix="k0001")) == [key for key, _ in entries[10:20]]
    assert await listed(database.values("k04998")) == [b"4998", b"4999"]
    scan = aiter(database)
    assert await anext(scan) == b"k00000"
    await database.clear()
    shares = await asyncio.gather(*(listed(scan) for _ in range(3)))
    assert sorted(sum(shares, [])) == [key for key, _ in entries[1:]]


async def test_every_kind_of_write_can_expire(database):
    async def body(transaction):
        transaction.put("c", "1", expire_after=3600)
        transaction.put("d", "1")

    await database.put("a", "1", expire_after=3600)
    async with database.batch() as batch:
        batch.add("b", 1, expire_after=3600)
    await database.transact(body)
    scan = database.keys()
    assert [scan.expires and scan.expires > time.time() async for _ in scan] == [True, True, True, None]


@pytest.fixture(name="whole")
def _whole(location):
    """The location without a keyspace, so that a test can create one."""
    return location if not isinstance(location, str) else re.sub(r"/[^/?]+\?", "?", location)


async def test_a_key_can_be_permanent_in_a_keyspace_with_a_lifetime(whole):
    async def body(transaction):
        transaction.put("e", "1", expire_after=math.inf)
        transaction.add("f", 1, expire_after=math.inf)
        transaction["usual 2"] = "1"

    async with firn.aio.open(whole) as database:
        tokens = await database.keyspace("tokens", expire_after=3600)
        await tokens.put("a", "1", expire_after=math.inf)
        await tokens.increment("b", expire_after=math.inf)
        await tokens.increment("b")
        async with tokens.batch() as batch:
            batch.put("c", "1", expire_after=math.inf)
            batch.append("d", "1", expire_after=math.inf)
            batch["usual 1"] = "1"
        await tokens.transact(body)
        scan = tokens.keys()
        assert [scan.expires is None async for _ in scan] == 6 * [True] + 2 * [False]


async def test_an_increment_returns_its_sum(database):
    assert sorted(await asyncio.gather(*(database.increment("n") for _ in range(100)))) == list(range(1, 101))
    assert await database.increment("n", -58) == 42


async def test_a_refused_add_changes_nothing_and_fails_alone(database):
    async def body(transaction):
        transaction["lost"] = "1"
        transaction.add("price", 1)

    await database.update(price="9.90", most=str(2**63 - 1))
    *refusals, total = await asyncio.gather(
        database.add("price", 1), database.increment("price"), database.increment("most"),
        database.transact(body), database.increment("n"), return_exceptions=True)
    assert [type(each) for each in refusals] == 4 * [firn.InvalidArgument] and total == 1
    with pytest.raises(TypeError):
        await database.increment("n", decimal.Decimal("1.5"))
    assert await listed(database.scan()) == [(b"most", b"%d" % (2**63 - 1)), (b"n", b"1"), (b"price", b"9.90")]


@pytest.mark.parametrize("write", [lambda d: d.put("a", "1"), lambda d: d.increment("n")], ids=["put", "increment"])
@pytest.mark.parametrize("count", [1, 64])
async def test_writes_that_start_together_take_one_sync_by_default(tmp_path, write, count):
    async with firn.aio.open(tmp_path, sync_interval=0) as database:
        for _ in range(3):
            before = (await database.statistics())["wal_syncs"]
            await asyncio.gather(*(write(database) for _ in range(count)))
            assert (await database.statistics())["wal_syncs"] == before + 1


async def test_cancelled_steps_lose_no_entry_and_no_change(database):
    keys = [b"%05d" % number for number in range(1_500)]
    async with database.snapshot() as before:
        await database.update((key, "v" * 2_000) for key in keys)
        feeds = {database.keys(): bytes, database.changes_since(before.sequence): lambda change: change.key}
    for feed, key_of in feeds.items():
        found = []

        async def read(feed=feed, found=found):
            async for each in feed:
                found.append(each)

        for turns in range(1, 40):
            task = asyncio.create_task(read())
            for _ in range(turns):
                await asyncio.sleep(0)
            await cancel(task)
        await read()
        assert list(map(key_of, found)) == keys


async def test_a_snapshot_and_its_changes(database, request):
    other = await database.keyspace(request.node.name)
    await database.put("a", "1")
    await other.update(database)
    async with database.snapshot() as snapshot:
        await asyncio.gather(database.put("a", "2"), other.put("b", "2"))
        async with snapshot.keyspace(other) as view:
            assert await listed(view.scan()) == [(b"a", b"1")]
        assert [await snapshot.get("a"), await snapshot.count()] == [b"1", 1]
        changes = database.changes_since(snapshot.sequence)
    with pytest.raises(firn.Closed, match="snapshot was closed"):
        await snapshot.get("a")
    assert ("put", b"a", b"2") in [(each.kind, each.key, each.value) async for each in changes]
    await database.delete("a")
    assert [(each.kind, each.key) async for each in changes] == [("delete", b"a")]


async def test_keyspaces(database, request):
    name = request.node.name
    async with await database.keyspace(name, expire_after=3600) as users:
        await users.put("a", "1")
        scan = users.scan()
        assert await anext(scan) and scan.expires and await database.get("a") is None
    with pytest.raises(firn.Closed):
        await users.get("a")
    await users.close()
    assert repr(users).startswith("<firn.aio.Database") and repr(users).endswith(f"{name}', closed>")
    users = await database.keyspace(name)
    assert name in await database.keyspaces()
    await database.drop_keyspace(name)
    scan = users.scan()
    for call in (users.get("a"), anext(scan), anext(scan)):
        with pytest.raises(firn.NotFound):
            await call


async def test_a_batch_is_atomic_and_keeps_the_writes_of_a_failed_commit(database, request):
    other = await database.keyspace(request.node.name)
    async with database.batch() as batch:
        batch["a"] = "1"
        async with batch.keyspace(other) as view:
            view.append("b", "2")
        assert len(batch) == 2 and await other.count() == 0
    assert [await database.get("a"), await other.get("b")] == [b"1", b"2"]
    with pytest.raises(LookupError):
        async with batch:
            del batch["a"]
            raise LookupError
    batch.put("k" * 100_000, "too long a key")
    with pytest.raises(firn.InvalidArgument):
        await batch.commit()
    assert len(batch) == 1
    with pytest.raises(firn.InvalidArgument, match="failed commit"):
        batch.put("c", "3")
    batch.discard()
    batch.put("c", "3")
    await batch.commit(durability="disk")
    assert await listed(database) == [b"a", b"c"]


async def test_an_explicit_transaction(database):
    await database.update(a="1", b="2")
    async with database.transaction() as transaction:
        transaction.add("a", 1)
        del transaction["b"]
        transaction.append("c", "3")
        assert await listed(transaction.scan()) == [(b"a", b"2"), (b"c", b"3")]
        assert [await transaction.contains("b"), await transaction.count(), await database.get("a")] == [False, 2, b"1"]
    with pytest.raises(firn.Closed, match="has ended"):
        transaction.put("a", "late")
    transaction = await database.transaction()
    transaction["c"] = await transaction.get("a")
    await database.put("a", "changed")
    with pytest.raises(firn.Conflict):
        await transaction.commit()
    assert await listed(database.values()) == [b"changed", b"3"]


async def test_a_caught_exception_of_an_inner_block_commits_no_half(database):
    async def transfer(whole):
        whole["debit"] = "1"
        with contextlib.suppress(LookupError):
            async with whole.keyspace(database) as view:
                view["note"] = "1"
                raise LookupError

    with pytest.raises(firn.Closed, match="nothing was written"):
        async with database.transaction() as transaction:
            await transfer(transaction)
    with pytest.raises(firn.Closed, match="nothing was written"):
        await database.transact(transfer)
    assert await listed(database) == []
    async with database.batch() as batch:
        await transfer(batch)
        batch["credit"] = "1"
    assert await listed(database) == [b"credit", b"debit"]


@pytest.mark.parametrize("kind", ["batch", "transaction"])
async def test_tasks_with_interleaved_blocks_commit_all_or_nothing(database, kind):
    async def fill(whole, name, value, turns):
        async with whole.keyspace(database) as view:
            for turn in range(turns):
                view[f"{name}{turn}"] = "1"
                await asyncio.sleep(0)
            view[name] = value

    for failing_turns, waits in (1, True), (3, True), (1, False):
        with pytest.raises(firn.Closed if waits else TypeError):
            async with getattr(database, kind)() as whole:
                tasks = [asyncio.create_task(fill(whole, *each)) for each in (("a", None, failing_turns), ("b", "1", 2))]
                await asyncio.gather(*tasks, return_exceptions=waits)
        await asyncio.gather(*tasks, return_exceptions=True)
        assert await listed(database) == []
    with pytest.raises(firn.Closed, match="outlasted"):
        async with getattr(database, kind)() as whole:
            late = asyncio.create_task(fill(whole, "late", "1", 2))
            await asyncio.sleep(0)
    with pytest.raises(firn.Closed):
        await late
    async with getattr(database, kind)() as whole:
        await asyncio.gather(fill(whole, "a", "1", 1), fill(whole, "b", "1", 2))
    assert await listed(database) == [b"a", b"a0", b"b", b"b0", b"b1"]


@pytest.mark.parametrize("kind", ["batch", "transaction"])
async def test_a_paused_generator_or_coroutine_loses_no_write_of_its_consumer(database, kind):
    async def generate(whole):
        async with whole.keyspace(database) as view:
            view["a"] = "generator"
            yield

    async def pause(whole):
        async with whole:
            await asyncio.Event().wait()

    for closes in True, False:
        with pytest.raises(firn.Closed, match="nothing was written"):
            async with getattr(database, kind)() as whole:
                await anext(generator := generate(whole))
                whole["b"] = "consumer"
                if closes:
                    await generator.aclose()
        await generator.aclose()
    with pytest.raises(firn.Closed, match="nothing was written"):
        async with getattr(database, kind)() as whole:
            task = asyncio.create_task(pause(whole), context=asyncio.current_task().get_context())
            await asyncio.sleep(0)
            whole["b"] = "consumer"
            task.cancel()
            await asyncio.wait([task])
    assert await listed(database) == []
    async with getattr(database, kind)() as whole:
        async for _ in generate(whole):
            whole["b"] = "consumer"
    assert await listed(database) == [b"a", b"b"]


async def test_a_batch_undoes_the_awaited_writes_of_an_inner_block(database):
    async def fail(view):
        view["failed"] = "1"
        raise LookupError

    async with database.batch() as batch:
        batch["kept"] = "1"
        with contextlib.suppress(LookupError):
            async with batch.keyspace(database) as view:
                await fail(view)
    assert await listed(database) == [b"kept"]


async def test_transact_refuses_work_that_has_captured_the_transaction(database):
    async def body(transaction):
        async def rest():
            transaction["credit"] = "1"

        transaction["debit"] = "1"
        return rest()

    with pytest.raises(TypeError, match="nothing was written"):
        await database.transact(body)
    assert await listed(database) == []


async def test_no_write_changes_its_operand_or_has_no_lifetime(database):
    with pytest.raises(TypeError):
        await database.add("a", decimal.Decimal("1.5"))
    with pytest.raises(TypeError, match="single number"):
        await database.put("a", ctypes.c_int64(1))
    with pytest.raises(firn.InvalidArgument, match="above 0"):
        await database.put("a", "1", expire_after=0)
    async with database.transaction() as transaction:
        with pytest.raises(firn.InvalidArgument, match="above 0"):
            transaction.put("a", "1", expire_after=0)


async def test_concurrent_transfers_keep_their_sum(database):
    accounts = ["a", "b", "c", "d"]
    await database.update(dict.fromkeys(accounts, "100"))

    async def transfer(number):
        payer, payee = accounts[number % 4], accounts[(number + 1 + number % 3) % 4]

        async def body(transaction):
            balances = await asyncio.gather(transaction.get(payer), transaction.get(payee))
            transaction[payer] = str(int(balances[0]) - number)
            transaction[payee] = str(int(balances[1]) + number)
            transaction.add("transfers", 1)
            return number
        assert await database.transact(body) == number
        assert sum(map(int, await database.multi_get(accounts))) == 400

    async with asyncio.TaskGroup() as tasks:
        for number in range(300):
            tasks.create_task(transfer(number))
    assert await database.get("transfers") == b"300"


async def test_only_one_task_pops_a_key_or_sets_its_default(database):
    values = await asyncio.gather(*(database.setdefault("key", str(number)) for number in range(50)))
    assert len(set(values)) == 1
    popped = await asyncio.gather(*(database.pop("key", None) for _ in range(50)))
    assert [value for value in popped if value] == values[:1]


async def test_a_body_that_does_not_finish_writes_nothing(database):
    async def raising(transaction):
        await increment(transaction)
        raise LookupError

    async def discarding(transaction):
        await increment(transaction)
        transaction.discard()

    async def yielding(transaction):
        yield await increment(transaction)

    async def forgetting(transaction):
        transaction["n"] = "1"
        return increment(transaction)

    with pytest.raises(LookupError):
        await database.transact(raising)
    await database.transact(discarding)
    for body, advice in ((lambda t: t.put("n", "1"), "async def"), (yielding, "yield"), (forgetting, "await that")):
        with pytest.raises(TypeError, match=f"nothing was written.*{advice}"):
            await database.transact(body)
    assert await database.count() == 0
    await database.transact(lambda transaction: increment(transaction))
    await database.transact(lambda transaction: (transaction.add("n", 1), transaction.commit())[1])
    assert await database.get("n") == b"2"


def holding(database, on_hold):
    """Returns a body that conflicts with its own writes to `n`, until it surely holds that key."""
    runs = []

    async def body(transaction):
        await increment(transaction)
        runs.append(None)
        await (database.put("n", "0") if len(runs) < 6 else on_hold())
    return body


async def test_a_write_that_waits_for_a_hold_stops_no_other(database):
    async def others_overtake():
        """On a busy machine, the hold may time out first."""
        is_holding, never = asyncio.Event(), asyncio.Event()
        holder = asyncio.create_task(database.transact(holding(database, lambda: is_holding.set() or never.wait())))
        await is_holding.wait()
        held = [asyncio.create_task(database.add("n", 1)) for _ in range(100)]
        await asyncio.gather(*(database.put(f"other {number}", "") for number in range(100)))
        have_overtaken = not any(task.done() for task in held)
        await cancel(holder)
        await asyncio.gather(*held)
        assert await database.get("n") == b"100"
        return have_overtaken

    await until_async(others_overtake, "writes that overtake the held ones")


async def test_a_body_and_its_tasks_do_not_wait_for_its_own_hold(database):
    """The transaction learns that it conflicts with itself only if its own writes pass the hold."""
    async def body(transaction):
        await increment(transaction)
        await asyncio.create_task(database.add("n", 1))

    with warnings.catch_warnings(), pytest.raises(firn.Conflict, match="must not change what it reads"):
        warnings.simplefilter("ignore")
        await database.transact(body)
    assert await database.get("n") == b"32"


async def test_a_read_after_a_cancelled_write_sees_its_final_outcome(database):
    seen = {}
    for turns in range(120):
        task = asyncio.create_task(database.put(str(turns), "1", durability="disk"))
        for _ in range(turns % 6):
            await asyncio.sleep(0)
        await cancel(task)
        seen[str(turns)] = await database.get(str(turns))
    await database.put("last", "1", durability="disk")
    assert await database.multi_get(seen) == list(seen.values())


async def test_close_waits_for_earlier_writes_and_releases_everything(location, monkeypatch):
    monkeypatch.setattr("firn.aio._driver.CLOSE_PATIENCE", 3600)
    database = await asyncio.create_task(firn.aio.open(location))
    await database.put("taken", "1")
    kept = [await database.snapshot(), await database.transaction(), database]
    scan = database.scan()
    writes = asyncio.gather(database.pop("taken"), *(database.add("n", 1) for _ in range(200)))
    await asyncio.gather(database.close(), database.close())
    assert (await writes)[0] == b"1"
    for call in (*(reader.get("n") for reader in kept), anext(scan), database.put("n", "0"),
                 database.transact(increment), database.snapshot(), database.flush()):
        with pytest.raises(firn.Closed):
            await call
    with firn.open(location) as blocking:
        assert dict(blocking) == {b"n": b"200"}


async def test_a_body_may_close_its_database(database):
    with pytest.raises(firn.Closed):
        await database.transact(holding(database, database.close))


async def test_an_open_follows_a_dropped_handle_or_a_cancelled_open(location):
    for turns in range(12):
        await (await firn.aio.open(location)).add("n", 1)
        task = asyncio.create_task(firn.aio.open(location))
        for _ in range(turns * turns):
            await asyncio.sleep(0)
        await cancel(task)
        del task
    async with firn.aio.open(location) as database:
        assert await database.get("n") == b"12"


def test_a_handle_that_is_dropped_as_its_event_loop_stops_releases_the_directory(tmp_path):
    async def use():
        await (await firn.aio.open(tmp_path)).add("n", 1)

    def is_released():
        with contextlib.suppress(firn.Busy):
            return firn.open(f"{tmp_path}/.").close() is None  # As for another process, nothing waits.

    with contextlib.closing(asyncio.new_event_loop()) as loop:
        for count in range(1, 10):
            loop.run_until_complete(use())
            with firn.open(tmp_path) as blocking:
                assert int(blocking["n"]) == count
        loop.run_until_complete(use())
        until(is_released, "the close ends without the event loop")


async def test_a_transactions_scan_sees_earlier_writes_and_ends_with_it(database):
    async with database.transaction() as transaction:
        transaction["a"] = ""
        keys, late = transaction.keys(), transaction.scan()
        transaction["b"] = ""
        assert await listed(keys) == [b"a"]
    with pytest.raises(firn.Closed, match="has ended"):
        await anext(late)


def test_successive_event_loops_share_a_handle(location):
    async def abandon_calls():
        calls = [asyncio.create_task(database.transact(increment)) for _ in range(10)]
        await calls[0]

    database = asyncio.run(firn.aio.open(location))
    asyncio.run(abandon_calls())
    asyncio.run(database.put("a", "1"))
    assert asyncio.run(database.get("a")) == b"1"
    asyncio.run(database.close())
    firn.open(location).close()


async def test_another_running_loop_is_refused(database):
    for call in (database.get("a"), database.transact(increment), database.close()):
        with pytest.raises(RuntimeError, match="another event loop"):
            await asyncio.to_thread(asyncio.run, call)
    assert await database.count() == 0


async def test_blocking_syntax_is_refused_with_advice(database, location):
    names = {"database": database, "firn": firn, "location": location, "pickle": pickle, "copy": copy}
    for statement, advice in {
            "database['a']": "get", "'a' in database": "contains", "len(database)": "count",
            "database['a'] = ''": "put", "del database['a']": "delete", "list(database)": "async for",
            "list(database.scan())": "async for", "with database: pass": "async with",
            "with database.batch(): pass": "async with", "with database.snapshot(): pass": "async with",
            "with firn.aio.open(location): pass": "async with", "pickle.dumps(database)": "pickled",
            "copy.copy(database)": "copied", "database.batch().keyspace('name')": "await database.keyspace"}.items():
        with pytest.raises(TypeError, match=advice):
            exec(statement, names)  # pylint: disable=exec-used
    assert database
    with firn.open("unused", in_memory=True) as blocking, pytest.raises(TypeError, match="firn.aio.open"):
        blocking.transact(increment)


async def test_a_forgotten_await_is_reported(database, location):
    for name, call in {"put": lambda: database.put("a", "1"), "transaction": database.transaction,
                       "open": lambda: firn.aio.open(location), "flush": database.flush}.items():
        with pytest.warns(RuntimeWarning, match=f"{name}' was never awaited"):
            call()
    assert inspect.iscoroutinefunction(database.get)


async def test_wrong_arguments_raise_what_they_raise_in_a_blocking_call(database):
    with firn.open("unused", in_memory=True) as blocking:
        for call in (lambda d: d.get(7), lambda d: d.put("a", None), lambda d: d.multi_get("ab"),
                     lambda d: d.add("a", 1.5), lambda d: d.put("a", "1", durability="tape"),
                     lambda d: d.put("a", "1", expire_after=1e30), lambda d: d.put("k" * 100_000, ""),
                     lambda d: d.update([("a", "b", "c")]), lambda d: d.keyspace(7), lambda d: d.keyspace(""),
                     lambda d: d.keyspace("a", compression="snappy"), lambda d: d.drop_keyspace("missing"),
                     lambda d: d.settle("no ID"), lambda d: d.delete_range("b", 7),
                     lambda d: d.transact(increment, durability="tape")):
            with pytest.raises(Exception) as expected:
                call(blocking)
            with pytest.raises(expected.type):
                await call(database)


async def test_open_has_the_options_and_errors_of_the_blocking_one(tmp_path):
    path = tmp_path / "a.db"
    with pytest.raises(TypeError, match="unknown option"):
        await firn.aio.open(path, speed=11)
    with pytest.raises(firn.NotFound):
        await firn.aio.open(path, create_if_missing=False)
    async with firn.aio.open(directory=path, archive=tmp_path / "archive") as database:
        with pytest.raises(firn.Busy, match="Only one process"):
            await firn.aio.open(path)
        await database.put("a", "1")
        await database.sync_archive()
        await database.flush()
        assert (await database.statistics())["flushes"] >= 1
        firn.restore(await database.backup(folder=tmp_path / "backups"), tmp_path / "restored.db")
    async with firn.aio.open(tmp_path / "restored.db", read_only=True) as database:
        assert await database.get("a") == b"1"
        with pytest.raises(firn.ReadOnly):
            await database.put("a", "2")


async def test_no_call_leaves_a_cycle_that_keeps_a_dropped_database_open(location):
    gc.disable()
    try:
        database = await firn.aio.open(location)
        await database.transact(increment)
        await listed(database.scan())
        with contextlib.suppress(firn.InvalidArgument):
            await database.put("k" * 100_000, "")
        await asyncio.sleep(0)  # The event loop forgets the future that has woken this task.
        dropped = weakref.ref(database)
        del database
        assert dropped() is None
        await (await firn.aio.open(location)).close()
    finally:
        gc.enable()
