# SPDX-License-Identifier: Apache-2.0
"""Tests readers, which follow a writer in another process."""
import datetime
import subprocess
import sys
import threading

import pytest

import firn
from waiting import LONG_SECONDS_MAX, until

WRITER = """if True:
    import itertools, sys, firn
    database = firn.open(sys.argv[1], memtable_bytes=1 << 16)
    for number in itertools.count(int(database.get("a", 0)) + 1):
        database.update(a=str(number), b=str(number), padding="x" * 400)
        print(number, flush=True)
"""


@pytest.fixture(name="path")
def database_path(tmp_path):
    return tmp_path / "a.db"


@pytest.fixture(name="writer")
def open_writer(path):
    with firn.open(path) as database:
        yield database


def test_follows_a_process_across_kills(path):
    firn.open(path).close()
    with firn.open_reader(path) as reader:
        for _ in range(2):
            with subprocess.Popen([sys.executable, "-c", WRITER, path],
                                  stdout=subprocess.PIPE) as writer:
                try:
                    for _ in range(500):
                        acknowledged = int(writer.stdout.readline())
                        reader.catch_up()
                        first, second = reader.multi_get(["a", "b"])
                        assert first == second and int(first) >= acknowledged
                finally:
                    writer.kill()
        assert reader.reader_status()["error"] is None


def test_polls_unless_told_not_to(path, writer):
    with firn.open_reader(path) as polling, firn.open_reader(path, poll_interval=0) as manual:
        writer["key"] = "value"
        until(lambda: "key" in polling, "a poll", seconds=LONG_SECONDS_MAX)
        assert "key" not in manual and manual.reader_status()["sequence"] == 0
        manual.catch_up(datetime.timedelta(seconds=60))
        assert manual["key"] == b"value" and manual.reader_status()["sequence"] == 1


def test_snapshots_and_keyspaces_follow_too(path, writer):
    writer.keyspace("users")["1"] = "old"
    with firn.open_reader(path) as reader:
        users = reader.keyspace("users")
        with users.snapshot() as snapshot:
            writer.keyspace("users")["1"] = "new"
            writer.compact_range()
            users.catch_up()
            assert (snapshot["1"], users["1"]) == (b"old", b"new")
        writer.drop_keyspace("users")
        reader.catch_up()
        with pytest.raises(firn.NotFound, match="dropped"):
            users.get("1")


def test_reports_that_its_database_is_gone(path):
    firn.open(path, change_retention=60).close()
    with firn.open_reader(path, poll_interval=0) as reader:
        changes = reader.changes_since(0)
        firn.destroy(path)
        with pytest.raises(firn.NotFound, match="a.db"):
            reader.catch_up()
        for read in (lambda: reader.get("k"), lambda: list(reader.scan()), lambda: list(changes)):
            with pytest.raises(firn.StoreUnavailable, match="cannot follow.*a.db"):
                read()
        assert "a.db" in reader.reader_status()["error"]


def test_refuses_misuse(path, writer):
    with pytest.raises(firn.NotFound):
        firn.open_reader(path / "missing")
    with pytest.raises(firn.InvalidArgument, match="poll_interval"):
        firn.open_reader(path, poll_interval=-1)
    with pytest.raises(TypeError, match="poll_interval"):
        firn.open_reader(path, poll_interval="soon")
    with pytest.raises(TypeError, match="unknown option 'poll'"):
        firn.open_reader(path, poll=1)
    for call in (writer.catch_up, writer.reader_status):
        with pytest.raises(firn.InvalidArgument, match="open_reader"):
            call()
    reader = firn.open_reader(path)
    with pytest.raises(firn.ReadOnly, match="reader"):
        reader["key"] = "value"
    with pytest.raises(TypeError, match="seconds"):
        reader.catch_up("soon")
    reader.close()
    for call in (reader.catch_up, reader.reader_status):
        with pytest.raises(firn.Closed):
            call()


@pytest.mark.usefixtures("writer")
def test_closing_ends_threads_that_catch_up(path):
    reader = firn.open_reader(path)
    started, errors = threading.Barrier(5), []

    def catch_up():
        started.wait()
        try:
            while True:
                reader.catch_up()
        except firn.Closed as error:
            errors.append(error)

    threads = [threading.Thread(target=catch_up) for _ in range(4)]
    for thread in threads:
        thread.start()
    started.wait()
    reader.close()
    for thread in threads:
        thread.join()
    assert len(errors) == 4


@pytest.mark.usefixtures("writer")
def test_a_forked_child_opens_its_own_and_may_exit_with_it_open(path):
    program = """if True:
        import os, sys, firn
        reader = firn.open_reader(sys.argv[1], poll_interval=0)
        if os.fork() == 0:
            try:
                reader.catch_up()
            except firn.Closed as error:
                print("parent" in str(error))
            own = firn.open_reader(sys.argv[1])
        else:
            print(os.wait()[1])
    """
    assert subprocess.check_output([sys.executable, "-c", program, path]) == b"True\n0\n"
