# SPDX-License-Identifier: Apache-2.0
"""A node that has lost its disk creates no second cluster while TLS fails with its former peers."""
import shutil
import socketserver
import subprocess
import threading

import pytest

from ports import free_address
from program import run
from servers import FirnServer
from waiting import until


def tls(folder, issuer="ours", trusted="ours"):
    certificate, key = (folder / issuer / f"node-1.{ending}" for ending in ("pem", "key"))
    authority = folder / trusted / "ca.pem"
    return {"tls_certificate": certificate, "tls_key": key, "tls_client_ca": authority,
            "tls_client_certificates": "required", "peer_tls_certificate": certificate,
            "peer_tls_key": key, "peer_tls_ca": authority}


@pytest.fixture(name="folder")
def _folder(tmp_path):
    for name in "ours", "others":
        run("cert", "dev", "--directory", tmp_path / name, "--nodes", "1")
    return tmp_path


class Survivors:
    """Two members of three. `first` has founded their cluster, and is down and empty."""

    def __init__(self, folder, first, *others):
        self.folder, self.first = folder, first
        first.serve(tls(folder))
        first.await_ready()
        self.before = dict(first.addresses)
        for node in others:
            node.serve({**tls(folder), "join": self.before["client"]})
            node.await_ready()
        self.join = ",".join(node.addresses["client"] for node in (first, *others))
        until(lambda: "learner" not in self.firn("members"), "three voters", first, *others)
        self.firn("put", "key", "old")
        first.stop()
        shutil.rmtree(first.directory / "data")
        first.clear_log()

    def firn(self, *words):
        files = self.folder / "ours"
        return run(*words, "--endpoints", self.before["client"], "--tls-ca", files / "ca.pem",
                   "--tls-cert", files / "node-1.pem", "--tls-key", files / "node-1.key").stdout

    def start_first(self, **settings):
        self.first.serve({"listen": self.before["client"], "peer_listen": self.before["peer"],
                          "join": self.join, **settings})

    def check_first_waits_and_rejoins(self, message):
        first = self.first
        first.await_condition(lambda: message in first.log() or first.ready_file.exists())
        first.stop()
        assert message in first.log() and " serving " not in first.log()
        assert "Corruption" not in first.log()
        self.start_first(**tls(self.folder))
        first.await_ready()
        assert first.addresses["cluster"] == self.before["cluster"]
        assert self.firn("get", "key").strip() == "old"


@pytest.fixture(name="survivors")
def _survivors(folder):
    with FirnServer() as first, FirnServer() as second, FirnServer() as third:
        yield Survivors(folder, first, second, third)


@pytest.mark.parametrize("trusted", ["ours", "others"])
def test_a_listed_node_that_fails_tls_may_be_a_member(survivors, folder, trusted):
    survivors.start_first(**tls(folder, "others", trusted))
    survivors.check_first_waits_and_rejoins("check the certificates")


def test_a_dialler_that_fails_tls_may_be_a_member(survivors, folder):
    survivors.start_first(**tls(folder, "others", "others"), join="")
    survivors.check_first_waits_and_rejoins("a node that failed TLS")


def test_a_dialler_that_rejects_the_certificates_name_may_be_a_member(survivors, folder):
    subprocess.run("openssl req -x509 -key node-1.key -CA ca.pem -CAkey ca.key -subj /CN=renamed -out renamed.pem "
                   "-addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:localhost".split(),
                   cwd=folder / "ours", check=True)
    survivors.start_first(**{**tls(folder), "peer_tls_certificate": folder / "ours/renamed.pem"}, join="",
                          peer_advertise=survivors.before["peer"].replace("127.0.0.1", "localhost"))
    survivors.check_first_waits_and_rejoins("a node that failed TLS")


def test_a_node_without_tls_notices_listed_nodes_with_it(survivors):
    survivors.start_first()
    survivors.check_first_waits_and_rejoins("check the certificates")


def test_a_node_without_tls_notices_diallers_with_it(survivors):
    survivors.start_first(join=survivors.before["client"])
    survivors.check_first_waits_and_rejoins("a node that failed TLS")


@pytest.mark.parametrize("scheme", ["http", "https"])
def test_health_checks_of_the_peer_port_do_not_block_a_new_cluster(folder, scheme):
    peer = free_address()
    with FirnServer() as node:
        def check():
            subprocess.run(["curl", "-sk", "--noproxy", "*", f"{scheme}://{peer}"], check=False)
            assert "refusing" not in node.log()
            return node.ready_file.exists() and "refused: TLS" in node.log()

        node.serve({**tls(folder), "peer_listen": peer})
        node.await_condition(check)


def test_a_proxy_without_its_node_does_not_block_a_new_cluster(folder):
    with socketserver.TCPServer(("127.0.0.1", 0), socketserver.BaseRequestHandler) as proxy, FirnServer() as node:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        own = free_address()
        node.serve({**tls(folder), "listen": own, "join": f"{own},127.0.0.1:{proxy.server_address[1]}"})
        node.await_ready()
        proxy.shutdown()
        assert "TLS fails" not in node.log()
