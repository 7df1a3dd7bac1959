# SPDX-License-Identifier: Apache-2.0
"""libfirn_client against real servers, through the Python package: credentials, sockets and
failures. The tests in src/client/database check its timing."""
import contextlib
import itertools
import pathlib
import select
import socket
import socketserver
import subprocess
import sys
import threading
import urllib.request
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest

import firn
from firn.v1 import cluster_pb2, database_pb2, database_pb2_grpc
from ports import free_address, free_port
from program import run
from scrape import Scrape
from servers import ANY_PORT, Firn, FirnServer
from waiting import SECONDS_MAX, until

PASSWORD = "zq@/?#zq"


class Node(Firn):
    wrapper = ("env", "-u", "LD_PRELOAD")  # The program has its own sanitizer runtime.

    def __init__(self, **settings: object) -> None:
        super().__init__(**{"tick": "10ms", "memory": "64MiB", "durability": "process",
                            "http_listen": ANY_PORT, **settings})
        self.client: str = self.addresses["client"]

    def url(self, start: str = "firn://") -> str:
        return f"{start}{self.client}?timeout={SECONDS_MAX}"

    def status(self) -> cluster_pb2.GetStatusResponse:
        with firn.SyncClient([self.client]) as client:
            return client.GetStatus(endpoint=self.client)

    def has_metric(self, line: str) -> bool:
        with urllib.request.urlopen(f"http://{self.addresses['http']}/metrics") as response:
            return line in response.read().decode().splitlines()

    def command(self, words: str, **environment: str) -> str:
        return run(*words.split(), given=PASSWORD + "\n", FIRN_ENDPOINTS=self.client, LD_PRELOAD="",
                   **environment).stdout.strip()

    def enable_users(self, **environment: str) -> None:
        for words in ("user add root", "user grant root root", "user add ann", "auth enable"):
            self.command(words, **environment)


def refused(url: str, error: type[Exception] | tuple[type[Exception], ...], words: str) -> None:
    with pytest.raises(error, match=words) as caught:
        firn.open(url)
    assert "zq" not in str(caught.value)


def test_open_explains_a_wrong_address() -> None:
    refused(f"firn://ann:zq@127.0.0.1:{free_port()}", firn.Unavailable, "check the address")
    with Node() as node:
        refused(node.url("firns://"), firn.InvalidArgument, "write firn://")
        refused(f"firn://{node.address}", firn.InvalidArgument, "--listen")
        refused(f"firn://{node.addresses['http']}", (firn.InvalidArgument, firn.Unavailable), "port")


def test_users_log_in_whenever_they_need_a_token() -> None:
    with Node() as node, firn.open(node.url(f"firn://root:{PASSWORD}@")) as db:
        db.add("n", 1)
        node.enable_users()
        db.add("n", 1)
        token = node.command("etcd token --user root")
        with firn.open(f"{node.url()}&token={token}") as other:
            other.add("n", 1)
            node.command("user passwd root", FIRN_CLIENT_TOKEN=token)
            with pytest.raises(firn.InvalidArgument, match="token is not valid"):
                other.get("n")
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(db.add, "nnnn", [1] * 4))
        assert db["n"] == b"7"
        with firn.open(node.url(f"firn://ann:{PASSWORD}@")) as other:
            with pytest.raises(firn.InvalidArgument, match="permission denied"):
                other["n"] = "0"
        refused(node.url(), firn.InvalidArgument, "user:password@")
        refused(node.url("firn://root:zq@"), firn.InvalidArgument, "password")


def test_an_open_and_a_command_can_wait_for_their_server() -> None:
    with socket.create_server(("127.0.0.1", 0)) as early, ThreadPoolExecutor(2) as pool:
        address = f"127.0.0.1:{early.getsockname()[1]}"
        url = f"firn://{address}?open_timeout={SECONDS_MAX}"
        opened = pool.submit(firn.open, url)
        put = pool.submit(run, "put", "k", "v", "--endpoints", url, LD_PRELOAD="")
        for _ in range(20):  # Both would otherwise give up.
            early.accept()[0].close()
        early.close()
        with Node(listen=address), opened.result() as db:
            put.result()
            assert db["k"] == b"v"


def test_members_are_usable_although_their_advertised_addresses_are_not() -> None:
    with (Node(advertise=free_address()) as leader,
          Node(advertise=free_address(), join=leader.client) as follower):
        until(lambda: follower.status().leader_id, "the follower knows its leader")
        with firn.open(follower.url()) as db:
            db["k"] = "v"
        follower.command("put k w")
        status = follower.command(f"status --endpoints {follower.client},{leader.client}")
        assert "leader" in status and "unreachable" not in status


@pytest.mark.parametrize("user", ["", f"root:{PASSWORD}@"], ids=["anyone", "root"])
def test_close_ends_the_session_without_awaiting_the_answer(user: str) -> None:
    with Node() as node:
        if user:
            node.enable_users()
        for _ in range(10):
            with firn.open(node.url("firn://" + user)) as db:
                db["k"] = "v"
                written = node.status().commit_index
            until(lambda index=written: node.status().commit_index > index, "the session is closed")


def test_a_password_needs_no_etcd_port() -> None:
    with Node() as node:
        node.enable_users()
        node.stop()
        node.serve({"tick": "10ms"})
        node.await_ready()
        for _ in range(4):  # Enough to delay the next login.
            refused(node.url("firn://root:zq@"), firn.InvalidArgument, "invalid user ID or password")
        with firn.open(node.url(f"firn://root:{PASSWORD}@")) as db:
            db["k"] = "v"
        with grpc.insecure_channel(node.client) as channel:
            with pytest.raises(grpc.RpcError, match="UNIMPLEMENTED"):
                channel.unary_unary("/etcdserverpb.Auth/AuthStatus")(b"")


def test_tls_with_a_client_certificate_and_a_password(tmp_path: pathlib.Path) -> None:
    run("cert", "dev", "--nodes", 1, "--directory", tmp_path, LD_PRELOAD="")
    ca, cert, key = (str(tmp_path / name) for name in ("ca.pem", "client.pem", "client.key"))
    with Node(tls_certificate=tmp_path / "node-1.pem", tls_key=tmp_path / "node-1.key",
              tls_client_ca=ca, tls_client_certificates="required") as node:
        url, files = node.url("firns://"), f"&ca={ca}&cert={cert}&key={key}"
        with firn.open(url + files) as db:
            db["k"] = "v"
        refused(node.url(), firn.Unavailable, "firns://")
        refused(url, firn.InvalidArgument, "certificate")
        refused(f"{url}&ca={ca}", (firn.InvalidArgument, firn.Unavailable), "cert and key")
        refused(f"{url}&ca={ca}.missing", firn.InvalidArgument, "missing")
        node.enable_users(FIRN_CLIENT_TLS_CA=ca, FIRN_CLIENT_TLS_CERT=cert, FIRN_CLIENT_TLS_KEY=key)
        refused(url + files, firn.InvalidArgument, "is not a user")
        with firn.open(node.url(f"firns://root:{PASSWORD}@") + files) as db:
            assert db["k"] == b"v"


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_the_files_of_a_url_may_have_a_byte_order_mark(tmp_path: pathlib.Path, encoding: str) -> None:
    run("cert", "dev", "--nodes", 1, "--directory", tmp_path, LD_PRELOAD="")
    files = ""
    for parameter, name in (("ca", "ca.pem"), ("cert", "client.pem"), ("key", "client.key")):
        (tmp_path / parameter).write_text((tmp_path / name).read_text("utf-8"), encoding, newline="\r\n")
        files += f"&{parameter}={tmp_path / parameter}"
    with Node(tls_certificate=tmp_path / "node-1.pem", tls_key=tmp_path / "node-1.key",
              tls_client_ca=tmp_path / "ca.pem") as node, firn.open(node.url("firns://") + files) as db:
        db["k"] = "v"


def test_new_connections_use_renewed_certificates(tmp_path: pathlib.Path,
                                                  monkeypatch: pytest.MonkeyPatch) -> None:
    def certificate(name: str) -> dict[str, object]:
        return {"tls_certificate": tmp_path / name / "node-1.pem", "tls_key": tmp_path / name / "node-1.key"}

    for name in ("old", "new"):
        run("cert", "dev", "--nodes", 1, "--directory", tmp_path / name, LD_PRELOAD="")
    with Node(listen=free_address(), **certificate("old")) as node:
        with monkeypatch.context() as patch:
            patch.chdir(tmp_path)
            db = firn.open(node.url("firns://") + "&ca=old/ca.pem")
        with db:
            for pem in ((tmp_path / "new/ca.pem").read_text(), "damaged"):
                (tmp_path / "old/ca.pem").write_text(pem)
                node.stop()
                node.serve({"tick": "10ms", "listen": node.client, **certificate("new")})
                node.await_ready()
                db.add("n", 1)
            assert db["n"] == b"2"


def test_a_member_refuses_calls_for_another_cluster() -> None:
    with Node() as node, grpc.insecure_channel(node.client) as channel:
        for path in ("/firn.v1.DatabaseService/Commit", "/firn.v1.KVService/OpenSession",
                     "/etcdserverpb.Auth/Authenticate"):
            with pytest.raises(grpc.RpcError, match=f"another cluster, {node.status().cluster_id:016x}"):
                channel.unary_unary(path)(b"", metadata=(("firn-cluster", "1" * 16),))


def test_a_request_with_too_many_fields_is_invalid() -> None:
    with Node() as node, firn.open(node.url()) as db:
        with pytest.raises(firn.InvalidArgument, match="fields"), db.keyspace("k").transaction() as transaction:
            transaction.multi_get([str(i) for i in range(90_000)])
            transaction.put("k", "v")


def test_a_scan_of_a_thousand_rows_takes_two_calls() -> None:
    def reads() -> int:
        with urllib.request.urlopen(f"http://{node.addresses['http']}/metrics") as response:
            return sum(int(line.split()[-1]) for line in response.read().decode().splitlines()
                       if line.startswith("firn_client_calls_total") and "DatabaseService/Read" in line)

    with Node() as node, firn.open(node.url()) as db:
        db.update({f"row/{number:012}": bytes(100) for number in range(2_000)})
        scans = []  # An open scan has not released its snapshot, which is a call too.
        for reverse in False, True:
            before = reads()
            scans.append(db.scan(reverse=reverse))
            assert len(list(itertools.islice(scans[-1], 1_000))) == 1_000
            assert reads() - before == 2


def test_a_unix_socket(tmp_path: pathlib.Path) -> None:
    peer = f"http://127.0.0.1:{free_port()}"
    with Node(listen=f"unix://{tmp_path}/s", etcd_listen=f"unix://{tmp_path}/etcd", name="a",
              peer_listen=peer, initial_cluster=f"a={peer}") as node:
        node.enable_users()
        with firn.open(f"firn+unix://root:{PASSWORD}@{tmp_path}/s") as db:
            db["k"] = "v"
            assert dict(db) == {b"k": b"v"}


def test_a_local_server_needs_only_a_socket_and_can_grow(tmp_path: pathlib.Path) -> None:
    address = f"unix://{tmp_path}/s"
    with FirnServer() as node:
        node.wrapper = Node.wrapper
        words = [node.program, "serve", "--data", node.directory / "data", "--listen", address,
                 "--ready-file", node.ready_file]
        for count in "12":
            node.launch(words)
            node.await_ready()
            assert (node.addresses["peer"], node.addresses["http"]) == (address + ".peer", "")
            with firn.open(f"firn+{address}?timeout={SECONDS_MAX}") as db:
                db.add("n", 1)
            assert run("get", "n", FIRN_ENDPOINTS=address, LD_PRELOAD="").stdout.strip() == count
            run("status", FIRN_ENDPOINTS=address, LD_PRELOAD="")
            node.kill()
            node.ready_file.unlink()
        assert "--join" not in node.log()
        node.serve({"tick": "10ms"})
        node.await_ready()
        with Node(join=node.addresses["client"]) as other, firn.open(other.url()) as db:
            assert db["n"] == b"2"
            node.stop()
        node.launch(words)
        node.wait()
        assert "the other members cannot reach a Unix socket" in node.log()


def test_writes_wait_beyond_their_deadline_until_an_abandoned_hold_ends() -> None:
    with (Node(tick="5ms") as node, grpc.insecure_channel(node.client) as channel,
          firn.open(f"firn://{node.client}?timeout=3s") as db, ThreadPoolExecutor(3) as pool):
        database_pb2_grpc.DatabaseServiceStub(channel).Read(database_pb2.ReadRequest(
            hold={"id": 1, "spans": [{"keyspace": {}, "prefix": b""}], "timeout_ms": 5000}))
        list(pool.map(db.put, "abc", [bytes(size) for size in (1, 1_500_000, 3_000_000)]))
        assert all(key in db for key in "abc")


@pytest.mark.parametrize("fail", [Node.kill, Node.pause])
def test_writes_apply_once_when_the_only_named_member_fails(fail: Callable[[Node], None]) -> None:
    with (Node(tick="30ms") as leader, Node(tick="30ms", join=leader.client),
          Node(tick="30ms", join=leader.client)):
        until(lambda: sum(not each.is_learner for each in leader.status().members) == 3, "voters")
        with firn.open(leader.url()) as db, ThreadPoolExecutor(4) as pool:
            snapshot = db.snapshot()
            is_on_leader = leader.has_metric("firn_open_snapshots 1")
            writes = pool.map(lambda i: fail(leader) if i == 50 else db.add("n", 1), range(201))
            assert len(list(writes)) == 201 and db["n"] == b"200"
            if fail is Node.pause:  # A snapshot's read would wait for its silent member.
                leader.resume()
            is_lost = is_on_leader and fail is Node.kill
            with pytest.raises(firn.SnapshotLost) if is_lost else contextlib.nullcontext():
                snapshot.get("n")


def test_shared_calls_apply_once_and_read_their_writes_across_a_failover() -> None:
    with (Node(tick="30ms") as leader, Node(tick="30ms", join=leader.client),
          Node(tick="30ms", join=leader.client)):
        until(lambda: sum(not each.is_learner for each in leader.status().members) == 3, "voters")
        with firn.open(leader.url()) as db, ThreadPoolExecutor(48) as pool:
            def count(thread: int) -> None:
                for step in range(1, 41):
                    if (thread, step) == (47, 10):
                        leader.kill()
                    db.add(str(thread), 1)
                    assert int(db[str(thread)]) == step

            list(pool.map(count, range(48)))


def test_threads_share_calls_and_a_lone_caller_does_not() -> None:
    with Node() as node, firn.open(node.url()) as db, ThreadPoolExecutor(48) as pool:
        def has_exchanges() -> bool:
            return any(name == "firn_client_calls_total" and "/Exchange" in labels and count > 0
                       for (name, labels), count in Scrape(node).series.items())

        def count(thread: int) -> None:
            db[str(thread)] = str(thread)
            assert int(db[str(thread)]) == thread

        count(0)
        assert not has_exchanges()
        until(lambda: list(pool.map(count, range(48))) and has_exchanges(), "a shared call", node)


def test_a_held_key_delays_no_other_write_of_its_call() -> None:
    # AColdOrHeldKeyDelaysNoOther shows that the others do not wait at all.
    with (Node(tick="200ms") as node, grpc.insecure_channel(node.client) as channel,
          firn.open(node.url()) as db, ThreadPoolExecutor(48) as pool):
        db["held"] = "0"
        read = database_pb2_grpc.DatabaseServiceStub(channel).Read
        read(database_pb2.ReadRequest(
            hold={"id": 1, "spans": [{"keyspace": {}, "key": b"held"}], "timeout_ms": 5000}))
        writes = [pool.submit(db.add, "free" if i % 20 else "held", 1) for i in range(400)]
        for i, write in enumerate(writes):
            if i % 20:
                write.result()
                read(database_pb2.ReadRequest(hold={"id": 1, "timeout_ms": 5000}))
        assert (db["free"], db["held"]) == (b"380", b"0")
        read(database_pb2.ReadRequest(release_hold_id=1))
        pool.shutdown()
        assert db["held"] == b"20"


def test_shared_calls_keep_their_own_outcomes() -> None:
    with Node() as node, firn.open(node.url()) as db, ThreadPoolExecutor(48) as pool:
        dropped = db.keyspace("dropped")
        db.drop_keyspace("dropped")
        db["large"] = large = bytes(1 << 20)

        def call(number: int) -> None:
            db[str(number)] = str(number)
            if number % 300 == 100:
                pytest.raises(firn.NotFound, dropped.put, "k", "v")
                assert db["large"] == large
            elif number % 300 == 200:
                pytest.raises(firn.InvalidArgument, db.put, "", "v")
                pytest.raises(firn.InvalidArgument, db.get, "")
            assert int(db[str(number)]) == number

        list(pool.map(call, range(2000)))


@contextlib.contextmanager
def lossy_proxy(node: Node, must_lose: Callable[[], bool]) -> Iterator[str]:
    """Closes a connection in place of a response."""
    class Relay(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            host, port = node.client.split(":")
            with socket.create_connection((host, int(port))) as far, contextlib.suppress(OSError):
                while True:
                    source = select.select([self.request, far], [], [])[0][0]
                    data = source.recv(1 << 16)
                    if not data or (source is far and must_lose()):
                        return
                    (self.request if source is far else far).sendall(data)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Relay) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            yield f"firn://127.0.0.1:{server.server_address[1]}?timeout={SECONDS_MAX}"
        finally:
            server.shutdown()


def test_a_commit_whose_response_is_lost_applies_once() -> None:
    with Node() as node, firn.open(node.url()) as direct:
        seen: set[bytes | None] = {None}

        def has_new_value() -> bool:
            count = len(seen)
            seen.add(direct.get("n"))
            return len(seen) > count

        with lossy_proxy(node, has_new_value) as url, firn.open(url) as db:
            db.add("n", 1)
            db.transact(lambda tx: tx.put("n", str(int(tx["n"]) + 1)))
        assert seen == {None, b"1", b"2"}


@pytest.mark.parametrize("other", [b"valid", b"held", b"", bytes.fromhex("fff1524ea73c9be4") + b"k"])
def test_shared_writes_keep_their_own_outcomes_after_a_lost_response(other: bytes) -> None:
    armed, started = threading.Event(), threading.Semaphore(0)

    def loses_once() -> bool:
        if not armed.is_set():
            return False
        armed.clear()
        return all(started.acquire(timeout=SECONDS_MAX) for _ in range(48))

    with (Node() as node, grpc.insecure_channel(node.client) as channel,
          lossy_proxy(node, loses_once) as url, firn.open(url) as db,
          ThreadPoolExecutor(48) as pool):
        db.keyspace("any")
        read = database_pb2_grpc.DatabaseServiceStub(channel).Read
        read(database_pb2.ReadRequest(
            hold={"id": 1, "spans": [{"keyspace": {}, "key": b"held"}], "timeout_ms": 5000}))
        barrier = threading.Barrier(48, armed.set)

        def add(key: bytes) -> None:
            barrier.wait()
            started.release()
            db.add(key, 1)

        writes = [pool.submit(add, key) for key in [b"free", other] * 24]
        for write in writes[::2]:
            write.result()
        assert (db["free"], db.get("held")) == (b"24", None)
        read(database_pb2.ReadRequest(release_hold_id=1))
        pool.shutdown()
        if other.isalpha():
            assert db[other] == b"24"
        else:
            for write in writes[1::2]:  # After a lost response, a refusal proves nothing.
                pytest.raises((firn.InvalidArgument, firn.UnknownOutcome), write.result)


def test_a_snapshot_outlives_one_that_is_not_renewed() -> None:
    with Node(scan_idle="2s") as node, firn.open(node.url()) as db, db.snapshot() as snapshot:
        script(node, "snapshot = db.snapshot(); os._exit(0)")
        until(lambda: node.has_metric("firn_open_snapshots 1"), "an idle snapshot ends", node)
        assert snapshot.get("k") is None


def script(node: Node, text: str) -> None:
    subprocess.run([sys.executable, "-c", f"import os, firn; db = firn.open('{node.url()}')\n{text}"],
                   check=True, timeout=SECONDS_MAX)


def test_forks_and_exits_with_open_handles_leave_no_snapshot() -> None:
    with Node(scan_idle="1h") as node:
        script(node, """
db.add("n", 1)
snapshot = db.snapshot()
for _ in range(3):
    if os.fork() == 0:
        db.add("n", 1)
        db.snapshot()
        raise SystemExit
    assert os.wait()[1] == 0
db.add("n", 1)
assert (snapshot["n"], db["n"]) == (b"1", b"5")""")
        until(lambda: node.has_metric("firn_open_snapshots 0"), "all releases", node)


def test_an_open_connection_works_when_no_descriptor_is_allowed() -> None:
    with Node() as node:
        script(node, """
import resource
resource.setrlimit(resource.RLIMIT_NOFILE, (0, 0))
db.transact(lambda tx: tx.put("k", bytes(1 << 20)))
assert len(db["k"]) == 1 << 20""")


def test_close_returns_while_the_cluster_hangs() -> None:
    with Node() as node, firn.open(f"firn://{node.client}?timeout=1d") as db:
        db["k"] = "v"
        with db.snapshot():
            node.pause()
