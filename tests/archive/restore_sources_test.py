# SPDX-License-Identifier: Apache-2.0
"""`firn restore` takes what the library and the command line write, or says what it is."""
import base64
import os
import pathlib
import shutil

import pytest

import firn
from program import run


@pytest.fixture(autouse=True)
def _backups(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("LD_PRELOAD", raising=False)  # The program has its own sanitizer runtime.
    pathlib.Path("key").write_bytes(base64.b64encode(os.urandom(32)))
    with firn.open("app") as database:
        for value in ("old", "new"):
            database.keyspace("users")["k"] = value
            database.backup("backups")
        database.checkpoint("checkpoint")


def restored(*words: object) -> bytes:
    shutil.rmtree("restored", ignore_errors=True)
    run("restore", *words, "--data", "restored")
    with firn.open("restored") as database:
        return database.keyspace("users")["k"]


def refusal(*words: object) -> str:
    said: str = run("restore", *words, "--data", "refused", exit_code=1).stderr
    assert not os.path.exists("refused")
    return said


def test_restores_the_librarys_backups_without_changing_them(tmp_path: pathlib.Path) -> None:
    def files() -> dict[pathlib.Path, bytes]:
        return {path: path.read_bytes() for path in tmp_path.glob("backups/*/*")}

    before = files()
    assert restored("backups/000001") == b"old"
    for source in ("backups", "checkpoint", (tmp_path / "backups").as_uri()):
        assert restored(source, "--strict") == b"new"
    assert "000002: whole" in run("restore", "backups", "--check").stdout
    assert "does not authenticate it" in refusal("backups", "--archive-key-file", "key", "--strict")
    assert files() == before


def test_takes_an_older_backup_only_by_its_name(tmp_path: pathlib.Path) -> None:
    table = max(tmp_path.glob("backups/000002/*.sst"))
    for name in ("000003", "000004"):
        os.mkdir(f"backups/{name}")
    shutil.copy(table, "backups/000003")
    assert "is newer" in run("restore", "backups", "--check", exit_code=1).stderr
    assert restored(refusal("backups").split("name ")[1].split()[0]) == b"new"
    for name in ("000003", "000004"):
        shutil.rmtree(f"backups/{name}")
    content = bytearray(table.read_bytes())
    content[5] ^= 1
    table.write_bytes(content)
    assert table.name in refusal("backups")
    run("restore", "backups", "--check", exit_code=1)
    os.remove("backups/000002/SUPER")
    assert "000002" in refusal("backups")


def test_asks_for_one_of_several_checkpoints() -> None:
    for name in ("1", "2"):
        shutil.copytree("checkpoint", f"folder/{name}")
    assert "name the directory" in refusal("folder")
    assert restored("folder/2") == b"new"


def test_restores_a_backup_in_pieces_by_its_path(tmp_path: pathlib.Path) -> None:
    run("backup", (tmp_path / "bucket/monday").as_uri(), "--data", "app", "--archive-key-file", "key")
    assert restored("bucket/monday", "--archive-key-file", "key") == b"new"


def test_the_library_names_what_it_cannot_restore() -> None:
    run("backup", "plain", "--data", "app")
    run("backup", "sealed", "--data", "app", "--archive-key-file", "key")
    for source, advice in (("plain", "firn restore"), ("sealed", "--archive-key-file"),
                           ("backups", "the newest is .*000002")):
        with pytest.raises(firn.NotFound, match=advice):
            firn.restore(source, "refused")


def test_names_the_missing_manifests_of_an_archive() -> None:
    firn.open("app", archive="archive").close()
    shutil.rmtree("archive/manifest")
    assert "manifest/: missing" in refusal("archive")
    assert "manifest/: missing" in run("archive", "list", "archive", exit_code=1).stderr
    assert "manifest/: missing" in run("archive", "verify", "archive", exit_code=1).stdout


def test_a_time_after_the_end_of_the_log_is_refused() -> None:
    with firn.open("app", archive="archive") as database:
        database.sync_archive()
        shutil.copytree("archive", "idle")
        del database.keyspace("users")["k"]
    time = firn.list_archive("archive")[-1]["last"]["time"].isoformat(timespec="microseconds")
    assert "the history ends at" in refusal("idle", "--at", time)
    assert restored("idle") == b"new"
    undo = ("undo", "--archive", "idle", "--keyspace", "users", "--prefix", "k", "--data")
    advice = run(*undo, "app", "--to", time, exit_code=6).stderr.split()[-2:]
    assert advice[0] == "--revision"
    assert "1 recreated" in run(*undo, "app", *advice).stdout
