# SPDX-License-Identifier: Apache-2.0
"""Tests that no entry of the library takes a URL or a node's directory for a database."""
import shutil
from pathlib import Path

import pytest

import firn
from program import run
from servers import Firn

pytestmark = pytest.mark.usefixtures("without_preload")
URL = "firn://user:secret@127.0.0.1"


@pytest.fixture(autouse=True)
def _no_preload(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("LD_PRELOAD", raising=False)  # The program has its own sanitizer runtime.


@pytest.fixture(name="folder")
def _folder_of_the_scheme(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """With this folder, the URL is a path that could be created."""
    monkeypatch.chdir(tmp_path)
    Path("firn:").mkdir()
    return Path("firn:")


def test_a_url_is_refused(folder: Path) -> None:
    with firn.open("db", in_memory=True) as database:
        refused = [(call, URL) for call in (firn.destroy, database.checkpoint, database.backup)]
        refused += [(call, URL.replace("firn", "redis"))
                    for call in (firn.open, firn.open_reader, lambda url: firn.open(url, archive="archive"))]
        for call, url in refused:
            with pytest.raises(firn.DatabaseError, match="not a URL") as refusal:
                call(url)
            assert "secret" not in str(refusal.value)
    for words, code in ((["put", "--create", "k", "v"], 2), (["get", "k"], 2), (["load", "-"], 2),
                        (["verify"], 1), (["node"], 1)):
        assert "not a URL" in run(*words, "--data", URL.replace("firn", "redis"), given='{"key":"k","value":"v"}',
                                  exit_code=code).stderr
    assert not list(folder.iterdir())


def test_a_mistyped_url_is_refused_unless_it_exists(folder: Path) -> None:
    for url in (str(Path(URL)), "firns:/host", "firns//ann:secret@host", "firns/ann:secret@host",
                "firn:ann:secret@host", " FIRN:host?token=secret", "firn+unix:/run/s"):
        with pytest.raises(firn.InvalidArgument, match="mistyped") as refusal:
            firn.open(url)
        assert "secret" not in str(refusal.value)
    for name in ("firn", "firn:a:b@c"):
        Path(name).mkdir()
    for name in ("firn:1", "firn/db", "firn//db2", "firn/a@b", "firn:a:b@c", f"{folder}/db"):
        firn.open(name).close()


def test_a_url_that_is_also_a_directory_opens_only_as_a_path(folder: Path) -> None:
    with firn.open("./" + URL) as database:
        database["key"] = "value"
        for call in (firn.open, firn.open_reader, firn.destroy, database.backup, database.checkpoint,
                     lambda url: firn.restore(url, "new")):
            with pytest.raises(firn.InvalidArgument, match=r"put \./ before") as refusal:
                call(URL)
            assert "secret" not in str(refusal.value)
    for words in (["get", "key"], ["put", "key", "other"], ["backup", "file"]):
        assert "put ./ before" in run(*words, "--data", URL, exit_code=2).stderr
    assert run("get", "key", "--data", "./" + URL).stdout.strip() == "value"
    firn.destroy("./" + URL)
    assert not list(folder.iterdir())


@pytest.mark.filterwarnings("ignore:.*among a node")
def test_a_node_is_refused_unless_a_release_made_a_database_there(tmp_path: Path) -> None:
    data = tmp_path / "etcd/member/firn"
    with Firn(tick="10ms") as node:
        assert node.stop() == 0
        shutil.copytree(node.directory / "data", data)
    before = set(tmp_path.rglob("*"))
    for path in (data, tmp_path / "etcd"):
        for call in (firn.open, firn.open_reader, firn.destroy):
            with pytest.raises(firn.DatabaseError, match="a node's data directory"):
                call(path)
    for call in (firn.open, firn.open_reader, firn.destroy, lambda path: firn.open(path, read_only=True),
                 lambda path: firn.restore(path, tmp_path / "new")):
        with pytest.raises(firn.InvalidArgument, match="only the Raft log has"):
            call(f"{data}/store-1/")
    assert set(tmp_path.rglob("*")) == before
    with firn.open(tmp_path / "db") as database:
        database["key"] = "value"
    shutil.copytree(tmp_path / "db", data, dirs_exist_ok=True)
    with pytest.warns(RuntimeWarning, match="among a node"), firn.open(data) as database:
        assert database["key"] == b"value"


def test_a_database_is_created_inside_another_only_in_an_existing_directory(tmp_path: Path) -> None:
    shop, archive = tmp_path / "shop.db", tmp_path / "archive"
    with firn.open(shop, archive=archive) as database:
        database.checkpoint(shop / "checkpoint")
        backup = database.backup(shop / "backups")
    for call in (firn.open, lambda path: firn.open(path, archive=tmp_path / "other"),
                 lambda path: firn.restore(backup, path), lambda path: firn.restore_archive(archive, path)):
        with pytest.raises(firn.InvalidArgument, match="for a keyspace"):
            call(f"{shop}/prices/")
    (shop / "prices").mkdir()
    for name in ("checkpoint", "prices"):
        firn.open(shop / name).close()


def test_restores_refuse_a_url(folder: Path) -> None:
    with firn.open("db", archive="archive") as database:
        backup = database.backup("backups")
    for call in (lambda: firn.restore(backup, URL), lambda: firn.restore(URL, "new"),
                 lambda: firn.restore_archive("archive", URL), lambda: firn.open_archive_at("archive", URL),
                 lambda: firn.open_archive_reader("archive", cache_directory=URL)):
        with pytest.raises(firn.InvalidArgument, match="not a URL"):
            call()
    run("backup", "monday", "--data", "db")
    for source in ("monday", "archive"):
        assert "not a URL" in run("restore", source, "--data", URL, exit_code=1).stderr
    assert not list(folder.iterdir())


def test_a_wrong_call_does_not_quote_the_password() -> None:
    for call in (lambda: firn.open(URL, "r"), lambda: firn.open(url=URL), lambda: firn.open_reader(URL, 1),
                 lambda: firn.restore_archive("archive", archive_key=b"secret"),
                 lambda: firn.open_archive_at("archive", archive_key=b"secret")):
        with pytest.raises(TypeError, match="directory") as refusal:
            call()
        assert "secret" not in str(refusal.value)
