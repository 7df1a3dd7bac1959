# SPDX-License-Identifier: Apache-2.0
"""Starts and restarts a member in the forms in which Kubernetes' distributions configure etcd.
kubeadm's are in flags_test.py and kubeadm_test.py. As in production, the peer certificate names only
the member's own address."""
import json
import pathlib
import subprocess

import pytest

from flags_test import client, fetch
from pki import as_arguments, file_flags, issue
from ports import free_port
from program import PROGRAM
from servers import ETCD, Server

Path = pathlib.Path
HOST = "127.0.0.2"


class Member(Server):
    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self.port, self.peer_port = free_port(), free_port()
        self.client_url, self.peer_url = (f"https://{HOST}:{port}"
                                          for port in (self.port, self.peer_port))
        self.files = file_flags(issue(folder, "server", f"IP:{HOST},IP:127.0.0.1"))
        self.peer_files = file_flags(issue(folder, "peer", f"IP:{HOST}"), "peer-")
        self.flags = {"name": "cp1", "data-dir": str(folder / "data"), **self.files,
                      **self.peer_files, "client-cert-auth": "true", "peer-client-cert-auth": "true",
                      "advertise-client-urls": self.client_url}
        self.first_flags = {"initial-advertise-peer-urls": self.peer_url,
                            "initial-cluster": f"cp1={self.peer_url}", "initial-cluster-state": "new"}

    def check(self, *arguments: str, **variables: str) -> None:
        self.clear_log()
        self.launch([PROGRAM, "etcd", "serve", *arguments], **variables)
        self.await_log("ready to serve client requests")
        address, tls = f"127.0.0.1:{self.port}", client(self.directory / "server")
        [listed] = json.loads(fetch(address, "/v3/cluster/member/list", {}, tls)[1])["members"]
        assert (listed["name"], listed["peerURLs"]) == ("cp1", [self.peer_url])
        assert "unrecognized" not in self.log()
        self.stop()


@pytest.fixture(name="member")
def _member(tmp_path: Path):
    with Member(tmp_path) as member:
        yield member


def test_k3s_and_rke2_write_a_file_and_drop_the_initial_keys_later(member: Member) -> None:
    def section(files: dict[str, str]) -> str:
        keys = [f"{name.removeprefix('peer-')}: {path}" for name, path in files.items()]
        return "".join(f"\n  {key}" for key in [*keys, "client-cert-auth: true"])

    file = member.directory / "config"
    always = f"""advertise-client-urls: {member.client_url}
client-transport-security:{section(member.files)}
data-dir: {member.directory}/data
election-timeout: 5000
experimental-initial-corrupt-check: true
experimental-watch-progress-notify-interval: 5000000000
heartbeat-interval: 500
listen-client-http-urls: https://127.0.0.1:{member.port}
listen-client-urls: https://127.0.0.3:{member.port},{member.client_url}
listen-metrics-urls: http://127.0.0.1:0,http://{HOST}:0
listen-peer-urls: https://127.0.0.1:{member.peer_port},{member.peer_url}
log-outputs:
- stderr
logger: zap
name: cp1
peer-transport-security:{section(member.peer_files)}
snapshot-count: 10000
socket-options:
  reuse-address: true
  reuse-port: true
"""
    # A server that joins has only the list.
    for more in (f"initial-cluster: cp1={member.peer_url}\n", ""):
        file.write_text(always + more)
        member.check(f"--config-file={file}")


def test_talos_listens_on_wildcards_and_drops_the_initial_flags_later(member: Member) -> None:
    flags = {**member.flags, "auto-tls": "false", "peer-auto-tls": "false",
             "listen-client-urls": f"https://[::]:{member.port}",
             "listen-peer-urls": f"https://[::]:{member.peer_port}",
             "experimental-initial-corrupt-check": "true",
             "experimental-compact-hash-check-enabled": "true",
             "experimental-watch-progress-notify-interval": "5s"}
    member.check(*as_arguments({**flags, **member.first_flags}))
    member.check(*as_arguments({**flags, "initial-cluster-state": "existing"}))


@pytest.mark.skipif(not ETCD, reason="etcd is not installed: apt-get install etcd-server")
def test_a_takeover_needs_no_initial_flags_either(member: Member) -> None:
    flags = {**member.flags, "listen-client-urls": f"https://[::]:{member.port}",
             "listen-peer-urls": f"https://[::]:{member.peer_port}"}
    member.launch([ETCD, *as_arguments({**flags, **member.first_flags})])
    member.await_log("ready to serve client requests")
    member.stop()
    member.check(*as_arguments({**flags, "initial-cluster-state": "existing"}))


def test_k0s_passes_cipher_suites_and_a_signing_key_but_no_initial_cluster(member: Member) -> None:
    subprocess.run("openssl genrsa -out jwt.key 2048 && openssl rsa -in jwt.key -pubout -out jwt.pub",
                   shell=True, cwd=member.directory, check=True, capture_output=True)
    suites = [f"TLS_ECDHE_{key}_WITH_{cipher}" for key in ("ECDSA", "RSA") for cipher in
              ("AES_128_GCM_SHA256", "AES_256_GCM_SHA384", "CHACHA20_POLY1305_SHA256")]
    jwt = member.directory / "jwt"
    member.check(*as_arguments({
        **member.flags, "listen-client-urls": f"https://127.0.0.1:{member.port}",
        "listen-peer-urls": member.peer_url, "initial-advertise-peer-urls": member.peer_url,
        "tls-min-version": "TLS1.2", "cipher-suites": ",".join(suites), "log-level": "info",
        "enable-pprof": "false",
        "auth-token": f"jwt,pub-key={jwt}.pub,priv-key={jwt}.key,sign-method=RS512,ttl=10m"}))


def test_kubespray_sets_variables_and_changes_the_state_later(member: Member) -> None:
    flags = {**member.flags, **member.first_flags, "peer-client-cert-auth": "True", "proxy": "off",
             "listen-client-urls": f"{member.client_url},https://127.0.0.1:{member.port}",
             "listen-peer-urls": member.peer_url, "listen-metrics-urls": "http://127.0.0.1:0",
             "metrics": "basic", "election-timeout": "5000", "heartbeat-interval": "250",
             "initial-cluster-token": "k8s_etcd", "auto-compaction-retention": "8",
             "snapshot-count": "100000", "quota-backend-bytes": "2147483648", "max-wals": "5",
             "max-request-bytes": "1572864", "max-snapshots": "5", "log-level": "info",
             "experimental-initial-corrupt-check": "True"}
    for state in ("new", "existing"):
        member.check(ETCDCTL_ENDPOINTS=member.client_url,
                     **{"ETCD_" + name.upper().replace("-", "_"): value
                        for name, value in {**flags, "initial-cluster-state": state}.items()})
