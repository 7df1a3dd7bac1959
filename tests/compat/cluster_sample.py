# SPDX-License-Identifier: Apache-2.0
"""usage: cluster_sample.py RELEASE ARCHIVE [users]

Stores three killed members of a release, whose logs and stores end at different entries:

| member | has flushed | has in its log                                 |
|--------|-------------|------------------------------------------------|
| 1      | all rounds  | all rounds                                     |
| 2      | round 1     | all rounds but the last                        |
| 3      | nothing     | all rounds, and a put that was never committed |

Each round overwrites keys of both APIs, and grants a lease. The last one revokes the first lease.
With `users`, ann writes all rounds but the first.
The fixtures store these requests, so do not change them."""
import base64
import json
import pathlib
import sys
import tarfile
import tempfile
import urllib.error
import urllib.request
from typing import Any

import grpc

from firn.v1 import cluster_pb2, cluster_pb2_grpc, kv_pb2, kv_pb2_grpc
from namespaces import private_network
from program import run
from releases import build
from servers import FirnServer
from waiting import SECONDS_MAX, until

MEMBERS = (1, 2, 3)
ROUNDS = (1, 2, 3, 4)
UNCOMMITTED = b"uncommitted"
PASSWORD = "secret"


def entries(round_number: int) -> dict[bytes, bytes]:
    """Each round leaves some keys of the rounds before it."""
    return {b"key/%02d" % number: b"%d/%d;" % (round_number, number) * (1 + 9 * number)
            for number in range(5 * round_number, 5 * round_number + 12)}


def leased_key(round_number: int) -> bytes:
    return b"leased/%d" % round_number


class Member(FirnServer):
    """Its addresses are stored in the cluster, so it needs a private network."""

    def __init__(self, root: pathlib.Path, number: int) -> None:
        super().__init__(root / f"member-{number}")
        self.directory.mkdir(exist_ok=True)
        self.number = number
        self.token = ""

    def start(self, **settings: str) -> None:
        self.serve({name: f"127.0.0.1:{port + self.number}" for name, port in (
            ("listen", 7100), ("peer-listen", 7200), ("http-listen", 7300))} | settings)

    def call(self, stub: Any, method: str, request: Any, timeout: float = SECONDS_MAX) -> Any:
        with grpc.insecure_channel(self.addresses["client"], [("grpc.use_local_subchannel_pool", 1)]) as channel:
            return getattr(stub(channel), method)(request, timeout=timeout,
                                                  metadata=[("token", self.token)] if self.token else [])

    def ask_etcd(self, method: str, **fields: Any) -> Any:
        body = json.dumps(fields, default=lambda raw: base64.b64encode(raw).decode())
        request = urllib.request.Request(f"http://{self.addresses['etcd']}/v3/{method}", body.encode(),
                                         {"Authorization": self.token} if self.token else {})
        with urllib.request.urlopen(request, timeout=SECONDS_MAX) as answer:
            return json.load(answer)

    def log_in(self, user: str) -> str:
        return str(self.ask_etcd("auth/authenticate", name=user, password=PASSWORD)["token"])

    def status(self) -> Any:
        with urllib.request.urlopen(f"http://{self.addresses['http']}/api/v1/status", timeout=SECONDS_MAX) as answer:
            return json.load(answer)

    def is_ready(self) -> bool:
        self.check_alive()
        try:
            urllib.request.urlopen(f"http://{self.addresses['http']}/readyz", timeout=SECONDS_MAX).close()
        except urllib.error.HTTPError:
            return False
        return True


def start(members: list[Member], **settings: str) -> None:
    for member in members:
        member.start(**{"etcd-listen": f"127.0.0.1:{7400 + member.number}", "log-segment": "1MiB"}, **settings)
    for member in members:
        member.await_ready()
    for member in members:
        until(member.is_ready, "a leader", *members)


def await_equal_states(members: list[Member]) -> None:
    until(lambda: len({(status["applied"], status["checksum"]) for status in map(Member.status, members)}) == 1,
          "equal states", *members)


def write_round(leader: Member, number: int) -> None:
    leader.ask_etcd("lease/grant", ID=number, TTL=10**9)
    leader.ask_etcd("kv/put", key=leased_key(number), lease=number)
    for key, value in entries(number).items():
        leader.ask_etcd("kv/put", key=key, value=value)
        leader.call(kv_pb2_grpc.KVServiceStub, "Put", kv_pb2.PutRequest(key=key, value=value))


def enable_users(leader: Member) -> None:
    for user in "root", "ann":
        leader.ask_etcd("auth/role/add", name=user)
        leader.ask_etcd("auth/user/add", name=user, password=PASSWORD)
        leader.ask_etcd("auth/user/grant", user=user, role=user)
    leader.ask_etcd("auth/role/grant", name="ann", perm={"permType": "READWRITE", "key": b"\0", "range_end": b"\0"})
    leader.ask_etcd("auth/enable")


def write_sample(members: list[Member], has_users: bool) -> None:
    first, second, leader = members
    root_token = ""

    def flush(member: Member) -> None:
        run("flush", "--node", member.addresses["client"], program=member.program, FIRN_CLIENT_TOKEN=root_token)

    def has_three_voters() -> bool:
        status = first.call(cluster_pb2_grpc.ClusterServiceStub, "GetStatus", cluster_pb2.GetStatusRequest())
        return [member.is_learner for member in status.members] == [False] * 3

    start([first])
    for member in second, leader:
        start([member], join=first.addresses["client"])
    until(has_three_voters, "three voters", *members)
    run("transfer", leader.number, "--endpoints", first.addresses["client"], program=first.program)
    until(lambda: leader.status()["role"] == "leader", "the transfer", *members)

    write_round(leader, ROUNDS[0])
    await_equal_states(members)
    flush(second)
    if has_users:
        enable_users(leader)
        root_token, leader.token = leader.log_in("root"), leader.log_in("ann")
    for number in ROUNDS[1:-1]:
        write_round(leader, number)
    await_equal_states(members)
    second.kill()
    write_round(leader, ROUNDS[-1])
    leader.ask_etcd("lease/revoke", ID=ROUNDS[0])
    await_equal_states([first, leader])
    flush(first)
    first.kill()
    try:
        leader.call(kv_pb2_grpc.KVServiceStub, "Put", kv_pb2.PutRequest(key=UNCOMMITTED), timeout=2)
    except grpc.RpcError:
        leader.kill()
    assert not leader.is_running
    assert any(UNCOMMITTED in log.read_bytes() for log in leader.directory.glob("data/raft/*.wal"))


def main(release: str, archive: str, variant: str = "") -> None:
    program = build(release)
    with tempfile.TemporaryDirectory() as root, private_network():
        members = [Member(pathlib.Path(root), number) for number in MEMBERS]
        for member in members:
            member.program = str(program)
        write_sample(members, variant == "users")
        with tarfile.open(archive, "w:xz") as stored:
            for member in members:
                stored.add(member.directory / "data", f"{member.directory.name}/data")


if __name__ == "__main__":
    main(*sys.argv[1:])
