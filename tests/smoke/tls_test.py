# SPDX-License-Identifier: Apache-2.0
"""Tests certificate rotation on a running server, CA verification by a joining node, and that gRPC
logs to the server's log."""
import os
import re
import socket
import ssl

import pytest

from program import run, try_run
from servers import FirnWithStubs, NotReady
from waiting import SECONDS_MAX


class TestCertificates:
    @pytest.fixture(autouse=True)
    def _use_directory(self, directory):
        self.directory = directory

    def authority(self, name):
        """Creates a CA. Returns the folder with its certificate and a node's."""
        folder = os.path.join(self.directory, name)
        run("cert", "dev", "--directory", folder, "--nodes", "1")
        return folder

    def server(self, node, clients, peers, *arguments):
        """Takes the server's folder, the CA for its client port, and the CA for its peers."""
        os.makedirs(os.path.join(self.directory, node), exist_ok=True)
        return FirnWithStubs(os.path.join(self.directory, node),
                             "--tls-certificate", f"{clients}/node-1.pem",
                             "--tls-key", f"{clients}/node-1.key",
                             "--peer-tls-certificate", f"{peers}/node-1.pem",
                             "--peer-tls-key", f"{peers}/node-1.key",
                             "--peer-tls-ca", f"{peers}/ca.pem", *arguments)

    def test_rotates_the_certificate_without_a_restart(self):
        old, new = self.authority("old"), self.authority("new")
        with self.server("node", old, old) as server:
            host, port = server.addresses["client"].rsplit(":", 1)

            def shown():
                return ssl.get_server_certificate((host, int(port)))

            with open(f"{old}/node-1.pem", encoding="ascii") as file:
                assert shown().strip() in file.read()
            with open(f"{new}/node-1.pem", encoding="ascii") as file:
                replacement = file.read()
            for kind in ("pem", "key"):
                os.replace(f"{new}/node-1.{kind}", f"{old}/node-1.{kind}")
            server.await_condition(lambda: shown().strip() in replacement, "the new certificate")
            ask = try_run("put", "--endpoints", server.addresses["client"], "--tls-ca",
                          f"{new}/ca.pem", "key", "value")
            assert ask.returncode == 0, ask.stderr

    def test_failed_start_does_not_bootstrap_a_cluster(self):
        """Otherwise a corrected start would keep that cluster instead of joining another."""
        one, other = self.authority("one"), self.authority("other")
        os.replace(f"{other}/node-1.key", f"{one}/node-1.key")
        with pytest.raises(NotReady, match="are not a matching PEM certificate and key"):
            with self.server("node", one, other):
                pass
        assert not os.path.exists(os.path.join(self.directory, "node", "data", "IDENTITY"))

    def test_grpc_logs_to_the_server_log(self):
        authority = self.authority("authority")
        with self.server("node", authority, authority) as server:
            host, port = server.addresses["client"].rsplit(":", 1)
            with socket.create_connection((host, int(port)), timeout=SECONDS_MAX) as stranger:
                stranger.sendall(b"GET / HTTP/1.1\r\n\r\n" * 10)
                stranger.recv(1)
            line = re.compile(r"^\S+Z (info|warning) grpc what=.*andshake", re.MULTILINE)
            server.await_condition(lambda: line.search(server.log()), line.pattern)

    def test_joining_node_verifies_servers_against_tls_ca(self):
        clients, peers = self.authority("clients"), self.authority("peers")
        with self.server("first", clients, peers) as first:
            join = ("--join", first.addresses["client"])
            with self.server("second", clients, peers, *join, "--tls-ca",
                             f"{clients}/ca.pem") as second:
                assert second.addresses["cluster"] == first.addresses["cluster"]
