# SPDX-License-Identifier: Apache-2.0
"""With authentication enabled, only root and nodes with a certificate or their own key may add,
move and remove members. No node forwards a token."""
import concurrent.futures
import json
import os
import subprocess
import tempfile
import time
import unittest
import urllib.request

import grpc

from firn.v1 import cluster_pb2
from serve_test import ANY_PORT, POLL_SECONDS, PROGRAM, SECONDS_MAX, Server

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


class JoiningTest(unittest.TestCase):
    def setUp(self):
        self.directory = self.enterContext(tempfile.TemporaryDirectory(prefix="firn-joining-"))

    def server(self, name, *arguments, **environment):
        folder = os.path.join(self.directory, name)
        os.makedirs(folder, exist_ok=True)
        return Server(folder, "--etcd-listen", ANY_PORT, *arguments, **environment)

    def peer_certificate(self, name="certs"):
        """Issues a certificate for any local node, signed by the named CA."""
        folder = os.path.join(self.directory, name)
        if not os.path.exists(folder):
            subprocess.run([PROGRAM, "cert", "dev", "--directory", folder, "--nodes", "1"],
                           check=True, capture_output=True, timeout=SECONDS_MAX)
        return ["--peer-tls-certificate", f"{folder}/node-1.pem",
                "--peer-tls-key", f"{folder}/node-1.key", "--peer-tls-ca", f"{folder}/ca.pem"]

    def post(self, server, path, fields, token=""):
        request = urllib.request.Request(
            f"http://{server.ready['etcd']}/v3/{path}", json.dumps(fields).encode(),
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

    def until(self, holds, *servers):
        deadline = time.monotonic() + SECONDS_MAX
        while not holds():
            self.assertLess(time.monotonic(), deadline,
                            "\n".join(server.report() for server in servers))
            time.sleep(POLL_SECONDS)

    def await_voters(self, count, *servers):
        self.until(lambda: count == sum(not member.is_learner
                                        for member in self.members(servers[0])), *servers)

    def test_peer_certificate_allows_joining_and_moving(self):
        peer = self.peer_certificate()
        with self.server("one", *peer) as one:
            self.enable_users(one)
            join = ["--join", one.ready["client"], *peer]
            with self.server("two", *join) as two:
                self.await_voters(2, one, two)
                former = two.ready["peer"]
                two.stop()
            with self.server("two", *join, "--peer-advertise", "localhost:0") as two:
                self.until(lambda: any(member.peer_address.startswith("localhost:")
                                       for member in self.members(one)), one, two)
                self.assertNotIn(former, [member.peer_address for member in self.members(one)])
                self.assertEqual(len(self.members(one)), 2)

    def test_root_token_allows_joining_through_any_member(self):
        with self.server("one") as one:
            token = self.enable_users(one)
            with self.server("two", "--join", one.ready["client"], FIRN_JOIN_TOKEN=token) as two:
                self.await_voters(2, one, two)
                file = os.path.join(self.directory, "token")
                with open(file, "w", encoding="ascii") as out:
                    out.write(token + "\n")
                with self.server("three", "--join", two.ready["client"],
                                 "--join-token-file", file) as three:
                    self.await_voters(3, one, two, three)
                    self.assertNotIn(token, one.report() + two.report() + three.report())

    def test_unauthenticated_node_is_rejected_with_advice(self):
        with self.server("one") as one:
            self.enable_users(one)
            for environment in ({}, {"FIRN_JOIN_TOKEN": "root.0123"}):
                with self.assertRaisesRegex(AssertionError, "token"):
                    with self.server("two", "--join", one.ready["client"], **environment):
                        pass
            self.assertEqual(len(self.members(one)), 1)

    def test_rejects_a_certificate_from_another_ca(self):
        with self.server("one", *self.peer_certificate()) as one:
            self.enable_users(one)
            with self.assertRaisesRegex(AssertionError, "certificate verification failed"):
                with self.server("two", "--join", one.ready["client"],
                                 *self.peer_certificate("others")):
                    pass
            self.assertEqual(len(self.members(one)), 1)

    def test_false_leader_receives_no_token(self):
        with self.server("one") as one:
            token = self.enable_users(one)
            join = {"FIRN_JOIN_TOKEN": token}
            with self.server("two", "--join", one.ready["client"], **join) as two:
                with self.server("three", "--join", one.ready["client"], **join) as three:
                    self.await_voters(3, one, two, three)
                    leader = next(member for member in self.members(one) if member.node_id == 1)
                    mock = FalseLeader()
                    self.addCleanup(mock.server.stop, 0)
                    one.cluster.AddMember(cluster_pb2.AddMemberRequest(
                        peer_address=leader.peer_address, client_address=mock.address,
                        directory_id=leader.directory_id), timeout=SECONDS_MAX,
                                          metadata=[("token", token)])
                    self.until(lambda: mock.address in [member.client_address for member in
                                                        self.members(two)], one, two)
                    # The change reaches the real leader, on its peer port.
                    self.post(two, "cluster/member/remove", {"ID": "3"}, token)
                    self.assertEqual(len(self.members(one)), 2)
                    self.assertFalse([each for each in mock.heard
                                      if "token" in each or "authorization" in each])


if __name__ == "__main__":
    unittest.main()
