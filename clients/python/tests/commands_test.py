# SPDX-License-Identifier: Apache-2.0
"""Tests what commands make of a directory that a program has written."""
import contextlib
import json
import random
import shutil
from pathlib import Path
from typing import Any

import pytest

import firn
from program import run

pytestmark = pytest.mark.usefixtures("without_preload")
SLOT_BYTES, OPTIONS_OFFSET = 4096, 96


@pytest.fixture(autouse=True)
def _work_in(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("LD_PRELOAD", raising=False)  # The program has its own sanitizer runtime.


def fill(**options: Any) -> None:
    dice = random.Random(1)
    with firn.open("db", durability="process", **options) as database:
        for row in range(15_000):
            database[f"k{row:08}"] = json.dumps({
                "name": f"user {dice.randrange(10**6)}", "city": dice.choice(["Amsterdam", "Berlin", "Copenhagen"]),
                "status": dice.choice(["active subscriber", "cancelled account"])})


def is_dense(directory: str) -> bool:
    return "Dense storage" in run("du", "--data", directory).stdout


def erase_record() -> None:
    """Leaves SUPER as an earlier release writes it."""
    slots = Path("db/SUPER").read_bytes()
    Path("db/SUPER").write_bytes(b"".join(
        slots[at:at + OPTIONS_OFFSET].ljust(SLOT_BYTES, b"\0") for at in (0, SLOT_BYTES)) + slots[2 * SLOT_BYTES:])


def delete_log(directory: str) -> None:
    for path in Path(directory).glob("*.wal"):
        path.unlink()


def test_commands_keep_the_compression_in_a_directory_and_its_copies() -> None:
    fill(compression="lz4")
    with firn.open("db", compression="lz4") as database:
        database.checkpoint("checkpoint")
        firn.restore(database.backup("backups"), "restored")
        run("backup", "running.firn", "--data", "db")
    run("put", "--data", "db", "key", "value")
    run("backup", "closed.firn", "--data", "db")
    for name in ("running", "closed"):
        run("restore", f"{name}.firn", "--data", name)
    run("repair", "db", "--to", "repaired")
    for directory in ("db", "checkpoint", "restored", "running", "closed", "repaired"):
        assert run("compact", "--data", directory).stderr == "", directory
        assert not is_dense(directory), directory
        assert Path(directory, "SUPER").read_bytes().count(b"compression=lz4") == 2, directory


def test_a_database_that_a_command_creates_has_the_defaults() -> None:
    fill(compression="lz4")
    run("load", "-", "--data", "loaded", given=run("dump", "--data", "db").stdout)
    run("compact", "--data", "loaded")
    assert is_dense("loaded")


def test_commands_introduce_no_format_without_a_record() -> None:
    fill(compression="lz4")
    erase_record()
    run("put", "--data", "db", "key", "value")
    run("flush", "--data", "db")
    assert not is_dense("db")
    assert run("compact", "--data", "db", "--compression", "lz4").stderr == ""
    assert not is_dense("db")


def test_a_program_without_a_wal_opens_after_a_command() -> None:
    firn.open("db", wal=False).close()
    run("put", "--data", "db", "key", "value")
    with firn.open("db", wal=False) as database:
        assert database["key"] == b"value"


def test_commands_report_a_deleted_log() -> None:
    with firn.open("db") as database:
        database.put("key", "value", durability="disk")
        delete_log("db")
        shutil.copytree("db", "crashed")
        for directory in ("db", "crashed"):
            for words, code in ((["verify"], 1), (["backup", "monday"], 6), (["dump"], 6), (["get", "key"], 6)):
                assert "000001.wal: missing" in run(*words, "--data", directory, exit_code=code).stderr
            with pytest.raises(firn.Corruption, match="000001.wal: missing.*firn repair"):
                firn.open_reader(directory)
        with pytest.raises(firn.Corruption, match="000001.wal: missing.*firn repair"):
            firn.open("crashed", read_only=True)
        run("repair", "crashed", "--to", "salvaged", exit_code=3)
        assert run("count", "--data", "salvaged").stdout == "0\n"
        database.flush()
        run("verify", "--data", "db")


def test_a_repair_without_the_manifest_reports_that_deleted_keys_return() -> None:
    with firn.open("db") as database:
        database.update({"a": "1", "user:1": "x", "z": "1"})
        database.flush()
        database.delete_range("user:", "user;")
        database["other"] = "y"
        database.flush()
    for manifest in Path("db").glob("MANIFEST*"):
        manifest.unlink()
    said = run("repair", "db", "--to", "repaired", exit_code=3).stdout
    assert "deleted keys may reappear" in said and "nothing is lost" not in said


def test_the_archive_brings_back_the_writes_of_a_deleted_log() -> None:
    with firn.open("db", archive="archive") as database:
        database["key"] = "value"
        database.sync_archive()
        shutil.copytree("db", "crashed")
    delete_log("crashed")
    with pytest.raises(firn.Corruption, match="with its archive"):
        firn.open("crashed")
    with firn.open("crashed", archive="archive") as database:
        assert database["key"] == b"value"
        database.sync_archive()
        assert database.archive_status()["gaps"] == 1
    assert "000001.wal: missing" in Path("crashed/EVENTS.log").read_text()
    run("verify", "--data", "crashed")


def test_compact_obeys_its_flag() -> None:
    fill(compression="lz4")
    shutil.copytree("db", "recorded")
    erase_record()
    run("compact", "--data", "db")
    run("compact", "--data", "recorded", "--compression", "dense")
    assert is_dense("db") and is_dense("recorded")


def test_repair_writes_with_the_recorded_compression() -> None:
    with firn.open("db", compression="none") as database:
        database["key"] = "a" * 1000
    run("repair", "db", "--to", "repaired")
    assert any(b"a" * 1000 in table.read_bytes() for table in Path("repaired").glob("*.sst"))


@pytest.mark.parametrize("wal", [True, False])
def test_a_loss_that_an_earlier_release_has_accepted_is_not_reported(wal: bool) -> None:
    with firn.open("running") as database:
        database.put("key", "value", durability="disk")
        shutil.copytree("running", "db")
    delete_log("db")
    erase_record()
    with firn.open("db", wal=wal):
        run("verify", "--data", "db")


def test_a_moved_database_leaves_no_mark_in_its_successor() -> None:
    moved = firn.open("db")
    Path("db").rename("moved")
    firn.open("db").close()
    before = Path("db/SUPER").read_bytes()
    moved.put("key", "value", durability="disk")
    assert Path("db/SUPER").read_bytes() == before
    with contextlib.suppress(firn.DatabaseError):
        moved.close()


@pytest.mark.parametrize("archive", ["lagging", "unreadable", "new"])
def test_an_archive_without_the_writes_does_not_excuse_a_deleted_log(archive: str) -> None:
    with firn.open("db", archive="archive") as database:
        database.sync_archive()
        shutil.copytree("archive", "lagging")
        database.put("key", "value", durability="disk")
        shutil.copytree("db", "crashed")
    if archive == "unreadable":
        archive = "archive"
        shutil.rmtree("archive/manifest")
        Path("archive/manifest").symlink_to("manifest")
    log = {path: path.read_bytes() for path in Path("crashed").glob("*.wal")}
    delete_log("crashed")
    for _ in range(2):
        with pytest.raises(firn.Corruption, match="wal: missing.*empty directory.*firn repair"):
            firn.open("crashed", archive=archive)
    for path, content in log.items():
        path.write_bytes(content)
    with firn.open("crashed") as database:
        assert database["key"] == b"value"


def test_an_older_copy_does_not_take_over_the_tables_of_an_archive() -> None:
    firn.open("db", archive="archive").close()
    shutil.copytree("db", "copy")
    with firn.open("db", archive="archive") as database:
        with database.bulk_load() as load:
            load["key"] = "value"
        database.sync_archive()
    for folder in ("log", "manifest"):
        shutil.rmtree(f"archive/{folder}")
    with pytest.raises(firn.DatabaseError, match="a later writer"), firn.open("copy", archive="archive") as copy:
        copy.sync_archive()
    with firn.open("db", archive="archive") as database:
        database.sync_archive()
