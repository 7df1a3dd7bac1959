# SPDX-License-Identifier: Apache-2.0
"""Checked adds and their sums, and lifetimes that the cluster starts."""
import asyncio
import contextlib
import math
import pathlib
from collections.abc import Callable
from typing import Any

import pytest

import firn
import firn.aio
from database_client import HOUR_MS, Client, key, put, refused
from exchange_test import NOT_RUN, Outcomes, counted, exchange, ids_of, write
from scrape import expected_limit
from users import DENIED, Users
from waiting import SECONDS_MAX, until

INVALID_ADD = ("INVALID_ADD", "NEVER_APPLIED")
SUMS = {b" +100\n": 101, b"-007": -6, b"9.90": None, b"": None, b'{"visits":7}': None,
        b"%d" % (2**63 - 1): None, b"%d" % 2**63: None}


def add(name: bytes, delta: int = 1, return_sum: bool = True) -> dict[str, Any]:
    return {"keyspace": {}, "add": {"key": name, "delta": delta, "return_sum": return_sum}}


def url_of(db: Client, settings: str = "") -> str:
    return f"firn://{db.node.addresses['client']}?timeout={SECONDS_MAX}{settings}"


def sums_in(outcomes: Outcomes) -> list[list[int]]:
    return [list(each.response.sums) for each in outcomes.all.commits]


def attempt(call: Callable[..., object], *arguments: object) -> object:
    try:
        return call(*arguments)
    except firn.InvalidArgument as error:
        return str(error)[str(error).index("cannot add"):]


def test_a_cluster_decides_as_a_directory_does(db: Client, tmp_path: pathlib.Path) -> None:
    def outcomes_in(database: firn.Database) -> list[object]:
        outcomes: list[object] = []
        for value, total in SUMS.items():
            name = b"k\xff" * 50 + value
            database.put(name, value)
            transaction = database.transaction()
            transaction.add(name, 1)
            outcomes += [attempt(transaction.get, name), name in transaction,
                         attempt(database.increment, name), attempt(transaction.discard)]
            assert total is None or outcomes[-2] == total
            assert database[name] == (value if total is None else b"%d" % total)
        return outcomes

    with firn.open(url_of(db)) as cluster, firn.open(tmp_path / "db") as directory:
        assert outcomes_in(cluster) == outcomes_in(directory)


def test_a_failed_add_fails_only_its_commit_and_a_fence_has_the_sums(db: Client) -> None:
    db.commit(put(b"text"))
    request = {"request_id": next(ids_of(db)), "commits": [
        write(add(b"n", -5)), write(put(b"lost"), add(b"n"), add(b"text", return_sum=False)),
        write(add(b"n", 5), add(b"n", return_sum=False), add(b"n"))]}
    for fields in request, request, {"fence": request["request_id"]}:
        outcomes = exchange(db, **fields)
        assert outcomes.commits[1] == INVALID_ADD and sums_in(outcomes) == [[-5], [], [0, 2]]
        assert 'key "text"' in outcomes.all.commits[1].failure.message
    assert not db.keys(key(b"lost"))


def test_a_call_has_1024_sums(db: Client) -> None:
    with expected_limit(db.node, "operations"), refused("INVALID_ARGUMENT", "1024 adds"):
        db.commit(*[add(b"n")] * 1025)
    outcomes = exchange(db, request_id=next(ids_of(db)),
                        commits=[write(*[add(b"n")] * count) for count in (1023, 2, 1)])
    assert outcomes.commits[1] == NOT_RUN and sums_in(outcomes)[2] == [1024]


def test_a_sum_needs_read_access(users: Users) -> None:
    users.grant("write --key n")
    users.ann.commit(add(b"n", return_sum=False))
    with refused(DENIED):
        users.ann.commit(add(b"n"))
    outcomes = exchange(users.ann, request_id=next(ids_of(users.ann)),
                        commits=[write(add(b"n")), write(add(b"n", return_sum=False))])
    assert outcomes.commits[0] == ("PERMISSION_DENIED", "NEVER_APPLIED")
    assert sums_in(outcomes) == [[], []]
    users.grant("readwrite --key n")
    assert users.ann.call("Commit", may_apply_twice=True, mutations=[add(b"n")]).sums == [3]


def test_a_repetition_gets_its_sum_from_another_leader(members: tuple[Client, ...]) -> None:
    leader, second, third = members
    second.commit(put(b"text"))
    with refused("REFUSED", 'cannot add to key "text"'):
        second.commit(add(b"text"))
    ids = ids_of(second)
    request = {"request_id": next(ids), "mutations": [add(b"n", 7)]}
    first = second.call("Commit", **request)
    assert third.call("Commit", request_id=next(ids), mutations=[add(b"n")]).sums == [8]
    leader.node.kill()
    until(lambda: not third.start("Commit", **request).exception(), "a new leader")
    assert third.call("Commit", **request) == first and first.sums == [7]


def test_concurrent_increments_travel_together(db: Client) -> None:
    async def increment_together() -> list[int]:
        async with await firn.aio.open(url_of(db)) as database:
            return await asyncio.gather(*(database.increment("n") for _ in range(500)))

    assert sorted(asyncio.run(increment_together())) == list(range(1, 501))
    assert 0 < counted(db, "Exchange") < 50


def test_a_mirror_and_a_follower_arrive_at_the_sum(db: Client) -> None:
    db.commit(put(b"n", b" +100\n", expire_after_ms=HOUR_MS))
    expiry = db.read(key(b"n")).results[0].entries[0].expires_at_ms
    revision = db.keep_changes()
    with firn.open(url_of(db, "&mirror=1h")) as database:
        until(lambda: database["n"] and database.mirror_status()["local_reads"], "a mirror")
        assert [database.increment("n") for _ in range(2)] == [101, 102]
        reads = database.mirror_status()["local_reads"]
        until(lambda: database["n"] and database.mirror_status()["local_reads"] > reads, "a mirror")
        assert database["n"] == b"102"
    first, second = (each.mutation for each in db.call(
        "Changes", span=key(b"n"), after_revision=revision).changes)
    assert (first.put.value, first.expires_at_ms) == (b"101", expiry)
    assert (second.add.delta, second.add.return_sum) == (1, False)


@pytest.mark.parametrize("lifetime", [math.inf, 60])
def test_a_write_has_its_own_lifetime_in_a_keyspace_with_another(db: Client, lifetime: float) -> None:
    space = db.open(b"space", expire_after_ms=HOUR_MS)
    revision = db.keep_changes()
    with contextlib.closing(firn.open(url_of(db))) as database:
        keyspace = database.keyspace("space")
        keyspace.increment("0", expire_after=lifetime)
        for name, writer in enumerate((contextlib.nullcontext(keyspace), keyspace.batch(),
                                       keyspace.transaction())):
            with writer as writes:
                writes.put(f"put {name}", "v", expire_after=lifetime)
                writes.add(f"add {name}", 1, expire_after=lifetime)
                writes.append(f"append {name}", "v", expire_after=lifetime)
    changes = db.call("Changes", span={"keyspace": space, "prefix": b""},
                      after_revision=revision).changes
    assert len(changes) == 10
    for change in changes:
        mutation = change.mutation
        left = mutation.expire_after_ms or mutation.expires_at_ms - change.time_ms
        assert mutation.never_expires if lifetime == math.inf else 60_000 <= left < HOUR_MS
