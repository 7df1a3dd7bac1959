# SPDX-License-Identifier: Apache-2.0
"""Python's recipes, on a directory and on a server."""
import asyncio
import concurrent.futures
import json
import os
import random
import re
import shlex
import threading

import pytest

import firn
from cluster import running_cluster
from fenced_lock import Holder, Lock, LockLost, holder_key, read_holder, token_key
from leader_election import lead, leaders
from pages import Shell, sections
from programs import save_files
from rate_limiter import allow, allow_async
from secondary_index import Product, delete_product, find_products, put_product
from waiting import SECONDS_MAX, until

HOUR = 3600  # No test outlasts this lifetime, so only a change can wake a waiter.


@pytest.fixture(name="location", params=["directory", "server"])
def _location(request, tmp_path):
    if request.param == "directory":
        yield tmp_path / "recipes.db"
    else:
        with running_cluster(1) as cluster:
            yield cluster.url


@pytest.fixture(name="db")
def _db(location):
    with firn.open(location, change_retention=HOUR) as db:
        yield db


@pytest.fixture(name="pool")
def _pool(db):
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        yield pool
        db.close()  # Ends the waits of a failed test.


class Watched:
    """A database that counts the watches that have started."""

    def __init__(self, db):
        self._db, self.watches = db, 0

    def __getattr__(self, name):
        self.watches += name == "changes_since"
        return getattr(self._db, name)


def leave_dead_holder(db, name, lifetime_ms):
    db[token_key(name)] = "7"
    db.put(holder_key(name), json.dumps(Holder("dead", 7, lifetime_ms, "x")._asdict()),
           expire_after=lifetime_ms / 1000)


def test_holders_exclude_each_other_and_their_tokens_grow(db, pool):
    def hold(owner):
        with Lock(db, "a", str(owner), HOUR) as lock:
            db["tokens"] = db.get("tokens", b"") + b"%d " % lock.token  # Only the lock protects this.

    list(pool.map(hold, range(40), timeout=SECONDS_MAX))
    tokens = [int(token) for token in db["tokens"].split()]
    assert len(tokens) == 40 and tokens == sorted(set(tokens))


def test_a_holder_renews_and_its_waiter_keeps_one_watch(db, pool):
    with db.snapshot() as snapshot:
        sequence = snapshot.sequence
    with db.changes_since(sequence, prefix=holder_key("a"), wait=SECONDS_MAX) as changes:
        with Lock(db, "a", "first", 3) as first:
            second = pool.submit(Lock, watched := Watched(db), "a", "second", HOUR)
            assert len({next(changes).value for _ in range(5)}) == 1  # More than one lifetime.
            assert not first.lost.is_set() and not second.done() and watched.watches == 1
    assert second.result(SECONDS_MAX).token > first.token


def test_a_waiter_follows_a_dead_holder(db, pool):
    leave_dead_holder(db, "a", 300)
    assert pool.submit(Lock, db, "a", "next").result(SECONDS_MAX).token == 8


def test_a_waiter_says_that_changes_are_not_kept_and_gets_the_lock(location, caplog):
    with concurrent.futures.ThreadPoolExecutor() as pool, firn.open(location) as db:
        with Lock(db, "a", "first", HOUR):
            second = pool.submit(Lock, db, "a", "second")
            until(lambda: "changes" in caplog.text, "a warning")
        assert second.result(SECONDS_MAX).token > 1


def test_a_former_holder_learns_of_its_loss_and_changes_nothing(db):
    first = Lock(db, "a", "first", 3)
    with pytest.raises(firn.Conflict), db.transaction() as paused:
        first.check(paused)
        paused["guarded"] = "first"
        db.delete(holder_key("a"))  # Stands for its expiry.
        second = Lock(db, "a", "second", HOUR)
    with pytest.raises(LockLost):
        db.transact(first.check)
    assert first.lost.wait(SECONDS_MAX)
    first.release()
    assert read_holder(db, "a").owner == "second" and "guarded" not in db
    db.transact(second.check)
    second.release()
    with pytest.raises(LockLost):
        db.transact(second.check)


def test_the_release_of_an_expired_lock_ends_its_token(db):
    with Lock(db, "name", "owner", lifetime=3600) as lock:
        del db[holder_key("name")]
    with pytest.raises(LockLost):
        db.transact(lock.check)


def test_tokens_outlast_the_lifetime_of_their_keyspace(db):
    locks = db.keyspace("locks", expire_after=0.05)
    with Lock(locks, "a", "first", HOUR) as first:
        pass
    locks["marker"] = ""
    until(lambda: "marker" not in locks, "the keyspace's lifetime")
    with Lock(locks, "a", "second", HOUR) as second:
        assert second.token > first.token


def test_a_leader_runs_again_after_a_lost_term_and_resigns_when_its_work_is_done(db, pool):
    def work(term):
        (term.lost if term.token == 1 else is_done).wait(SECONDS_MAX)

    is_done, observer = threading.Event(), leaders(db, "a")
    assert next(observer) is None
    candidate = pool.submit(lead, db, "a", "ann", work, 3)
    assert next(observer)[:2] == ("ann", 1)
    db.delete(holder_key("a"))
    assert next(filter(None, observer))[:2] == ("ann", 3)  # The release has used up token 2.
    is_done.set()
    candidate.result(SECONDS_MAX)
    assert read_holder(db, "a") is None and next(observer) is None


def test_a_limiter_admits_exactly_its_limit(db, pool):
    assert sum(pool.map(lambda _: allow(db, "ann", 25, HOUR), range(80))) == 25
    assert allow(db, "bob", 1, HOUR) and not allow(db, "eve", 0, HOUR)


def test_a_limiter_works_under_asyncio(location):
    async def ask():
        async with firn.aio.open(location) as db:
            return await asyncio.gather(*(allow_async(db, "ann", 25, HOUR) for _ in range(80)))

    assert sum(asyncio.run(ask())) == 25


def test_a_window_ends_however_many_requests_arrive(db):
    until(lambda: not allow(db, "ann", 2, 0.2), "a refusal")
    for _ in range(3):
        until(lambda: allow(db, "ann", 2, 0.2), "the next window")
    assert allow(db, "bob", 2, HOUR) and allow(db, "bob", 2, 9 * HOUR)
    assert allow(db, "eve", 2, 2 * HOUR)
    scan = db.scan(firn.tuple_key("rate", "bob"))
    bob, eve = (scan.expires for _ in scan)
    assert bob < eve


def test_the_index_matches_the_products_during_concurrent_writes(db, pool):
    def write(seed):
        draw = random.Random(seed)
        product = Product(f"p{draw.randrange(6)}", draw.choice(["tea", "teas"]), draw.randint(-300, 300))
        db.transact(lambda transaction: put_product(transaction, product) if seed % 4 else
                    delete_product(transaction, product.id))
        with db.snapshot() as snapshot:
            stored = [Product(**json.loads(value))
                      for _, value in snapshot.scan(*firn.tuple_range("product"))]
            assert len(snapshot) == 2 * len(stored)
            assert find_products(snapshot, "tea", -200, 260) == sorted(
                (each for each in stored if each.category == "tea" and -200 <= each.price < 260),
                key=lambda each: (each.price, each.id))

    list(pool.map(write, range(300)))


def test_wrong_arguments_write_nothing(db):
    with pytest.raises(TypeError):
        db.transact(lambda transaction: put_product(transaction, Product("p", "tea", 4.5)))
    with pytest.raises(ValueError, match="millisecond"):
        Lock(db, "a", "ann", 0)
    with pytest.raises(ValueError, match="millisecond"):
        allow(db, "ann", 1, 0)
    assert not db


@pytest.mark.parametrize("on_server", [False, True])
def test_the_page_prints_what_its_comments_say(tmp_path, on_server):
    choice, *programs = sections("data/recipes.md").values()
    save_files("data/recipes.md", tmp_path)
    with Shell(tmp_path) as shell:
        shell.run(f"export PYTHONDONTWRITEBYTECODE=1 PYTHONPATH={shlex.quote(os.environ['PYTHONPATH'])}")
        if on_server:
            shell.run("firn serve --data node --ready-file ready &>node.log &")
            shell.await_success("[ -e ready ]")
        shell.run(choice.split("# or: ")[on_server])
        assert len(programs) == 4
        for commands in programs:
            assert shell.run(commands).splitlines() == re.findall(r"    # (.*)", commands)
