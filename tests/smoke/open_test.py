# SPDX-License-Identifier: Apache-2.0
"""`firn open`: commands from a pipe and from a terminal."""
import fcntl
import json
import os
import pty
import re
import subprocess

import pytest

from firn_process import write_level0
from program import PROGRAM, run, try_run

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


@pytest.fixture(name="database")
def _database(directory):
    return os.path.join(directory, "app")


def test_runs_commands_from_a_pipe(database):
    done = try_run("open", database, "--create", given=LINES)
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.startswith(EXPECTED), done.stdout
    # An idle compaction may drop the tombstone before `levels` runs.
    assert (re.search(r"L0_\d+\.sst +\d.* +\d +a key +user:2", done.stdout)
            or re.search(r"L1_\d+\.sst +\d.* +2 +a key +user:1", done.stdout)), done.stdout
    again = try_run("open", database, "--read-only", given="get 'x'\nget user:1\nput a b\n")
    assert (again.returncode, again.stdout) == (1, "Alice \"A.\" Brown\n")
    assert len(again.stderr.splitlines()) == 2, again.stderr


def test_a_pipe_gets_every_key_even_if_it_is_non_blocking(database):
    lines = "".join(f"put k{i:03} {'v' * 999}\n" for i in range(300)) + "scan\n"
    source, sink = os.pipe()
    os.set_blocking(sink, False)
    fcntl.fcntl(sink, fcntl.F_SETPIPE_SZ, 4096)
    with subprocess.Popen([PROGRAM, "open", database, "--create"], stdin=subprocess.PIPE,
                          stdout=sink) as shell, open(source, "rb") as output:
        os.close(sink)
        shell.stdin.write(lines.encode())
        shell.stdin.close()
        assert (len(output.readlines()), shell.wait()) == (300, 0)


def test_an_escape_that_may_be_text_is_refused_unless_it_is_confirmed(database):
    for word in (r"C:\new", r"'C:\new'", r'"C:\new"'):
        done = run("open", database, "--create", given=f"put a {word}\nscan\n", exit_code=1)
        assert done.stdout == "" and r"write \\ for a backslash, or \x0a" in done.stderr
    assert run("shell", database, "--escaped", given="put a x\\ny\nget a\n").stdout == "x\\x0ay\n"


def stored_by(database, line):
    """Returns the entries that a line leaves in an empty database, and its warnings."""
    done = run("open", database, "--create", "--json", given=f'del --prefix "" --yes\n{line}\nscan\n')
    rows = [json.loads(row) for row in done.stdout.splitlines()]
    return {row["key"]: row["value"] for row in rows if "key" in row}, done.stderr


def test_json_is_stored_as_typed(database):
    for text in ('{"a":"b c"}', '{"a":"b"}', '{ "a" : [1, {"b": null}] }', '["a"]', '[" a "]', "[1, 2]",
                 r'{"path":"C:\\new","say":"\"}\" \u00e9\n"}', """{"n":"the dogs' bone's"}"""):
        assert stored_by(database, f"put u {text}") == ({"u": text}, "")
        assert stored_by(database, f"""put "a b" '{text}'""") == ({"a b": text}, "")
        assert stored_by(database, f"""put 'a b' "{text}" """) == ({"a b": text}, "")
    cut = try_run("open", database, given='put u {"a":"b"\nget u\n')
    assert "JSON does not end" in cut.stderr and cut.stdout == ""


def test_a_printed_value_can_be_pasted_into_a_put(database):
    for value in (r'{"city":"K\u00f6ln","say":"\"hi\""}', '{"a":"b\xa0c"}', '{\n "a": "\\n"\n}', r"C:\new", "[a\\]"):
        run("put", "k", value, "--data", database, "--create")
        printed = run("open", database, given="get k\n").stdout.removesuffix("\n")
        assert run("open", database, given="scan k\n").stdout == f"k  {printed}\n"
        assert stored_by(database, f"put k '{printed}'") == ({"k": value}, "")


@pytest.mark.parametrize("quotes", ["'\"", "\"'"])
def test_both_kinds_of_quotes_mean_the_same(database, quotes):
    def spelled(text):
        """Q is the quote under test, and O the other one."""
        return text.replace("Q", quotes[0]).replace("O", quotes[1])

    for line, key, value in (("QaQ QxQ", "a", "x"), ("Qa bQ QQ", "a b", ""), ("aQb c=QdQe", "aQb", "c=QdQe"),
                             ("k QOc dOQ", "k", "Oc dO"), (r"\Qk Qa\Q b\\\x31Q", "Qk", "aQ b\\1"),
                             (r"k Q{\Qa\Q: 1}Q", "k", "{QaQ: 1}"), (r"k {\Qa\Q:\x31}", "k", "{QaQ:1}")):
        assert stored_by(database, spelled(f"put {line}")) == ({spelled(key): spelled(value)}, "")
    for line in ("put k Qa", "put k QaQb", "put k QaO"):
        assert "unterminated quote" in run("open", database, given=spelled(line), exit_code=1).stderr


def test_reports_and_skips_invalid_commands(database):
    done = try_run("open", database, "--create", given='get\nfly\nput "a b\nuse x\nhelp\nquit\nfly')
    assert done.returncode == 1
    for text in ("usage: get KEY", "unknown command 'fly'; try 'help'", "unterminated quote",
                 "no such keyspace: x"):
        assert text in done.stderr
    assert len(done.stderr.splitlines()) == 4, done.stderr
    assert "scan [PREFIX [COUNT]]" in done.stdout
    assert try_run("open", database + "2").returncode == 1
    assert ("exceeds the limit of 65536"
            in try_run("open", database, given=f"put {'k' * 70_000} v\n").stderr)


def test_a_nodes_store_is_refused(directory):
    """Direct writes would bypass replication, and reads would miss the Raft log."""
    node = os.path.join(directory, "node")
    os.mkdir(node)
    store = os.path.join(node, "store-1")
    try_run("open", store, "--create", given="put a b\n")
    with open(os.path.join(node, "IDENTITY"), "w", encoding="ascii"):
        pass
    for words in (["open", store], ["open", node, "--create"], ["node", "--data", store], ["open", store, "--read-only"]):
        refused = try_run(*words, given="put a c\n")
        assert refused.returncode == 1, refused
        assert "belongs to a node" in refused.stderr


def test_a_terminal_has_completion_and_history(database, directory):
    for typed in (b"put key value\ncou\t\nquit\n", b"\x1b[A\x1b[A\nquit\n"):
        screen, terminal = pty.openpty()
        environment = {**os.environ, "HOME": directory, "TERM": "xterm"}
        with subprocess.Popen([PROGRAM, "open", database, "--create"], env=environment,
                              stdin=terminal, stdout=terminal, stderr=terminal) as shell:
            os.close(terminal)
            os.write(screen, typed)
            shown = b""
            try:
                while more := os.read(screen, 4096):
                    shown += more
            except OSError:  # Linux reports a closed terminal as EIO.
                pass
            assert shell.wait() == 0, shown
        os.close(screen)
        assert b"\r\n1\r\n" in shown


def test_levels_draws_tables_by_their_share_of_entries(database):
    lines = "".join(f"put k{i:03} v\n" for i in range(999)) + "flush\ncompact\n"
    run("open", database, "--create", given=lines)
    write_level0(database, {"z": "v"})
    assert re.search(r"\n +0 +1 .* #{1,3}\.+  \.{39}#\n +\d +1 .* #{13,}\.*  #{40}\n",
                     try_run("levels", database).stdout)


def test_levels_renders_a_local_database(database, directory):
    write_level0(database, {"a": "1"}, {"</script>": "x"})
    drawn = try_run("levels", database).stdout
    assert re.search(r"(?m)^ +0 +2 +\d.* +#+\.*#+$", drawn)
    assert re.search(r"(?m)^ +0 +L0_\d+\.sst .* 1 +0 +1 to 1 +a to a$", drawn)
    page = os.path.join(directory, "levels.html")
    run("levels", database, "--html", page)
    with open(page, encoding="utf-8") as file:
        text = file.read()
    assert '"from":"\\u003c/script>"' in text
    assert (text.count("</script>"), text.count("/* steps */")) == (1, 0)
    steps = json.loads(text.partition("const steps = ")[2].partition(";\n")[0])
    assert ([table["name"] for step in steps for table in step["added"]]
            == re.findall(r"L0_\d+\.sst", drawn))
    nothing = try_run("levels", directory)
    assert (nothing.returncode, nothing.stdout) == (1, "")
    assert "no database" in nothing.stderr
