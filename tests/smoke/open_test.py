# SPDX-License-Identifier: Apache-2.0
"""`firn open`: commands from a pipe and from a terminal."""
import fcntl
import json
import os
import pty
import re
import subprocess
import tempfile
import unittest

from firn_process import PROGRAM, run

LINES = r"""put user:1 "Alice \"A.\" Brown"
put user:2 Bob\x00\xff
put "a key" é
get user:1
scan user:
scan "" 1
delete user:2
count user:
keyspaces
flush
levels
"""
EXPECTED = r"""Alice "A." Brown
user:1  Alice "A." Brown
user:2  Bob\x00\xff
a key  é
and more: say how many, scan PREFIX COUNT
1
"""


class Open(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = folder.name
        self.database = os.path.join(folder.name, "app")

    def test_runs_commands_from_a_pipe(self):
        done = run("open", self.database, "--create", input=LINES)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        self.assertTrue(done.stdout.startswith(EXPECTED), done.stdout)
        self.assertRegex(done.stdout, r"L0_\d+\.sst +\d.* +\d +a key +user:2")
        again = run("open", self.database, "--read-only", input="get 'x'\nget user:1\nput a b\n")
        self.assertEqual((again.returncode, again.stdout), (1, "Alice \"A.\" Brown\n"))
        self.assertEqual(len(again.stderr.splitlines()), 2, again.stderr)

    def test_a_pipe_gets_every_key_even_if_it_is_non_blocking(self):
        lines = "".join(f"put k{i:03} {'v' * 999}\n" for i in range(300)) + "scan\n"
        source, sink = os.pipe()
        os.set_blocking(sink, False)
        fcntl.fcntl(sink, fcntl.F_SETPIPE_SZ, 4096)
        with subprocess.Popen([PROGRAM, "open", self.database, "--create"], stdin=subprocess.PIPE,
                              stdout=sink) as shell, open(source, "rb") as output:
            os.close(sink)
            shell.stdin.write(lines.encode())
            shell.stdin.close()
            self.assertEqual((len(output.readlines()), shell.wait()), (300, 0))

    def test_text_is_not_changed_in_silence(self):
        done = run("open", self.database, "--create", input="\ufeffput a 1\r\nget a\r\n")
        self.assertEqual((done.stdout, done.stderr), ("1\n", ""))
        done = run("open", self.database, input='put a C:\\new\nput b {"c":1}\n')
        self.assertRegex(done.stderr, r"\\n is read as an escape.*\n.*quotes within a word")

    def test_reports_and_skips_invalid_commands(self):
        done = run("open", self.database, "--create",
                   input='get\nfly\nput "a b\nuse x\nhelp\nquit\nfly')
        self.assertEqual(done.returncode, 1)
        for text in ("usage: get KEY", "unknown command 'fly'; try 'help'", "unterminated quote",
                     "no such keyspace: x"):
            self.assertIn(text, done.stderr)
        self.assertEqual(len(done.stderr.splitlines()), 4, done.stderr)
        self.assertIn("scan [PREFIX [COUNT]]", done.stdout)
        self.assertEqual(run("open", self.database + "2", input="").returncode, 1)
        self.assertIn("exceeds the limit of 65536",
                      run("open", self.database, input=f"put {'k' * 70_000} v").stderr)

    def test_a_nodes_store_is_read_only(self):
        """Direct writes would bypass replication."""
        node = os.path.join(self.folder, "node")
        os.mkdir(node)
        store = os.path.join(node, "store-1")
        run("open", store, "--create", input="put a b")
        with open(os.path.join(node, "IDENTITY"), "w", encoding="ascii"):
            pass
        for words in (["open", store], ["open", node, "--create"], ["node", "--data", store]):
            refused = run(*words, input="put a c\n")
            self.assertEqual(refused.returncode, 1, refused)
            self.assertIn("belongs to a node", refused.stderr)
        self.assertEqual(run("open", store, "--read-only", input="get a").stdout, "b\n")

    def test_a_terminal_has_completion_and_history(self):
        for typed in (b"put key value\ncou\t\nquit\n", b"\x1b[A\x1b[A\nquit\n"):
            screen, terminal = pty.openpty()
            environment = {**os.environ, "HOME": self.folder, "TERM": "xterm"}
            with subprocess.Popen([PROGRAM, "open", self.database, "--create"], env=environment,
                                  stdin=terminal, stdout=terminal, stderr=terminal) as shell:
                os.close(terminal)
                os.write(screen, typed)
                shown = b""
                try:
                    while more := os.read(screen, 4096):
                        shown += more
                except OSError:  # Linux reports a closed terminal as EIO.
                    pass
                self.assertEqual(shell.wait(), 0, shown)
            os.close(screen)
            self.assertIn(b"\r\n1\r\n", shown)

    def test_levels_draws_tables_by_their_share_of_entries(self):
        lines = "".join(f"put k{i:03} v\n" for i in range(999)) + "flush\ncompact\nput z v\nflush\n"
        self.assertEqual(run("open", self.database, "--create", input=lines).returncode, 0)
        self.assertRegex(run("levels", self.database).stdout,
                         r"\n +0 +1 .* #{1,3}\.+  \.{39}#\n +\d +1 .* #{13,}\.*  #{40}\n")

    def test_levels_renders_a_local_database(self):
        lines = "put a 1\nflush\nput </script> x\nflush\n"
        self.assertEqual(run("open", self.database, "--create", input=lines).returncode, 0)
        drawn = run("levels", self.database).stdout
        self.assertRegex(drawn, r"(?m)^ +0 +2 +\d.* +#+\.*#+$")
        self.assertRegex(drawn, r"(?m)^ +0 +L0_\d+\.sst .* 1 +0 +1 to 1 +a to a$")
        page = os.path.join(self.folder, "levels.html")
        self.assertEqual(run("levels", self.database, "--html", page).returncode, 0)
        with open(page, encoding="utf-8") as file:
            text = file.read()
        self.assertIn('"from":"\\u003c/script>"', text)
        self.assertEqual((text.count("</script>"), text.count("/* steps */")), (1, 0))
        steps = json.loads(text.partition("const steps = ")[2].partition(";\n")[0])
        self.assertEqual([table["name"] for step in steps for table in step["added"]],
                         re.findall(r"L0_\d+\.sst", drawn))
        nothing = run("levels", self.folder)
        self.assertEqual((nothing.returncode, nothing.stdout), (1, ""))
        self.assertIn("no database", nothing.stderr)


if __name__ == "__main__":
    unittest.main()
