# SPDX-License-Identifier: Apache-2.0
"""Each wheel, on its Python."""
import os
import re
import shlex
import shutil

import pytest

import node_url
import rows
import toolchains
from bare_debian import run
from released import DIST, EMULATOR, RELEASE, User, released
from servers import Firn
from site_with_bucket import Site

ARCHIVING = """
import os, firn
with firn.open("first", archive=os.environ["URL"]) as database:
    database.put("greeting", "hello")
firn.restore_archive(os.environ["URL"], "second")
with firn.open("second") as database:
    print(database["greeting"].decode())
"""
WHEELS = {"-".join(re.search(r"-(cp\d+)-.*_(x86_64|aarch64)\.whl", file.name).groups()): file
          for file in RELEASE.glob("*.whl")}


def test_pip_installs_without_a_compiler_and_the_package_archives(system, tmp_path):
    user = User(system, "ca-certificates")
    toolchains.add_python(system)
    assert user.compilers() == []
    user.follow("Python")
    user.shell("venv/bin/pip uninstall --yes grpcio protobuf")  # Only the client needs them.
    rows.check_stores_and_reads(user.shell, "venv/bin/python rows.py", user.folder)
    with node_url.expecting_put() as url:
        user.shell(f"venv/bin/python {node_url.PYTHON} {url}")
    with Site(tmp_path / "site") as site:
        site.connect(system.root)
        site.trust(system.root)
        assert user.shell('venv/bin/python -c "$PROGRAM"', PROGRAM=ARCHIVING, URL=site.url("python"),
                          **site.environment) == "hello\n"


def test_the_manuals_packages_suffice_for_the_client(system):
    user = User(system, "ca-certificates")
    toolchains.add_python(system)
    user.follow("Python")
    with node_url.expecting_put() as url:
        user.shell('venv/bin/python -c "$PROGRAM"', PROGRAM=(
            f"import firn; firn.SyncClient(['{url.removeprefix('firn://')}']).Put(key='user:1', value='Alice')"))


@pytest.mark.parametrize("name", sorted(WHEELS))
def test_each_wheel_stores_rows_opens_a_url_and_archives(name, tmp_path):
    tag, machine = name.split("-")
    number = f"3.{tag[3:]}"
    python = f"{DIST}/{machine}/python-{number}/bin/python3"
    if machine == "aarch64":
        python = shlex.join([*EMULATOR, python])

    def shell(commands, **more):
        return run("sh", "-ec", commands, cwd=tmp_path,
                   env={"PATH": os.environ["PATH"], "PYTHONPATH": "installed", **more})

    shell(f"{python} -m pip install --no-index --no-compile --target installed {WHEELS[name]}")
    shutil.copy(rows.PROGRAMS / "rows.py", tmp_path)
    rows.check_stores_and_reads(shell, f"{python} rows.py", tmp_path)
    with node_url.expecting_put() as url:
        shell(f"{python} {node_url.PYTHON} {url}")
    with node_url.expecting_put_with_tls(tmp_path) as url:
        shell(f"{python} {node_url.PYTHON} '{url}'")
    with Site(tmp_path / "site") as site:
        (tmp_path / "resolv.conf").write_text("nameserver 127.0.0.1\n", "utf-8")
        assert shell("unshare --mount sh -ec 'mount --bind resolv.conf /etc/resolv.conf;"
                     f" {python} -c \"$PROGRAM\"'", PROGRAM=ARCHIVING, URL=site.url("python"),
                     AWS_CA_BUNDLE=str(site.folder / "ca.pem"), **site.environment) == "hello\n"


def test_the_client_reaches_a_node(tmp_path):
    environment = {**os.environ, "PYTHONPATH": ""}
    run(DIST / f"x86_64/python-{toolchains.VERSIONS['Python']}/bin/python3", "-m", "venv", tmp_path / "venv")
    run(tmp_path / "venv/bin/pip", "install", f"{released('firn-*x86_64.whl')}[cluster]",
        env=environment)
    with Firn() as node:
        program = (f"import firn; client = firn.SyncClient(['{node.addresses['client']}']);"
                   "client.Put(key='k', value='hello'); print(client.multi_get(['k']))")
        assert "hello" in run(tmp_path / "venv/bin/python", "-c", program, env=environment)
