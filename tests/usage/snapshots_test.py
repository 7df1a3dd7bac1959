# SPDX-License-Identifier: Apache-2.0
"""Runs `firn snapshot` against real servers, whose clients keep snapshots, scans and backups open."""
import concurrent.futures
import contextlib
import json
import random
import subprocess

import grpc
import pytest

from database_sample import DatabaseCalls
from etcd import rpc_pb2
from firn.v1 import kv_pb2, kv_pb2_grpc, storage_pb2, storage_pb2_grpc
from program import PROGRAM, clean_environment, run, try_run
from servers import Firn
from waiting import SECONDS_MAX, until
from wire import Wire, message_of

SETTINGS = {"tick": "50ms", "memory": "64MiB"}
MIB = 1 << 20
ENDED = "was ended by an administrator"
noise = random.Random(1).randbytes


def at(node):
    return "--endpoints", node.addresses["client"]


def listed(node, *words):
    report = json.loads(run("snapshot", "list", "--json", *at(node), *words).stdout)
    return [each for member in report["members"] for each in member["snapshots"]]


def stored_bytes(node):
    total = 0
    for path in node.directory.glob("data/store-*/*"):
        with contextlib.suppress(FileNotFoundError):  # A compaction may just have deleted it.
            total += path.stat().st_size if path.suffix in (".sst", ".blob") else 0
    return total


def open_snapshot(calls):
    return calls.call("Read", open_snapshot="OPEN_SNAPSHOT_ALWAYS").snapshot


@contextlib.contextmanager
def cluster(count, **settings):
    with contextlib.ExitStack() as stack:
        first = stack.enter_context(Firn(**SETTINGS, **settings))
        nodes = [first, *(stack.enter_context(Firn(**SETTINGS, join=first.addresses["client"]))
                          for _ in range(count - 1))]
        until(lambda: "learner" not in run("members", *at(first)).stdout, "voters")
        yield nodes


def test_space_returns_when_forgotten_snapshots_are_ended_through_another_member():
    with cluster(2) as (first, second):
        calls = DatabaseCalls(second)
        tokens = []
        for _ in range(8):
            DatabaseCalls(first).commit({}, {"put": {"key": b"k", "value": noise(MIB)}})
            tokens.append(open_snapshot(calls))
        for words in ["flush"], ["compact", "--all"]:
            run(*words, "--node", second.addresses["client"])
        assert stored_bytes(second) > 8 * MIB

        snapshots = listed(first)
        assert [(each["id"][:2], each["purpose"], each["client"]) for each in snapshots] == [
            ("2-", "snapshot", "127.0.0.1")] * 8
        assert all(each["is_outdated"] for each in snapshots[:-1])
        assert run("snapshot", "end", "--older-than", "1h", *at(first)).stdout == (
            "0 snapshots ended\n")
        oldest = snapshots[0]["id"]
        assert oldest in run("snapshot", "end", oldest, *at(first)).stdout
        assert try_run("snapshot", "end", oldest, *at(first)).returncode == 1
        with pytest.raises(grpc.RpcError, match=ENDED):
            DatabaseCalls(first).call("Read", snapshot=tokens[0])
        calls.call("Read", snapshot=tokens[1])

        assert "7 snapshots ended" in run("snapshot", "end", "--older-than", "0", *at(first)).stdout
        assert calls.refusal("Read", snapshot=tokens[1]) == "SNAPSHOT_LOST"
        assert run("snapshot", "list", *at(second)).stdout == "0 snapshots open\n"
        until(lambda: stored_bytes(second) < 2 * MIB, "the space, without a manual compaction")


def test_a_program_learns_why_its_snapshot_is_gone():
    with Firn(**SETTINGS) as node:
        for number in range(8):
            DatabaseCalls(node).commit({}, {"put": {"key": b"%d" % number, "value": bytes(MIB)}})
        with subprocess.Popen([PROGRAM, "dump", *at(node)], stdout=subprocess.PIPE, text=True,
                              stderr=subprocess.PIPE, env=clean_environment()) as dump:
            until(lambda: listed(node), "the snapshot of a dump that nobody reads")
            run("snapshot", "end", "--older-than", "0", *at(node))
            assert ENDED in dump.communicate(timeout=SECONDS_MAX)[1] and dump.returncode != 0


def test_an_ended_backup_says_what_happened_and_what_to_do():
    with Firn(**SETTINGS) as node:
        for number in range(32):
            DatabaseCalls(node).commit({}, {"put": {"key": b"%d" % number, "value": noise(MIB)}})
        with subprocess.Popen([PROGRAM, "backup", "-", *at(node)], stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, env=clean_environment()) as backup:
            until(lambda: listed(node), "the snapshot of a backup whose output is not read")
            run("snapshot", "end", "--older-than", "0", *at(node))
            said = backup.communicate(timeout=SECONDS_MAX)[1].decode()
        assert backup.returncode == 6 and f"the backup {ENDED}" in said
        assert "no backup was made" in said and "scan" not in said


def test_scans_backups_and_etcd_snapshots_are_listed_and_ended():
    small_window = [("grpc.http2.bdp_probe", 0)]
    with (Firn(**SETTINGS) as node, Wire(node.address) as wire,
          grpc.insecure_channel(node.addresses["client"], small_window) as own,
          grpc.insecure_channel(node.address, small_window) as etcd):
        for number in range(16):
            DatabaseCalls(node).commit({}, {"put": {"key": b"%d" % number, "value": noise(MIB)}})
            wire.call("KV/Put", {"key": b"%d" % number, "value": noise(MIB)})
        kv = kv_pb2_grpc.KVServiceStub(own)
        page = kv.Scan(kv_pb2.ScanRequest(), timeout=SECONDS_MAX)
        streams = [kv.ScanStream(kv_pb2.ScanRequest()),
                   storage_pb2_grpc.StorageServiceStub(own).Backup(storage_pb2.BackupRequest()),
                   etcd.unary_stream("/etcdserverpb.Maintenance/Snapshot")(b"")]
        until(lambda: sorted(each["purpose"] for each in listed(node))
              == ["backup", "etcd snapshot", "scan", "scan"], "four holders")
        run("snapshot", "end", "--older-than", "0", *at(node))
        until(lambda: not listed(node), "the end of streams whose clients do not read")
        with pytest.raises(grpc.RpcError, match=ENDED):
            kv.Scan(kv_pb2.ScanRequest(page_token=page.next_page_token), timeout=SECONDS_MAX)
        for stream in streams:
            with pytest.raises(grpc.RpcError, match=ENDED):
                list(stream)


def test_only_root_sees_and_ends_the_snapshots_of_a_user_on_any_member():
    name = "ann\x1b[2J"
    with cluster(2) as (first, second), grpc.insecure_channel(first.address) as channel:
        def auth(method, message, **fields):
            return channel.unary_unary(f"/etcdserverpb.Auth/{method}")(
                message_of(message, fields).SerializeToString(), timeout=SECONDS_MAX)

        for user in "root", name:
            auth("UserAdd", "AuthUserAddRequest", name=user, password="password")
        auth("UserGrantRole", "AuthUserGrantRoleRequest", user="root", role="root")
        until(lambda: try_run("auth", "enable", *at(first)).returncode == 0, "users")
        root, ann = (rpc_pb2.AuthenticateResponse.FromString(
            auth("Authenticate", "AuthenticateRequest", name=user, password="password")).token
                     for user in ("root", name))
        open_snapshot(DatabaseCalls(second, ann))
        for words in ["list"], ["end", "--older-than", "0"]:
            for token in ["--token", ann], []:
                refused = try_run("snapshot", *words, *at(first), *token)
                assert (refused.returncode, refused.stdout) == (4, ""), refused.stderr
        assert [each["user"] for each in listed(first, "--token", root)] == [name]
        text = run("snapshot", "end", "--older-than", "0", *at(first), "--token", root).stdout
        assert r"ann\x1b[2J" in text and "1 snapshot ended" in text
        assert "snapshots ended" in second.log()


def test_a_member_that_is_down_or_older_is_named():
    with cluster(3) as (first, second, third):
        open_snapshot(DatabaseCalls(second))
        third.kill()
        partial = try_run("snapshot", "list", *at(first))
        assert partial.returncode == 6 and "1 snapshot open" in partial.stdout
        assert "node 3 is missing" in partial.stderr and "does not answer" in partial.stderr
        # Like release 0.5.0, this server does not know the method.
        older = grpc.server(concurrent.futures.ThreadPoolExecutor(1))
        older.add_insecure_port(third.addresses["client"])
        older.start()
        try:
            refused = try_run("snapshot", "end", "3-1", *at(first))
            assert refused.returncode == 4 and "too old" in refused.stderr
        finally:
            older.stop(0)


def test_nothing_ends_without_a_selection_and_a_long_list_is_cut():
    with Firn(**SETTINGS) as node, grpc.insecure_channel(node.addresses["client"]) as channel:
        for _ in range(101):
            open_snapshot(DatabaseCalls(node))
        for words in [], ["1-1", "--older-than", "0"], ["--older-than", "nan"], ["--older-than=-1"]:
            assert try_run("snapshot", "end", *words, *at(node)).returncode == 2
        for unknown in "", "1-", "9-1", "x":
            assert try_run("snapshot", "end", unknown, *at(node)).returncode in (1, 2)
        with pytest.raises(grpc.RpcError, match="no snapshots to end are selected"):
            storage_pb2_grpc.StorageServiceStub(channel).Snapshots(
                storage_pb2.SnapshotsRequest(end=True), timeout=SECONDS_MAX)
        lines = run("snapshot", "list", *at(node)).stdout.splitlines()
        assert len(lines) == 102 and lines[-1].startswith("101 snapshots open; the table shows")
