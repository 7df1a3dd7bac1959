# SPDX-License-Identifier: Apache-2.0
"""Imports databases that the real RocksDB has written."""
import ctypes
import json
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
        self.database = self.open(path, ttl)
        self.families = {name: self.check("create_column_family", self.database, self.options,
                                          name.encode()) for name in families}

    def open(self, path, ttl):
        return (self.check("open", self.options, bytes(path)) if ttl is None else
                self.check("open_with_ttl", self.options, bytes(path), ttl))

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

    def add_family(self, name, ttl):
        self.families[name] = self.check("create_column_family_with_ttl", self.database,
                                         self.options, name.encode(), ttl)

    def put_entity(self, key, columns):
        """The C API has no PutEntity, but takes the bytes of a batch."""
        def sized(word):
            return bytes([len(word)]) + word
        index = b"".join(sized(name) + bytes([len(value)]) for name, value in columns.items())
        entity = bytes([1, len(columns)]) + index + b"".join(columns.values())
        batch = struct.pack("<QIB", 0, 1, 0x16) + sized(key) + sized(entity)
        self.check("write", self.database, self.call("writeoptions_create"),
                   self.call("writebatch_create_from", batch, ctypes.c_size_t(len(batch))))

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


class TransactionDB(RocksDB):
    def open(self, path, _):
        return self.check("transactiondb_open", self.options,
                          self.call("transactiondb_options_create"), bytes(path))

    def prepare(self, name, value):
        transaction = self.call("transaction_begin", self.database, self.call("writeoptions_create"),
                                self.call("transaction_options_create"), None)
        size = ctypes.c_size_t(len(name))
        self.check("transaction_set_name", transaction, name, size)
        self.check("transaction_put", transaction, name, size, value, ctypes.c_size_t(len(value)))
        self.check("transaction_prepare", transaction)
        return transaction

    def flush(self):
        self.check("transactiondb_flush", self.database, self.call("flushoptions_create"))

    def __exit__(self, *_):
        self.call("transactiondb_close", self.database)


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


def imported(source, *flags, warning=None):
    """Replaces an earlier import. Without `warning`, the import must give none."""
    shutil.rmtree(source.parent / "new", ignore_errors=True)
    done = start_import(source, *flags)
    assert done.returncode == 0, done.stderr
    assert warning in done.stderr if warning else not done.stderr
    assert not (source.parent / "new.importing").exists()
    return done.stdout


def refusal(source, *flags):
    shutil.rmtree(source.parent / "new", ignore_errors=True)
    done = start_import(source, *flags)
    assert (done.returncode, done.stdout) == (1, "")
    assert not list(source.parent.glob("new*"))
    assert "firn repair" not in done.stderr and "version of firn" not in done.stderr
    return done.stderr


def warned(source, *flags, cause):
    """The import stops with --strict, and otherwise warns."""
    assert cause in refusal(source, *flags, "--strict")
    imported(source, *flags, warning=cause)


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


@pytest.mark.parametrize("flushes, name", [
    (False, "OfTheApplication"), (True, "OfTheApplication")])
def test_refuses_operands_of_an_applications_merge_operator(source, flushes, name):
    count_to_three(source, flushes)
    edit_options(source, "UInt64AddOperator", name)
    assert "merge operands needs code of your application" in refusal(source)


@pytest.mark.parametrize("name, merged", [("max", b"b"), ("StringAppendOperator", b"a,b")])
def test_an_operator_with_the_name_of_a_built_in_one_needs_a_flag(source, name, merged):
    with RocksDB(source, "merge_operator=uint64add") as rocks:
        for operand in (b"a", b"b"):
            rocks.write("merge", b"k", operand)
    edit_options(source, "UInt64AddOperator", name)
    assert "--builtin-merge" in refusal(source)
    imported(source, "--builtin-merge")
    assert scan(source) == {b"k": merged}


def test_refuses_another_key_order(source):
    with RocksDB(source, "comparator=rocksdb.ReverseBytewiseComparator") as rocks:
        rocks.write("put", b"a", b"1")
        rocks.write("put", b"b", b"2")
    assert 'key "a": the comparator does not sort bytewise' in refusal(source)
    imported(source, "--reorder")
    assert scan(source) == {b"a": b"1", b"b": b"2"}
    edit_options(source, "rocksdb.ReverseBytewiseComparator", "OfTheApplication")
    said = refusal(source, "--reorder")
    assert "custom comparator needs code of your application" in said and "merge" not in said
    edit_options(source, "OfTheApplication", "rocksdict")
    assert "raw_mode=True" in refusal(source)


def lifetimes(source, written):
    """Maps each imported key to its lifetime in hours, or None."""
    rows = map(json.loads, run("dump", "--data", source.parent / "new").stdout.splitlines())
    return {row["key"]: round((row["expires_at_ms"] / 1000 - written) / 3600)
            if "expires_at_ms" in row else None for row in rows if "key" in row}


def test_each_column_family_keeps_its_lifetime(source):
    with RocksDB(source, ttl=36_000) as rocks:
        rocks.add_family("a:#\\b", 0)
        rocks.add_family("carts", 72_000)
        for family in (None, *rocks.families):
            rocks.write("put", (family or "session").encode()[:1], b"v", family=family)
    written = (source / "CURRENT").stat().st_mtime
    for flags in ((), ("--ttl", "36000")):
        imported(source, *flags, warning="values never expire")
        assert lifetimes(source, written) == {"s": 10, "a": None, "c": 20}
    assert scan(source, "carts") == {b"c": b"v"}
    warned(source, "--ttl", "18000", cause="different lifetimes")
    assert lifetimes(source, written) == {"s": 5, "a": 5, "c": 5}
    imported(source, "--family-ttl", "carts=0", "--family-ttl", "default=108000", warning="108000")
    assert lifetimes(source, written) == {"s": 30, "a": None, "c": None}
    imported(source, "--ttl", "0")
    assert lifetimes(source, written) == {"s": None, "a": None, "c": None}
    assert 'no column family "cart"' in refusal(source, "--family-ttl", "cart=1")
    for pair in ("carts", "carts=", "carts=1.5s", "carts=-1", "carts=99999999999"):
        assert "NAME=SECONDS" in refusal(source, "--family-ttl", pair)


def test_asks_for_a_lifetime_that_is_not_recorded(source):
    with RocksDB(source, ttl=1_000) as rocks:
        rocks.write("put", b"fresh", b"v")
    old = b"w" + struct.pack("<I", 1_400_000_255)
    with RocksDB(source) as rocks:
        rocks.write("put", b"old", old)
    assert "--ttl SECONDS" in refusal(source)
    said = imported(source, "--ttl", "100000", warning="left out 1 key that has expired")
    assert scan(source) == {b"fresh": b"v"} and "\n1 keys are in" in said
    imported(source, "--ttl", "0")
    assert scan(source) == {b"fresh": b"v", b"old": b"w"}
    imported(source, "--no-ttl")
    assert scan(source)[b"old"] == old
    for file in source.glob("OPTIONS-*"):
        file.unlink()
    assert "four bytes that look like a time" in refusal(source)


def test_copies_plain_values_of_a_database_that_once_had_a_lifetime(source):
    with RocksDB(source, ttl=1_000):
        pass
    with RocksDB(source) as rocks:
        rocks.write("put", b"k", b"v")
    assert "--no-ttl" in refusal(source)
    imported(source, "--no-ttl")
    assert scan(source) == {b"k": b"v"}


def test_refuses_a_ttl_for_plain_values(source):
    with RocksDB(source) as rocks:
        rocks.write("put", b"k", b"v")
    assert "omit --ttl" in refusal(source, "--ttl", "5")


@pytest.mark.parametrize("flushes", [False, True])
def test_wide_columns_need_a_choice(source, flushes):
    with RocksDB(source) as rocks:
        rocks.put_entity(b"ann", {b"city": b"Bern", b"name": b'"A"'})
        rocks.put_entity(b"bob", {b"": b"main", b"age": b"7"})
        rocks.write("put", b"plain", b"")
        if flushes:
            rocks.flush()
    said = refusal(source)
    assert 'key "ann": a wide-column entity' in said and "(2 keys in all)" in said
    imported(source, "--wide-columns", "json")
    assert scan(source) == {b"ann": rb'{"city":"Bern","name":"\"A\""}',
                            b"bob": b'{"":"main","age":"7"}', b"plain": b""}
    imported(source, "--wide-columns", "default")
    assert scan(source) == {b"ann": b"", b"bob": b"main", b"plain": b""}
    with RocksDB(source) as rocks:
        rocks.put_entity(b"ann", {b"photo": b"\xff"})
    assert "--wide-columns base64" in refusal(source, "--wide-columns", "json")
    imported(source, "--wide-columns", "base64")
    assert scan(source)[b"ann"] == b'{"photo":"/w=="}'


def test_a_default_column_does_not_stand_for_its_entity(source):
    with RocksDB(source) as rocks:
        rocks.put_entity(b"bob", {b"": b"main", b"age": b"7"})
    assert "--wide-columns default" in refusal(source)
    imported(source, "--wide-columns", "default")
    assert scan(source) == {b"bob": b"main"}


def test_timestamps_are_dropped_only_on_request(source):
    with RocksDB(source, "comparator=leveldb.BytewiseComparator.u64ts") as rocks:
        for time in (1, 2):
            rocks.write("put_with_ts", b"k", struct.pack("<Q", time), b"%d" % time)
    assert "--drop-timestamps" in refusal(source)
    imported(source, "--drop-timestamps")
    assert scan(source) == {b"k": b"2"}


@pytest.mark.parametrize("options", ["", "recycle_log_file_num=2;wal_recovery_mode=kPointInTimeRecovery"])
@pytest.mark.parametrize("is_pending", [False, True])
def test_a_prepared_transaction_is_dropped_only_on_request(source, is_pending, options):
    large = b"v" * 100_000  # It spans blocks of the log.
    with TransactionDB(source, options) as rocks:
        rocks.check("transaction_rollback", rocks.prepare(b"undone", b"v"))
        pending = rocks.prepare(b"pending", large)
        rocks.check("transaction_commit", rocks.prepare(b"done", large))
        rocks.flush()
        if not is_pending:
            rocks.check("transaction_rollback", pending)
        copy = shutil.copytree(source, source.parent / "crashed")
    if is_pending:
        assert '"pending" is prepared but not committed (1 in all)' in refusal(copy)
    imported(copy, *["--drop-prepared"] * is_pending)
    assert scan(copy) == {b"done": large}


def test_a_torn_or_missing_log_needs_a_flag(source):
    with RocksDB(source) as rocks:
        rocks.write("put", b"a", b"v")
        rocks.write("put", b"b", b"v" * 100_000)
    log = max(source.glob("*.log"))
    for size in (100_000, 65_536, 100):
        os.truncate(log, size)
        assert f"{log.name} ends within a write" in refusal(source)
        imported(source, "--incomplete-log")
        assert scan(source) == {b"a": b"v"}
    log.unlink()
    assert "no write-ahead log" in refusal(source)
    imported(source, "--incomplete-log")


def test_warns_that_nothing_deletes_old_keys_any_more(source):
    with RocksDB(source, "compaction_style=kCompactionStyleFIFO"):
        pass
    warned(source, cause="FIFO compaction")
    edit_options(source, "compaction_filter=nullptr", "compaction_filter=Janitor")
    imported(source, warning='compaction filter "Janitor"')


def test_says_how_to_get_a_library_for_a_newer_format(source):
    with RocksDB(source, "block_based_table_factory={format_version=5}") as rocks:
        rocks.write("put", b"k", b"v")
        rocks.flush()
    table = max(source.glob("*.sst"))
    content = table.read_bytes()
    table.write_bytes(content[:-12] + struct.pack("<I", 99) + content[-8:])
    said = refusal(source)
    assert "is older than the release that wrote" in said and "LD_LIBRARY_PATH=" in said


def test_finds_logs_in_another_directory_and_prefers_those_of_a_copy(source):
    logs = source.parent / "logs"
    with RocksDB(source, f"wal_dir={logs}") as rocks:
        rocks.write("put", b"k", b"v")
    (source / "application.log").touch()
    assert f"{logs}, which may belong to another database" in refusal(source)
    (source / "LOCK").rename(source / "lock")  # As in a checkpoint.
    imported(source, "--wal-dir", source)
    assert scan(source) == {}
    imported(source, "--wal-dir", logs)
    assert scan(source) == {b"k": b"v"}
    (source / "lock").rename(source / "LOCK")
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


@pytest.mark.parametrize("options", [
    "best_efforts_recovery=true", "verify_sst_unique_id_in_manifest=false",
    "paranoid_checks=false;skip_stats_update_on_db_open=true"])
def test_inherits_no_option_that_hides_a_loss(source, options):
    with RocksDB(source, options) as rocks:
        for key in (b"a", b"b", b"c"):
            rocks.flush()
            rocks.write("put", key, b"v")
    imported(source)
    assert list(scan(source)) == [b"a", b"b", b"c"]
    first, second = sorted(source.glob("*.sst"))
    shutil.copy(first, second)
    assert "A file is damaged or missing" in refusal(source)
    second.unlink()
    assert second.stem in refusal(source)


def test_refuses_a_database_that_is_open(source):
    with RocksDB(source) as rocks:
        rocks.write("put", b"k", b"v")
        # Not through start_import: reading LOCK would release the lock of this process.
        done = try_run("import", "rocksdb", source, "--to", source.parent / "new")
    assert done.returncode == 1 and "stop it, or import a checkpoint" in done.stderr


def test_names_the_keys_that_firn_cannot_hold(source):
    with RocksDB(source, families=["other"]) as rocks:
        for family in (None, "other"):
            for key in (b"a", b"k" * 65_530, b"l" * 70_000, bytes.fromhex("fff1524ea73c9be4")):
                rocks.write("put", key, b"v", family=family)
    said = refusal(source)
    assert 'column family "default", key "llll' in said and "(3 keys in all)" in said
    assert "reserves for keyspaces; --skip-unfit" in said
    said = imported(source, "--skip-unfit", warning='left out column family "other", key "kkkk')
    assert said.startswith('column family "default": 2 keys\ncolumn family "other": 2 keys\n')


def test_warns_of_a_disk_without_room_and_leaves_nothing_on_it(source):
    if subprocess.run(["unshare", "--mount", "true"], check=False).returncode != 0:
        pytest.skip("mounting needs root")
    with RocksDB(source) as rocks:
        rocks.write("put", b"k", os.urandom(3_000_000))
    script = """mkdir disk && mount -t tmpfs -o size=1m none disk || exit
        "$0" import rocksdb rocks --to disk/new --library "$1" --strict; ls disk"""
    done = subprocess.run(["unshare", "--mount", "sh", "-c", script, PROGRAM, LIBRARY], text=True,
                          cwd=source.parent, capture_output=True, check=True)
    assert done.stdout == "" and "warning: the copy needs" in done.stderr and "--no-space-check" in done.stderr


def test_replaces_what_an_interrupted_import_left_but_no_finished_one(source):
    with RocksDB(source) as rocks:
        rocks.write("put", b"k", b"v")
    run("open", source.parent / "new.importing", "--create", given="put a b\n")
    imported(source)
    assert scan(source) == {b"k": b"v"}
    assert "database" in start_import(source).stderr
    assert "outside" in try_run("import", "rocksdb", source, "--to", source / "new").stderr


# Replaces one function of the library that it is linked with.
FAULTY_LIBRARY = """
#include <signal.h>
#include <unistd.h>
void rocksdb_iter_get_error(void* iterator, char** error) {
  static int scans;
  if (++scans == SCAN) FAULT;
}
"""


@pytest.mark.parametrize("scan_number, fault, cause", [
    (1, "signal(SIGSEGV, SIG_DFL), raise(SIGSEGV)", "was killed by signal 11"),  # During the check.
    (2, "_exit(0)", "exited with code 0")])  # During the copy.
def test_a_crash_of_the_library_is_an_error_that_leaves_nothing(source, scan_number, fault, cause, monkeypatch):
    monkeypatch.chdir(source.parent)  # The crash may dump core.
    with RocksDB(source) as rocks:
        for key in (b"a", b"b"):
            rocks.write("put", key, b"v" * 50_000)
    library = source.parent / "faulty.so"
    subprocess.run(["cc", "-shared", "-fPIC", f"-DSCAN={scan_number}", f"-DFAULT={fault}", "-o", library,
                    "-Wl,--no-as-needed", LIBRARY if "/" in LIBRARY else f"-l:{LIBRARY}", "-xc", "-"],
                   input=FAULTY_LIBRARY, text=True, check=True)
    said = refusal(source, "--library", library)
    assert f"{library} {cause}" in said and "--library" in said


def test_the_program_does_not_depend_on_rocksdb(source):
    assert b"librocksdb" not in subprocess.check_output(["ldd", pathlib.Path(PROGRAM)])
    with RocksDB(source):
        pass
    assert "apt install" in refusal(source, "--library", "librocksdb-missing.so")
    assert "RocksDB 7.8 or later" in refusal(source, "--library", "libleveldb.so")
