# SPDX-License-Identifier: Apache-2.0
"""With authentication enabled, only root and nodes with a certificate or their own key may add,
move and remove members. No node forwards a token."""
import concurrent.futures
import json
import os
import urllib.request

import grpc
import pytest

from firn.v1 import cluster_pb2
from program import run
from servers import ANY_PORT, FirnWithStubs, NotReady
from waiting import SECONDS_MAX, until

PASSWORD = {"name": "root", "password": "secret"}


class FalseLeader(grpc.GenericRpcHandler):
    """An impostor that records each call's metadata and serves none."""

    def __init__(self):
        self.heard = []
        self.server = grpc.server(concurrent.futures.ThreadPoolExecutor(2), handlers=[self])
        self.address = f"127.0.0.1:{self.server.add_insecure_port(ANY_PORT)}"
        self.server.start()

    def service(self, handler_call_details):
        self.heard.append(dict(handler_call_details.invocation_metadata))
        return grpc.unary_unary_rpc_method_handler(
            lambda _, context: context.abort(grpc.StatusCode.UNAVAILABLE, "nobody is here"))


class TestJoining:
    @pytest.fixture(autouse=True)
    def _use_directory(self, directory):
        self.directory = directory

    def server(self, name, *arguments, **environment):
        folder = os.path.join(self.directory, name)
        os.makedirs(folder, exist_ok=True)
        return FirnWithStubs(folder, "--etcd-listen", ANY_PORT, *arguments, **environment)

    def peer_certificate(self, name="certs"):
        """Issues a certificate for any local node, signed by the named CA."""
        folder = os.path.join(self.directory, name)
        if not os.path.exists(folder):
            run("cert", "dev", "--directory", folder, "--nodes", "1")
        return ["--peer-tls-certificate", f"{folder}/node-1.pem",
                "--peer-tls-key", f"{folder}/node-1.key", "--peer-tls-ca", f"{folder}/ca.pem"]

    def post(self, server, path, fields, token=""):
        request = urllib.request.Request(
            f"http://{server.addresses['etcd']}/v3/{path}", json.dumps(fields).encode(),
            {"Authorization": token} if token else {})
        with urllib.request.urlopen(request, timeout=SECONDS_MAX) as answer:
            return json.load(answer)

    def enable_users(self, server):
        """Returns a root token."""
        server.put(b"key", b"value")  # Waits for a leader.
        self.post(server, "auth/user/add", PASSWORD)
        self.post(server, "auth/role/add", {"name": "root"})
        self.post(server, "auth/user/grant", {"user": "root", "role": "root"})
        self.post(server, "auth/enable", {})
        return self.post(server, "auth/authenticate", PASSWORD)["token"]

    def members(self, server):
        return server.cluster.GetStatus(cluster_pb2.GetStatusRequest(), timeout=SECONDS_MAX).members

    def await_voters(self, count, *servers):
        until(lambda: count == sum(not member.is_learner for member in self.members(servers[0])),
              f"{count} voters", *servers)

    def test_peer_certificate_allows_joining_and_moving(self):
        peer = self.peer_certificate()
        with self.server("one", *peer) as one:
            self.enable_users(one)
            join = ["--join", one.addresses["client"], *peer]
            with self.server("two", *join) as two:
                self.await_voters(2, one, two)
                former = two.addresses["peer"]
                two.stop()
            with self.server("two", *join, "--peer-advertise", "localhost:0") as two:
                until(lambda: any(member.peer_address.startswith("localhost:")
                                  for member in self.members(one)), "the new address", one, two)
                assert former not in [member.peer_address for member in self.members(one)]
                assert len(self.members(one)) == 2

    def test_root_token_allows_joining_through_any_member(self):
        with self.server("one") as one:
            token = self.enable_users(one)
            with self.server("two", "--join", one.addresses["client"],
                             FIRN_JOIN_TOKEN=token) as two:
                self.await_voters(2, one, two)
                file = os.path.join(self.directory, "token")
                with open(file, "w", encoding="ascii") as out:
                    out.write(token + "\n")
                with self.server("three", "--join", two.addresses["client"],
                                 "--join-token-file", file) as three:
                    self.await_voters(3, one, two, three)
                    assert token not in one.log() + two.log() + three.log()

    def test_unauthenticated_node_is_rejected_with_advice(self):
        with self.server("one") as one:
            self.enable_users(one)
            for environment in ({}, {"FIRN_JOIN_TOKEN": "root.0123"}):
                with pytest.raises(NotReady, match="token"):
                    with self.server("two", "--join", one.addresses["client"], **environment):
                        pass
            assert len(self.members(one)) == 1

    def test_rejects_a_certificate_from_another_ca(self):
        with self.server("one", *self.peer_certificate()) as one:
            self.enable_users(one)
            with pytest.raises(NotReady, match="certificate verification failed"):
                with self.server("two", "--join", one.addresses["client"],
                                 *self.peer_certificate("others")):
                    pass
            assert len(self.members(one)) == 1

    def test_false_leader_receives_no_token(self, request):
        with self.server("one") as one:
            token = self.enable_users(one)
            join = {"FIRN_JOIN_TOKEN": token}
            with self.server("two", "--join", one.addresses["client"], **join) as two:
                with self.server("three", "--join", one.addresses["client"], **join) as three:
                    self.await_voters(3, one, two, three)
                    leader = next(member for member in self.members(one) if member.node_id == 1)
                    mock = FalseLeader()
                    request.addfinalizer(lambda: mock.server.stop(0))
                    one.cluster.AddMember(cluster_pb2.AddMemberRequest(
                        peer_address=leader.peer_address, client_address=mock.address,
                        directory_id=leader.directory_id), timeout=SECONDS_MAX,
                                          metadata=[("token", token)])
                    until(lambda: mock.address in [member.client_address for member in
                                                   self.members(two)], "its address", one, two)
                    # The change reaches the real leader, on its peer port.
                    self.post(two, "cluster/member/remove", {"ID": "3"}, token)
                    assert len(self.members(one)) == 2
                    assert not [each for each in mock.heard
                                if "token" in each or "authorization" in each]
