# SPDX-License-Identifier: Apache-2.0
"""Tests archives through the Python API. tests/archive has the same on real S3 servers."""
import datetime
import http.server
import random
import shutil
import subprocess
import sys
import threading
import warnings

import pytest

import firn
from firn import reports
from object_stores import SECRET_KEY, client_environment
from waiting import until


@pytest.fixture(name="archive")
def archive_with_two_writes(tmp_path):
    with firn.open(tmp_path / "a.db", archive=tmp_path / "archive") as database:
        database["key"] = "old"
        database["key"] = "new"
    return tmp_path / "archive"


def test_reports_have_the_declared_fields(tmp_path, archive):
    with firn.open(tmp_path / "a.db", archive=archive.as_uri(), archive_interval=0.01,
                   archive_retention=datetime.timedelta(days=1)) as database:
        database["third"] = "write"
        database.sync_archive(timeout=60)
        status = database.archive_status()
    assert status.keys() == reports.ArchiveStatus.__annotations__.keys()
    assert (status["archived_sequence"], status["lag"], status["error"]) == (3, 0, None)
    span = firn.list_archive(archive)[-1]
    assert span.keys() == reports.ArchiveSpan.__annotations__.keys()
    assert span["last"].keys() == reports.ArchivePoint.__annotations__.keys()
    assert span["last"]["sequence"] == 3 and span["last"]["time"].tzinfo == datetime.UTC
    assert firn.verify_archive(archive).keys() == reports.ArchiveReport.__annotations__.keys()


def test_restores_a_sequence_a_time_or_the_newest_state(tmp_path, archive):
    last = firn.list_archive(archive)[-1]["last"]["time"]
    for name, moment, value in (("sequence", {"sequence": 1}, b"old"), ("newest", {}, b"new"),
                                ("datetime", {"time": last}, b"new"),
                                ("number", {"time": last.timestamp()}, b"new")):
        point = firn.restore_archive(archive, tmp_path / name, **moment)
        assert point["sequence"] == moment.get("sequence", 2)
        with firn.open(tmp_path / name) as restored:
            assert restored["key"] == value
        with firn.open_archive_at(archive, tmp_path / f"{name}-scratch", **moment) as past:
            assert past["key"] == value
            with pytest.raises(firn.ReadOnly):
                past["key"] = "changed"
    with pytest.raises(firn.NotFound):
        firn.restore_archive(archive, tmp_path / "early", time=last - datetime.timedelta(days=1))


def test_a_time_that_is_noted_between_two_writes_separates_them(tmp_path):
    archive, noted = tmp_path / "archive", []
    with firn.open(tmp_path / "a.db", archive=archive) as database:
        database.sync_archive(timeout=60)
        for _ in range(20):
            database.put("key", "value")
            noted.append(datetime.datetime.now())
            database.delete("key")
    for index, time in enumerate(noted):
        point = firn.restore_archive(archive, tmp_path / str(index), time=time)
        assert point["sequence"] == 2 * index + 1
    assert firn.restore_archive(archive, tmp_path / "again", time=point["time"]) == point
    first = firn.list_archive(archive)[0]["first"]
    assert firn.restore_archive(archive, tmp_path / "first", time=first["time"]) == first


def test_an_empty_directory_serves_more_than_its_local_limit(tmp_path):
    rows = {b"%04d" % number: random.Random(number).randbytes(1000) for number in range(3000)}
    options = {"archive": tmp_path / "archive", "local_bytes_max": 1 << 20, "table_bytes": 1 << 18}
    with firn.open(tmp_path / "first", **options) as database:
        database.update(rows)
        database.compact_range()
    with firn.open(tmp_path / "second", **options) as database:
        assert database.archive_status()["cold_bytes"] > 1 << 20
        assert database[b"1234"] == rows[b"1234"]
        with pytest.raises(firn.InvalidArgument, match="follow its archive"):
            firn.open_reader(tmp_path / "second")


def test_the_archive_brings_back_the_writes_of_a_lost_log(tmp_path, archive):
    subprocess.run([sys.executable, "-c", """if True:
        import firn, os, sys
        database = firn.open(sys.argv[1], archive=sys.argv[2])
        database.put("key", "newest", durability="disk")
        database.sync_archive(timeout=60)
        os._exit(0)""", tmp_path / "a.db", archive], check=True)
    for log in (tmp_path / "a.db").glob("*.wal"):
        log.unlink()
    with firn.open(tmp_path / "a.db", archive=archive) as database:
        assert database["key"] == b"newest"
    assert "unless the archive has them" in (tmp_path / "a.db/EVENTS.log").read_text()


def test_a_reader_follows_the_archive(tmp_path, archive):
    with (firn.open(tmp_path / "a.db", archive=archive) as database,
          firn.open_archive_reader(archive, poll_interval=0, cache_bytes=1 << 20) as reader):
        database["key"] = "newer"
        database.sync_archive()
        assert reader["key"] == b"new"
        reader.catch_up()
        assert reader["key"] == b"newer" and reader.reader_status()["sequence"] == 3


def test_verify_names_a_damaged_object(archive):
    assert firn.verify_archive(archive)["damage"] == []
    piece = max((path for path in (archive / "log").rglob("*") if path.is_file()),
                key=lambda path: path.stat().st_size)
    piece.write_bytes(piece.read_bytes()[:-1])
    assert piece.name in " ".join(firn.verify_archive(archive)["damage"])


def test_a_failing_store_raises_unavailable(tmp_path, archive):
    database = firn.open(tmp_path / "a.db", archive=archive, archive_close_timeout=0)
    database.sync_archive()
    shutil.move(archive, tmp_path / "away")
    database["key"] = "waiting"
    with pytest.raises(firn.StoreUnavailable):
        database.sync_archive(timeout=0.05)
    with pytest.raises(firn.StoreUnavailable):
        database.close()


def test_s3_urls_reach_their_endpoint_and_errors_hide_the_secret():
    requests = []

    class Denying(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            requests.append(self.path)
            self.send_error(403)

    with http.server.HTTPServer(("127.0.0.1", 0), Denying) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        url = f"s3://bucket/app?endpoint=http://127.0.0.1:{server.server_port}"
        done = subprocess.run([sys.executable, "-c", f"import firn; firn.list_archive({url!r})"],
                              env=client_environment(), capture_output=True, text=True, check=False)
        server.shutdown()
    assert requests and requests[0].startswith("/bucket")
    assert "InvalidArgument" in done.stderr and SECRET_KEY not in done.stderr


def test_refuses_misuse(tmp_path, archive):
    new = tmp_path / "new"
    with pytest.raises(TypeError, match="need the option archive"):
        firn.open(new, local_bytes_max=1 << 20)
    with pytest.raises(TypeError):
        firn.open(new, archive=7)
    for url in ("", "ftp://127.0.0.1/archive"):
        with pytest.raises(firn.InvalidArgument):
            firn.open(new, archive=url)
    with pytest.raises(firn.InvalidArgument, match="local_bytes_max"):
        firn.open(new, archive=archive, local_bytes_max=1)
    with pytest.raises(TypeError, match="datetime"):
        firn.restore_archive(archive, new, time="noon")
    with pytest.raises(ValueError, match="seconds"):
        firn.restore_archive(archive, new, time=float("nan"))
    with pytest.raises(TypeError):
        firn.restore_archive(archive, new, sequence=-1)
    with pytest.raises(TypeError, match="unknown option 'sequense'"):
        firn.open_archive_at(archive, new, sequense=1)
    with pytest.raises(firn.AlreadyExists):
        firn.restore_archive(archive, tmp_path / "a.db")
    with pytest.raises(firn.NotFound):
        firn.list_archive(tmp_path / "nothing")
    with firn.open(new) as plain:
        for call in (plain.sync_archive, plain.archive_status):
            with pytest.raises(firn.InvalidArgument, match="archive"):
                call()


def test_a_program_may_fork_and_exit_with_an_archive_open(tmp_path, archive):
    program = """if True:
        import os, sys, firn
        database = firn.open(sys.argv[1], archive=sys.argv[2])
        database["key"] = "at exit"
        database.sync_archive()
        if os.fork() == 0:
            try:
                database.archive_status()
            except firn.Closed:
                print("closed", flush=True)
            os._exit(0)
        print(os.wait()[1])
        database["key"] = "after the fork"
    """
    output = subprocess.check_output([sys.executable, "-c", program, tmp_path / "a.db", archive])
    assert output == b"closed\n0\n"
    with firn.open_archive_reader(archive) as reader:
        assert reader["key"] == b"after the fork"


def test_a_key_encrypts_the_archive_for_every_function(tmp_path):
    archive, key, key_file = tmp_path / "archive", bytes(range(32)), tmp_path / "key"
    key_file.write_text(key.hex() + "\n")
    with firn.open(tmp_path / "a.db", archive=archive, archive_key=key) as database:
        database["key"] = "swordfish"
    assert not any(b"swordfish" in path.read_bytes() for path in archive.rglob("*") if path.is_file())
    assert firn.list_archive(archive, archive_key_file=key_file)[-1]["last"]["sequence"] == 1
    assert firn.verify_archive(archive, archive_key=key)["damage"] == []
    assert firn.restore_archive(archive, tmp_path / "b.db", archive_key=key)["sequence"] == 1
    for opened in (firn.open_archive_at(archive, tmp_path / "scratch", archive_key=key),
                   firn.open_archive_reader(archive, archive_key_file=key_file)):
        with opened:
            assert opened["key"] == b"swordfish"
    for options, text in (({}, "no key was given"), ({"archive_key": bytes(32)}, "wrong key"),
                          ({"archive_key": b""}, "32 random bytes"),
                          ({"archive_key_file": ""}, "path is empty"),
                          ({"archive_key": key, "archive_key_file": key_file}, "not both")):
        with pytest.raises(firn.InvalidArgument, match=text):
            firn.open(tmp_path / "c.db", archive=archive, **options)
    for options in ({"archive_key": "x" * 32}, {"key": key}):
        with pytest.raises(TypeError):
            firn.list_archive(archive, **options)
    with pytest.raises(TypeError, match="need the option archive"):
        firn.open(tmp_path / "a.db", archive_key=key)


def test_a_database_whose_key_was_forgotten_opens_and_uploads_nothing(tmp_path):
    archive = tmp_path / "archive"
    with firn.open(tmp_path / "a.db", archive=archive, archive_key=bytes(32)) as database:
        database["key"] = "old"
    before = sorted(archive.glob("[!~]*/*"))
    database = firn.open(tmp_path / "a.db", archive=archive, archive_close_timeout=0)
    database["key"] = "new"
    until(lambda: "no key was given" in (database.archive_status()["error"] or ""), "the error")
    with pytest.raises(firn.InvalidArgument, match="not archived yet"):
        database.close()
    assert sorted(archive.glob("[!~]*/*")) == before


def test_copies_of_a_database_with_a_key_remember_it_and_a_backup_needs_consent(tmp_path):
    folder = tmp_path / "backups"
    with firn.open(tmp_path / "a.db", archive=tmp_path / "archive", archive_key=bytes(32)) as database:
        with pytest.warns(RuntimeWarning, match="the checkpoint is not encrypted"):
            database.checkpoint(tmp_path / "checkpoint")
        with pytest.raises(firn.InvalidArgument, match="backups/PLAINTEXT"):
            database.backup(folder)
        folder.mkdir()  # The refusal has created nothing.
        (folder / "PLAINTEXT").touch()
        with pytest.warns(RuntimeWarning, match="the backup is not encrypted"):
            firn.restore(database.backup(folder), tmp_path / "restored")
    assert "is not encrypted" in (tmp_path / "a.db" / "EVENTS.log").read_text()
    for name in ("checkpoint", "restored"):
        with firn.open(tmp_path / name) as copy, pytest.raises(firn.InvalidArgument, match="archive key"):
            copy.backup(tmp_path / "other")


@pytest.mark.parametrize("method", ["checkpoint", "backup"])
def test_a_warning_that_is_an_error_stops_before_a_plaintext_copy(tmp_path, method):
    (folder := tmp_path / "copies").mkdir()
    (folder / "PLAINTEXT").touch()
    with firn.open(tmp_path / "a.db", archive=tmp_path / "archive", archive_key=bytes(32)) as database:
        with warnings.catch_warnings(action="error"), pytest.raises(RuntimeWarning, match="not encrypted"):
            getattr(database, method)(folder if method == "backup" else folder / "checkpoint")
    assert [path.name for path in folder.iterdir()] == ["PLAINTEXT"]


def test_a_rotation_adds_the_new_key_and_revokes_the_old_one(tmp_path):
    archive, old, new, new_file = tmp_path / "archive", bytes(32), bytes(range(32)), tmp_path / "key"
    new_file.write_text(new.hex())
    with firn.open(tmp_path / "a.db", archive=archive, archive_key=old) as database:
        database["key"] = "value"
    firn.rotate_archive_key(archive, archive_key=old, new_key_file=new_file, keep_old_key=True)
    assert firn.list_archive(archive, archive_key=old) == firn.list_archive(archive, archive_key=new)
    firn.rotate_archive_key(archive, archive_key=old, new_key=new)
    with pytest.raises(firn.InvalidArgument, match="wrong key"):
        firn.list_archive(archive, archive_key=old)
    with pytest.raises(TypeError, match="new_key"):
        firn.rotate_archive_key(archive, archive_key=new)
