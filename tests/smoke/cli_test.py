# SPDX-License-Identifier: Apache-2.0
"""The command line: exit codes, output streams and the offline tools."""
import ctypes
import os
import re
import shutil
import subprocess
import tempfile

import pytest

from firn_process import Node
from program import PROGRAM, run, try_run


def test_usage_errors_exit_with_2_and_print_to_stderr():
    for arguments in ([], ["nonsense"], ["node", "--nonsense"], ["node", "extra"], ["inspect"],
                      ["inspect", "wal"], ["verify"], ["repair"], ["repair", "x"],
                      ["recover", "x"]):
        done = try_run(*arguments)
        assert done.returncode == 2, arguments
        assert done.stdout == "", arguments
        assert done.stderr != "", arguments


def test_every_command_rejects_an_unknown_option(directory):
    for words in ("put k", "del", "scan", "cas k --if-absent", "get", "batch", "backup f",
                  "serve", "etcd serve", "etcd export f", "open d --create", "levels",
                  "cert dev", "demo", "node", "restore f", "archive list a",
                  "undo --prefix p", "version"):
        done = try_run(*words.split(), "--fiel=x", cwd=directory)
        assert done.returncode == 2, words
        assert "-fiel" in done.stderr, words
    done = try_run("cert", "dev", "--directory", "--help", cwd=directory)
    assert "--directory requires a value" in done.stderr
    try_run("cert", "dev", "--directory=", "--help", cwd=directory)
    assert os.listdir(directory) == []


def test_lost_output_is_a_failure():
    for words in ("--help", "--version", "etcd serve --version", "config show"):
        with open("/dev/full", "wb") as full:
            done = subprocess.run([PROGRAM, *words.split()], stdout=full, check=False,
                                  stderr=subprocess.PIPE, text=True)
        assert done.returncode == 1, words
        assert "cannot write to standard output" in done.stderr


def test_unknown_command_suggests_a_similar_one():
    for other, meant in (("delete", "del"), ("set", "put"), ("stauts", "status"), ("export", "dump")):
        assert f"did you mean '{meant}'" in try_run(other, "a").stderr


def test_a_missing_subcommand_lists_the_choices() -> None:
    assert re.search("leveldb, rocksdb; .*'firn load'", try_run("import", "data.csv", "--key", "id").stderr)
    assert "one of list, drop\n" in try_run("keyspace").stderr
    assert try_run("etcd", "import").stderr.splitlines()[0].endswith("is required")


def test_flags_and_settings_share_one_grammar_for_durations(directory: str) -> None:
    for text, shown in (("1h30m", "90m"), ("0.5d", "12h"), ("2 minutes", "2m"), ("1 month", None)):
        for words in ("put k v --create --ttl", "flush --keep-changes", "get k --stale", "get k --timeout"):
            done = try_run(*words.split(), text, "--data", directory)
            assert done.returncode == 0 if shown else "1h30m or 7d" in done.stderr, (words, done.stderr)
        for name in ("archive-retention", "etcd-retention", "drain"):
            done = try_run("config", "show", "--etcd-listen", "127.0.0.1:0", "--archive",
                           f"file://{directory}/archive", f"--{name}", text)
            assert re.search(rf"{name}\W+{shown}", done.stdout) if shown else "1h30m or 7d" in done.stderr
    assert "Value 60 not in range" in try_run("top", "--interval", "1m").stderr


def test_every_command_has_help_with_an_example():
    for arguments in ([], ["node"], ["inspect"], ["inspect", "wal"], ["verify"], ["repair"],
                      ["recover"], ["cert"], ["cert", "dev"]):
        done = try_run(*arguments, "--help")
        assert (done.returncode, done.stderr) == (0, ""), arguments
        if arguments:
            assert "firn " + arguments[0] in done.stdout
    assert "Exit codes" in try_run("--help").stdout


def test_help_begins_with_the_examples_and_the_commands_own_options() -> None:
    for command, own in (("load", "--key"), ("dump", "--format")):
        text = try_run(command, "--help").stdout
        parts = ["Examples:", "Usage:", f"  {own} ", "  --data ", "  --endpoints ", "Exit codes:"]
        assert re.findall("(?m)^(" + "|".join(parts) + ")", text) == parts


def test_every_command_is_in_a_group():
    text = try_run("help").stdout
    assert text == try_run("--help").stdout
    assert re.search(r"\nRead and write keys:\n  get ", text)
    assert "Ungrouped" not in text, "add the command to the table in commands/help.cc"


def test_help_explains_a_command_and_never_runs_it():
    for words in ("get", "user add", "etcd serve", "help"):
        assert try_run("help", *words.split()).stdout == try_run(*words.split(), "--help").stdout
    assert "Usage: firn del" in try_run("help", "del", "--", "key").stdout
    assert "did you mean 'scan'" in try_run("help", "ls").stderr


def test_help_does_not_reveal_the_token():
    done = try_run("get", "--help", FIRN_CLIENT_TOKEN="hunter2")
    assert "FIRN_CLIENT_TOKEN" in done.stdout
    assert "hunter2" not in done.stdout


def test_version_is_one_line():
    short, long = try_run("--version"), try_run("version")
    assert short.returncode == long.returncode == 0
    assert re.fullmatch(r"firn \d+\.\d+\.\d+\n", short.stdout)
    assert re.fullmatch(re.escape(short.stdout.strip()) +
                        r" \(commit ([0-9a-f]{12}(-modified)?|unknown), cluster level \d+\)\n", long.stdout)


def test_failures_exit_with_1_and_suggest_a_fix():
    for arguments in (["verify", "/nonexistent/firn"], ["inspect", "table", "/dev/null"],
                      ["inspect", "wal", "/etc/hostname"], ["inspect", "manifest", "x"],
                      ["repair", "/nonexistent/firn", "--to", "/nonexistent/new"],
                      ["recover", "/nonexistent/firn", "--to", "/nonexistent/new", "--yes"],
                      ["node", "--data", "/nonexistent/parent/directory"]):
        done = try_run(*arguments)
        assert done.returncode == 1, arguments
        assert done.stdout == "", arguments
        assert len(done.stderr.splitlines()) == 2, done.stderr


def test_bench_runs_the_adjacent_program_or_reports_it_missing(directory):
    program = os.path.join(directory, "firn")
    shutil.copy(PROGRAM, program)
    done = try_run("bench", program=program)
    assert done.returncode == 1
    assert "./dev build release" in done.stderr
    bench = os.path.join(directory, "firn-bench")
    with open(bench, "w", encoding="utf-8") as script:
        script.write('#!/bin/sh\necho "got $*"\n')
    os.chmod(bench, 0o755)
    done = try_run("bench", "--entries", "7", "--help", program=program)
    assert (done.returncode, done.stdout) == (0, "got --entries 7 --help\n")


def test_certificates_are_never_overwritten_and_keys_are_private():
    with tempfile.TemporaryDirectory() as parent:
        directory = os.path.join(parent, "certs")
        done = try_run("cert", "dev", "--directory", directory, "--nodes", "2", "--host", "db1")
        assert (done.returncode, done.stderr) == (0, "")
        assert f"--peer-tls-ca {directory}/ca.pem" in done.stdout
        stems = ("ca", "client", "node-1", "node-2")
        assert (sorted(os.listdir(directory))
                == sorted(stem + end for stem in stems for end in (".pem", ".key")))
        for stem in stems:
            mode = os.stat(os.path.join(directory, stem + ".key")).st_mode
            assert mode & 0o777 == 0o600, stem
        before = os.stat(os.path.join(directory, "ca.key")).st_mtime_ns
        done = try_run("cert", "dev", "--directory", directory, "--nodes", "2")
        assert (done.returncode, done.stdout) == (1, "")
        assert "already has all certificates" in done.stderr
        done = try_run("cert", "dev", "--directory", directory, "--nodes", "3")
        assert (done.returncode, done.stderr) == (0, "")
        assert "made node-3, " in done.stdout
        assert os.stat(os.path.join(directory, "ca.key")).st_mtime_ns == before
        assert len(os.listdir(directory)) == 10


def test_cert_rejects_invalid_arguments():
    for arguments in ([], ["dev", "--nodes", "0"], ["dev", "--nodes", "x"]):
        assert try_run("cert", *arguments).returncode == 2, arguments
    with tempfile.TemporaryDirectory() as parent:
        done = try_run("cert", "dev", "--directory", parent, "--host", "a,b")
        assert done.returncode == 1
        assert os.listdir(parent) == []


# Fails the sync of a directory in which "db" is already a Firn database.
FAILING_FSYNC = """
    #include <errno.h>
    #include <unistd.h>
    int fsync(int fd) {
      if (faccessat(fd, "db/SUPER", F_OK, 0) != 0) return 0;
      errno = EIO;
      return -1;
    }"""


def test_import_of_leveldb_requires_syncing_the_renames():
    with tempfile.TemporaryDirectory() as parent:
        database, shim = os.path.join(parent, "db"), os.path.join(parent, "shim.so")
        leveldb = ctypes.CDLL("libleveldb.so")
        leveldb.leveldb_options_create.restype = leveldb.leveldb_open.restype = ctypes.c_void_p
        options = ctypes.c_void_p(leveldb.leveldb_options_create())
        leveldb.leveldb_options_set_create_if_missing(options, 1)
        opened = leveldb.leveldb_open(options, database.encode(),
                                      ctypes.byref(ctypes.c_char_p()))
        leveldb.leveldb_close(ctypes.c_void_p(opened))
        subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", shim],
                       input=FAILING_FSYNC, text=True, check=True)
        done = try_run("import", "leveldb", database, LD_PRELOAD=shim,
                       ASAN_OPTIONS="verify_asan_link_order=0")
        assert (done.returncode, done.stdout) == (1, "")
        assert re.search(f"sync.*{os.path.basename(parent)}: ", done.stderr)


@pytest.fixture(name="database", scope="module")
def _database():
    """Has one table, and one more write in its log."""
    with tempfile.TemporaryDirectory() as parent:
        database = os.path.join(parent, "data")
        with Node(database) as node:
            node.init()
            for i in range(2000):
                node.ask(type="memtable_put", key=f"key{i:05}", value=f"value{i}")
            node.ask(type="sstable_flush")
            node.ask(type="memtable_put", key="later", value="in the log")
            assert node.finish() == 0, node.report()
        yield database


def newest(database, suffix):
    names = [name for name in os.listdir(database) if name.endswith(suffix)]
    assert names, suffix
    return os.path.join(database, sorted(names)[-1])


def damage(path, offset, directory):
    """Returns a copy of the file, with the same name and one bit flipped."""
    with open(path, "rb") as file:
        content = bytearray(file.read())
    content[offset] ^= 0x40
    copy = os.path.join(tempfile.mkdtemp(dir=directory), os.path.basename(path))
    with open(copy, "wb") as file:
        file.write(content)
    return copy


def test_verify_accepts_an_intact_database_without_changing_it(database):
    before = sorted(os.listdir(database))
    done = try_run("verify", database)
    assert done.returncode == 0, done.stderr
    assert "ok, 1 tables" in done.stdout
    assert sorted(os.listdir(database)) == before


def test_inspect_table_shows_its_properties(database):
    done = try_run("inspect", "table", newest(database, ".sst"))
    assert done.returncode == 0, done.stderr
    assert re.search(r"entries +2000\n", done.stdout)
    assert re.search(r"smallest key +key00000\n", done.stdout)


def test_inspect_wal_shows_unflushed_writes(database):
    done = try_run("inspect", "wal", newest(database, ".wal"))
    assert done.returncode == 0, done.stderr
    assert "put later (10 bytes)" in done.stdout


def test_inspect_manifest_shows_the_edits(database):
    done = try_run("inspect", "manifest", newest(database, "MANIFEST-000001"))
    assert done.returncode == 0, done.stderr
    assert "+ L0 L0_001.sst 2000 entries" in done.stdout


def test_inspect_detects_corruption(database, directory):
    for kind, suffix, offset in (("table", ".sst", 100), ("wal", ".wal", 4100),
                                 ("manifest", "MANIFEST-000001", -1)):
        done = try_run("inspect", kind, damage(newest(database, suffix), offset, directory))
        assert done.returncode == 1, (kind, done.stdout)
        assert "corruption: " in done.stderr


def read(directory):
    """Opens the database and reads three sample keys."""
    with Node(directory) as node:
        node.init()
        pairs = {key: node.ask(type="lsm_read", key=key).get("value")
                 for key in ("key00000", "key01999", "later")}
        assert node.finish() == 0, node.report()
    return pairs


def contents(directory):
    files = {}
    for name in os.listdir(directory):
        with open(os.path.join(directory, name), "rb") as file:
            files[name] = file.read()
    return files


def test_repair_copies_an_intact_database_completely(database, directory):
    before = contents(database)
    new = os.path.join(directory, "whole")
    done = try_run("repair", database, "--to", new)
    assert (done.returncode, done.stderr) == (0, ""), done.stdout
    assert "2001 entries in 2 tables, nothing is lost" in done.stdout
    assert contents(database) == before
    run("verify", new)
    assert read(new) == {"key00000": "value0", "key01999": "value1999", "later": "in the log"}
    again = try_run("repair", database, "--to", new)
    assert (again.returncode, again.stdout) == (1, "")
    assert "already exists: " in again.stderr


def test_repair_salvages_readable_data_and_reports_losses(database, directory):
    damaged = os.path.join(directory, "damaged")
    shutil.copytree(database, damaged)
    shutil.copy(damage(newest(database, ".sst"), 100, directory), damaged)
    os.remove(os.path.join(damaged, "SUPER"))
    assert "firn repair" in try_run("verify", damaged).stderr
    new = os.path.join(directory, "rest")
    done = try_run("repair", damaged, "--to", new)
    assert (done.returncode, done.stderr) == (3, ""), done.stdout
    assert re.search(r'lost: L0_001.sst @0 to .* before "key', done.stdout)
    assert read(new) == {"key00000": None, "key01999": "value1999", "later": "in the log"}


def test_repair_rejects_an_open_database_a_nested_target_and_a_node(directory):
    used = os.path.join(directory, "used")
    new = os.path.join(directory, "never")
    with Node(used) as node:
        node.init()
        done = try_run("repair", used, "--to", new)
        assert done.returncode == 1
        assert "busy: " in done.stderr
        assert node.finish() == 0, node.report()
    done = try_run("repair", used, "--to", os.path.join(used, "new"))
    assert done.returncode == 1
    assert "repair never modifies" in done.stderr
    with open(os.path.join(used, "IDENTITY"), "w", encoding="utf-8") as file:
        file.write("FIRNNODE")
    done = try_run("repair", used, "--to", new)
    assert done.returncode == 1
    assert "the other members repair it" in done.stderr
    assert not os.path.exists(new)
