# SPDX-License-Identifier: Apache-2.0
"""What `firn import leveldb` says about data that it cannot copy."""
import contextlib
import os

import plyvel
import pytest

from program import run


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write(rows, **options):
    with contextlib.closing(plyvel.DB("db", create_if_missing=True, **options)) as database:
        for key, value in rows.items():
            database.put(key, value)


def test_keys_beyond_the_limits_are_left_out_only_on_request():
    write({b"a": b"v", b"k" * 70_000: b"v"})
    assert "--skip-unfit" in run("import", "leveldb", "db", exit_code=1).stderr
    assert os.listdir() == ["db"]
    done = run("import", "leveldb", "db", "--skip-unfit")
    assert 'left out key "kkkk' in done.stderr and done.stdout.startswith("1 keys are in")


def test_a_torn_or_missing_log_needs_a_flag(tmp_path):
    write({b"a": b"v", b"b": b"v" * 100_000})
    assert run("import", "leveldb", "db", "--to", "whole").stderr == ""
    os.truncate(max(tmp_path.glob("db/*.log")), 50_000)
    assert "ends within a write" in run("import", "leveldb", "db", "--to", "torn", exit_code=1).stderr
    run("import", "leveldb", "db", "--to", "torn", "--incomplete-log")
    assert run("scan", "--data", "torn").stdout == "a\tv\n"
    for log in tmp_path.glob("db/*.log"):
        log.unlink()
    assert "no write-ahead log" in run("import", "leveldb", "db", exit_code=1).stderr


def test_names_a_custom_comparator_as_the_cause():
    write({b"a": b"v"}, comparator=lambda a, b: len(a) - len(b), comparator_name=b"ByLength")
    said = run("import", "leveldb", "db", exit_code=1).stderr
    assert "ByLength" in said and "custom comparator" in said
