# SPDX-License-Identifier: Apache-2.0
"""The commands that maintain an embedded database, given --data."""
import contextlib
import json
import os
import subprocess

import pytest

from faulty_machine import FaultyMachine, build_library
from firn_process import INIT, line_of
from program import PROGRAM, clean_environment, run, try_run
from servers import Firn
from waiting import until


def files_of(root):
    return {path: path.read_bytes() for path in root.rglob("*") if path.is_file()}


def stats_of(path):
    return json.loads(run("stats", "--data", path, "--json").stdout)


@contextlib.contextmanager
def application(path):
    """Keeps the database open, and yields a function that runs a line of the shell in it."""
    with subprocess.Popen([PROGRAM, "open", "--data", path, "--create"], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, text=True, env=clean_environment()) as shell:
        def send(lines):
            print(lines, "count no-such-key", sep="\n", file=shell.stdin, flush=True)
            while (line := shell.stdout.readline()) != "0\n":
                assert line
        yield send


@pytest.fixture(name="database")
def _database(tmp_path):
    run("open", tmp_path / "db", "--create", given="put a 1\nflush\nput b 2\n")
    return tmp_path / "db"


@pytest.mark.parametrize("command, greeting, put", [
    ("shell", b"count\n", b"put a unsynced\n"),
    ("node", line_of({"msg_id": 1, **INIT}),
     line_of({"msg_id": 2, "type": "memtable_put", "key": "a", "value": "unsynced"}))], ids=["shell", "node"])
def test_a_reader_sees_a_piped_write_only_after_its_sync(database, tmp_path, command, greeting, put):
    machine = FaultyMachine(build_library(tmp_path), tmp_path / "faults")
    with subprocess.Popen([*machine.wrapper, PROGRAM, command, "--data", database], bufsize=0,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=clean_environment()) as writer:
        writer.stdin.write(greeting)
        assert writer.stdout.readline()
        machine.delay_syncs(".wal")
        try:
            writer.stdin.write(put)
            until(lambda: any(b"unsynced" in log.read_bytes() for log in database.glob("*.wal")), "the record")
            assert run("get", "a", "--data", database).stdout == "1"
        finally:
            machine.delay_syncs(".wal", 0)
        until(lambda: run("get", "a", "--data", database).stdout == "unsynced", "the write")
        writer.communicate()


def test_files_that_root_writes_belong_to_the_owner_of_the_directory(database):
    owner = os.geteuid() or 65534
    for path in (database, *database.iterdir()):
        os.chown(path, owner, -1)
    (database / "note").touch()
    for words in (["compact"], ["open"], ["put", "k", "v", "--keyspace", "missing"], ["load", "-"]):
        try_run(*words, "--data", database, given="flush\n")
        assert {path.stat().st_uid for path in database.iterdir() if path.name != "note"} == {owner}, words
    assert (database / "note").stat().st_uid == os.geteuid()


def test_the_flag_and_the_word_name_the_same_directory(database, tmp_path):
    for command in ("verify", "levels", "open"):
        assert (run(command, "--data", database, given="scan\n").stdout
                == run(command, database, given="scan\n").stdout != "")
        run(command, database, "--data", tmp_path, exit_code=2)
        assert try_run(command, "--data", "").returncode in (1, 2)
    run("repair", "--data", database, "--to", tmp_path / "new")
    assert run("scan", "--data", tmp_path / "new").stdout == "a\t1\nb\t2\n"


@pytest.mark.parametrize("words", [["compact"], ["flush"], ["stats"], ["backup", "out"],
                                   ["undo", "--prefix", "a", "--revision", "1"], ["watch"]])
def test_a_mistake_selects_no_node_and_creates_nothing(words, database, tmp_path):
    before = files_of(tmp_path)
    for flags, said in ((["--data", ""], "must not be empty"), (["--data", "typo"], "no such database"),
                        (["--data", database, "--node", "127.0.0.1:1"], "either --data or --node")):
        assert said in run(*words, *flags, exit_code=2, cwd=tmp_path).stderr
    assert files_of(tmp_path) == before and os.listdir(tmp_path) == ["db"]


def test_inspect_dumps_every_file_of_a_kind(database):
    assert "put b (1 bytes)" in run("inspect", "wal", "--data", database).stdout
    assert "+ L0 L0_001.sst" in run("inspect", "manifest", "--data", database).stdout
    named = run("inspect", "table", "--data", database, "L0_001.sst").stdout
    assert run("inspect", "table", "--data", database).stdout == "L0_001.sst:\n" + named


def test_inspect_shows_a_jump_of_the_clock(database, tmp_path):
    machine = FaultyMachine(build_library(tmp_path), tmp_path / "faults")
    machine.shift_clock(3600)
    run("put", "k", "v", "--data", database, **machine.environment)
    shown = run("inspect", "manifest", "--data", database).stdout
    assert "of which 0 ms are unconfirmed downtime" in shown
    assert round(int(shown.split("offset of the wall clock ")[1].split()[0]) / 60_000) == 60


def test_compact_frees_the_space_of_a_deleted_prefix(database):
    def table_bytes():
        return sum(table.stat().st_size for table in database.glob("*.sst"))

    assert stats_of(database)["unflushed_bytes"] > 0
    assert json.loads(run("flush", "--data", database, "--json").stdout)["entries"] == 1
    assert run("flush", "--data", database).stdout == "nothing to flush\n"
    run("batch", "--data", database,
        given="".join(f"put tmp:{i} {os.urandom(200).hex()}\n" for i in range(2000)))
    run("flush", "--data", database)
    assert stats_of(database)["stored_bytes"] > 400_000 < table_bytes()
    run("del", "--data", database, "--prefix", "tmp:")
    assert "one of" in run("compact", "--data", database, "--compression", "x", exit_code=2).stderr
    run("compact", "--data", database, "--compression", "lz4")
    assert (stats_of(database)["entries"], table_bytes() < 20_000) == (2, True)
    assert run("scan", "--data", database).stdout == "a\t1\nb\t2\n"


def test_a_database_in_use_is_read_and_backed_up_but_not_written(database, tmp_path):
    run("put", "--data", database, "--create", "--keyspace", "other", "--ttl", "7d", "k", "v")
    with application(database) as send:
        send(f"put large {'x' * 50_000}\nflush\nput c 3\ndel --prefix a")
        assert ": ok, " in run("verify", "--data", database).stdout
        for command in ("compact", "flush"):
            assert "stop that process" in run(command, "--data", database, exit_code=3).stderr
        saved = json.loads(run("backup", tmp_path / "b", "--data", database, "--json").stdout)
        assert saved["revision"] == stats_of(database)["sequence"]
        dumps = [run("dump", "--data", database, *flags).stdout for flags in ([], ["--keyspace=other"])]
        send("put later 1")
    assert "of a database" in run("restore", tmp_path / "b", "--check").stdout
    restored = tmp_path / "restored"
    run("restore", tmp_path / "b", "--data", restored)
    run("verify", restored)
    assert run("scan", "--data", restored, "--keys-only").stdout == "b\nc\nlarge\n"
    assert dumps == [run("dump", "--data", restored, *flags).stdout for flags in ([], ["--keyspace=other"])]
    assert run("put", "--data", restored, "d", "4").stdout == f"revision {saved['revision'] + 1}\n"


def test_a_backup_outlasts_the_tables_that_a_writer_deletes(database, tmp_path):
    with application(database) as send:
        for round_ in range(3):
            send("".join(f"put k{i}:{round_} {os.urandom(500).hex()}\n" for i in range(200)) + "flush")
        expected = run("dump", "--data", database).stdout
        with subprocess.Popen([PROGRAM, "backup", "-", "--data", database],
                              stdout=subprocess.PIPE, env=clean_environment()) as backup:
            saved = backup.stdout.read(64)  # The full pipe now holds the backup up.
            send("del --prefix k\ncompact")
            saved += backup.stdout.read()
        assert backup.returncode == 0
    run("restore", "-", "--data", tmp_path / "restored", given=saved)
    assert run("dump", "--data", tmp_path / "restored").stdout == expected


def test_damage_is_neither_backed_up_nor_restored(database, tmp_path):
    (tmp_path / "key").write_text("5a0c" * 16)
    key = ["--archive-key-file", tmp_path / "key"]
    before = files_of(database)
    saved = run("backup", "-", "--data", database, *key, text=False).stdout
    assert files_of(database) == before
    target = tmp_path / "restored"
    run("restore", "-", "--data", target, *key, given=saved[:-1], exit_code=1)
    assert not target.exists()
    (target / "RESTORING").mkdir(parents=True)  # As a killed restore leaves it.
    run("restore", "-", "--data", target, *key, given=saved)
    assert run("scan", "--data", target).stdout == "a\t1\nb\t2\n"
    run("restore", "-", "--data", target, *key, given=saved, exit_code=1)
    for pattern, damage in (("*.sst", lambda path: path.write_bytes(b"x" + path.read_bytes()[1:])),
                            ("*.wal", lambda path: path.unlink())):
        for path in database.glob(pattern):
            damage(path)
        assert "corruption" in run("backup", tmp_path / "b", "--data", database, exit_code=6).stderr
        assert not (tmp_path / "b").exists()
        for path, content in before.items():
            path.write_bytes(content)


def test_a_nodes_directory_stays_as_it_is(tmp_path):
    with Firn(tick="10ms") as node:
        run("put", "k", "v", "--endpoints", node.addresses["client"], "--timeout", "60")
        assert node.stop() == 0
        data = node.directory / "data"
        before = {path: path.stat().st_mtime_ns for path in data.rglob("*")}
        for path in (data, data / "store-1", data / "raft"):
            for words in (["compact"], ["flush"], ["backup", tmp_path / "b"], ["watch"],
                          ["undo", "--prefix", "k", "--revision", "1"]):
                assert "belongs to a node" in run(*words, "--data", path, exit_code=2).stderr
        for words in (["stats"], ["verify"], ["levels"], ["inspect", "manifest"]):
            assert run(*words, "--data", data).stdout
        assert {path: path.stat().st_mtime_ns for path in data.rglob("*")} == before
