# SPDX-License-Identifier: Apache-2.0
"""Migration between etcd and Firn: each restores the other's snapshots."""
import base64
import concurrent.futures
import itertools
import os
import pathlib
import shutil
import subprocess
import threading

import grpc
import pytest

from program import run
from servers import ETCD, Etcd, Firn
from waiting import until
from wire import Wire

ALL = {"key": b"\0", "range_end": b"\0"}
# Fields that identify the server.
IGNORED = ("header",)


def firn(*words):
    return run("etcd", *words).stdout


def known(answer):
    return {name: value for name, value in answer.items() if name not in IGNORED}


def fill(wire):
    """Writes keys with a partly compacted history. Returns the last revision."""
    wire.call("Lease/LeaseGrant", {"ID": 7, "TTL": 600})
    for number in range(60):
        wire.call("KV/Put", {"key": b"key%d" % (number % 25), "value": b"v" * (number * 37),
                             "lease": 7 if number % 5 == 0 else 0})
    wire.call("KV/Txn", {"success": [{"request_put": {"key": b"one"}},
                                     {"request_put": {"key": b"two"}},
                                     {"request_delete_range": {"key": b"key3"}}]})
    wire.call("KV/Compact", {"revision": 30})
    return int(wire.call("KV/DeleteRange", {"key": b"key4"})["header"]["revision"])


def read_all(wire):
    """Returns the current revision, and the value of each key."""
    answer = wire.call("KV/Range", ALL)
    return int(answer["header"]["revision"]), {
        base64.b64decode(row["key"]): base64.b64decode(row.get("value", "")) for row in answer["kvs"]}


@pytest.fixture(name="etcdctl")
def _etcdctl():
    if ETCD is None or shutil.which("etcdctl") is None:
        pytest.skip("etcd is not installed: apt-get install etcd-server etcd-client")

    def run(*words):
        subprocess.run(["etcdctl", *map(str, words)], check=True, capture_output=True,
                       env={**os.environ, "ETCDCTL_API": "3"})
    return run


def test_import_preserves_etcds_revisions(etcdctl, tmp_path):
    with Etcd() as etcd, Firn() as server:
        with Wire(etcd.address) as old, Wire(server.address) as new:
            last = fill(old)
            etcdctl("--endpoints", etcd.address, "snapshot", "save", tmp_path / "etcd.db")
            assert f"revision {last}" in firn("import", tmp_path / "etcd.db", "--endpoint",
                                              server.address)
            for revision in (0, 30, 45, last - 1):
                request = {**ALL, "revision": revision}
                assert known(new.call("KV/Range", request)) == known(old.call("KV/Range", request))
            assert new.call("Lease/LeaseTimeToLive", {"ID": 7, "keys": True})["keys"]
            assert int(new.call("KV/Put", {"key": b"x"})["header"]["revision"]) == last + 1
            firn("export", tmp_path / "firn.db", "--endpoint", server.address)
            etcdctl("snapshot", "restore", tmp_path / "firn.db",
                    "--data-dir", tmp_path / "restored")
        with Etcd(tmp_path / "restored") as again, Wire(again.address) as third:
            with Wire(etcd.address) as old:
                for revision in (30, 45, last - 1):
                    request = {**ALL, "revision": revision}
                    assert known(third.call("KV/Range", request)) == known(
                        old.call("KV/Range", request))


def test_export_succeeds_during_compactions(tmp_path):
    exports = {}  # For each file, a revision that was current before its export began.
    puts = {}  # The key and value of each revision.
    compactions = []
    is_done = threading.Event()

    def compact(wire):
        while not is_done.is_set():
            for number in range(10):
                put = {"key": b"key%d" % number, "value": b"%d" % len(puts)}
                revision = int(wire.call("KV/Put", put)["header"]["revision"])
                puts[revision] = (put["key"], put["value"])
            wire.call("KV/Compact", {"revision": revision - 5})
            compactions.append(revision)

    with (Firn() as server, Wire(server.address) as wire,
          concurrent.futures.ThreadPoolExecutor(1) as pool):
        fill(wire)
        _, filled = read_all(wire)
        compactor = pool.submit(compact, wire)
        try:
            for number in range(20):
                count = len(compactions)
                until(lambda: len(compactions) > count or compactor.done(), "a compaction", server)
                assert not compactor.done(), compactor.result()
                path = tmp_path / f"{number}.db"
                exports[path] = compactions[-1]
                firn("export", path, "--endpoint", server.address)
        finally:
            is_done.set()
        compactor.result()
        with pytest.raises(grpc.RpcError, match="has been compacted"):
            wire.call("KV/Range", {**ALL, "revision": compactions[-1] - 6})
    for path, earliest in exports.items():
        with Firn() as server, Wire(server.address) as wire:
            firn("import", path, "--endpoint", server.address)
            revision, rows = read_all(wire)
        assert revision >= earliest
        assert rows == filled | dict(put for at, put in puts.items() if at <= revision)


def test_stalled_download_ends_and_releases_its_history():
    value = os.urandom(1 << 20)
    with Firn(scan_idle="3s") as server, Wire(server.address) as wire:
        for _ in range(48):
            last = wire.call("KV/Put", {"key": b"key", "value": value})["header"]["revision"]
        with Wire(server.address) as slow:
            parts = slow.stream("Maintenance/Snapshot", iter([{}]), timeout=120)
            assert int(next(parts)["remaining_bytes"]) > 48 << 20
            assert int(next(parts)["remaining_bytes"]) > 48 << 20
            wire.call("KV/Compact", {"revision": int(last)})
            until(lambda: int(wire.call("Maintenance/Status", {})["dbSize"]) < 4 << 20,
                  "the compacted revisions are dropped", server)
            with pytest.raises(grpc.RpcError):
                list(parts)


def test_import_keeps_a_put_that_its_revision_deletes(etcdctl, tmp_path):
    with Etcd() as etcd, Wire(etcd.address) as old, Firn() as server, Wire(server.address) as new:
        old.call("KV/Txn", {"success": [{"request_put": {"key": b"k", "value": b"v"}},
                                        {"request_delete_range": ALL}]})
        etcdctl("--endpoints", etcd.address, "snapshot", "save", tmp_path / "etcd.db")
        firn("import", tmp_path / "etcd.db", "--endpoint", server.address)
        replay = {"create_request": {**ALL, "start_revision": 1}}
        theirs, ours = (wire.stream("Watch/Watch", iter([replay])) for wire in (old, new))
        assert next(theirs)["created"] and next(ours)["created"]
        assert next(ours)["events"] == next(theirs)["events"]


def test_import_requires_an_empty_cluster(etcdctl, tmp_path):
    with Etcd() as etcd, Firn() as server:
        with Wire(etcd.address) as old, Wire(server.address) as new:
            fill(old)
            etcdctl("--endpoints", etcd.address, "snapshot", "save", tmp_path / "etcd.db")
            new.call("KV/Put", {"key": b"mine"})
            new.call("KV/Put", {"key": b"mine"})
            refused = run("etcd", "import", tmp_path / "etcd.db", "--endpoint", server.address,
                          exit_code=1)
            assert "into an empty one" in refused.stderr
            assert new.call("KV/Range", {**ALL, "count_only": True})["count"] == "1"


def test_import_learns_the_limits_before_it_writes(etcdctl, tmp_path):
    with Etcd() as etcd, Firn() as server:
        with Wire(etcd.address) as old, Wire(server.address) as new:
            def import_after(key, value):
                revision = old.call("KV/Put", {"key": key, "value": value})["header"]["revision"]
                etcdctl("--endpoints", etcd.address, "snapshot", "save", tmp_path / f"{revision}.db")
                return tmp_path / f"{revision}.db"

            old.call("KV/Put", {"key": b"a", "value": b"v" * 400_000})
            fitting = import_after(b"b", b"v" * 1_400_000)  # Not in one request with the first.
            refused = run("etcd", "import", import_after(b"k" * 70_000, b""), "--endpoint",
                          server.address, exit_code=1)
            assert "70000 bytes" in refused.stderr and "nothing was imported" in refused.stderr
            with Firn(etcd_request_max="1MiB") as small, Wire(small.address) as wire:
                refused = run("etcd", "import", fitting, "--endpoint", small.address, exit_code=1)
                assert "revision 3 changes" in refused.stderr
                assert wire.call("KV/Range", ALL)["header"]["revision"] == "1"
            with Firn(etcd_quota="1MiB") as small, Wire(small.address) as wire:
                refused = run("etcd", "import", fitting, "--endpoint", small.address, exit_code=1)
                assert "quota is left" in refused.stderr
                assert wire.call("KV/Range", ALL)["header"]["revision"] == "1"
            firn("import", fitting, "--endpoint", server.address)
            assert new.call("KV/Range", {**ALL, "count_only": True})["count"] == "2"


def test_etcd_restores_a_firn_export(etcdctl, tmp_path):
    with Firn() as server:
        with Wire(server.address) as old:
            last = fill(old)
            firn("export", tmp_path / "firn.db", "--endpoint", server.address)
            etcdctl("snapshot", "status", tmp_path / "firn.db")
            etcdctl("snapshot", "restore", tmp_path / "firn.db",
                    "--data-dir", tmp_path / "restored")
            with Etcd(tmp_path / "restored") as etcd, Wire(etcd.address) as new:
                for revision in (0, 30, 31, 45, last - 1):
                    asked = {**ALL, "revision": revision}
                    assert known(new.call("KV/Range", asked)) == known(old.call("KV/Range", asked))
                watch = [{"create_request": {**ALL, "start_revision": 31, "prev_kv": True}}]
                events = [[event for answer in itertools.islice(
                    wire.stream("Watch/Watch", iter(watch), timeout=60), 1, 2)
                           for event in answer["events"]] for wire in (old, new)]
                assert events[0][:30] == events[1][:30] and len(events[1]) >= 30
                assert int(new.call("KV/Put", {"key": b"x"})["header"]["revision"]) == last + 1
                assert new.call("Lease/LeaseLeases", {})["leases"] == [{"ID": "7"}]


def test_import_with_a_revision_bump_cancels_old_watches(tmp_path: pathlib.Path) -> None:
    with Firn() as lost, Wire(lost.address) as old, Firn() as server, Wire(server.address) as new:
        last = fill(old)
        firn("export", tmp_path / "firn.db", "--endpoint", lost.address)
        firn("import", tmp_path / "firn.db", "--endpoint", server.address, "--bump-revision", 1000)
        assert known(new.call("KV/Range", ALL)) == known(old.call("KV/Range", ALL))
        watch = new.stream("Watch/Watch",
                           iter([{"create_request": {**ALL, "start_revision": last + 50}}]))
        assert next(watch)["created"]
        assert int(next(watch)["compact_revision"]) == last + 1000
