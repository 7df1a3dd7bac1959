# SPDX-License-Identifier: Apache-2.0
"""The promise about a server's directory: `firn serve` starts on what any release left, serves all
of it, and goes on from there."""
import base64
import copy
import hashlib
import json
import lzma
import pathlib
import re
import shutil
import subprocess
import tarfile
import tempfile
import time
import urllib.error
import urllib.request

import grpc
import pytest

from database_sample import DatabaseCalls, read_rounds
from faulty_machine import FaultyMachine, build_library
from firn.v1 import cluster_pb2, kv_pb2
from namespaces import private_network
from program import PROGRAM, clean_environment
from servers import FirnAsEtcd, FirnServer, FirnWithStubs, NotReady
from session_sample import ExchangeSample, SessionSample, await_highest_level
from wire import Wire

FOLDER = pathlib.Path(__file__).parent
# One line for each version of a format, and its archive beside this file.
STORED = (
    "server-0.1.0",
    "server-132bacc",
    "server-e3138ce",
    "server-c73dd6d",
    "server-bcc6997",
    "server-level-5",
    "server-level-6",
    "server-de955f9",
)
# In server-level-10, 0.6.0 issued the first two tokens. Root logged in when the level rose. Ann used hers
# 11 hours later, and root after 11 and 22 hours. That last use is only in the log.
LEVEL_10_SINCE = 1799549054
LEVEL_10_TOKENS = (
    "ann.1.65492ab52bfbb53fd6dad1e89e3f6e2ff3dfb053906aa3692b53b2f2d898b4d3c3"
    "85054fc90bcbcc2c45fa886d1ba99ef43113c2c99ab6763880f5a460d42501",
    "bob.1.65c70189defbe6b1c0b3f5f3b1e17fa846f21c3ad76d191a899128239af5fac481"
    "e7793fe2385abc19879ca7009edd3b15cdbc575895eae4899d6d3183c6840b",
    "root.1.2887dab661bf999062413cdfa12a4a454510a97ebc78f0b2da942dd6ac7433149"
    "02269aaedb2f96abe5b82a4653be7b1444a8d4ab8d1de26899ffc3a2f683a04f0b98eda06",
)


@pytest.fixture(autouse=True, scope="module")
def _private_network():
    """A stored cluster dials its other members, whose ports another program may have by now."""
    with private_network():
        yield


def sample():
    """What every stored directory holds: names, of which one was deleted, and one key more."""
    entries = {b"user:%05d" % number: b"name-%d-" % number + b"x" * (number % 200)
               for number in range(4000) if number != 7}
    return {**entries, b"last": b"tail"}


def documents():
    """etcd's keys at cluster level 6. Their values share phrases, and range from 1 to 23 KB."""
    def field(seed):
        return hashlib.sha256(b"%d" % hashlib.sha256(seed).digest()[0]).hexdigest().encode() + b","

    return {b"doc/%03d" % number: b"".join(field(b"%d/%d" % (number, at))
                                           for at in range({0: 350, 1: 100}.get(number % 50, 16)))
            for number in range(500)}


def readings():
    """Small records, which 0.5.0 has packed."""
    return {b"stations/alpine/readings/snow-depth/%d" % (1_700_000_000 + 10 * number):
            b"%d" % (number * 7 % 900) for number in range(12_000)}


def expect_sample_of_0_5_0(server):
    """Returns the keyspaces."""
    keyspaces, _ = read_rounds(DatabaseCalls(server), 3)
    assert {key: value for key, value in everything(server).items()
            if not key.startswith(b"session/")} == readings()
    assert ask(server, "kv/range", key="YQ==")["kvs"][0]["version"] == "3"
    assert ask(server, "lease/timetolive", ID=7, keys=True)["keys"] == [
        base64.b64encode(b"held").decode()]
    return keyspaces


def everything(server):
    entries = {}
    token = b""
    while True:
        page = server.kv.Scan(kv_pb2.ScanRequest(page_token=token), timeout=60)
        entries.update((entry.key, entry.value) for entry in page.entries)
        token = page.next_page_token
        if not token:
            return entries


def unpack(name, directory):
    data = pathlib.Path(directory, "data")
    with tarfile.open(FOLDER / f"{name}.tar.xz") as archive:
        archive.extractall(data)
    # Names ports that somebody else may have by now.
    (data / "ADDRESSES").unlink()


def ask(server, method, **fields):
    request = urllib.request.Request(f"http://{server.addresses['etcd']}/v3/{method}",
                                     json.dumps(fields).encode())
    with urllib.request.urlopen(request, timeout=60) as answer:
        return json.load(answer)


def firn(*words, text=None):
    return subprocess.run([PROGRAM, *words], input=text, stdout=subprocess.PIPE, check=True,
                          env=clean_environment()).stdout


def has_a_leader(server):
    try:
        urllib.request.urlopen(f"http://{server.addresses['etcd']}/readyz", timeout=60).close()
    except urllib.error.HTTPError:
        return False
    return True


def digest_after_a_start(directory):
    """Hashes the firn.v1 keys and the current etcd keys, read from the store without a login."""
    with FirnWithStubs(directory, "--etcd-listen", "127.0.0.1:0") as server:
        server.await_condition(lambda: has_a_leader(server))
        assert server.stop() == 0, server.log()
    with tempfile.TemporaryDirectory() as copy:  # In its place, a store does not open.
        shutil.copytree(f"{directory}/data/store-1", copy, dirs_exist_ok=True)
        lines = firn("open", copy, "--read-only", text=b'scan "" 100000\n')
    return hashlib.sha256(re.sub(rb"(?m)^(\\xff){4}(?!ek).*\n", b"", lines)).hexdigest()[:16]


class TestStored:
    @pytest.mark.parametrize("name", STORED)
    def test_it_is_served_whole_and_goes_on(self, name):
        with tempfile.TemporaryDirectory() as directory:
            unpack(name, directory)
            expected = sample()
            for turn in (b"first", b"second"):
                with FirnWithStubs(directory) as server:
                    assert server.get(b"last").value == expected[b"last"]
                    assert everything(server) == expected, "other entries than stored"
                    server.put(b"last", turn)
                    expected[b"last"] = turn
                    assert server.stop() == 0, server.log()

    def test_clients_of_etcd_find_keys_their_past_and_leases(self):
        key = base64.b64encode(b"etcd").decode()
        with tempfile.TemporaryDirectory() as directory:
            unpack("server-132bacc", directory)
            with FirnWithStubs(directory, "--etcd-listen", "127.0.0.1:0") as server:
                for revision in range(20, 42):
                    found, = ask(server, "kv/range", key=key, revision=revision)["kvs"]
                    assert base64.b64decode(found["value"]) == b"%d" % revision
                with pytest.raises(urllib.error.HTTPError):
                    ask(server, "kv/range", key=key, revision=19)
                assert ask(server, "lease/timetolive", ID=7, keys=True)["keys"] == [
                    base64.b64encode(b"leased").decode()]
                assert ask(server, "auth/role/list")["roles"] == ["reader"]
                assert ask(server, "kv/put", key=key)["header"]["revision"] == "43"

    def test_dense_tables_are_read(self, tmp_path):
        unpack("server-level-6", tmp_path)
        assert json.loads(firn("levels", tmp_path / "data", "--json"))["files"]["saved_bytes"] > 0
        with FirnWithStubs(tmp_path, "--etcd-listen", "127.0.0.1:0") as server:
            found = ask(server, "kv/range", key="AA==", range_end="AA==")["kvs"]
            assert {base64.b64decode(each["key"]): base64.b64decode(each["value"])
                    for each in found} == documents()

    def test_keyspaces_operands_expiry_and_changes_are_read(self, tmp_path):
        """The last round is only in the log. Keys have expired by the stored time, or live for a
        thousand years, so today's date does not matter."""
        unpack("server-de955f9", tmp_path)
        with FirnWithStubs(tmp_path, "--etcd-listen", "127.0.0.1:0") as server:
            calls = DatabaseCalls(server)
            (counters, _), read = read_rounds(calls, 3)
            assert read.results[1].entries[-1].expires_at_ms == 33334794576296
            assert [change.mutation.WhichOneof("operation")
                    for change in calls.changes(counters, 458752)] == [
                "add", "append", "put", "delete_range"] * 3
            assert ask(server, "kv/range", key="YQ==")["kvs"][0]["version"] == "3"
            firn("compact", "--all", "--node", server.addresses["client"])
            assert list(read_rounds(calls, 3)[1].results) == list(read.results)
            assert calls.open(b"new").number == 6

    def test_wide_groups_and_a_revision_floor_are_read(self) -> None:
        every_key = {"key": "AA==", "range_end": "AA=="}
        with tempfile.TemporaryDirectory() as directory:
            unpack("server-9ed090d", directory)
            with FirnWithStubs(directory, "--etcd-listen", "127.0.0.1:0") as server:
                counts = [ask(server, "kv/range", **every_key, revision=revision,
                              count_only=True)["count"] for revision in range(260, 264)]
                assert counts == ["33001", "1", "2", "1"]
                kept, = ask(server, "kv/range", **every_key)["kvs"]
                assert base64.b64decode(kept["value"]) == b"second"
                assert ask(server, "kv/put", key="AA==")["header"]["revision"] == "265"

    def test_peer_urls_and_alarms_are_read(self):
        with tempfile.TemporaryDirectory() as directory:
            unpack("server-1acd71b", directory)
            with FirnWithStubs(directory, "--etcd-listen", "127.0.0.1:0") as server:
                members = ask(server, "cluster/member/list")["members"]
                assert ["http://127.0.0.1:1"] in [member["peerURLs"] for member in members]
                alarms = ask(server, "maintenance/alarm")["alarms"]
                assert {alarm["alarm"] for alarm in alarms} == {"NOSPACE", "CORRUPT"}
                assert ask(server, "kv/range", key="YQ==")["kvs"][0]["value"] == "Yg=="

    def test_a_takeover_with_aged_leases_is_read(self, tmp_path):
        with tarfile.open(FOLDER / "server-2015d47.tar.xz") as archive:
            archive.extractall(tmp_path)
        with FirnAsEtcd(f"--data-dir={tmp_path}") as server, Wire(server.address) as wire:
            renewed, idle = (int(ask(server, "lease/timetolive", ID=lease)["TTL"]) for lease in (2, 1))
            assert 0 < idle < renewed - 30
            watch = {"create_request": {"key": b"undone", "start_revision": 2}}
            put, _ = next(each["events"] for each in wire.stream("Watch/Watch", iter([watch]))
                          if "events" in each)
            assert base64.b64decode(put["kv"]["value"]) == b"v"
            assert "ORIGIN" not in server.log()

    def test_users_log_in_and_their_sessions_are_theirs(self):
        with tempfile.TemporaryDirectory() as directory:
            unpack("server-15c4ed8", directory)
            with FirnWithStubs(directory, "--etcd-listen", "127.0.0.1:0") as server:
                root, ann = ([("token", ask(server, "auth/authenticate", name=name,
                                            password=password)["token"])]
                             for name, password in (("root", "correct horse"),
                                                    ("ann", "battery staple")))
                found = server.kv.Get(kv_pb2.GetRequest(key=b"last"), timeout=60, metadata=root)
                assert found.value == b"tail"
                put = kv_pb2.PutRequest(key=b"user:00007", value=b"back", request_id={
                    "session": 917504, "sequence": 9})
                for caller in (None, root):
                    with pytest.raises(grpc.RpcError):
                        server.kv.Put(put, timeout=60, metadata=caller)
                server.kv.Put(put, timeout=60, metadata=ann)

    def test_a_directory_and_a_backup_of_0_2_0_pre_read_as_in_that_release(self):
        """The program of that release computed the digests."""
        with tempfile.TemporaryDirectory() as directory:
            unpack("server-0.2.0-pre", directory)
            assert digest_after_a_start(directory) == "89cff4e155ebefcb"
        with tempfile.TemporaryDirectory() as directory:
            backup = pathlib.Path(directory, "backup.firn")
            backup.write_bytes(lzma.decompress((FOLDER / "backup-0.2.0-pre.firn.xz").read_bytes()))
            firn("restore", backup, "--data", f"{directory}/data")
            assert digest_after_a_start(directory) == "9627118634d0f0c7"

    def test_a_directory_of_0_2_0_reads_as_in_that_release(self):
        """The program of that release gave these answers. Round 3 is only in the Raft log."""
        def entries(prefix, turn):
            return {prefix + b"%d" % pod: b'{"pod":%d,"round":%d}' % (pod, turn) * (1 + 97 * pod)
                    for pod in range(12)}

        with tempfile.TemporaryDirectory() as directory:
            unpack("server-0.2.0", directory)
            assert digest_after_a_start(directory) == "6ff83fd41ebfa616"
            with FirnWithStubs(directory, "--etcd-listen", "127.0.0.1:0") as server:
                for turn in (1, 2, 3):
                    found = ask(server, "kv/range", key="AA==", range_end="AA==",
                                revision=1 + 12 * turn)["kvs"]
                    assert {base64.b64decode(each["key"]): base64.b64decode(each["value"])
                            for each in found} == entries(b"/registry/pods/", turn)
                assert everything(server) == entries(b"own/", 3)
                with pytest.raises(urllib.error.HTTPError):
                    ask(server, "kv/range", key="AA==", revision=2)  # Compacted.
                lease = ask(server, "lease/timetolive", ID=7631662600368636795, keys=True)
                assert lease["keys"] == [base64.b64encode(b"held").decode()]
                assert ask(server, "kv/put", key="AA==")["header"]["revision"] == "40"

    @pytest.mark.parametrize("name, digest, lease_id", [
        ("server-0.3.0", "74cf28f50c41a43a", 5433581548984312715),
        ("server-0.4.0", "c9e12650fa38b6d6", 4642295297595532011)])
    def test_a_directory_with_a_blob_file_reads_as_in_its_release(self, name, digest, lease_id):
        """The program of that release gave these answers."""
        with tempfile.TemporaryDirectory() as directory:
            unpack(name, directory)
            assert digest_after_a_start(directory) == digest
            with FirnWithStubs(directory, "--etcd-listen", "127.0.0.1:0") as server:
                assert server.get(b"own/11").value == b'{"pod":11,"round":3}' * 1068
                lease = ask(server, "lease/timetolive", ID=lease_id, keys=True)
                assert lease["keys"] == [base64.b64encode(b"held").decode()]
                assert ask(server, "kv/put", key="AA==")["header"]["revision"] == "40"

    @pytest.mark.parametrize("name, first_revision, stored_sessions", [
        ("server-0.5.0", 720896, [
            SessionSample(655360, [[1310720, 1376256], [1900544, 1966080], [2490368, 2555904]]),
            SessionSample(2686976, [[2752512, 2818048]])]),
        ("server-0.6.0", 851968, [
            SessionSample(6450462785965425, [[1900544, 1966080], [2031616, 2097152]]),
            ExchangeSample(6450462786686321, [[2621440, 0, 0, 2621442]])])])
    def test_a_killed_node_keeps_its_data_changes_and_sessions(self, tmp_path, name, first_revision,
                                                               stored_sessions):
        """The last round and the second session are only in the log. That release gave these
        results. The first start raises the cluster level, if this release has a higher one."""
        unpack(name, tmp_path)
        assert b"packed pages" in firn("inspect", "table", tmp_path / "data/store-1/L1_003.sst")
        sessions = copy.deepcopy(stored_sessions)
        for _ in range(2):
            with FirnWithStubs(tmp_path, "--etcd-listen", "127.0.0.1:0") as server:
                await_highest_level(server)
                counters, _ = expect_sample_of_0_5_0(server)
                assert [change.mutation.WhichOneof("operation")
                        for change in DatabaseCalls(server).changes(counters, first_revision)] == [
                    "add", "append", "put", "delete_range"] * 3
                sessions.append(SessionSample.open(server))
                for session in sessions:
                    session.check_retries(server)
                    session.write(server)
                firn("compact", "--all", "--node", server.addresses["client"])
                assert server.stop() == 0, server.log()

    @pytest.mark.parametrize("release", ["0.5.0", "0.6.0"])
    def test_a_backup_is_restored_whole(self, tmp_path, release):
        backup = tmp_path / "backup.firn"
        backup.write_bytes(lzma.decompress((FOLDER / f"backup-{release}.firn.xz").read_bytes()))
        firn("restore", backup, "--data", tmp_path / "data")
        with FirnWithStubs(tmp_path, "--etcd-listen", "127.0.0.1:0") as server:
            expect_sample_of_0_5_0(server)
            SessionSample.open(server).write(server)

    def test_lists_of_commits_and_wide_commits_are_read(self, tmp_path):
        """The first session and the first wide commit are in a table, and the rest only in the log."""
        unpack("server-level-9", tmp_path)
        with FirnWithStubs(tmp_path) as server:
            for session in (
                    ExchangeSample(5166426251907215, [[327680, 0, 0, 327681], [458752, 0, 0, 458753]]),
                    ExchangeSample(5166426252370431, [[786432, 0, 0, 786433], [1057504, 0, 0, 1057505]])):
                session.check_retries(server)
                session.write(server)
            assert [server.get(start + b"0069999").revision for start in (b"a", b"b", b"c")] == [
                725359, 987503, 1057503]
            assert [key for key in everything(server) if not key.startswith(b"session/")] == [
                b"%c%07d" % (start, number) for start in b"abc" for number in range(70_000)]

    def test_an_origin_and_sessions_with_offsets_are_read(self, tmp_path):
        """The first session is in a table, and the second only in the log."""
        unpack("server-level-8", tmp_path)
        with FirnWithStubs(tmp_path) as server:
            for session in (SessionSample(5616476028916221, [[327680, 393216]]),
                            SessionSample(8764563113386759, [[140585918267392, 140585918332928]])):
                session.check_retries(server)
                session.write(server)
            status = server.cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=60)
            assert (status.cluster_id, status.origin_id) == (0x95d6b24b6b66cc51, 0xca5f1eeb17f00248)
            assert {key: value for key, value in everything(server).items()
                    if not key.startswith(b"session/")} == sample()

    @pytest.mark.parametrize("hours, valid", [
        (11, ["ann", "bob", "root"]), (20, ["ann", "root"]), (30, ["root"]), (40, [])])
    def test_tokens_count_from_their_noted_uses(self, tmp_path: pathlib.Path, hours: int,
                                                valid: list[str]) -> None:
        unpack("server-level-10", tmp_path)
        machine = FaultyMachine(build_library(tmp_path), tmp_path / "faults")
        machine.shift_clock(LEVEL_10_SINCE + 3600 * hours - int(time.time()))

        class Shifted(FirnWithStubs):
            wrapper = machine.wrapper

        with Shifted(tmp_path, "--etcd-listen", "127.0.0.1:0") as server:
            server.await_condition(lambda: has_a_leader(server))
            accepted = []
            for token in LEVEL_10_TOKENS:
                try:
                    server.kv.Get(kv_pb2.GetRequest(key=b"k"), timeout=60, metadata=[("token", token)])
                    accepted.append(token.split(".")[0])
                except grpc.RpcError as error:
                    assert error.code() == grpc.StatusCode.UNAUTHENTICATED
            assert accepted == valid

    def test_a_node_that_has_refused_strangers_is_not_checked_for_a_lockout(
            self, tmp_path: pathlib.Path) -> None:
        with tarfile.open(FOLDER / "server-level-10.tar.xz") as archive:
            archive.extractall(tmp_path / "data")
        firn("cert", "dev", "--directory", tmp_path / "certs", "--nodes", "1")
        settings = {f"tls_{name}": tmp_path / "certs" / file for name, file in (
            ("certificate", "node-1.pem"), ("key", "node-1.key"), ("client_ca", "ca.pem"))}
        addresses = tmp_path / "data/ADDRESSES"
        stored = addresses.read_text()
        with FirnServer(tmp_path) as server:
            addresses.write_text(stored.removesuffix("strangers refused\n"))
            server.serve(settings)
            with pytest.raises(NotReady, match="set tls-client-certificates"):
                server.await_ready()
            addresses.write_text(stored)
            server.serve(settings)
            server.await_ready()
