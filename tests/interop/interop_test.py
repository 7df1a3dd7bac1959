# SPDX-License-Identifier: Apache-2.0
"""Five gRPC implementations call every service, and h2spec checks HTTP/2, with and without TLS.

Each implementation has a relay in relays/, started as `RELAY ADDRESS [CA_FILE]`. For an input line
`PATH COUNT xHEX` it sends the message and prints each response as `xHEX`, then the status code and
the trailer firn-reason. After COUNT responses it cancels the call and prints 0. With a CA file it
uses TLS and gzip."""
import contextlib
import pathlib
import re
import shutil
import subprocess
import sys

import pytest
from etcd import election_pb2, lock_pb2, rpc_pb2
from firn.v1 import cluster_pb2, kv_pb2

from go_toolchain import find_go
from program import PROGRAM
from servers import Firn
from waiting import until

RELAYS = pathlib.Path(__file__).parent / "relays"
VALUE = bytes(range(256)) * 5_000  # Larger than a flow-control window.
INVALID_ARGUMENT, UNIMPLEMENTED = "3", "12"


def run(folder, *words):
    if shutil.which(words[0]) is None:
        pytest.skip(f"there is no {words[0]}")
    subprocess.run(words, cwd=folder, check=True)


def build_go(folder, module, package):
    go = find_go()
    run(folder, go, "mod", "init", "firn.test/relay")
    run(folder, go, "get", module)
    run(folder, go, "build", "-mod=mod", "-o", "program", package)
    return [folder / "program"]


@pytest.fixture(scope="module", params=["grpcio", "grpc-go", "grpc-java", "grpc-js", "tonic"])
def relay(request, tmp_path_factory):
    folder = shutil.copytree(RELAYS, tmp_path_factory.mktemp("relay") / "relays")
    if request.param == "grpc-go":
        return build_go(folder, "google.golang.org/grpc", ".")
    if request.param == "grpc-java":
        run(folder, "mvn", "-q", "-B", "validate", "dependency:copy-dependencies")
        return ["java", "-cp", folder / "target/dependency/*", folder / "Relay.java"]
    if request.param == "grpc-js":
        run(folder, "npm", "install", "--prefix", ".", "@grpc/grpc-js")
        return ["node", folder / "relay.js"]
    if request.param == "tonic":
        run(folder, "cargo", "build", "--quiet")
        return [folder / "target/debug/relay"]
    return [sys.executable, folder / "relay.py"]


@pytest.fixture(params=["plain", "tls"])
def node(request, tmp_path):
    settings = {}
    if request.param == "tls":
        run(tmp_path, PROGRAM, "cert", "dev", "--directory", ".", "--nodes", "1")
        settings = {"tls_certificate": tmp_path / "node-1.pem", "tls_key": tmp_path / "node-1.key"}
    with Firn(**settings) as server:
        server.authority = [tmp_path / "ca.pem"] if settings else []
        yield server
        assert server.stop() == 0, server.log()


@contextlib.contextmanager
def connect(relay, node, port):
    def call(path, request=b"", count=1_000, status="0"):
        body = request if isinstance(request, bytes) else request.SerializeToString()
        print(f"/{path} {count} x{body.hex()}", file=process.stdin, flush=True)
        responses = []
        while (line := process.stdout.readline()).startswith("x"):
            responses.append(bytes.fromhex(line[1:]))
        assert line.strip() == status, path
        return responses

    with subprocess.Popen([*relay, node.addresses[port], *node.authority], text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        until(lambda: call("grpc.health.v1.Health/Check") == [b"\x08\x01"], "the node serves")
        yield call


def test_firn_services(relay, node):
    with connect(relay, node, "client") as call:
        for key in (b"a", b"b"):
            call("firn.v1.KVService/Put", kv_pb2.PutRequest(key=key, value=VALUE))
        got, = call("firn.v1.KVService/Get", kv_pb2.GetRequest(key=b"a"))
        assert kv_pb2.GetResponse.FromString(got).value == VALUE
        pages = map(kv_pb2.ScanResponse.FromString, call("firn.v1.KVService/ScanStream"))
        assert [entry.value for page in pages for entry in page.entries] == [VALUE, VALUE]
        assert len(call("firn.v1.StorageService/Backup")) > 1
        status, = call("firn.v1.ClusterService/GetStatus")
        assert cluster_pb2.GetStatusResponse.FromString(status).role == cluster_pb2.ROLE_LEADER
        call("firn.v1.ClusterService/TransferLeadership", status="9 REFUSED")
        call("firn.v1.KVService/Unknown", status=UNIMPLEMENTED)
        assert call("grpc.health.v1.Health/Watch", count=1) == [b"\x08\x01"]
        for version in ("v1", "v1alpha"):
            path = f"grpc.reflection.{version}.ServerReflection/ServerReflectionInfo"
            assert b"firn.v1.KVService" in call(path, b"\x3a\x00")[0]  # list_services
            assert b"ScanStream" in call(path, b"\x22\x11firn.v1.KVService")[0]  # By symbol.


def test_etcd_services(relay, node):
    with connect(relay, node, "etcd") as call:
        call("etcdserverpb.KV/Put", rpc_pb2.PutRequest(key=b"a", value=VALUE))
        call("etcdserverpb.KV/Put", status=INVALID_ARGUMENT)
        assert VALUE in call("etcdserverpb.KV/Range", rpc_pb2.RangeRequest(key=b"a"))[0]
        watch = rpc_pb2.WatchRequest(create_request={"key": b"a", "start_revision": 1})
        _, events = call("etcdserverpb.Watch/Watch", watch, count=2)
        assert rpc_pb2.WatchResponse.FromString(events).events[0].kv.value == VALUE
        call("etcdserverpb.Lease/LeaseGrant", rpc_pb2.LeaseGrantRequest(ID=7, TTL=600))
        kept, = call("etcdserverpb.Lease/LeaseKeepAlive", rpc_pb2.LeaseKeepAliveRequest(ID=7))
        assert rpc_pb2.LeaseKeepAliveResponse.FromString(kept).TTL == 600
        members, = call("etcdserverpb.Cluster/MemberList")
        assert len(rpc_pb2.MemberListResponse.FromString(members).members) == 1
        assert sum(map(len, call("etcdserverpb.Maintenance/Snapshot"))) > len(VALUE)
        call("etcdserverpb.Auth/RoleAdd", rpc_pb2.AuthRoleAddRequest(name="reader"))
        assert b"reader" in call("etcdserverpb.Auth/RoleList")[0]
        assert b"l/7" in call("v3lockpb.Lock/Lock", lock_pb2.LockRequest(name=b"l", lease=7))[0]
        campaign = election_pb2.CampaignRequest(name=b"e", lease=7)
        assert b"e/7" in call("v3electionpb.Election/Campaign", campaign)[0]


def test_h2spec(node, tmp_path):
    package = "github.com/summerwind/h2spec/cmd/h2spec"
    h2spec = build_go(tmp_path, f"{package}@v2.2.1+incompatible", package)
    host, port = node.addresses["client"].split(":")
    report = subprocess.run([*h2spec, "-h", host, "-p", port, *(["-tk"] if node.authority else [])],
                            stdout=subprocess.PIPE, text=True, check=False).stdout
    assert "145 tests" in report, report
    # h2spec follows RFC 7540. RFC 9113, section 5.1, lets a server discard DATA on a closed stream.
    # The last two cases meet a closed stream too if the response is faster than their DATA frame.
    assert set(re.findall(r"× \d+: (.*)", report)) <= {
        "closed: Sends a DATA frame", "closed: Sends a DATA frame after sending RST_STREAM frame",
        "half closed (remote): Sends a DATA frame",
        'Sends a DATA frame on the stream that is not in "open" or "half-closed (local)" state'}
