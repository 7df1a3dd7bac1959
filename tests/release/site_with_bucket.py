# SPDX-License-Identifier: Apache-2.0
"""A private network as a user's machine has it: a name server, and a bucket behind HTTPS."""
import contextlib
import pathlib
import shutil
import socket
import subprocess

import pytest

from bare_debian import run
from namespaces import private_network
from object_stores import BUCKET, CREDENTIALS, Minio
from waiting import until

HOST = "store.firn.test"


def _certify(folder, name, *options):
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc",
        "-days", "2", "-keyout", f"{name}.key", "-out", f"{name}.pem", "-subj", f"/CN={name}",
        *options, cwd=folder)


def _listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class Site(contextlib.ExitStack):
    """The body of the `with` statement runs in this network. Every name below firn.test is
    127.0.0.1. The folder has the authority's ca.pem, and host.pem and host.key for those names."""

    environment = CREDENTIALS

    def __init__(self, folder):
        super().__init__()
        if reason := Minio.missing():
            pytest.skip(reason)
        if not (shutil.which("dnsmasq") and shutil.which("socat")):
            pytest.skip("needs dnsmasq and socat: apt-get install dnsmasq-base socat")
        self.folder = pathlib.Path(folder)
        self.folder.mkdir()
        _certify(folder, "ca", "-addext", "keyUsage=critical,keyCertSign")
        _certify(folder, "host", "-CA", "ca.pem", "-CAkey", "ca.key", "-addext",
                 "basicConstraints=critical,CA:FALSE", "-addext", "subjectAltName=DNS:*.firn.test")
        with contextlib.ExitStack() as stack:
            stack.enter_context(private_network())
            store = stack.enter_context(Minio(self.folder / "minio"))
            for port, words in {
                53: ["dnsmasq", "--keep-in-foreground", "--conf-file=/dev/null", "--no-resolv",
                     "--pid-file=", "--local=/#/", "--address=/firn.test/127.0.0.1"],
                443: ["socat", "openssl-listen:443,fork,verify=0,cert=host.pem,key=host.key",
                      f"tcp:{store.address}"],
            }.items():
                process = stack.enter_context(subprocess.Popen(words, cwd=folder, stderr=subprocess.DEVNULL))
                stack.callback(process.kill)
                until(lambda port=port: _listens(port), words[0])
            self.push(stack.pop_all())

    @staticmethod
    def url(prefix):
        return f"s3://{BUCKET}/{prefix}?endpoint=https://{HOST}"

    @staticmethod
    def connect(root):
        (root / "etc/resolv.conf").unlink(missing_ok=True)
        (root / "etc/resolv.conf").write_text("nameserver 127.0.0.1\n", "utf-8")

    def trust(self, root, bundle="etc/ssl/certs/ca-certificates.crt"):
        (root / bundle).parent.mkdir(parents=True, exist_ok=True)
        with open(root / bundle, "a", encoding="utf-8") as file:
            file.write((self.folder / "ca.pem").read_text("utf-8"))
