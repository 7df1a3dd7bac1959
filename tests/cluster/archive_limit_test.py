# SPDX-License-Identifier: Apache-2.0
"""Runs nodes that have more data than their local limit, with and without their store."""
import concurrent.futures
import shutil
import subprocess

import grpc
import pytest

from archiving import Member, noise, outage, restored
from database_sample import DatabaseCalls, DatabaseSample
from program import PROGRAM, run
from waiting import SECONDS_MAX, until
from wire import Wire

LIMIT = 1 << 20
SETTINGS = {"archive_local_limit": LIMIT, "memory": "8MiB", "memtable": "512KiB",
            "log_segment": "1MiB", "log_kept": "1MiB", "drain": "1s"}
COLD_KEY = "k006000"
VALUE = 3  # A target of etcd's comparisons.


def table_bytes(directory):
    total = 0
    for path in directory.glob("*/*.sst"):
        try:
            total += path.stat().st_size
        except FileNotFoundError:
            pass
    return total


def fails_cold_reads(node):
    return "cold_reads" in node.archive()["failures"]


@pytest.fixture(name="archive")
def _archive(tmp_path):
    return tmp_path / "archive"


@pytest.fixture(name="state", scope="module")
def _state():
    return noise(12_000, 1_000), noise(2_000, 1_000)


def make_cold(node):
    node.firn("flush")
    node.firn("compact", "--all", "--timeout", SECONDS_MAX)
    until(lambda: table_bytes(node.data) <= LIMIT, "eviction", node)
    assert node.stop() == 0
    node.start().put({"started": "1"})
    node.delete(["started"])


@pytest.fixture(name="node")
def _node(tmp_path, archive, state):
    """Most of its tables are cold, and its cache in memory is empty. It has a DatabaseSample."""
    with Member(tmp_path / "node", archive, **SETTINGS) as node:
        node.start().etcd_put(state[1])
        node.put(state[0])
        node.sample = DatabaseSample(node)
        make_cold(node)
        yield node
        print(node.log())


def test_an_outage_fails_only_the_reads_and_writes_that_need_cold_data(node, archive, state):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        with outage(archive):
            assert str(archive) in node.firn("get", COLD_KEY, "--timeout", 1, exit_code=3).stderr
            with pytest.raises(grpc.RpcError) as failure:
                node.etcd("KV/Range", key=b"k001000")
            assert failure.value.code() == grpc.StatusCode.UNAVAILABLE
            assert str(archive) in failure.value.details()
            with Wire(node.address) as wire, pytest.raises(grpc.RpcError) as failure:
                watch = {"create_request": {"key": b"k001000", "start_revision": 2}}
                for response in wire.stream("Watch/Watch", iter([watch])):
                    assert response.get("created")
            assert failure.value.code() == grpc.StatusCode.UNAVAILABLE
            swap = pool.submit(node.firn, "cas", COLD_KEY, "new", "--if-value", state[0][COLD_KEY],
                               "--timeout", SECONDS_MAX)
            with pytest.raises(grpc.RpcError, match="reads cold data") as failure:
                node.etcd("KV/Txn", compare=[{"key": b"k001000", "target": VALUE, "value": b""}],
                          failure=[{"request_put": {"key": b"refused"}}])
            assert failure.value.code() == grpc.StatusCode.UNAVAILABLE
            node.put({"blind": "1"})
            assert node.firn("get", "blind").stdout == "1"
            until(lambda: fails_cold_reads(node), "the report", node)
            assert not swap.done()
        swap.result()
    assert node.state() == ({**state[0], "blind": "1", COLD_KEY: "new"}, state[1])
    assert "damage" not in node.log() and "repair" not in node.log()


def test_an_outage_refuses_only_the_commits_that_need_cold_data(tmp_path, archive, state):
    with Member(tmp_path / "node", archive, **SETTINGS) as node:
        calls = DatabaseCalls(node.start())
        keyspace = calls.open(b"cold")
        node.put(noise(3_000, 1_000))  # The list of keyspaces lies between these keys and its own.
        puts = [{"put": {"key": key.encode(), "value": value.encode()}}
                for key, value in state[0].items()]
        for first in range(0, len(puts), 200):
            calls.commit(keyspace, *puts[first:first + 200])
        key, keys, outdated = (calls.read({"keyspace": keyspace, **span}).read_set for span in (
            {"key": COLD_KEY.encode()}, {"prefix": b"k0040"}, {"prefix": b"k0080"}))
        calls.commit(keyspace, {"delete": {"key": b"k008050"}})
        make_cold(node)
        count = {"add": {"key": b"k002000", "delta": 1}}
        with outage(archive):
            with pytest.raises(grpc.RpcError, match="reads cold data"):
                calls.call_once("Commit", may_apply_twice=True, mutations=[{"keyspace": keyspace, **count}])
            calls.commit(keyspace, {"put": {"key": b"k002000", "value": b"0"}})
            for read_set in key, keys:
                with pytest.raises(grpc.RpcError, match="reads cold data"):
                    calls.call_once("Commit", read_sets=[read_set], may_apply_twice=True,
                                    mutations=[{"keyspace": keyspace, **count}])
            node.put({"blind": "1"})
            calls.commit(keyspace, count, {"put": {"key": b"blind"}})
            calls.commit(keyspace, count,
                         read_sets=[calls.read({"keyspace": keyspace, "key": b"blind"}).read_set])
        calls.commit(keyspace, count, read_sets=[key, keys])
        assert calls.refusal("Commit", read_sets=[outdated]) == "CONFLICT"
        counter, = calls.read({"keyspace": keyspace, "key": b"k002000"}).results[0].entries
        assert counter.value == b"3"


def test_a_node_stops_and_starts_during_an_outage(node, archive, state):
    with outage(archive):
        with subprocess.Popen([PROGRAM, "cas", "--endpoints", node.addresses["client"], COLD_KEY,
                               "new", "--if-value", state[0][COLD_KEY]]) as swap:
            until(lambda: fails_cold_reads(node), "a failed write", node)
            swap.kill()
        assert node.stop() == 0
        node.clear_log()
        node.serve(node.settings)
        node.await_condition(lambda: node.ready_file.exists() or "waiting for the" in node.log(),
                             "the start")
    node.await_ready()
    assert node.keys() == state[0]


def test_cold_tables_are_never_served_as_missing(node, tmp_path):
    assert node.stop() == 0
    del node.settings["archive"], node.settings["archive_local_limit"]
    node.serve(node.settings)
    assert node.wait() == 1 and "with its archive" in node.log()


def test_an_empty_machine_serves_without_downloading(node, archive, state, tmp_path):
    node.await_archived()
    node.kill()
    shutil.rmtree(node.directory)
    with Member(tmp_path / "empty", archive, **SETTINGS) as empty:
        run("restore", archive, "--cold", "--data", empty.data)
        empty.start()
        assert empty.firn("get", COLD_KEY).stdout.strip() == state[0][COLD_KEY]
        assert empty.archive()["cold_bytes"] > 8 * LIMIT >= 8 * table_bytes(empty.data)
        empty.await_archived()
        revision = empty.put({"new": "1"})
        empty.delete([COLD_KEY])
        empty.firn("undo", "--prefix", COLD_KEY, "--revision", revision)
        empty.kill()
        assert empty.start().state() == ({**state[0], "new": "1"}, state[1])
        node.sample.check_new_cluster(empty)
        empty.await_archived()
    shutil.rmtree(archive / f"{node.addresses['cluster']}-1")
    run("archive", "verify", archive)
    assert restored(tmp_path / "again", archive) == ({**state[0], "new": "1"}, state[1])


def test_backups_and_new_members_get_the_cold_tables(node, archive, state, tmp_path):
    node.firn("backup", tmp_path / "backup")
    assert restored(tmp_path / "restored", tmp_path / "backup") == state
    with Member(tmp_path / "second", archive, **SETTINGS, learner=True) as second:
        second.start(join=node.addresses["client"])
        until(lambda: "node 2 archives" in second.firn("status").stdout, "a snapshot", second)
        until(lambda: second.archive()["cold_bytes"] > 8 * LIMIT, "eviction", node, second)
        scan = second.firn("scan", "--node", second.addresses["client"]).stdout
        assert dict(line.split("\t") for line in scan.splitlines()) == state[0]
        node.sample.check_member(second)
