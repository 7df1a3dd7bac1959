# SPDX-License-Identifier: Apache-2.0
"""Tests how long databases stay open, and what their objects keep."""
import pickle

import pytest

import firn


def write_in_block(changes):
    with changes:
        changes["b"] = "2"
    return True


# How to derive an object, and a use of it that returns a true value.
DERIVED = {
    "keyspace": (lambda handle: handle.keyspace("users"), lambda users: users["a"]),
    "batch": (lambda handle: handle.batch(), write_in_block),
    "transaction": (lambda handle: handle.transaction(), write_in_block),
    "bulk load": (lambda handle: handle.bulk_load(), write_in_block),
    "snapshot": (lambda handle: handle.snapshot().keyspace(handle.keyspace("users")), dict),
    "changes": (lambda handle: handle.changes_since(), list),
    "scan": (lambda handle: handle.scan(), next),
    "view": (lambda handle: handle.keys(), list),
}


@pytest.fixture(name="path")
def create_database(tmp_path):
    with firn.open(tmp_path / "db", change_retention=3600) as database:
        database["a"] = database.keyspace("users")["a"] = "1"
    return tmp_path / "db"


def is_closed(path):
    return " closed: " in (path / "EVENTS.log").read_text().splitlines()[-1]


@pytest.mark.parametrize("in_keyspace", [False, True])
@pytest.mark.parametrize("name", DERIVED)
def test_the_last_derived_object_closes_the_database(name, in_keyspace, path):
    derive, use = DERIVED[name]
    handle = firn.open(path, change_retention=3600)
    derived = derive(handle.keyspace("users") if in_keyspace else handle)
    del handle
    assert not is_closed(path) and use(derived)
    del derived
    assert is_closed(path)


def test_a_keyspace_keeps_a_temporary_writer_or_reader_open(path):
    follower = firn.open_reader(path).keyspace("users")
    with firn.open(path).keyspace("users") as users:
        users["b"] = "2"
        with pytest.raises(firn.Busy):
            firn.open(path)
        follower.catch_up()
        assert follower == users
    assert is_closed(path)


@pytest.mark.parametrize("in_keyspace", [False, True])
@pytest.mark.parametrize("use", [
    len, bool, lambda handle: handle.get("a"), lambda handle: handle.put("b", "2"),
    *(lambda handle, pair=pair: pair[1](pair[0](handle)) for pair in DERIVED.values())])
def test_dropping_a_used_handle_closes_the_database(use, in_keyspace, path):
    database = firn.open(path, change_retention=3600)
    users = database.keyspace("users")
    use(users if in_keyspace else database)
    del database
    assert is_closed(path)
    with firn.open(path), pytest.raises(firn.Closed):
        users.get("b")


def test_another_open_does_not_close_the_database_of_a_temporary_handle(path):
    users = firn.open(path).keyspace("users")
    with pytest.raises(firn.Busy):
        firn.open(path)
    assert users["a"] == b"1"


def test_views_and_scans_copy_their_bounds(path):
    database, lower, upper = firn.open(path), bytearray(b"a"), bytearray(b"b")
    ranges = [database.keys(lower), database.items(upper=memoryview(upper)),
              database.values(prefix=lower), database.scan(lower, upper)]
    lower[0], upper[0] = b"za"
    assert [len(list(each)) for each in ranges] == [1] * 4


def test_a_failed_scan_keeps_its_error(path):
    scan = firn.open(path).scan("a", prefix="b")
    for _ in range(2):
        with pytest.raises(firn.InvalidArgument):
            next(scan)


def test_a_change_keeps_a_keyspace_name_that_is_not_text(path):
    with firn.open(path, change_retention=3600) as database:
        database.keyspace(b"\xff")["k"] = "v"
        assert list(database.changes_since())[-1].keyspace == "\udcff"


def test_a_listed_keyspace_opens_and_drops_even_if_its_name_is_not_text(tmp_path):
    with firn.open(tmp_path) as database:
        database.keyspace(b"\xff")["k"] = "v"
        name, = database.keyspaces()
        assert database.keyspace(name)["k"] == b"v" and r"\udcff" in repr(database.keyspace(name))
        database.drop_keyspace(name)
        assert database.keyspaces() == []
        with pytest.raises(TypeError):
            database.keyspace(7)


def test_a_change_unpacks_into_eight_items_and_its_copies_keep_the_write_time(tmp_path):
    with firn.open(tmp_path, change_retention=3600) as database:
        database.add("hits", 1, expire_after=60)
        change, = database.changes_since()
    assert change == firn.Change(*change) and len(change) == 8
    for copied in change, change._replace(key=b"other"), pickle.loads(pickle.dumps(change)):
        assert copied.expires - copied.write_time == pytest.approx(60, abs=1e-3)
