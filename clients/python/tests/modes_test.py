# SPDX-License-Identifier: Apache-2.0
"""Tests who can read a database and its copies."""
import os
import pathlib
import stat

import pytest

import firn
from program import run


@pytest.fixture(autouse=True)
def _usual_umask_in_a_new_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    before = os.umask(0o022)
    yield
    os.umask(before)


def entries(name):
    return list(pathlib.Path(name).rglob("*"))


def modes(paths):
    return {stat.S_IMODE(os.stat(path).st_mode) for path in paths}


def write_new_files(value):
    with firn.open("db", archive="archive") as database:
        database["key"] = value
        database.flush()
        database.sync_archive()


@pytest.mark.parametrize("exists", [False, True])
def test_a_new_database_and_its_copies_are_private(exists):
    targets = ["db", "archive", "backups", "restored", "from-archive", "repaired"]
    for name in targets if exists else []:
        os.mkdir(name)
    write_new_files("secret")
    with firn.open("db", archive="archive") as database:
        database.checkpoint("checkpoint")
        firn.restore(database.backup("backups"), "restored")
    run("restore", "archive", "--data", "from-archive")
    run("repair", "db", "--to", "repaired")
    assert modes(targets) == {0o755 if exists else 0o700}
    assert modes(["checkpoint"]) == {0o700}
    for name in [*targets, "checkpoint"]:
        assert entries(name) and modes(entries(name)) <= {0o600, 0o700}, name


def test_what_the_owner_has_shared_stays_shared_but_its_copies_do_not():
    write_new_files("old")
    run("-R", "g+rX", "db", "archive", program="chmod")
    before = entries("db") + entries("archive")
    write_new_files("new")
    for name in ("db", "archive"):
        assert set(entries(name)) - set(before) and modes(entries(name)) <= {0o640, 0o750}
    with firn.open("db", archive="archive") as database:
        database.checkpoint("checkpoint")
    os.mkdir("restored")
    firn.restore("checkpoint", "restored")
    assert (modes(["checkpoint"]), modes(entries("restored"))) == ({0o700}, {0o600})


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_a_script_of_root_does_not_lock_the_owner_out():
    write_new_files("old")
    run("-R", "1234:5678", "db", "archive", program="chown")
    write_new_files("new")
    owners = {(path.stat().st_uid, path.stat().st_gid) for path in entries("db") + entries("archive")}
    assert owners == {(1234, 5678)}
