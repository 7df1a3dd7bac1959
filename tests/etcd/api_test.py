# SPDX-License-Identifier: Apache-2.0
"""RangeStream, alarms, the quota and hashes."""
import http.client
import json
import random
from collections.abc import Iterator
from typing import Any

import grpc
import pytest
from etcd import rpc_pb2 as pb

from database_sample import DatabaseCalls
from program import run
from scrape import Scrape
from servers import Firn
from waiting import until
from wire import Wire, as_dictionary

ALL = {"key": b"\0", "range_end": b"\0"}
NO_SPACE = "database space exceeded"


@pytest.fixture(name="firn")
def _firn() -> Iterator[Firn]:
    with Firn(tick="10ms") as firn:
        yield firn


def call(firn: Firn, method: str, **fields: Any) -> Any:
    with Wire(firn.address) as wire:
        return wire.call(method, fields)


def fetch(firn: Firn, path: str, body: str | None = None) -> Any:
    connection = http.client.HTTPConnection(firn.address, timeout=30)
    connection.request("GET" if body is None else "POST", path, body)
    return json.loads(connection.getresponse().readline())


def post(firn: Firn, path: str, **fields: Any) -> Any:
    return fetch(firn, "/v3/" + path, json.dumps(fields))


def alarms(firn: Firn, **fields: Any) -> Any:
    response = post(firn, "maintenance/alarm", **fields)
    assert "header" in response, response
    return response.get("alarms", [])


def fill(firn: Firn, count: int) -> None:
    with Wire(firn.address) as wire:
        for i in range(count):
            wire.call("KV/Put", {"key": b"%03d" % i, "value": random.Random(i).randbytes(100_000)})


def used(firn: Firn) -> float:
    return Scrape(firn).sum("firn_etcd_quota_used_bytes")


def used_after_deleting_all(firn: Firn) -> float:
    call(firn, "KV/Compact",
         revision=int(call(firn, "KV/DeleteRange", **ALL)["header"]["revision"]))
    call(firn, "Maintenance/Defragment")
    return used(firn)


def stream(firn: Firn, **fields: Any) -> Iterator[pb.RangeResponse]:
    """A fixed flow-control window makes the server wait for the reader."""
    with grpc.insecure_channel(firn.address, [("grpc.http2.bdp_probe", 0)]) as channel:
        for raw in channel.unary_stream("/etcdserverpb.KV/RangeStream")(
                pb.RangeRequest(**ALL | fields).SerializeToString(), timeout=30):
            yield pb.RangeStreamResponse.FromString(raw).range_response


def test_range_stream_merges_into_the_range_response(firn: Firn) -> None:
    assert [chunk.header.revision for chunk in stream(firn)] == [1]
    fill(firn, 10)
    assert len(list(stream(firn))) == 4
    for fields in ({}, *({"limit": n} for n in (-1, 1, 3, 4, 6, 10, 11)), {"revision": 1},
                   {"revision": 8}, {"count_only": True}, {"keys_only": True}, {"key": b"z"},
                   {"key": b"004", "range_end": b""}, {"serializable": True},
                   {"sort_target": pb.RangeRequest.VALUE}):
        merged = pb.RangeResponse()
        for chunk in stream(firn, **fields):
            assert not merged.HasField("header")
            merged.MergeFrom(chunk)
        assert as_dictionary(merged) == call(firn, "KV/Range", **ALL | fields), fields
    for fields, error in (({"key": b""}, "key is not provided"), ({"revision": 99}, "future"),
                          ({"sort_order": "DESCEND"}, "sort orders"),
                          ({"min_mod_revision": 2}, "revision filters")):
        with pytest.raises(grpc.RpcError, match=error):
            next(stream(firn, **fields))


def test_a_slow_range_stream_keeps_its_revision_until_it_loses_access(firn: Firn) -> None:
    fill(firn, 120)
    complete, compacted, denied = stream(firn), stream(firn), stream(firn)
    first, *_ = [next(each) for each in (complete, compacted, denied)]
    call(firn, "KV/DeleteRange", **ALL)
    chunks = [first, *complete]
    assert sum(len(chunk.kvs) for chunk in chunks) == chunks[-1].count == 120
    assert chunks[-1].header.revision == 121
    call(firn, "KV/Compact", revision=122)
    with pytest.raises(grpc.RpcError, match="compacted"):
        list(compacted)
    post(firn, "auth/user/add", name="root", options={"no_password": True})
    post(firn, "auth/user/grant", user="root", role="root")
    post(firn, "auth/enable")
    with pytest.raises(grpc.RpcError, match="user name is empty"):
        list(denied)


def test_alarms_restrict_writes_and_survive_restarts(firn: Firn) -> None:
    fill(firn, 2)
    full, corrupt = {"memberID": "7", "alarm": "NOSPACE"}, {"memberID": "8", "alarm": "CORRUPT"}
    for _ in range(2):
        assert alarms(firn, action="ACTIVATE", **full) == [full]
    for stop in (firn.kill, firn.stop):
        stop()
        firn.start()
        assert alarms(firn) == [full]
        assert NO_SPACE in post(firn, "kv/put", key="YQ==")["message"]
    assert NO_SPACE in post(firn, "lease/grant", TTL=9)["message"]
    assert call(firn, "KV/DeleteRange", key=b"000")["deleted"] == "1"
    assert call(firn, "Maintenance/Status")["errors"] == ["memberID:7 alarm:NOSPACE"]
    assert fetch(firn, "/health") == {"health": "false", "reason": "ALARM NOSPACE"}
    assert fetch(firn, "/health?exclude=NOSPACE")["health"] == "true"
    alarms(firn, action="ACTIVATE", **corrupt)
    assert alarms(firn, alarm="CORRUPT") == [corrupt]
    for path in ("kv/put", "kv/deleterange", "kv/compaction", "lease/grant", "lease/revoke"):
        assert post(firn, path, key="YQ==")["message"] == "etcdserver: corrupt cluster"
    assert call(firn, "KV/Range", **ALL)["count"] == "1"
    assert "unknown alarm" in post(firn, "maintenance/alarm", action=1, alarm=9)["message"]
    for alarm in (full, corrupt):
        assert alarms(firn, action="DEACTIVATE", **alarm) == [alarm]
        assert alarms(firn, action="DEACTIVATE", **alarm) == []
    assert call(firn, "KV/Put", key=b"a")["header"]["revision"] == "5"


def test_the_quota_stops_all_members_until_space_is_freed() -> None:
    with (Firn(tick="50ms", etcd_quota="4MiB") as firn,
          Firn(tick="50ms", join=firn.addresses["client"]) as other):
        status = call(firn, "Maintenance/Status")
        assert int(status["dbSizeQuota"]) == 4 << 20
        alarm = {"memberID": status["header"]["member_id"], "alarm": "NOSPACE"}
        until(lambda: "header" in post(firn, "maintenance/alarm", action="DEACTIVATE", **alarm),
              "all members support alarms")
        with pytest.raises(grpc.RpcError, match=NO_SPACE):
            fill(firn, 50)
        assert alarms(other) == [alarm]
        assert NO_SPACE in post(other, "kv/put", key="YQ==")["message"]
        revision = int(call(firn, "KV/DeleteRange", **ALL)["header"]["revision"])
        call(firn, "KV/Compact", revision=revision)
        post(firn, "maintenance/defragment")
        alarms(firn, action="DEACTIVATE", **alarm)
        fill(firn, 10)
        assert alarms(other) == []


def test_the_quota_neither_counts_nor_refuses_application_data() -> None:
    with Firn(tick="10ms", etcd_quota="4MiB") as firn:
        calls = DatabaseCalls(firn)
        logs = calls.open(b"logs")
        noise = random.Random(1).randbytes
        for number in range(12):
            calls.commit(logs, {"put": {"key": b"%d" % number, "value": noise(1_000_000)}})
            call(firn, "KV/Put", key=b"%d" % number, value=noise(100_000))
            if number % 5 == 4:
                run("flush", "--endpoints", firn.addresses["client"])
        assert firn.stop() == 0
        firn.start()
        call(firn, "KV/Put", key=b"after a restart")
        assert used(firn) == pytest.approx(1_200_000, abs=10_000)
        assert int(call(firn, "Maintenance/Status")["dbSize"]) > 13_200_000

        with pytest.raises(grpc.RpcError, match=NO_SPACE):
            fill(firn, 50)
        assert 3 << 20 < used(firn) <= 4 << 20
        calls.commit(logs, {"put": {"key": b"during the alarm"}})
        assert used_after_deleting_all(firn) < 200_000
        for alarm in alarms(firn):
            alarms(firn, action="DEACTIVATE", **alarm)
        fill(firn, 10)


def test_compacted_history_does_not_count_while_it_waits_beside_application_data() -> None:
    with Firn(tick="10ms", etcd_quota="2MiB") as firn:
        calls = DatabaseCalls(firn)
        for number in range(8):
            fill(firn, 5)
            calls.commit({}, {"put": {"key": b"a", "value": random.Random(number).randbytes(500_000)}})
            call(firn, "KV/Compact", revision=int(call(firn, "KV/Range", key=b"a")["header"]["revision"]))
            until(lambda: 450_000 < used(firn) < 600_000, "only the live keys count")
        assert int(call(firn, "Maintenance/Status")["dbSize"]) > 7_000_000  # Nothing was reclaimed.


def test_an_application_snapshot_keeps_nothing_that_the_quota_counts() -> None:
    with Firn(tick="10ms", etcd_quota="1MiB") as firn:
        calls = DatabaseCalls(firn)
        calls.commit({}, {"put": {"key": b"a", "value": b"old"}})
        fill(firn, 5)
        snapshot = calls.call("Read", open_snapshot="OPEN_SNAPSHOT_ALWAYS").snapshot
        calls.commit({}, {"put": {"key": b"a", "value": b"new"}})
        with pytest.raises(grpc.RpcError, match=NO_SPACE):
            fill(firn, 20)
        assert used_after_deleting_all(firn) < 100_000
        for alarm in alarms(firn):
            alarms(firn, action="DEACTIVATE", **alarm)
        fill(firn, 5)
        read = calls.call("Read", snapshot=snapshot,
                          queries=[{"span": {"keyspace": {}, "key": b"a"}}])
        assert [entry.value for entry in read.results[0].entries] == [b"old"]


def test_the_log_leads_to_a_stalled_download_that_keeps_the_quota_full() -> None:
    with (Firn(tick="10ms", etcd_quota="16MiB") as firn,
          grpc.insecure_channel(firn.address, [("grpc.http2.bdp_probe", 0)]) as small_window):
        at = "--endpoints", firn.addresses["client"]
        with pytest.raises(grpc.RpcError, match=NO_SPACE):
            fill(firn, 200)
        download = small_window.unary_stream("/etcdserverpb.Maintenance/Snapshot")(b"")
        until(lambda: "etcd snapshot" in run("snapshot", "list", *at).stdout, "the download")
        assert used_after_deleting_all(firn) > 15_000_000
        assert "see `firn snapshot list`" in firn.log()

        run("snapshot", "end", run("snapshot", "list", *at).stdout.splitlines()[1].split()[0], *at)
        until(lambda: used(firn) < 1_000_000, "the space, without another defragmentation")
        download.cancel()
        for alarm in alarms(firn):
            alarms(firn, action="DEACTIVATE", **alarm)
        fill(firn, 5)


def test_compacted_revisions_are_hidden_from_hashes_and_watches(firn: Firn) -> None:
    for value in (b"2", b"3", b"4"):
        call(firn, "KV/Put", key=b"a", value=value)
    before = post(firn, "maintenance/hashkv", revision=3)
    assert (before["hash_revision"], before["compact_revision"]) == ("3", "-1")
    assert post(firn, "maintenance/hash")["hash"] != before["hash"]
    call(firn, "KV/Compact", revision=3)
    assert post(firn, "maintenance/hashkv", revision=3) == before | {"compact_revision": "3"}
    assert "compacted" in post(firn, "maintenance/hashkv", revision=2)["message"]
    with Wire(firn.address) as wire:
        watch = wire.stream("Watch/Watch", iter(
            [{"create_request": {**ALL, "start_revision": n, "prev_kv": True}} for n in (-1, 3)]))
        assert next(watch)["cancel_reason"].startswith("etcdserver: mvcc: required revision")
        assert next(watch)["created"]
        assert ["prev_kv" in event for event in next(watch)["events"]] == [False, True]


def test_snapshot_and_downgrade_report_versions(firn: Firn) -> None:
    assert post(firn, "maintenance/snapshot")["result"]["version"] == "3.7.0"
    assert post(firn, "maintenance/downgrade", action="CANCEL")["version"] == "3.7"
    for fields, error in (({"version": "3."}, "format"),
                          ({"version": "3.5"}, "invalid"), ({"version": "3.6.0"}, "export")):
        assert error in post(firn, "maintenance/downgrade", **fields)["message"]


def test_counts_of_large_ranges_are_exact_at_every_revision_and_after_a_restart(firn: Firn) -> None:
    rng = random.Random(1)
    keys: set[bytes] = set()
    revisions = {}
    for _ in range(2):
        with Wire(firn.address) as wire:
            for _ in range(20):
                new = {b"%05d" % rng.randrange(100_000) for _ in range(120)}
                wire.call("KV/Txn", {"success": [{"request_put": {"key": key}} for key in new]})
                low = b"%03d" % rng.randrange(1000)
                deleted = wire.call("KV/DeleteRange", {"key": low, "range_end": low + b"~"})
                keys = {key for key in keys | new if not key.startswith(low)}
                revisions[int(deleted["header"]["revision"])] = keys
                revision = rng.choice(list(revisions)[-5:])
                start = b"%05d" % rng.randrange(30_000)
                asked = {"key": start, "range_end": b"9", "revision": revision}
                expected = sum(start <= key < b"9" for key in revisions[revision])
                for how in ({"limit": 1}, {"count_only": True}):
                    assert int(wire.call("KV/Range", {**asked, **how})["count"]) == expected
        firn.kill()
        firn.start()
