# SPDX-License-Identifier: Apache-2.0
"""The program's one file, on systems that have nothing else."""
import re
import shutil
import subprocess

import pytest

from bare_debian import BareDebian, run
from released import RELEASE, User, released, sysroot
from servers import Firn
from site_with_bucket import HOST, Site
from waiting import until

# Runs in the system: a node with TLS and an archive, and a restore of that archive.
SERVE_AND_RESTORE = """
firn serve --data data --listen 127.0.0.1:7101 --advertise db.firn.test:7101 --archive "$URL" \
  --tls-certificate host.pem --tls-key host.key 2>&1 &
export FIRN_ENDPOINTS=db.firn.test:7101
if firn get --tls --timeout 2 greeting; then echo "trusted a stranger"; exit 1; fi
firn put --tls-ca ca.pem --timeout 60 greeting hello
kill %1; wait %1
unset FIRN_ENDPOINTS
firn archive verify "$URL"
firn restore "$URL" --data restored
firn serve --data restored --listen 127.0.0.1:7101 2>&1 &
echo "restored: $(firn get --timeout 60 greeting)"
kill %%; wait %%
"""


@pytest.fixture(name="user")
def _user(system):
    user = User(system)
    user.follow("Check the files")
    assert user.follow("The server and command line").startswith("firn 0.")
    assert f"(commit {(RELEASE / 'COMMIT').read_text()[:12]}" in user.shell("firn version")
    assert user.compilers() == []
    return user


def test_a_node_resolves_names_verifies_certificates_and_archives(user, tmp_path):
    with Site(tmp_path / "site") as site:
        site.connect(user.system.root)
        for name in "ca.pem", "host.pem", "host.key":
            shutil.copy(site.folder / name, user.folder)
        environment = {**site.environment, "URL": site.url("node")}
        listing = '! firn archive verify "$URL"'
        assert "ca-certificates.crt" in user.shell(listing, **environment)
        # Another authority, and then the right one where RHEL has it.
        (user.system.root / "etc/pki/tls/certs").mkdir(parents=True)
        shutil.copy("/etc/ssl/certs/ISRG_Root_X1.pem", user.system.root / "etc/pki/tls/certs/ca-bundle.crt")
        assert "unable to get local issuer" in user.shell(listing, **environment)
        site.trust(user.system.root, "etc/pki/tls/certs/ca-bundle.crt")
        assert "restored: hello" in user.shell(SERVE_AND_RESTORE, **environment)
        # The store's HTTPS port also works as a proxy to it.
        user.shell('firn archive verify "$URL"', **site.environment, http_proxy=f"https://{HOST}",
                   URL=site.url("node").replace("https://", "http://"))


def test_no_timer_follows_the_wall_clock(tmp_path):
    """With the release's C++ library, std::condition_variable would wait for that clock."""
    with Firn() as node:
        calls = tmp_path / "calls"
        with subprocess.Popen(["strace", "-f", "-e", "futex", "-o", calls, "-p", str(node.process.pid)]) as trace:
            until(lambda: calls.exists() and calls.read_text().count("tv_sec") > 20, "timed waits")
            trace.terminate()
    assert not re.findall("FUTEX_CLOCK_REALTIME.*tv_sec", calls.read_text())


def test_the_file_runs_alone_with_the_oldest_glibc(tmp_path):
    root = tmp_path / "root"
    shutil.copytree(sysroot("x86_64") / "lib64", root / "lib64", ignore=shutil.ignore_patterns("*.a"))
    (root / "usr").mkdir()
    assert (root / "lib64/libc-2.28.so").exists()
    run("tar", "-xf", released("firn-*-linux-x86_64.tar.gz"), "-C", root, "--strip-components=2",
        "--wildcards", "*/bin/firn")
    system = BareDebian(root)
    system.run("/firn", "put", "--data", "/db", "--create", "greeting", "hello")
    assert system.run("/firn", "get", "--data", "/db", "greeting") == "hello"
