# SPDX-License-Identifier: Apache-2.0
"""A thousand clients that stop reading leave a node within docs/server/sizing.md, and others are
still served. Permission checks and refused handshakes stay cheap. The node's memory is capped,
which sanitizers do not allow."""
import base64
import concurrent.futures
import hashlib
import json
import pathlib
import random
import re
import resource
import socket
import ssl
import struct
import subprocess
import urllib.request

import grpc
import pytest

from guarded import AUTH, KV, OWN_KV, Guarded
from methods import METHODS
from servers import Firn
from waiting import SECONDS_MAX, until
from wire import fill

KIB, MIB = 1 << 10, 1 << 20
MEMORY, REQUEST_MEMORY = 64 * MIB, 96 * MIB
PLANNED = MEMORY * 3 // 2 + REQUEST_MEMORY + 256 * MIB
CLIENTS = 1000
VALUE = random.Random(1).randbytes(700 * KIB)
KEYS = [b"k/%d" % i for i in range(3)]
RANGE = {"key": b"k/", "range_end": b"k0"}
WATCH = "/etcdserverpb.Watch/Watch"
SNAPSHOT = "/etcdserverpb.Maintenance/Snapshot"
BACKUP = "/firn.v1.StorageService/Backup"
SERVING = b"\x08\x01"
LEASE = "/etcdserverpb.Lease/"


def frame(kind, flags, stream, payload):
    return struct.pack(">IBBI", len(payload), kind, flags, stream)[1:] + payload


def http2(path, content_type, body, opens_window, calls=1):
    headers = {":method": "POST", ":scheme": "http", ":path": path, ":authority": "h",
               "content-type": content_type}
    block = "".join(f"\0{chr(len(name))}{name}{chr(len(value))}{value}"
                    for name, value in headers.items())
    window = struct.pack(">I", 1 << 30 if opens_window else 65_535)
    return (b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0, b"\0\4" + window)
            + frame(8, 0, 0, window)
            + b"".join(frame(1, 4, stream, block.encode()) + frame(0, 1, stream, body)
                       for stream in range(1, 2 * calls, 2)))


def as_json(fields):
    return json.dumps(fields, default=lambda data: base64.b64encode(data).decode()).encode()


def request_bytes(wire, path, fields, calls):
    """With "socket", the socket fills before the window of HTTP/2 does."""
    if wire in ("window", "socket"):
        message = fill(METHODS[path].request(), fields).SerializeToString()
        return http2(path, "application/grpc", struct.pack(">BI", 0, len(message)) + message,
                     wire == "socket", calls)
    route, body = "/v3" + METHODS[path].json_path, as_json(fields)
    if wire == "json2":
        return http2(route, "application/json", body, False)
    return f"POST {route} HTTP/1.1\r\nHost: h\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body


class CappedNode(Firn):
    wrapper = ("env", "MALLOC_CONF=narenas:64")  # As with 16 CPUs.

    def __init__(self, **settings):
        _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
        self.clients = []
        super().__init__(memory=MEMORY, request_memory=REQUEST_MEMORY, value_max="4MiB",
                         batch_max="4MiB", connections_max=2 * CLIENTS, scans_max=2 * CLIENTS,
                         durability="process", tick="10ms", drain="1s", workers=32, **settings)
        self._mapped_at_start = self.memory("VmData")
        self.plan_for(PLANNED)

    def plan_for(self, resident):
        """The cap is on address space, which each arena keeps after it has returned the pages."""
        self.planned = resident
        resource.prlimit(self.pid, resource.RLIMIT_DATA,
                         (self._mapped_at_start + 4 * resident, resource.RLIM_INFINITY))

    def memory(self, field):
        status = pathlib.Path(f"/proc/{self.pid}/status").read_text()
        return int(re.search(field + r":\s*(\d+)", status)[1]) * KIB

    def cpu_ticks(self):
        return sum(map(int, pathlib.Path(f"/proc/{self.pid}/stat").read_text().split()[13:15]))

    def address_of(self, path):
        return self.addresses["etcd" if METHODS[path].is_etcds else "client"]

    def stream(self, path, *requests):
        """Each call has a new connection, so the node cannot know that it reads."""
        channel = grpc.insecure_channel(self.address_of(path), options=[
            ("grpc.max_receive_message_length", -1), ("grpc.use_local_subchannel_pool", 1)])
        self.clients.append(channel)
        method = METHODS[path]
        return channel.stream_stream(path, response_deserializer=method.response.FromString)(
            (fill(method.request(), fields).SerializeToString() for fields in requests),
            timeout=2 * SECONDS_MAX)

    def call(self, path, **fields):
        return list(self.stream(path, fields))[0]

    def http(self, route, body=None):
        with urllib.request.urlopen(f"http://{self.address}{route}", body, SECONDS_MAX) as response:
            return response.read()

    def stall(self, wire, path, fields, clients=CLIENTS, calls=1):
        host, port = self.address_of(path).split(":")
        request = request_bytes(wire, path, fields, calls)
        for _ in range(clients):
            self.clients.append(socket.create_connection((host, int(port)), SECONDS_MAX))
            self.clients[-1].sendall(request)

    def put_many(self, count):
        keys = [b"w/%06d" % i for i in range(count)]
        for first in range(0, count, 2500):
            puts = [{"request_put": {"key": key}} for key in keys[first:first + 2500]]
            self.call(KV + "Txn", success=[{"request_txn": {"success": puts[i:i + 50]}}
                                           for i in range(0, len(puts), 50)])
        return keys

    def check_serves(self):
        lease = self.call(LEASE + "LeaseGrant", TTL=600).ID
        assert self.call(LEASE + "LeaseKeepAlive", ID=lease).TTL == 600
        with grpc.insecure_channel(self.address) as channel:
            check = channel.unary_unary("/grpc.health.v1.Health/Check")
            assert check(b"", timeout=SECONDS_MAX) == SERVING
        assert json.loads(self.http("/health"))["health"] == "true"
        self.call(KV + "Put", key=b"other", value=VALUE)
        found = self.call(OWN_KV + "MultiGet", keys=KEYS).results
        assert [each.value for each in found] == [VALUE] * len(KEYS)
        assert [each.value for each in self.call(KV + "Range", **RANGE).kvs] == [VALUE] * len(KEYS)
        assert len(json.loads(self.http("/v3/kv/range", as_json(RANGE)))["kvs"]) == len(KEYS)

    def end(self):
        for client in self.clients:
            client.close()
        super().end()


@pytest.fixture(name="node")
def _node():
    with CappedNode() as node:
        for key in KEYS:
            node.call(KV + "Put", key=key, value=VALUE)
            node.call(OWN_KV + "Put", key=key, value=VALUE)
        yield node
        node.check_alive()
        print("peak:", node.memory("VmHWM") // MIB, "MiB")
        assert node.memory("VmHWM") <= node.planned
        assert node.stop() == 0, "calls that wait for memory must not block a shutdown"


REPLAY = {"create_request": {**RANGE, "start_revision": 1}}
WRITE_AND_READ = {"success": [{"request_put": {"key": b"count"}}, {"request_range": RANGE}]}


@pytest.mark.parametrize("wire, path, fields", [
    ("window", OWN_KV + "Get", {"key": KEYS[0]}), ("socket", OWN_KV + "MultiGet", {"keys": KEYS}),
    ("window", OWN_KV + "Scan", {}), ("window", OWN_KV + "ScanStream", {}),
    ("window", KV + "Range", RANGE), ("json", KV + "Range", RANGE), ("json2", KV + "Range", RANGE),
    ("window", KV + "RangeStream", RANGE), ("window", KV + "Txn", WRITE_AND_READ),
    ("socket", WATCH, REPLAY), ("json", WATCH, REPLAY)])
def test_clients_that_stop_reading(wire, path, fields, node):
    node.stall(wire, path, fields)
    node.check_serves()
    pages = node.stream(OWN_KV + "ScanStream", {})
    assert [entry.key for page in pages for entry in page.entries] == KEYS
    chunks = node.stream(KV + "RangeStream", RANGE)
    assert [kv.key for chunk in chunks for kv in chunk.range_response.kvs] == KEYS
    if fields is WRITE_AND_READ:
        assert node.call(KV + "Range", key=b"count").kvs[0].version == CLIENTS, "each applies once"


def test_a_watcher_gets_every_event_beside_stalled_ones(node):
    create = {"create_request": {"key": b"w/", "range_end": b"w0"}}
    responses = node.stream(WATCH, create)
    assert next(responses).created
    node.stall("window", WATCH, create)
    until(lambda: b"watcher_total %d" % (CLIENTS + 1) in node.http("/metrics"), "the watches", node)
    for batch in range(8):  # Events this small are copied for each stream.
        keys = [b"w/%d/%d" % (batch, i) for i in range(100)]
        node.call(KV + "Txn", success=[{"request_put": {"key": key, "value": VALUE[:3000]}}
                                       for key in keys])
        assert [event.kv.key for event in next(responses).events] == keys
    node.check_serves()


def test_the_watches_of_one_stream_take_turns(node):
    node.stall("window", KV + "Range", RANGE, clients=200)
    cancels = [{"cancel_request": {"watch_id": i}} for i in range(0, 40, 2)]
    responses = node.stream(WATCH, *[REPLAY] * 40, *cancels)
    heard = {i: [] for i in range(1, 40, 2)}
    while any(len(keys) < len(KEYS) for keys in heard.values()):
        response = next(responses)
        heard.get(response.watch_id, []).extend(event.kv.key for event in response.events)
    assert list(heard.values()) == [KEYS] * 20


def test_one_huge_revision_under_many_watches(node):
    keys = node.put_many(100_000)
    watched = {"key": b"w/", "range_end": b"w0"}
    node.stall("window", WATCH, {"create_request": watched})
    responses = node.stream(WATCH, *({"create_request": {**watched, "key": key}} for key in keys[:3]))
    assert all(next(responses).created for _ in range(3))
    until(lambda: b"watcher_total %d" % (CLIENTS + 3) in node.http("/metrics"), "the watches", node)
    assert node.call(KV + "DeleteRange", **watched).deleted == len(keys)
    heard = {response.watch_id: [event.kv.key for event in response.events]
             for _, response in zip(range(3), responses)}
    assert heard == {i: keys[i:] for i in range(3)}
    node.check_serves()


@pytest.mark.parametrize("wire, keys", [("window", 0), ("json", 0), ("window", 50_000)])
def test_snapshots_that_are_not_read(wire, keys, node):
    node.put_many(keys)
    expected = b"".join(part.blob for part in node.stream(SNAPSHOT, {}))
    assert hashlib.sha256(expected[:-32]).digest() == expected[-32:]
    node.stall(wire, SNAPSHOT, {})
    node.await_log("evicted an unread response")
    assert b"".join(part.blob for part in node.stream(SNAPSHOT, {})) == expected
    assert sum(len(each.part) for each in node.stream(BACKUP, {})) > 2 * len(KEYS) * len(VALUE)
    node.check_serves()


def test_large_snapshots_take_turns_and_leave_the_overdraft_to_lists(node):
    node.put_many(350_000)
    for i in range(60):
        node.call(KV + "Put", key=b"p/%d" % i, value=VALUE)
    first = node.stream(SNAPSHOT, {})
    head = next(first).blob + next(first).blob
    second = node.stream(SNAPSHOT, {})
    for _ in range(8):  # Meanwhile the second one plans.
        assert node.call(KV + "Range", key=b"p/", range_end=b"p0").count == 60
    expected = head + b"".join(part.blob for part in first)
    assert hashlib.sha256(b"".join(part.blob for part in second)[:-32]).digest() == expected[-32:]


def test_scans_that_stall_while_memtables_fill(node):
    for i in range(80):
        node.call(OWN_KV + "Put", key=b"a/%d" % i, value=VALUE[:60_000])
    for _ in range(60):
        node.stall("window", OWN_KV + "ScanStream", {"limit": 2}, clients=1)
        for _ in range(4):
            node.call(OWN_KV + "Put", key=b"z", value=bytes(2 * MIB))


def test_small_responses_are_held_once(node):
    node.call(OWN_KV + "Put", key=b"small", value=VALUE[:16_000])
    node.planned = node.memory("VmHWM") + REQUEST_MEMORY * 3 // 2
    node.stall("window", OWN_KV + "Get", {"key": b"small"}, clients=100, calls=100)
    node.await_log("evicted an unread response")


def test_backups_that_are_not_read(node):
    node.stall("window", BACKUP, {})
    node.check_serves()


def test_lists_larger_than_the_budget(node):
    count = REQUEST_MEMORY // len(VALUE) + 1
    node.plan_for(PLANNED + 2 * count * len(VALUE))
    for i in range(count):
        node.call(KV + "Put", key=b"pod/%d" % i, value=VALUE)
    node.stall("window", KV + "Range", RANGE)
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        lists = pool.map(lambda _: len(node.call(KV + "Range", key=b"pod/", range_end=b"pod0").kvs),
                         range(8))
        assert list(lists) == [count] * 8


def test_open_watches_are_limited_until_they_end(node):
    create = {"create_request": {"key": bytes(60_000)}}
    count = REQUEST_MEMORY // 2 // (3 * 60_000)
    responses = node.stream(WATCH, *[create] * count, {"cancel_request": {"watch_id": 0}}, create)
    *answers, refused, cancelled, again = (next(responses) for _ in range(count + 2))
    assert not answers[count // 2].canceled and "--request-memory" in refused.cancel_reason
    assert cancelled.canceled and not again.canceled
    assert not next(node.stream(WATCH, create)).canceled
    node.check_serves()


def test_a_user_with_many_ranges():
    """If each key sorted the permissions, these calls would time out."""
    with CappedNode() as node:
        guarded = Guarded([node], has_users=False)
        for i in range(1000):
            guarded.must(AUTH + "RoleGrantPermission", name="reads-a",
                         perm={"key": b"tenants/%09d/" % i, "range_end": b"tenants/%09d0" % i})
        guarded.enable_users()
        guarded.root.token = guarded.tokens["reader"]
        keys = [b"tenants/%09d/x" % (i % 1000) for i in range(10_000)]
        with concurrent.futures.ThreadPoolExecutor(30) as pool:
            list(pool.map(lambda _: guarded.must(OWN_KV + "MultiGet", keys=keys), range(30)))
        assert node.memory("VmHWM") <= node.planned


def test_a_refused_handshake_costs_little_more_with_a_long_chain(tmp_path):
    """Without a bound on signatures, 90 authorities of one name cost 30 times as much as 16."""
    def issue(name, subject, signer=""):
        subprocess.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-384 -nodes "
                       f"-subj /CN={subject} -keyout {name}.key -out {name}.pem {signer}".split(),
                       cwd=tmp_path, check=True, capture_output=True)
        return (tmp_path / f"{name}.pem").read_text()

    def be_refused(context):
        host, port = node.address.split(":")
        with socket.create_connection((host, int(port)), SECONDS_MAX) as plain:
            with pytest.raises((ssl.SSLError, ConnectionError)):
                context.wrap_socket(plain).recv(1)

    def cost_of(length):
        leaf = issue("leaf", "leaf", f"-CA {length - 1}.pem -CAkey {length - 1}.key")
        (tmp_path / "leaf.pem").write_text(leaf + "".join(chain[:length]))
        context = ssl.create_default_context(cafile=tmp_path / "node.pem")
        context.check_hostname = False
        context.load_cert_chain(tmp_path / "leaf.pem", tmp_path / "leaf.key")
        before = node.cpu_ticks()
        with concurrent.futures.ThreadPoolExecutor(10) as pool:
            list(pool.map(be_refused, [context] * 10))
        return node.cpu_ticks() - before

    issue("node", "node")
    chain = [issue(i, "issuer", f"-CA {i - 1}.pem -CAkey {i - 1}.key" if i else "") for i in range(90)]
    with CappedNode(tls_certificate=tmp_path / "node.pem", tls_key=tmp_path / "node.key",
                    tls_client_ca=tmp_path / "node.pem", tls_client_certificates="required") as node:
        short, long = cost_of(16), cost_of(90)
        print("ticks:", short, long)
        assert long < 8 * short
        assert node.memory("VmHWM") <= node.planned
