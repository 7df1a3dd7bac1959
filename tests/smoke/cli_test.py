# SPDX-License-Identifier: Apache-2.0
"""The command line: exit codes, output streams and the offline tools."""
import ctypes
import os
import shutil
import subprocess
import tempfile
import unittest

from firn_process import PROGRAM, Node, run


class CommandLine(unittest.TestCase):
    def test_usage_errors_exit_with_2_and_print_to_stderr(self):
        for arguments in ([], ["nonsense"], ["node", "--nonsense"], ["node", "extra"], ["inspect"],
                          ["inspect", "wal"], ["verify"], ["repair"], ["repair", "x"],
                          ["recover", "x"]):
            done = run(*arguments)
            self.assertEqual(done.returncode, 2, arguments)
            self.assertEqual(done.stdout, "", arguments)
            self.assertNotEqual(done.stderr, "", arguments)

    def test_every_command_rejects_an_unknown_option(self):
        with tempfile.TemporaryDirectory() as directory:
            for words in ("put k", "del", "scan", "cas k --if-absent", "get", "batch", "backup f",
                          "serve", "etcd serve", "etcd export f", "open d --create", "levels",
                          "cert dev", "demo", "node", "restore f", "archive list a",
                          "undo --prefix p", "version"):
                done = run(*words.split(), "--fiel=x", cwd=directory, input="")
                self.assertEqual(done.returncode, 2, words)
                self.assertIn("-fiel", done.stderr, words)
            done = run("cert", "dev", "--directory", "--help", cwd=directory)
            self.assertIn("--directory requires a value", done.stderr)
            run("cert", "dev", "--directory=", "--help", cwd=directory)
            self.assertEqual(os.listdir(directory), [])

    def test_lost_output_is_a_failure(self):
        for words in ("--help", "--version", "etcd serve --version", "config show"):
            with open("/dev/full", "wb") as full:
                done = subprocess.run([PROGRAM, *words.split()], stdout=full, check=False,
                                      stderr=subprocess.PIPE, text=True)
            self.assertEqual(done.returncode, 1, words)
            self.assertIn("cannot write to standard output", done.stderr)

    def test_unknown_command_suggests_a_similar_one(self):
        for other, meant in (("delete", "del"), ("set", "put"), ("stauts", "status")):
            self.assertIn(f"did you mean '{meant}'", run(other, "a").stderr)

    def test_every_command_has_help_with_an_example(self):
        for arguments in ([], ["node"], ["inspect"], ["inspect", "wal"], ["verify"], ["repair"],
                          ["recover"], ["cert"], ["cert", "dev"]):
            done = run(*arguments, "--help")
            self.assertEqual((done.returncode, done.stderr), (0, ""), arguments)
            if arguments:
                self.assertIn("firn " + arguments[0], done.stdout)
        self.assertIn("Exit codes", run("--help").stdout)

    def test_every_command_is_in_a_group(self):
        text = run("help").stdout
        self.assertEqual(text, run("--help").stdout)
        self.assertRegex(text, r"\nRead and write keys:\n  get ")
        self.assertNotIn("Ungrouped", text, "add the command to the table in commands/help.cc")

    def test_help_explains_a_command_and_never_runs_it(self):
        for words in ("get", "user add", "etcd serve", "help"):
            self.assertEqual(run("help", *words.split()).stdout,
                             run(*words.split(), "--help").stdout)
        self.assertIn("Usage: firn del", run("help", "del", "--", "key").stdout)
        self.assertIn("did you mean 'scan'", run("help", "ls").stderr)

    def test_help_does_not_reveal_the_token(self):
        done = run("get", "--help", env={**os.environ, "FIRN_CLIENT_TOKEN": "hunter2"})
        self.assertIn("FIRN_CLIENT_TOKEN", done.stdout)
        self.assertNotIn("hunter2", done.stdout)

    def test_version_is_one_line(self):
        for way in ("version", "--version"):
            done = run(way)
            self.assertRegex(done.stdout, r"^firn \d+\.\d+\.\d+\n$")
            self.assertEqual(done.returncode, 0)

    def test_failures_exit_with_1_and_suggest_a_fix(self):
        for arguments in (["verify", "/nonexistent/firn"], ["inspect", "table", "/dev/null"],
                          ["inspect", "wal", "/etc/hostname"], ["inspect", "manifest", "x"],
                          ["repair", "/nonexistent/firn", "--to", "/nonexistent/new"],
                          ["recover", "/nonexistent/firn", "--to", "/nonexistent/new", "--yes"],
                          ["node", "--data", "/nonexistent/parent/directory"]):
            done = run(*arguments, stdin=None)
            self.assertEqual(done.returncode, 1, arguments)
            self.assertEqual(done.stdout, "", arguments)
            self.assertEqual(len(done.stderr.splitlines()), 2, done.stderr)

    def test_bench_runs_the_adjacent_program_or_reports_it_missing(self):
        with tempfile.TemporaryDirectory() as directory:
            program = os.path.join(directory, "firn")
            shutil.copy(PROGRAM, program)
            done = run("bench", program=program)
            self.assertEqual(done.returncode, 1)
            self.assertIn("./dev build release", done.stderr)
            bench = os.path.join(directory, "firn-bench")
            with open(bench, "w", encoding="utf-8") as script:
                script.write('#!/bin/sh\necho "got $*"\n')
            os.chmod(bench, 0o755)
            done = run("bench", "--entries", "7", "--help", program=program)
            self.assertEqual((done.returncode, done.stdout), (0, "got --entries 7 --help\n"))


class Certificates(unittest.TestCase):
    def test_files_are_never_overwritten_and_keys_are_private(self):
        with tempfile.TemporaryDirectory() as parent:
            directory = os.path.join(parent, "certs")
            done = run("cert", "dev", "--directory", directory, "--nodes", "2", "--host", "db1")
            self.assertEqual((done.returncode, done.stderr), (0, ""))
            self.assertIn(f"--peer-tls-ca {directory}/ca.pem", done.stdout)
            stems = ("ca", "client", "node-1", "node-2")
            self.assertEqual(sorted(os.listdir(directory)),
                             sorted(stem + end for stem in stems for end in (".pem", ".key")))
            for stem in stems:
                mode = os.stat(os.path.join(directory, stem + ".key")).st_mode
                self.assertEqual(mode & 0o777, 0o600, stem)
            before = os.stat(os.path.join(directory, "ca.key")).st_mtime_ns
            done = run("cert", "dev", "--directory", directory, "--nodes", "2")
            self.assertEqual((done.returncode, done.stdout), (1, ""))
            self.assertIn("already has all certificates", done.stderr)
            done = run("cert", "dev", "--directory", directory, "--nodes", "3")
            self.assertEqual((done.returncode, done.stderr), (0, ""))
            self.assertIn("made node-3, ", done.stdout)
            self.assertEqual(os.stat(os.path.join(directory, "ca.key")).st_mtime_ns, before)
            self.assertEqual(len(os.listdir(directory)), 10)

    def test_rejects_invalid_arguments(self):
        for arguments in ([], ["dev", "--nodes", "0"], ["dev", "--nodes", "x"]):
            self.assertEqual(run("cert", *arguments).returncode, 2, arguments)
        with tempfile.TemporaryDirectory() as parent:
            done = run("cert", "dev", "--directory", parent, "--host", "a,b")
            self.assertEqual(done.returncode, 1)
            self.assertEqual(os.listdir(parent), [])


class ImportLevelDB(unittest.TestCase):
    # Fails the sync of a directory in which "db" is already a Firn database.
    FAILING_FSYNC = """
        #include <errno.h>
        #include <unistd.h>
        int fsync(int fd) {
          if (faccessat(fd, "db/SUPER", F_OK, 0) != 0) return 0;
          errno = EIO;
          return -1;
        }"""

    def test_success_requires_syncing_the_renames(self):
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
                           input=self.FAILING_FSYNC, text=True, check=True)
            done = run("import", "leveldb", database, env={
                **os.environ, "LD_PRELOAD": shim, "ASAN_OPTIONS": "verify_asan_link_order=0"})
            self.assertEqual((done.returncode, done.stdout), (1, ""))
            self.assertRegex(done.stderr, f"sync.*{os.path.basename(parent)}: ")


class Tools(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.parent = tempfile.TemporaryDirectory()
        cls.directory = os.path.join(cls.parent.name, "data")
        with Node(cls.directory) as node:
            node.init()
            for i in range(2000):
                node.ask(type="memtable_put", key=f"key{i:05}", value=f"value{i}")
            node.ask(type="sstable_flush")
            node.ask(type="memtable_put", key="later", value="in the log")
            assert node.finish() == 0, node.report()

    @classmethod
    def tearDownClass(cls):
        cls.parent.cleanup()

    def path(self, suffix):
        names = [name for name in os.listdir(self.directory) if name.endswith(suffix)]
        self.assertTrue(names, suffix)
        return os.path.join(self.directory, sorted(names)[-1])

    def damage(self, path, offset):
        """Returns a copy of the file, with the same name and one bit flipped."""
        with open(path, "rb") as file:
            content = bytearray(file.read())
        content[offset] ^= 0x40
        copy = os.path.join(tempfile.mkdtemp(dir=self.parent.name), os.path.basename(path))
        with open(copy, "wb") as file:
            file.write(content)
        return copy

    def test_verify_accepts_an_intact_database_without_changing_it(self):
        before = sorted(os.listdir(self.directory))
        done = run("verify", self.directory)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("ok, 1 tables", done.stdout)
        self.assertEqual(sorted(os.listdir(self.directory)), before)

    def test_inspect_table_shows_its_properties(self):
        done = run("inspect", "table", self.path(".sst"))
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertRegex(done.stdout, r"entries +2000\n")
        self.assertRegex(done.stdout, r"smallest key +key00000\n")

    def test_inspect_wal_shows_unflushed_writes(self):
        done = run("inspect", "wal", self.path(".wal"))
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("put later (10 bytes)", done.stdout)

    def test_inspect_manifest_shows_the_edits(self):
        done = run("inspect", "manifest", self.path("MANIFEST-000001"))
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("+ L0 L0_001.sst 2000 entries", done.stdout)

    def test_inspect_detects_corruption(self):
        for kind, suffix, offset in (("table", ".sst", 100), ("wal", ".wal", 4100),
                                     ("manifest", "MANIFEST-000001", -1)):
            done = run("inspect", kind, self.damage(self.path(suffix), offset))
            self.assertEqual(done.returncode, 1, (kind, done.stdout))
            self.assertIn("corruption: ", done.stderr)

    def read(self, directory):
        """Opens the database and reads three sample keys."""
        with Node(directory) as node:
            node.init()
            pairs = {key: node.ask(type="lsm_read", key=key).get("value")
                     for key in ("key00000", "key01999", "later")}
            assert node.finish() == 0, node.report()
        return pairs

    def contents(self, directory):
        files = {}
        for name in os.listdir(directory):
            with open(os.path.join(directory, name), "rb") as file:
                files[name] = file.read()
        return files

    def test_repair_copies_an_intact_database_completely(self):
        before = self.contents(self.directory)
        new = os.path.join(self.parent.name, "whole")
        done = run("repair", self.directory, "--to", new)
        self.assertEqual((done.returncode, done.stderr), (0, ""), done.stdout)
        self.assertIn("2001 entries in 2 tables, nothing is lost", done.stdout)
        self.assertEqual(self.contents(self.directory), before)
        self.assertEqual(run("verify", new).returncode, 0)
        self.assertEqual(self.read(new), {"key00000": "value0", "key01999": "value1999",
                                          "later": "in the log"})
        again = run("repair", self.directory, "--to", new)
        self.assertEqual((again.returncode, again.stdout), (1, ""))
        self.assertIn("already exists: ", again.stderr)

    def test_repair_salvages_readable_data_and_reports_losses(self):
        damaged = os.path.join(self.parent.name, "damaged")
        shutil.copytree(self.directory, damaged)
        shutil.copy(self.damage(self.path(".sst"), 100), damaged)
        os.remove(os.path.join(damaged, "SUPER"))
        self.assertIn("firn repair", run("verify", damaged).stderr)
        new = os.path.join(self.parent.name, "rest")
        done = run("repair", damaged, "--to", new)
        self.assertEqual((done.returncode, done.stderr), (3, ""), done.stdout)
        self.assertRegex(done.stdout, r'lost: L0_001.sst @0 to .* before "key')
        self.assertEqual(self.read(new), {"key00000": None, "key01999": "value1999",
                                          "later": "in the log"})

    def test_repair_rejects_an_open_database_a_nested_target_and_a_node(self):
        used = os.path.join(self.parent.name, "used")
        new = os.path.join(self.parent.name, "never")
        with Node(used) as node:
            node.init()
            done = run("repair", used, "--to", new)
            self.assertEqual(done.returncode, 1)
            self.assertIn("busy: ", done.stderr)
            assert node.finish() == 0, node.report()
        done = run("repair", used, "--to", os.path.join(used, "new"))
        self.assertEqual(done.returncode, 1)
        self.assertIn("repair never modifies", done.stderr)
        with open(os.path.join(used, "IDENTITY"), "w", encoding="utf-8") as file:
            file.write("FIRNNODE")
        done = run("repair", used, "--to", new)
        self.assertEqual(done.returncode, 1)
        self.assertIn("the other members repair it", done.stderr)
        self.assertFalse(os.path.exists(new))


if __name__ == "__main__":
    unittest.main()
