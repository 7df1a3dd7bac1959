# SPDX-License-Identifier: Apache-2.0
"""Reads, writes, keyspaces, expiry and changes are the same in every language and place."""
import datetime
import json
import time
from collections.abc import Iterable

import pytest

import firn
from agent import Agent, Change, Code, Target, fails
from cluster import Cluster
from program import run
from waiting import until

HOUR = 3_600_000
EVERY_BYTE = "".join(map(chr, range(256)))


def begin(db: Agent, writer: str) -> Target:
    return db.batch() if writer == "batch" else db.transaction()


def test_any_bytes_survive_a_reopen(db: Agent, location: str) -> None:
    db.put(EVERY_BYTE, EVERY_BYTE * 400)
    db.put("empty", "")
    db.put("deleted", "1")
    db.delete("deleted")
    db.keyspace("named").put("", "empty key")
    db.open(location, "resources")
    assert db.get(EVERY_BYTE) == EVERY_BYTE * 400
    assert (db.get("empty"), db.get("deleted")) == ("", None)
    assert db.multi_get("empty", "deleted", "empty") == ["", None, ""]
    assert db.keyspace("named").scan() == [("", "empty key")]


@pytest.mark.parametrize("writer", ["batch", "transaction"])
def test_rows_from_reused_buffers_scan_across_pages(db: Agent, writer: str) -> None:
    rows = [(f"{number:03}", str(number)) for number in range(100)]
    writes = begin(db, writer)
    for key, value in rows:
        writes.put(key, value)
    assert db.scan() == []
    writes.commit()
    assert db.scan() == rows
    assert db.scan("010", "090", "reverse") == rows[89:9:-1]
    db.delete_range("005", "040")
    db.delete_range("095", None)
    assert db.scan(direction="reverse") == (rows[:5] + rows[40:95])[::-1]


@pytest.mark.parametrize("writer", ["batch", "transaction"])
def test_temporary_handles_write_to_their_own_keyspaces(db: Agent, writer: str) -> None:
    names = ["users", "orders", "", "items"]
    for name in names:
        db.keyspace(name).add("count", 2**40)
        db.keyspace(name).append("log", "to ")
    writes = begin(db, writer)
    for name in names:
        writes.keyspace(name).put("name", name)
        writes.keyspace(name).add("count", -len(name))
        writes.keyspace(name).append("log", name)
    writes.keyspace("orders").delete("name")
    writes.commit()
    for name in names:
        assert db.keyspace(name).multi_get("count", "log", "name") == [
            str(2**40 - len(name)), f"to {name}", None if name == "orders" else name]


def test_keyspaces_are_cleared_and_dropped_separately(db: Agent) -> None:
    for name in "", "a", "b":
        db.keyspace(name).put("key", name)
    db.delete_range("", None)
    db.call("drop_keyspace", "a")
    assert db.call("keyspaces") == ["b"]
    assert [db.keyspace(name).get("key") for name in ("", "a", "b")] == [None, None, "b"]


@pytest.mark.parametrize("writer", ["batch", "transaction"])
def test_each_put_has_its_own_expiry(db: Agent, writer: str) -> None:
    db.put("alone", "", expire_after=3 * HOUR)
    writes = begin(db, writer)
    writes.put("brief", "", expire_after=1)
    writes.put("hour", "", expire_after=HOUR)
    writes.put("lasting", "")
    writes.commit()
    until(lambda: db.get("brief") is None, "the key expires")
    hours = {key: expires and round((expires - time.time() * 1000) / HOUR)
             for key, expires in db.expiries().items()}
    assert hours == {"alone": 3, "hour": 1, "lasting": 0}


def test_snapshot_keeps_the_state_of_all_keyspaces(db: Agent) -> None:
    for name in "", "named":
        db.keyspace(name).put("old", name)
    snapshot = db.snapshot()
    for name in "", "named":
        db.keyspace(name).delete("old")
        db.keyspace(name).put("new", name)
        assert snapshot.keyspace(name).get("old") == name
        assert snapshot.keyspace(name).multi_get("new", "old") == [None, name]
        assert snapshot.keyspace(name).scan() == [("old", name)]


def test_changes_mark_ends_of_batches_and_resume_inside_one(agent: Agent, location: str) -> None:
    agent.open(location, "changes")
    agent.keyspace("named").put("earlier", "")
    start = agent.sequence()
    batch = agent.batch()
    batch.put("a", "1")
    batch.keyspace("named").add("b", -2)
    batch.append("c", "3")
    batch.commit()
    agent.delete("a")
    agent.delete_range("c", "d")
    agent.keyspace("named").delete_range("b", None)
    changes = agent.changes_since(start)
    assert [change._replace(write_time=0) for change in changes.values()] == [
        Change("put", "", "a", "1", False), Change("add", "named", "b", "-2", False),
        Change("append", "", "c", "3", True), Change("delete", "", "a", "", True),
        Change("delete_range", "", "c", "d", True),
        Change("delete_range", "named", "b", None, True)]
    assert list(agent.changes_since(min(changes)).items()) == list(changes.items())[1:]
    assert agent.changes_since(max(changes)) == {}


def replay(changes: Iterable[Change], keyspace: str) -> dict[str, tuple[str, int]]:
    """Returns each key's value and expiry, by the rule of docs/data/changes.md."""
    copy: dict[str, tuple[str, int]] = {}
    for change in changes:
        if change.keyspace == keyspace and change.value is not None:
            value, expires = copy.get(change.key, ("", change.expires))
            if change.kind == "put" or 0 < expires <= change.write_time:
                value, expires = "", change.expires
            is_add = change.kind == "add"
            copy[change.key] = (str(int(value or 0) + int(change.value)) if is_add
                                else value + change.value, expires)
    return copy


@pytest.mark.parametrize("writer", ["database", "batch", "transaction"])
def test_late_follower_rebuilds_counters_that_expire(agent: Agent, location: str, writer: str) -> None:
    with firn.open(location) as setup:
        setup.keyspace("hourly", expire_after=HOUR / 1000)
    agent.open(location, "changes")
    start = agent.sequence()
    names = "", "hourly"
    for is_first in True, False:
        writes = agent if writer == "database" else begin(agent, writer)
        for view in map(writes.keyspace, names):
            view.add("kept", 1, expire_after=2 * HOUR if is_first else 1)
            view.add("default", 1)
            view.add("renewed", 1, expire_after=1 if is_first else 3 * HOUR)
            view.append("restarted", "x", expire_after=1 if is_first else None)
        if writer != "database":
            writes.commit()
        if is_first:
            until(lambda: all(len(agent.keyspace(name).scan()) == 2 for name in names),
                  "the brief keys expire")
    for variant in "changes", "reader":
        agent.open(location, variant)
        changes = agent.changes_since(start).values()
        for name in names:
            copy, stored = replay(changes, name), agent.keyspace(name)
            assert stored.scan() == [("default", "2"), ("kept", "2"), ("renewed", "1"), ("restarted", "x")]
            assert copy == {key: (value, stored.expiries()[key]) for key, value in stored.scan()}


def test_watch_prints_the_times_that_the_library_reports(location: str) -> None:
    with firn.open(location, change_retention=3600) as database:
        start = database.snapshot().sequence
        database.add("hits", 1, expire_after=3600)
        change, = database.changes_since(start)
    store = ("--endpoints", location.split("://")[1].split("?")[0]) if "://" in location else ("--data", location)
    printed = json.loads(run("watch", *store, "--from-revision", start + 1, "--limit", 1, "--json").stdout)
    assert list(printed) == ["revision", "type", "key", "value", "expires", "write_time"]
    for name in "expires", "write_time":
        time_printed = datetime.datetime.fromisoformat(printed[name]).timestamp()
        assert time_printed == pytest.approx(getattr(change, name), rel=0, abs=1e-4)


@pytest.mark.parametrize("variant", ["read_only", "reader"])
def test_readers_cannot_write(db: Agent, location: str, variant: str) -> None:
    db.keyspace("named").put("key", "1")
    db.open(location, variant)
    with fails(Code.READ_ONLY):
        db.keyspace("named").put("key", "2")
    with fails(Code.NOT_FOUND):
        db.keyspace("missing").get("key")
    assert db.keyspace("named").get("key") == "1"


def test_tuple_keys_have_the_same_bytes(agent: Agent) -> None:
    for number, encoded in (-256, "\x12\xfe\xff"), (0, "\x14"), (2**62, "\x1c\x40" + "\0" * 7):
        assert agent.call("tuple_key", "a\0b", number) == ["\x02a\0\xffb\0" + encoded]


def test_urls_with_keyspaces_are_separate_databases(cluster: Cluster, agent: Agent) -> None:
    def url_of(name: str) -> str:
        return cluster.url.replace("?", f"/{name}?")

    with firn.open(cluster.url) as whole:
        whole["k"] = "default"
        agent.open(url_of("documents"))
        agent.put("k", "document")
        agent.open(url_of("se%2Farch"))
        agent.put("old", "1")
        snapshot = agent.snapshot()
        agent.delete_range("", None)
        batch = agent.batch()
        batch.put("k", "batch")
        batch.keyspace("documents").put("l", "other")
        batch.commit()
        agent.transact(lambda transaction, _: transaction.put("l", transaction.get("k")))
        assert snapshot.scan() == [("old", "1")]
        assert agent.scan() == [("k", "batch"), ("l", "batch")]
        assert dict(whole) == {b"k": b"default"}
        assert dict(whole.keyspace("documents")) == {b"k": b"document", b"l": b"other"}
        assert dict(whole.keyspace("se/arch")) == {b"k": b"batch", b"l": b"batch"}
