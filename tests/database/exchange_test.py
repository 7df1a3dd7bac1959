# SPDX-License-Identifier: Apache-2.0
"""DatabaseService.Exchange: many operations in one call, each with its own outcome."""
import itertools

import grpc
import pytest

from database_client import ALWAYS, COUNT, delete, key, prefix, put, refused
from firn.v1 import database_pb2, kv_pb2
from scrape import Scrape, expected_limit
from waiting import until

MIB = 1 << 20
NOT_RUN = ("NOT_RUN", "NEVER_APPLIED")


def get(name, **fields):
    return {"queries": [{"span": key(name)}], **fields}


def add(name, **fields):
    return {"mutations": [{"keyspace": {}, "add": {"key": name, "delta": 1}}], **fields}


def write(*mutations):
    return {"mutations": list(mutations)}


def hold(*names):
    return {"id": 1, "spans": [key(name) for name in names], "timeout_ms": 5000}


def codes_in(failure):
    assert failure.code != 0 and failure.message
    return (kv_pb2.Cause.Name(failure.detail.cause).removeprefix("CAUSE_"),
            kv_pb2.Effect.Name(failure.detail.effect).removeprefix("EFFECT_"))


def ids_of(db):
    session = db.call("OpenSession").session
    return ({"session": session, "sequence": sequence} for sequence in itertools.count(1))


def contents_of(db):
    return {entry.key: entry.value for entry in db.read(prefix()).results[0].entries}


def counted(db, method, **labels):
    return Scrape(db.node).sum("firn_client_calls_total",
                               method="firn.v1.DatabaseService/" + method, **labels)


class Outcomes:
    """Reads a whole call. A commit is its revision, and a failure its cause and effect."""

    def __init__(self, call):
        self.responses = list(call)
        self.all = database_pb2.ExchangeResponse()
        for response in self.responses:
            self.all.MergeFrom(response)
        self.reads = self._in_order(self.all.reads, lambda response: response)
        self.commits = self._in_order(self.all.commits, lambda response: response.revision)
        has_failed = self.all.HasField("commits_failure")
        self.commits_failure = codes_in(self.all.commits_failure) if has_failed else None

    @staticmethod
    def _in_order(outcomes, convert):
        ordered = sorted(outcomes, key=lambda outcome: outcome.index)
        assert [outcome.index for outcome in ordered] == list(range(len(ordered)))
        return [convert(outcome.response) if outcome.HasField("response")
                else codes_in(outcome.failure) for outcome in ordered]


def exchange(db, **fields):
    return Outcomes(db.exchange(**fields))


def test_each_operation_gets_the_outcome_of_its_own_call(db):
    ids, gone = ids_of(db), db.open(b"gone")
    db.call("Keyspace", drop=gone)
    outdated = db.read(key(b"k")).read_set
    db.commit(put(b"k", b"1"))
    pinned = db.read(open_snapshot=ALWAYS).snapshot
    db.commit(put(b"k", b"2"))
    outcomes = exchange(
        db, request_id=next(ids),
        reads=[get(b"k"), get(b""), get(b"k", snapshot=pinned), get(b"k", consistency={"stale": {}}),
               {"queries": [{"span": key(b"k", gone)}]}, {"queries": [{"span": prefix(b"k")}]}],
        commits=[add(b"a"), add(b"b", read_sets=[outdated]), add(b""),
                 write(put(b"c", keyspace=gone)), add(b"d", may_apply_twice=True), add(b"e")])
    current, invalid, old, stale, dropped, scanned = outcomes.reads
    assert [read.results[0].entries[0].value for read in (current, old, stale, scanned)] == [
        b"2", b"1", b"2", b"2"]
    assert (invalid[0], dropped[0]) == ("INVALID_REQUEST", "KEYSPACE_NOT_FOUND")
    first, last = (db.read(key(name)).results[0].entries[0].revision for name in (b"a", b"e"))
    assert outcomes.commits == [first, *((cause, "NEVER_APPLIED") for cause in (
        "CONFLICT", "INVALID_REQUEST", "KEYSPACE_NOT_FOUND", "INVALID_REQUEST")), last]
    conflict = outcomes.all.commits[1].failure
    assert (conflict.code, conflict.detail.reason) == (10, kv_pb2.ErrorDetail.CONFLICT)
    assert contents_of(db) == {b"a": b"1", b"e": b"1", b"k": b"2"}
    assert exchange(db, commits=[{"read_sets": [outdated]}, {"read_sets": [current.read_set]}]
                    ).commits[0] == ("CONFLICT", "NOT_APPLIED")
    assert not exchange(db).reads


def test_a_thousand_writes_take_one_entry_and_are_counted_each(db):
    names = [b"%04d" % number for number in range(1024)]
    revisions = exchange(db, request_id=next(ids_of(db)),
                         commits=[write(put(name, name)) for name in names]).commits
    assert revisions == list(range(revisions[0], revisions[0] + 1024))
    outcomes = exchange(db, reads=[get(name) for name in names])
    assert [read.results[0].entries[0].value for read in outcomes.reads] == names
    assert len(outcomes.responses) == 1
    assert (counted(db, "Commit"), counted(db, "Read")) == (1024, 1024)


def test_a_held_operation_delays_no_other_and_a_repetition_does_not_run_it(db):
    ids = ids_of(db)
    db.read(hold=hold(b"held"))
    request = {"request_id": next(ids), "commits": [add(b"held"), add(b"free")]}
    call = db.exchange(reads=[get(b"held", hold={**hold(b"held"), "id": 2}), get(b"other")],
                       **request)
    early = database_pb2.ExchangeResponse()
    while not (early.reads and early.commits):
        early.MergeFrom(next(call))
    assert [read.index for read in early.reads] == [1]
    db.read(release_hold_id=1)
    first = Outcomes([early, *call])
    assert first.commits[0] == NOT_RUN
    db.read(release_hold_id=2)
    assert exchange(db, request_id=next(ids), commits=[add(b"held")]).commits[0] > first.commits[1]
    db.node.kill()
    db.node.start()
    until(lambda: not db.start("Read").exception(), "the restart")
    assert exchange(db, **request).commits == first.commits
    assert contents_of(db) == {b"held": b"1", b"free": b"1"}


def test_the_only_commit_waits_for_a_hold_and_is_the_same_request_as_a_commit(db):
    request_id = next(ids_of(db))
    db.read(hold=hold(b"k"))
    assert exchange(db, request_id=request_id, commits=[add(b"k")]).commits_failure == (
        "KEYS_HELD", "NOT_APPLIED")
    db.read(release_hold_id=1)
    revision, = exchange(db, request_id=request_id, commits=[add(b"k")]).commits
    assert db.call("Commit", request_id=request_id, **add(b"k")).revision == revision
    assert contents_of(db) == {b"k": b"1"}


def test_only_the_log_denies_a_commit(users):
    ann, ids = users.ann, ids_of(users.ann)
    users.grant("readwrite --prefix a")
    denied = {"request_id": next(ids), "commits": [add(b"a"), add(b"b")]}
    outcomes = exchange(ann, reads=[get(b"b"), get(b"a0")], **denied)
    assert outcomes.reads[0][0] == "PERMISSION_DENIED" and outcomes.reads[1].results
    assert outcomes.commits[1] == ("PERMISSION_DENIED", "NEVER_APPLIED")
    assert 'user "ann"' in outcomes.all.commits[1].failure.message
    ann.node.await_log("DatabaseService/Commit")
    users.grant("readwrite --prefix b")
    assert exchange(ann, **denied).commits == [outcomes.commits[0], NOT_RUN]

    allowed = {"request_id": next(ids), "commits": [add(b"a"), add(b"b")]}
    revisions = exchange(ann, **allowed).commits
    users.firn("user", "revoke", "ann", "app")
    assert exchange(ann, **allowed).commits == revisions
    assert exchange(ann, request_id=next(ids), commits=[add(b"a")]).commits == [
        ("PERMISSION_DENIED", "NEVER_APPLIED")]
    assert exchange(users.root, fence=allowed["request_id"]).commits_failure == (
        "PERMISSION_DENIED", "NOT_APPLIED")
    assert contents_of(users.root) == {b"a": b"2", b"b": b"1"}


def test_a_fence_returns_the_outcomes_or_stops_the_commits(db):
    ids, commits = ids_of(db), [add(b"a"), add(b"")]
    applied, stopped, stopped_by_commit = itertools.islice(ids, 3)
    revision, _ = exchange(db, request_id=applied, commits=commits).commits
    assert exchange(db, fence=applied).commits == [revision, NOT_RUN]
    other = ("ID_OF_OTHER_COMMITS", "POSSIBLY_APPLIED")
    assert exchange(db, request_id=applied, commits=commits * 2).commits_failure == other
    for method, fields in ("Commit", {"read_sets": [{"point": {}}]}), ("Put", {"key": b"k"}):
        with refused("FAILED_PRECONDITION", "fence of an Exchange"):
            db.call(method, request_id=applied, **fields)
    assert exchange(db, fence=stopped).commits_failure == NOT_RUN
    with refused("CONFLICT"):
        db.call("Commit", request_id=stopped_by_commit, read_sets=[{"point": {}}])
    for request_id in stopped, stopped_by_commit:
        assert exchange(db, request_id=request_id, commits=commits).commits_failure == NOT_RUN
        assert exchange(db, fence=request_id).commits_failure == NOT_RUN
    assert contents_of(db) == {b"a": b"1"}


def test_limits_of_the_call_and_of_its_operations(start):
    db = start(value_max=MIB, batch_max=MIB, batch_operations_max=4)
    ids = ids_of(db)
    for fields, text in (({"reads": [{}] * 1025}, "1024 reads"), ({"commits": [{}] * 1025}, "1024"),
                         ({"commits": [add(b"k")]}, "need a request_id"), ({"fence": {}}, "session"),
                         ({"fence": next(ids), "commits": [{}]}, "a fence has commits")):
        with refused("INVALID_ARGUMENT", text):
            exchange(db, **fields)
    half = write(put(b"k", bytes(MIB // 2)))
    many_keys = {"read_sets": [{"point": {}, "checks": [{"span": prefix(), "count": 60_000}]}]}
    outcomes = exchange(db, request_id=next(ids), reads=[{"queries": [{"span": key(b"k")}] * 5}, {}],
                        commits=[half, half, write(*[put(b"k")] * 5), many_keys, many_keys, add(b"a")])
    assert outcomes.reads[0][0] == "TOO_MANY_OPERATIONS" and outcomes.reads[1].point.revision
    assert [each[0] if isinstance(each, tuple) else "" for each in outcomes.commits] == [
        "", "NOT_RUN", "TOO_MANY_OPERATIONS", "CONFLICT", "NOT_RUN", ""]


def test_an_unknown_field_fails_only_what_contains_it(db):
    unknown = b"\xf8\x07\x01"
    send = db.channel.unary_stream("/firn.v1.DatabaseService/Exchange", None,
                                   database_pb2.ExchangeResponse.FromString)
    outcomes = Outcomes(send(b"\x0a\x03" + unknown + b"\x0a\x00\x12\x03" + unknown + b"\x12\x00"))
    assert outcomes.reads[0][0] == outcomes.commits[0][0] == "UNSUPPORTED"
    assert outcomes.reads[1].point.revision and isinstance(outcomes.commits[1], int)
    with refused("INVALID_ARGUMENT", "upgrade it"):
        list(send(unknown))


@pytest.mark.parametrize("is_read", [True, False], ids=["read", "abandoned"])
def test_responses_beyond_the_memory_for_requests_take_turns(start, is_read):
    db = start(value_max=MIB, batch_max=MIB, request_memory="16MiB")
    db.commit(put(b"large", bytes(MIB)))
    db.commit(put(b"small", bytes(100_000)))
    stalled = [db.exchange(reads=[get(b"large"), get(b"small")] * 100) for _ in range(3)]
    first, *_ = [next(call) for call in stalled]
    assert counted(db, "Read") < 200
    for call in stalled[is_read:]:
        call.cancel()
    outcomes = Outcomes([first, *stalled[0]] if is_read
                        else db.exchange(reads=[get(b"large")] * 200))
    until(lambda: counted(db, "Read") == (600 if is_read else 800), "the end of every read")
    assert len(outcomes.reads) == 200 and all(read.results[0].entries for read in outcomes.reads)
    assert all(each.ByteSize() <= MIB or len(each.reads) == 1 for each in outcomes.responses)
    assert db.node.stop() == 0


def test_reads_that_wait_count_in_the_memory_for_requests(start):
    db = start(value_max=MIB, batch_max=MIB, request_memory="16MiB")
    db.read(hold=hold(b"k"))
    with expected_limit(db.node, "request_memory"), refused("OVERLOADED", "--request-memory"):
        for call in [db.exchange(reads=[{"hold": {**hold(b"k"), "id": number}}, *[{}] * 1023])
                     for number in range(2, 22)]:
            list(call)


def test_a_cancelled_call_skips_the_reads_that_wait_for_a_worker(db):
    db.commit(*(put(b"%d" % number) for number in range(20_000)))
    count = {"queries": [{"span": prefix(), "content": COUNT}] * 10,
             "snapshot": db.read(open_snapshot=ALWAYS).snapshot}
    call = db.exchange(reads=[count] * 1000)
    next(call)
    call.cancel()
    until(lambda: counted(db, "Read") == 1001, "the end of every read")
    assert counted(db, "Read", status="CANCELLED") > 500


def test_commits_with_more_operations_than_an_entry_has_revisions(db):
    ids = ids_of(db)
    commits = [write(*(delete(b"%d/%d" % (number, each)) for each in range(70)), put(b"%d" % number))
               for number in range(1000)]
    request = {"request_id": next(ids), "commits": commits}
    revisions = exchange(db, **request).commits
    assert revisions == list(range(revisions[0], revisions[0] + 71_000, 71))
    assert exchange(db, **request).commits == revisions and len(contents_of(db)) == 1000
    ranges = [{"keyspace": {}, "delete_range": {"start": b"x", "end": b"y"}}] * 15_001
    first, *others = exchange(db, request_id=next(ids),
                              commits=[write(*ranges), write(*ranges), write(*ranges * 2)]).commits
    assert first > revisions[-1] and others == [NOT_RUN, ("TOO_MANY_OPERATIONS", "NEVER_APPLIED")]


def test_reads_reach_the_snapshots_of_other_members(members):
    db, ids = members[0], ids_of(members[0])
    snapshots = []
    for number, member in enumerate(members):
        db.commit(put(b"k", bytes([number]) * 100_000))
        snapshots.append(member.read(open_snapshot=ALWAYS).snapshot)
    outcomes = exchange(db, reads=[get(b"k", snapshot=each) for each in snapshots] * 50)
    assert [read.results[0].entries[0].value[0] for read in outcomes.reads] == [0, 1, 2] * 50
    exchange(db, request_id=next(ids),
             commits=[add(b"a", release_snapshots=[each]) for each in snapshots])
    for member in members:
        until(lambda: Scrape(member.node).sum("firn_open_snapshots") == 0, "the release")


def test_a_failure_of_the_commits_leaves_the_reads_their_outcomes(members):
    leader, follower, _ = members
    request = {"request_id": next(ids_of(leader)), "commits": [add(b"a"), add(b"b")]}
    outcomes = exchange(follower, metadata=[("firn-forward", "no")], reads=[get(b"a")], **request)
    assert outcomes.commits_failure == ("NOT_LEADER", "NOT_APPLIED") and outcomes.reads[0].results
    assert outcomes.all.commits_failure.detail.leader_address == leader.node.addresses["client"]
    revisions = exchange(follower, **request).commits
    leader.node.kill()
    assert until(lambda: exchange(follower, **request).commits, "the same outcomes") == revisions
    assert contents_of(follower) == {b"a": b"1", b"b": b"1"}
    members[2].node.kill()
    until(lambda: follower.start("Read").exception(), "the loss of the quorum")
    linearizable, stale = exchange(follower, reads=[get(b"a"), get(b"a", consistency={"stale": {}})]
                                   ).reads
    assert isinstance(linearizable, tuple) and stale.results[0].entries


def test_compressed_calls_get_all_their_responses(db):
    db.commit(put(b"k", bytes(100_000)))
    request = database_pb2.ExchangeRequest(reads=[get(b"k")] * 100)
    send = db.channel.unary_stream("/firn.v1.DatabaseService/Exchange", None,
                                   database_pb2.ExchangeResponse.FromString)
    outcomes = Outcomes(send(request.SerializeToString(), compression=grpc.Compression.Gzip))
    assert [len(read.results[0].entries[0].value) for read in outcomes.reads] == [100_000] * 100
