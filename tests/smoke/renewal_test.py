# SPDX-License-Identifier: Apache-2.0
"""Running nodes follow their certificate files, on every port and without a signal."""
import contextlib
import datetime
import pathlib
import re
import shutil
import signal
import socket
import ssl
from collections.abc import Iterator

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from program import run, try_run
from servers import ANY_PORT, FirnServer
from waiting import SECONDS_MAX

FAILED = "certificate reload failed, keeping the previous one"
FILES = ("node.key", "node.pem", "ca.pem")


def issue(folder: pathlib.Path) -> pathlib.Path:
    """Fills a new folder with a CA of its own, and certificates for a node and for root."""
    folder.mkdir()
    for words in ("ca", "node node --host 127.0.0.1", "client root"):
        run("cert", *words.split(), cwd=folder)
    return folder


def as_root(folder: pathlib.Path) -> list[object]:
    return ["--tls-ca", folder / "ca.pem", "--tls-cert", folder / "root.pem", "--tls-key", folder / "root.key"]


class Node(FirnServer):
    """Has its files as Kubernetes mounts a Secret: each is a link through the link `..data`."""

    def __init__(self, source: pathlib.Path, **settings: object) -> None:
        super().__init__()
        self.tls = self.directory / "tls"
        self.tls.mkdir()
        self.swap(source)
        for name in FILES:
            (self.tls / name).symlink_to(f"..data/{name}")
        key, certificate, authority = (self.tls / name for name in FILES)
        self.serve({"tls_certificate": certificate, "tls_key": key, "tls_client_ca": authority,
                    "tls_client_certificates": "required", "peer_tls_certificate": certificate,
                    "peer_tls_key": key, "peer_tls_ca": authority, "tick": "10ms",
                    "etcd_listen": ANY_PORT, **settings})

    def swap(self, source: pathlib.Path) -> None:
        (self.tls / "..data_tmp").symlink_to(shutil.copytree(source, self.tls / f"..{source.name}"))
        (self.tls / "..data_tmp").replace(self.tls / "..data")

    def overwrite(self, name: str, source: pathlib.Path) -> None:
        (self.tls / "new").write_bytes((source / name).read_bytes())
        (self.tls / "new").replace(self.tls / name)

    def presented(self) -> set[str]:
        """The certificates of all ports."""
        metrics = re.search(r"serving etcd metrics url=https://(\S+)", self.log())[1]
        found = set()
        for address, protocol in ((self.addresses["client"], "h2"), (self.addresses["peer"], None),
                                  (self.addresses["etcd"], "h2"), (self.addresses["etcd"], "http/1.1"),
                                  (self.addresses["http"], "http/1.1"), (metrics, "http/1.1")):
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            if protocol:
                context.set_alpn_protocols([protocol])
            host, port = address.split("/")[-1].split(":")
            with context.wrap_socket(socket.create_connection((host, int(port)), SECONDS_MAX)) as client:
                found.add(ssl.DER_cert_to_PEM_cert(client.getpeercert(binary_form=True)))
        return found

    def await_reloads(self, count: int) -> None:
        """Makes no connection, which would itself cause a look at the files."""
        for port in ("client", "peer"):
            line = f"reloaded certificates port={port}"
            self.await_condition(lambda line=line: self.log().count(line) == count, line)


@pytest.fixture(name="old")
def _old(tmp_path: pathlib.Path) -> pathlib.Path:
    return issue(tmp_path / "old")


@pytest.fixture(name="new")
def _new(tmp_path: pathlib.Path) -> pathlib.Path:
    return issue(tmp_path / "new")


@pytest.fixture(name="node")
def _node(old: pathlib.Path) -> Iterator[Node]:
    with Node(old, http_listen=f"https://{ANY_PORT}", etcd_metrics_listen=f"https://{ANY_PORT}") as node:
        node.await_ready()
        assert node.presented() == {(old / "node.pem").read_text()}
        yield node


def test_every_port_follows_a_swapped_link(node: Node, old: pathlib.Path, new: pathlib.Path) -> None:
    node.swap(new)
    node.await_reloads(1)
    assert node.presented() == {(new / "node.pem").read_text()}
    assert FAILED not in node.log()
    put = ["put", "--endpoints", node.addresses["client"], "key", "value"]
    run(*put, *as_root(new))
    run("user", "list", "--endpoints", node.addresses["etcd"], *as_root(new))
    assert "unknown ca" in run(*put, *as_root(new)[:2], *as_root(old)[2:], exit_code=3).stderr


def test_every_port_follows_a_renewal_in_place(node: Node, old: pathlib.Path) -> None:
    run("cert", "renew", "--ca", old / "ca.pem", node.tls / "node.pem")
    node.await_reloads(1)
    assert node.presented() == {(node.tls / "node.pem").read_text()} != {(old / "node.pem").read_text()}
    assert (node.tls / "node.pem").is_symlink()


@pytest.mark.parametrize("first, second", [FILES[:2], FILES[1::-1]])
def test_half_of_a_pair_changes_nothing_and_is_logged_once(
        node: Node, old: pathlib.Path, new: pathlib.Path, first: str, second: str) -> None:
    node.overwrite(first, new)
    node.await_condition(lambda: node.log().count(FAILED) == 2, "a line for clients and one for peers")
    node.signal(signal.SIGHUP)
    node.await_log("clients still get the previous certificate")
    assert node.presented() == {(old / "node.pem").read_text()}
    assert node.log().count(FAILED) == 2

    node.overwrite(second, new)
    node.signal(signal.SIGHUP)
    node.await_log("reloaded certificates and log level")
    assert node.presented() == {(new / "node.pem").read_text()}


def test_an_encrypted_key_is_refused_without_asking_for_its_password(node: Node, old: pathlib.Path, new: pathlib.Path) -> None:
    run("pkey", "-in", old / "node.key", "-aes128", "-passout", "pass:secret", "-out", new / "node.key", program="openssl")
    node.overwrite("node.key", new)
    node.await_condition(lambda: node.log().count(FAILED) == 2, "a line for clients and one for peers")
    assert node.presented() == {(old / "node.pem").read_text()}
    assert "pass phrase" not in node.log() and "node.key is encrypted" in node.log()


@pytest.mark.parametrize("first_day", [-3, 2], ids=["expired", "not valid yet"])
def test_a_valid_certificate_never_gives_way_to_an_invalid_one(
        node: Node, old: pathlib.Path, new: pathlib.Path, first_day: int) -> None:
    model = x509.load_pem_x509_certificate((old / "node.pem").read_bytes())
    start = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=first_day)
    builder = (x509.CertificateBuilder().subject_name(model.subject).issuer_name(model.issuer)
               .public_key(model.public_key()).serial_number(1)
               .not_valid_before(start).not_valid_after(start + datetime.timedelta(days=1)))
    for extension in model.extensions:
        builder = builder.add_extension(extension.value, extension.critical)
    signed = builder.sign(serialization.load_pem_private_key((old / "ca.key").read_bytes(), None), hashes.SHA256())
    (new / "node.pem").write_bytes(signed.public_bytes(serialization.Encoding.PEM))
    node.overwrite("node.pem", new)
    assert node.presented() == {(old / "node.pem").read_text()}
    node.await_condition(lambda: node.log().count("has expired, or is not valid yet") == 2, "a line for clients and one for peers")


def await_voters(node: Node, folder: pathlib.Path, count: int) -> None:
    def voters() -> int:
        done = try_run("members", "--endpoints", node.addresses["client"], *as_root(folder))
        return len(re.findall(r"voter .* (leads|active) ", done.stdout))
    node.await_condition(lambda: voters() == count, f"{count} voters")


def test_members_dial_and_accept_with_a_new_authority(old: pathlib.Path, new: pathlib.Path) -> None:
    """The second node waits to join meanwhile. It becomes a voter only if the first one dials it."""
    stranger = issue(old.parent / "stranger")
    with Node(old) as first:
        first.await_ready()
        with Node(stranger, join=first.addresses["client"]) as second:
            first.await_log("TLS handshake failed")
            first.swap(new)
            second.swap(new)
            second.await_ready()
            await_voters(first, new, 2)


def test_a_node_joins_while_the_files_of_its_cluster_are_missing(old: pathlib.Path) -> None:
    """With authentication enabled, the cluster checks the newcomer's signature against the CA."""
    with contextlib.ExitStack() as stack:
        first = stack.enter_context(Node(old))
        first.await_ready()
        for words in ("user add root --no-password", "user grant root root", "auth enable"):
            run(*words.split(), "--endpoints", first.addresses["etcd"], *as_root(old))
        (first.tls / "..data").unlink()
        first.await_log(FAILED)
        second = stack.enter_context(Node(old, join=first.addresses["client"]))
        second.await_ready()
        await_voters(first, old, 2)
