# SPDX-License-Identifier: Apache-2.0
"""Imports databases that the real RocksDB has written."""
import ctypes
import os
import pathlib
import shutil
import struct
import subprocess

import pytest

from program import PROGRAM, run, try_run

# Another release, to write and to read with.
LIBRARY = os.environ.get("FIRN_ROCKSDB", "librocksdb.so")


class RocksDB:
    """An open database. `options` are in RocksDB's own syntax, and apply to all column families."""

    def __init__(self, path, options="", families=(), ttl=None):
        self.library = ctypes.CDLL(LIBRARY)
        self.options = self.call("options_create")
        self.check("get_options_from_string", self.options,
                   f"create_if_missing=true;{options}".encode(), self.options)
        self.database = (self.check("open", self.options, bytes(path)) if ttl is None else
                         self.check("open_with_ttl", self.options, bytes(path), ttl))
        self.families = {name: self.check("create_column_family", self.database, self.options,
                                          name.encode()) for name in families}

    def call(self, name, *arguments):
        function = getattr(self.library, "rocksdb_" + name)
        function.restype = ctypes.c_void_p
        return ctypes.c_void_p(function(*arguments))

    def check(self, name, *arguments):
        error = ctypes.c_char_p()
        result = self.call(name, *arguments, ctypes.byref(error))
        assert error.value is None
        return result

    def write(self, operation, *words, family=None):
        sized = [part for word in words for part in (word, ctypes.c_size_t(len(word)))]
        where = [self.families[family]] if family else []
        self.check(operation + ("_cf" if family else ""), self.database,
                   self.call("writeoptions_create"), *where, *sized)

    def flush(self):
        self.check("flush", self.database, self.call("flushoptions_create"))
        for family in self.families.values():
            self.check("flush_cf", self.database, self.call("flushoptions_create"), family)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for family in self.families.values():
            self.call("column_family_handle_destroy", family)
        self.call("close", self.database)


def state_of(root):
    return {path: (status.st_mtime_ns, status.st_ctime_ns, path.is_file() and path.read_bytes())
            for path in (root, *root.rglob("*")) for status in [path.stat()]}


def start_import(source, *flags):
    """Imports into "new" next to the source, and checks that the source stays as it is."""
    before = state_of(source)
    library = ["--library", LIBRARY] if "FIRN_ROCKSDB" in os.environ else []
    done = try_run("import", "rocksdb", source, "--to", source.parent / "new",
                   *(flags if "--library" in flags else (*library, *flags)))
    assert state_of(source) == before
    return done


def imported(source, *flags):
    done = start_import(source, *flags)
    assert done.returncode == 0, done.stderr
    assert not (source.parent / "new.importing").exists()
    return done.stdout


def refusal(source, *flags):
    done = start_import(source, *flags)
    assert (done.returncode, done.stdout) == (1, "")
    assert not list(source.parent.glob("new*"))
    assert "firn repair" not in done.stderr and "version of firn" not in done.stderr
    return done.stderr


def scan(source, *keyspace):
    """Returns the imported keys and values."""
    flags = ["--keyspace", *keyspace] if keyspace else []
    done = try_run("scan", "--data", source.parent / "new", "--hex", *flags)
    assert done.returncode == 0, done.stderr
    lines = done.stdout.replace("\\x", "").splitlines()  # That is the empty key.
    return dict(map(bytes.fromhex, line.split("\t")) for line in lines)


@pytest.fixture(name="source")
def _source(tmp_path):
    return tmp_path / "rocks"


@pytest.mark.parametrize("options", [
    "", "enable_blob_files=true;min_blob_size=100;compression=kZSTD", "prefix_extractor=fixed:2"])
def test_copies_tables_and_logs_of_every_column_family(source, options):
    users = {b"user:%04d" % i: b"%d\0\xff" % i * 50 for i in range(2_000)}
    with RocksDB(source, options, ["users", "empty"]) as rocks:
        for key, value in users.items():
            rocks.write("put", key, value, family="users")
        for key in (b"", b"deleted", b"replaced"):
            rocks.write("put", key, b"old")
        rocks.flush()
        rocks.write("delete", b"deleted")
        rocks.write("put", b"replaced", b"")
        rocks.write("delete_range", b"user:0000", b"user:1000", family="users")
    assert imported(source) == ('column family "default": 2 keys\ncolumn family "users": 1000 keys\n'
                                f'column family "empty": 0 keys\n1002 keys are in {source.parent}/new\n')
    assert scan(source) == {b"": b"old", b"replaced": b""}
    assert scan(source, "users") == dict(list(users.items())[1_000:])
    assert scan(source, "empty") == {}


def count_to_three(source, flushes):
    with RocksDB(source, "merge_operator=uint64add") as rocks:
        for _ in range(3):
            rocks.write("merge", b"count", struct.pack("<Q", 1))
            if flushes:
                rocks.flush()
        rocks.write("put", b"later", b"v")


def edit_options(source, old, new):
    for file in source.glob("OPTIONS-*"):
        assert old in file.read_text()
        file.write_text(file.read_text().replace(old, new))


@pytest.mark.parametrize("flushes", [False, True])
def test_applies_built_in_merge_operators(source, flushes):
    count_to_three(source, flushes)
    imported(source)
    assert scan(source) == {b"count": struct.pack("<Q", 3), b"later": b"v"}


@pytest.mark.parametrize("flushes", [False, True])
def test_refuses_operands_of_an_applications_merge_operator(source, flushes):
    count_to_three(source, flushes)
    edit_options(source, "UInt64AddOperator", "OfTheApplication")
    assert "needs code of your application" in refusal(source)


def test_refuses_another_key_order(source):
    with RocksDB(source, "comparator=rocksdb.ReverseBytewiseComparator") as rocks:
        rocks.write("put", b"a", b"1")
        rocks.write("put", b"b", b"2")
    assert 'key "a": the comparator does not sort bytewise' in refusal(source)
    edit_options(source, "rocksdb.ReverseBytewiseComparator", "OfTheApplication")
    assert "needs code of your application" in refusal(source)


def test_turns_the_times_of_a_database_with_ttl_into_expiry(source):
    with RocksDB(source, ttl=1_000) as rocks:
        rocks.write("put", b"fresh", b"v")
    assert "--ttl SECONDS" in refusal(source)
    with RocksDB(source) as rocks:
        rocks.write("put", b"old", b"w" + struct.pack("<I", 1_400_000_000))
    imported(source, "--ttl", "100000")
    assert scan(source) == {b"fresh": b"v"}
    shutil.rmtree(source.parent / "new")
    imported(source, "--ttl", "0")
    assert scan(source) == {b"fresh": b"v", b"old": b"w"}


def test_refuses_a_ttl_for_plain_values(source):
    with RocksDB(source) as rocks:
        rocks.write("put", b"k", b"v")
    assert "omit --ttl" in refusal(source, "--ttl", "5")


def test_finds_logs_in_another_directory_and_prefers_those_of_a_copy(source):
    logs = source.parent / "logs"
    with RocksDB(source, f"wal_dir={logs}") as rocks:
        rocks.write("put", b"k", b"v")
    imported(source)
    assert scan(source) == {b"k": b"v"}
    shutil.rmtree(source.parent / "new")
    aside = logs.rename(source.parent / "aside")
    assert str(logs) in refusal(source)
    shutil.copytree(aside, source, dirs_exist_ok=True)
    imported(source)
    assert scan(source) == {b"k": b"v"}


@pytest.mark.parametrize("damaged", ["*.sst", "*.log"])
def test_reports_damage_instead_of_skipping_it(source, damaged):
    with RocksDB(source) as rocks:
        for i in range(400):
            rocks.write("put", b"%d" % i, b"v" * 100)
            if i == 200:
                rocks.flush()
    file = max(source.glob(damaged))
    content = bytearray(file.read_bytes())
    content[100] ^= 1
    file.write_bytes(content)
    assert "checksum mismatch" in refusal(source)


def test_refuses_a_database_that_is_open(source):
    with RocksDB(source) as rocks:
        rocks.write("put", b"k", b"v")
        # Not through start_import: reading LOCK would release the lock of this process.
        done = try_run("import", "rocksdb", source, "--to", source.parent / "new")
    assert done.returncode == 1 and "stop it, or import a checkpoint" in done.stderr


def test_names_the_key_that_firn_cannot_hold(source):
    with RocksDB(source) as rocks:
        rocks.write("put", b"k" * 70_000, b"v")
    assert 'column family "default", key "kkkk' in refusal(source)


def test_replaces_what_an_interrupted_import_left_but_no_finished_one(source):
    with RocksDB(source) as rocks:
        rocks.write("put", b"k", b"v")
    run("open", source.parent / "new.importing", "--create", given="put a b")
    imported(source)
    assert scan(source) == {b"k": b"v"}
    assert "database" in start_import(source).stderr
    assert "outside" in try_run("import", "rocksdb", source, "--to", source / "new").stderr


def test_the_program_does_not_depend_on_rocksdb(source):
    assert b"rocksdb" not in subprocess.check_output(["ldd", pathlib.Path(PROGRAM)])
    with RocksDB(source):
        pass
    assert "apt install" in refusal(source, "--library", "librocksdb-missing.so")
    assert "RocksDB 7.8 or later" in refusal(source, "--library", "libleveldb.so")
