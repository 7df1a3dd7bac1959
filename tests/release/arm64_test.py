# SPDX-License-Identifier: Apache-2.0
"""The program for arm64 under qemu-user, beside the one for x86-64."""
import contextlib
import json
import shlex
import tarfile

import pytest

import program
import rows
from bare_debian import run
from object_stores import BUCKET, CREDENTIALS, Minio
from pages import sections
from released import EMULATOR, RELEASE, released
from servers import FirnServer


@pytest.fixture(name="arm64")
def _arm64(tmp_path):
    """Installs it as the manual says, and returns a script that runs it."""
    script = tmp_path / "firn"
    script.write_text(f'#!/bin/sh\nexec {shlex.join(EMULATOR)} {tmp_path}/local/bin/firn "$@"\n', "utf-8")
    script.chmod(0o755)
    (tmp_path / "local").mkdir()
    (tmp_path / "release").symlink_to(RELEASE)
    commands = sections("install.md")["The server and command line"].replace("/usr/local", "local")
    printed = run("bash", "-ec", f"uname() {{ echo aarch64; }}; PATH=$PWD:$PATH; {commands}", cwd=tmp_path)
    assert printed == program.run("--version").stdout
    return str(script)


@contextlib.contextmanager
def serving(firn, folder, *arguments):
    """Yields the address of a node with its data in folder/data. It must stop cleanly."""
    with FirnServer(folder) as node:
        node.program = firn
        node.serve({}, *arguments)
        node.await_ready()
        yield node.addresses["client"]
        assert node.stop() == 0, node.log()


def test_its_archive_has_the_same_files():
    def names(machine):
        with tarfile.open(released(f"firn-*-linux-{machine}.tar.gz")) as files:
            return [name.partition("/")[2] for name in files.getnames()]

    assert names("aarch64") == names("x86_64")


def test_its_allocator_accepts_the_largest_pages(arm64):
    assert "Page size: 65536" in program.run("--version", program=arm64, MALLOC_CONF="stats_print:true").stderr


def test_a_node_stores_and_archives_rows_that_both_machines_read(arm64, tmp_path, monkeypatch):
    if reason := Minio.missing():
        pytest.skip(reason)
    for name, value in CREDENTIALS.items():
        monkeypatch.setenv(name, value)
    records = [{"key": key, "value": value} for key, value in sorted(rows.ROWS.items())]
    (tmp_path / "rows.jsonl").write_text("".join(f"{json.dumps(each)}\n" for each in records), "utf-8")
    with Minio(tmp_path / "minio") as store:
        url = f"s3://{BUCKET}/node?endpoint=http://{store.address}"
        with serving(arm64, tmp_path, "--archive", url) as address:
            program.run("load", "--endpoints", address, "--timeout", 60, tmp_path / "rows.jsonl", program=arm64)
        (tmp_path / "restored").mkdir()
        program.run("restore", url, "--data", tmp_path / "restored/data", program=arm64)
    for reader in arm64, program.PROGRAM:
        with serving(reader, tmp_path / "restored") as address:
            dumped = program.run("dump", "--endpoints", address, "--timeout", 60, program=reader).stdout
        assert [json.loads(line) for line in dumped.split("\n")[:-1]] == records
