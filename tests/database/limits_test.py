# SPDX-License-Identifier: Apache-2.0
"""Each limit of DatabaseService gets a reply and a count, and the node recovers."""
import contextlib

from database_client import (ALWAYS, COUNT, DEFAULT, HOUR_MS, Client, key, prefix, put, reason_of,
                             refused)
from scrape import expected_limit
from waiting import until

MIB = 1 << 20


def test_checked_and_counted_keys(db):
    node = db.node
    db.commit(*(put(b"%d" % number) for number in range(10_000)))
    count = {"span": prefix(), "content": COUNT}
    db.commit(after=db.call("Read", queries=[count] * 10))
    with expected_limit(node, "checked_keys"), refused("INVALID_ARGUMENT", "100000 keys"):
        db.commit(after=db.call("Read", queries=[count] * 10 + [{"span": key(b"absent")}]))
    with expected_limit(node, "response_size"), refused("INVALID_ARGUMENT", "allow_partial"):
        db.call("Read", queries=[count] * 101)
    assert db.call("Read", queries=[count] * 101, allow_partial=True).results[-1].HasField("rest")


def test_a_commit_checks_as_many_queries_as_the_manual_says(db):
    node, space = db.node, db.open(b"space")
    db.commit(put(b"k"), put(b"k", keyspace=space))
    for span, thousands in (key(b"k"), 99), (key(b"k", space), 71), (
            {"keyspace": space, "range": {"start": b"k", "end": b"l"}}, 55):
        reads = db.read(*[span] * 1000).read_set
        db.call("Commit", read_sets=[reads] * thousands)
        with expected_limit(node, "request_fields"), refused("RESOURCE_EXHAUSTED"):
            db.call("Commit", read_sets=[reads] * (thousands + 1))


def test_ranges_that_a_read_returns_for_the_longest_key_can_be_deleted(db):
    named = db.open(b"space")
    for space, keys in ((DEFAULT, [b"k" * 65_536, b"k" * 65_535 + b"l"]),
                        (named, [b"k" + b"\xff" * 65_523, b"l"]), (named, [b"\xff" * 65_524])):
        everything, puts = prefix(b"", space), [put(each, keyspace=space) for each in keys]
        db.commit(*puts)
        read = db.call("Read", queries=[{"span": everything, "limit": 1}])
        rest = {"start": keys[0] + b"\0", "to_last_key": True}
        checked = {"end": read.read_set.checks[0].span.range.end}
        for deleted, left in (checked, keys[1:]), (rest, keys[:1]):
            db.commit(*puts, {"keyspace": space, "delete_range": deleted})
            assert db.keys(everything) == left
        db.commit({"keyspace": space, "delete_range": checked})


def test_sizes(start):
    db = start(value_max=MIB, batch_max=MIB, batch_operations_max=4)
    node = db.node
    space, longest = db.open(bytes(1024)), bytes(65_524)
    db.commit(put(longest, bytes(MIB), space), after=db.read(key(longest, space)))
    db.commit(after=db.call("Read", queries=[{"span": prefix(b"", space), "limit": 1}]))
    for limit, call in (("write_size", lambda: db.commit(put(b"k", bytes(MIB + 1)))),
                        ("write_size", lambda: db.commit(put(b"k", bytes(MIB)), put(b"l"))),
                        ("response_size", lambda: db.read(*[key(longest, space)] * 2)),
                        ("operations", lambda: db.commit(*[put(b"k")] * 5)),
                        ("operations", lambda: db.read(*[key(b"k")] * 5))):
        with expected_limit(node, limit), refused("INVALID_ARGUMENT", "exceeds the limit"):
            call()


def test_large_reads_wait_for_memory(start):
    db = start(value_max=MIB, batch_max=MIB, request_memory=10 * MIB)
    node = db.node
    db.commit(put(b"k", bytes(MIB)))
    with expected_limit(node, "response_memory"):
        reads = [db.start("Read", queries=[{"span": span}]) for span in [key(b"k"), prefix()] * 50]
        assert all([result.count for result in read.result().results] == [1] for read in reads)


def test_keyspaces_are_listed_in_pages(db):
    names = [db.open(b"%04d" % number)["name"] for number in range(1001)]
    assert db.call("Keyspace", list={}).has_more
    assert db.names() + db.names(after_name=names[999]) == names


def test_snapshots_are_refused_and_not_evicted(start):
    db = start(scan_idle="1h")
    node = db.node
    tokens = []
    while len(tokens) < 8192:
        reads = [db.start("Read", open_snapshot=ALWAYS) for _ in range(256)]
        tokens += [read.result().snapshot for read in reads]
    with expected_limit(node, "snapshots"), refused("OVERLOADED", "8192 for one client"):
        db.read(open_snapshot=ALWAYS)
    db.read(snapshot=tokens[0], release_snapshots=tokens[:1])
    assert db.read(open_snapshot=ALWAYS).snapshot_timeout_ms == HOUR_MS


def test_cancelled_polls_make_room(db):
    node = db.node
    request = {"span": prefix(), "after_revision": db.keep_changes()}
    with contextlib.ExitStack() as stack, expected_limit(node, "change_polls"):
        clients = [stack.enter_context(Client(db.node)) for _ in range(5)]
        polls = [each.start("Changes", wait_ms=HOUR_MS, **request) for each in clients * 820]
        ended = until(lambda: [poll for poll in polls if poll.done()], "a refusal")
        assert reason_of(ended[0]) == "OVERLOADED"
    until(lambda: not db.start("Changes", wait_ms=1, **request).exception(), "room for a poll")
