# SPDX-License-Identifier: Apache-2.0
"""A program that was built for LevelDB gives the same answers on Firn, by libfirn-leveldb before or
in place of LevelDB's own library, and finds the data that it had."""
import os
import pathlib
import subprocess
import sys

import plyvel
import pytest

from program import try_run

LIBRARY = pathlib.Path(os.environ["FIRN_LEVELDB"])
PROGRAM = pathlib.Path(__file__).parent / "plyvel_program.py"


def run(directory, **environment):
    done = subprocess.run([sys.executable, PROGRAM, directory], capture_output=True, text=True,
                          timeout=120, check=False, env={**os.environ, **environment})
    assert done.returncode == 0, done.stderr
    return done.stdout


def import_leveldb(*words):
    return try_run("import", "leveldb", *words)


def is_firn(directory):
    return (pathlib.Path(directory) / "SUPER").exists()


def test_answers_are_the_same(tmp_path):
    wanted = run(tmp_path / "leveldb")
    assert run(tmp_path / "preloaded", LD_PRELOAD=str(LIBRARY)) == wanted
    (tmp_path / "lib").mkdir()
    (tmp_path / "lib/libleveldb.so.1d").symlink_to(LIBRARY)
    assert run(tmp_path / "replaced", LD_LIBRARY_PATH=str(tmp_path / "lib")) == wanted
    assert not is_firn(tmp_path / "leveldb")
    assert is_firn(tmp_path / "preloaded") and is_firn(tmp_path / "replaced")


def test_data_is_taken_along(tmp_path):
    old = tmp_path / "database"
    wanted = run(old)
    again = run(old)
    refused = subprocess.run([sys.executable, PROGRAM, old], capture_output=True, text=True,
                             timeout=120, check=False,
                             env={**os.environ, "LD_PRELOAD": str(LIBRARY)})
    assert "firn import leveldb" in refused.stderr
    elsewhere = import_leveldb(old, "--to", tmp_path / "copy")
    assert (elsewhere.returncode, elsewhere.stdout) == (0, f"2002 keys are in {tmp_path}/copy\n")
    assert import_leveldb(old).returncode == 0
    assert is_firn(old) and (tmp_path / "database.leveldb/CURRENT").exists()
    assert run(old, LD_PRELOAD=str(LIBRARY)) == again
    assert wanted != ""


@pytest.mark.parametrize("is_imported", [True, False])
def test_leveldb_itself_cannot_overwrite_the_database(tmp_path, is_imported):
    database = tmp_path / "database"
    if is_imported:
        run(database)
        assert import_leveldb(database).returncode == 0
    else:
        run(database, LD_PRELOAD=str(LIBRARY))
    before = {path: path.read_bytes() for path in database.rglob("*") if path.is_file()}
    with pytest.raises(plyvel.IOError, match="LD_PRELOAD=libfirn-leveldb.so"):
        plyvel.DB(str(database), create_if_missing=True)
    assert {path: path.read_bytes() for path in before} == before
    assert "not a LevelDB database" in import_leveldb(database, "--to", tmp_path / "again").stderr
    run(database, LD_PRELOAD=str(LIBRARY))

    subprocess.run([sys.executable, "-c", f"import plyvel; plyvel.destroy_db('{database}')"],
                   check=True, timeout=120, env={**os.environ, "LD_PRELOAD": str(LIBRARY)})
    assert not database.exists()


def test_what_is_no_leveldb_is_refused(tmp_path):
    done = import_leveldb(tmp_path)
    assert done.returncode == 1
    assert "not a LevelDB database" in done.stderr
    assert not list(tmp_path.iterdir())


def test_repair_says_where_there_is_nothing(tmp_path):
    program = f"import plyvel; plyvel.repair_db({str(tmp_path / 'nothing/at/all')!r})"
    for environment in ({}, {"LD_PRELOAD": str(LIBRARY)}):
        done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True,
                              timeout=120, check=False, env={**os.environ, **environment})
        assert "at/all: No such file or directory" in done.stderr


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give files away")
def test_an_import_by_root_keeps_the_owner(tmp_path: pathlib.Path) -> None:
    database = tmp_path / "db"
    run(database)
    os.chown(database, 12345, 54321)
    assert import_leveldb(database).returncode == 0
    assert {path.stat().st_uid for path in (database, *database.rglob("*"))} == {12345}
