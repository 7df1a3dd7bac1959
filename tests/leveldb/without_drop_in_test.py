# SPDX-License-Identifier: Apache-2.0
"""Programs call RepairDB or DestroyDB by themselves when a database does not open. Neither the real
LevelDB on Firn's files nor libfirn-leveldb on LevelDB's files may then lose data."""
import os
import shutil
import subprocess
import sys

import pytest

from program import run, try_run

DROP_IN = {"LD_PRELOAD": os.environ["FIRN_PRELOAD"], "ASAN_OPTIONS": "detect_leaks=0"}
PROGRAM = """
import plyvel, sys
path = sys.argv[1]
def use(action):
    database = plyvel.DB(path, create_if_missing=True)
    result = action(database)
    database.close()
    return result
for step in sys.argv[2:]:
    try:
        print({"repair": lambda: plyvel.repair_db(path), "destroy": lambda: plyvel.destroy_db(path),
               "put": lambda: use(lambda database: database.put(b"k", b"v")),
               "stray": lambda: use(lambda database: database.put(b"stray", b"s")),
               "get": lambda: use(lambda database: database.get(b"k").decode())}[step]() or "ok")
    except plyvel.Error:
        print("error")
"""


def steps(path, names, environment=None):
    return " ".join(subprocess.run(
        [sys.executable, "-c", PROGRAM, path, *names.split()], capture_output=True, text=True,
        timeout=120, check=True, env={**os.environ, **(environment or {})}).stdout.split())


def firn(*words):
    return try_run(*words).returncode


def imported(path, by_earlier_release=False):
    assert steps(path, "put") == "ok" and firn("import", "leveldb", path) == 0
    if by_earlier_release:
        shutil.rmtree(path / "000001.dbtmp")
    return path


@pytest.mark.parametrize("origin", ["imported", "created", "reopened after an earlier import"])
def test_leveldb_damages_nothing(tmp_path, origin):
    path = tmp_path / "db"
    if origin != "created":
        imported(path, by_earlier_release=origin != "imported")
    if origin != "imported":
        assert steps(path, "put put put", DROP_IN) == "ok ok ok"
    assert len(list((path / "000001.dbtmp").iterdir())) <= 2
    assert steps(path, "stray repair stray destroy stray repair") == " ".join(["error"] * 6)
    assert firn("verify", path) == 0
    assert steps(path, "get get destroy", DROP_IN) == "v v ok"
    assert not path.exists()


def test_an_earlier_import_survives_repair_and_later_writes_are_saved(tmp_path):
    path = imported(tmp_path / "db", by_earlier_release=True)
    assert steps(path, "stray repair stray") == "error ok ok"
    assert steps(path, "get get", DROP_IN) == "v v"
    assert steps(path, "stray repair") == "error error"
    assert firn("import", "leveldb", path / "leveldb.saved", "--to", tmp_path / "saved") == 0
    assert run("open", tmp_path / "saved", given="get stray").stdout == "s\n"


def test_an_earlier_import_is_repairable_after_destroy(tmp_path):
    path = imported(tmp_path / "db", by_earlier_release=True)
    assert steps(path, "destroy stray") == "ok ok"
    assert steps(path, "get", DROP_IN) == "error"
    assert firn("repair", path, "--to", tmp_path / "new") in (0, 3)
    assert steps(tmp_path / "new", "get", DROP_IN) == "v"


@pytest.mark.parametrize("lost", [[], ["CURRENT"]])
def test_the_drop_in_neither_replaces_nor_deletes_leveldbs_files(tmp_path, lost):
    steps(tmp_path, "put")
    for name in lost:
        (tmp_path / name).unlink()
    before = {path: path.read_bytes() for path in tmp_path.iterdir()}
    assert steps(tmp_path, "put repair put destroy put", DROP_IN) == "error ok error error error"
    assert {path: path.read_bytes() for path in tmp_path.iterdir()} == before


def test_destroy_is_truthful_without_super(tmp_path):
    for name, answers in (("new", "ok ok"), ("earlier", "error error")):
        path = imported(tmp_path / name, by_earlier_release=name == "earlier")
        (path / "SUPER").unlink()
        assert steps(path, "destroy put", DROP_IN) == answers
