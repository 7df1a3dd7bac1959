# SPDX-License-Identifier: Apache-2.0
"""Ordinary slips at the command line: each works, or gets a hint that is safe to follow."""
import json
import os
import pathlib
import pty
import re
import select
import shlex
import signal
import subprocess

import pytest

from program import COMMAND_SECONDS_MAX, PROGRAM, clean_environment, run, try_run
from servers import Firn
from waiting import until

DATA = ("--data", "db")


@pytest.fixture(autouse=True)
def _in_folder_with_database(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    run("put", "user:1", "Ann", "--create", *DATA)


def test_a_failed_producer_erases_nothing():
    pathlib.Path("empty").touch()
    for source, name in (((), "standard input"), (("--file", "empty"), "empty")):
        assert re.search(f"{name} is empty.*''", run("put", "user:1", *source, *DATA, exit_code=2).stderr)
    assert run("get", "user:1", *DATA).stdout == "Ann"
    assert run("put", "k", *DATA, given="\n").stderr == run("put", "k", "", *DATA).stderr == ""
    assert run("get", "k", *DATA).stdout == ""
    for shell in ("shell", "open"):
        assert "standard input was empty" in run(shell, *DATA).stderr
        assert run(shell, *DATA, given="\n").stderr == ""
    for words in (("batch", *DATA), ("load", "-", *DATA), ("restore", "-", "--data", "new")):
        assert try_run(*words).returncode != 0


@pytest.mark.parametrize("command", ["shell", "open", "batch"])
@pytest.mark.parametrize("cut", ["del user:1", "put user:1 tru"])
def test_a_line_that_its_producer_has_cut_changes_nothing(command, cut):
    run("put", "user:1", "Ann", *DATA)
    refused = try_run(command, *DATA, given=cut)
    assert refused.returncode != 0 and "may be truncated" in refused.stderr
    assert run("get", "user:1", *DATA).stdout == "Ann"


def test_flags_may_precede_the_command():
    run("--data", "db", "--keyspace", "get", "--create", "put", "scan", "-5")
    assert run("--data=db", "--keyspace", "get", "--raw", "get", "scan").stdout == "-5"
    for words in ("--data db keyspace list", "keyspace --data db list"):
        assert run(*words.split()).stdout == "get\n"
    assert "did you mean --json" in run("--jsn", "get", "k", exit_code=2).stderr
    run("--dry-run", "etcd", "serve", exit_code=2)


def test_a_surplus_word_is_named_without_what_follows_it():
    for words, said in (("verify db --fiel secret", "unknown option --fiel\n"),
                        ("dump --data db --prefx u", "unknown option --prefx (did you mean --prefix?)\n"),
                        ("verify db more words", "unexpected argument: more\n")):
        assert run(*words.split(), exit_code=2).stderr.startswith(said)


def test_no_flag_is_corrected_to_its_opposite():
    for words in ("undo --prefix a --no-overwrite", "dump --expiry", "load x --expiry 1h", "dump --no-force"):
        assert "did you mean" not in run(*words.split(), exit_code=2).stderr


def test_a_flag_of_another_command_never_leads_to_a_write():
    commands = ("get", "put", "del", "cas", "scan", "count", "watch")
    helps = "".join(run(command, "--help").stdout for command in commands)
    flags = set(re.findall(r"(?m)^  (--[a-z-]+)", helps))
    for command in ("get", "del"):
        for flag in flags - set(re.findall("--[a-z-]+", run(command, "--help").stdout)):
            said = run(command, flag, *DATA, exit_code=2).stderr
            assert set(re.findall(r"'firn (\w+)'", said)) <= {"get", "scan", "watch"}, said
    for slip in ("get --prefix user:", "del --prefix user: --dry-run"):
        meant = re.search(r"'firn (\w+)'", run(*slip.split(), *DATA, exit_code=2).stderr)[1]
        assert run(meant, "--prefix", "user:", *DATA).stdout == "user:1\tAnn\n"
    assert "'firn cas'" in run("put", "k", "v", "--if-absent", exit_code=2).stderr


def test_restore_and_undo_take_both_flags_for_a_time():
    for command in ("restore missing --data new", "undo --prefix user: --data db --archive missing"):
        at, to = (try_run(*command.split(), flag, "1s ago") for flag in ("--at", "--to"))
        assert (at.returncode, at.stderr) == (to.returncode, to.stderr)
        assert "unknown option" not in at.stderr


def test_a_missing_parent_directory_is_named():
    put = ("put", "k", "v", "--data", "missing/db")
    assert "create the parent directory missing, and add --create" in try_run(*put).stderr
    assert try_run(*put, "--create").stderr.endswith("; create the parent directory missing\n")
    os.mkdir("missing")
    assert "--create creates it" in try_run(*put).stderr
    run(*put, "--create")


def test_flags_settings_and_files_share_one_grammar_for_sizes():
    for size, shown in (("1G", "1000000000"), ("1GB", "1000000000"), ("512Mi", "512MiB"),
                        ("1.5GiB", "1536MiB")):
        pathlib.Path("firn.toml").write_text(f'memory = "{size}"\n')
        for done in (run("config", "show", "--memory", size), run("config", "show", FIRN_MEMORY=size),
                     run("config", "show", "--config", "firn.toml")):
            assert re.search(rf"(?m)^memory\W+{shown}\b", done.stdout)
        run("load", "-", "--memory", size, *DATA, given="[]")


@pytest.mark.parametrize("value", [b"a", b"a\n", b"a\r\n\n", rb'{"city":"K\u00f6ln"}', bytes(range(256)),
                                   "a".encode("utf-8-sig"), "a".encode("utf-16")])
def test_put_stores_what_get_writes_into_a_pipe_or_file(value):
    run("put", "--hex", "61", value.hex(), *DATA)
    script = ('"$0" get a --data db > saved; "$0" put b --file saved --data db;'
              '"$0" get a --data db | "$0" put c --data db')
    subprocess.run(["sh", "-ec", script, PROGRAM], env=clean_environment(), check=True)
    assert pathlib.Path("saved").read_bytes() == value
    for key in ("62", "63"):
        assert run("get", "--hex", key, *DATA).stdout == value.hex() + "\n"


@pytest.mark.parametrize("notation, key", [("--escaped", r"\xff"), ("--hex", "ff"), ("--base64", "/w==")])
def test_the_notation_of_a_binary_key_changes_no_piped_value(notation, key):
    value = r'{"say":"\"hi\""}'
    run("put", notation, key, *DATA, given=value)
    printed = run("get", notation, key, *DATA).stdout
    assert "pass --raw" in run("put", notation, key, *DATA, given=printed, exit_code=2).stderr
    assert run("get", notation, key, "--raw", *DATA).stdout == value
    run("put", notation, key, "--raw", *DATA, given=printed)
    assert run("get", notation, key, "--raw", *DATA).stdout == printed


def test_a_terminal_gets_one_escaped_line():
    run("put", "k", "a\\b\x1b[2J\n", *DATA)
    screen, terminal = pty.openpty()
    with open(screen, "rb", buffering=0) as shown, open(terminal, "wb", buffering=0) as output:
        subprocess.run([PROGRAM, "get", "k", *DATA], stdout=output, env=clean_environment(), check=True)
        assert shown.readline() == rb"a\\b\x1b[2J\x0a" + b"\r\n"


def test_a_batch_applies_all_lines_or_none():
    lines = "".join(f"put row:{number} x\n" for number in range(10_001))
    for last, flags in (("ptu a b", ()), ("ptu a b", ("--at-once", 2)), (r"put a C:\temp", ()),
                        (f"put {'k' * 70_000} x", ())):
        run("batch", *flags, *DATA, given=f"{lines}{last}\n", exit_code=2)
        assert run("count", *DATA).stdout == "1\n"
    run("batch", "--data", "new", "--create", given="ptu a b", exit_code=2)
    assert not os.path.exists("new")
    assert run("batch", *DATA, given=lines).stdout.startswith("10001 operations, ")
    assert run("batch", "--at-once", 5000, *DATA, given=lines).stdout.startswith("10001 operations in 3 batches")


def test_only_an_explicit_empty_value_is_stored():
    run("put", "k", "v", *DATA)
    for line in ("put k\n", "put k \r\n", "put\tk\t\n"):
        assert "--allow-empty" in run("batch", *DATA, given=line, exit_code=2).stderr
    run("shell", *DATA, given="put k \nput k  --ttl 1h\n", exit_code=1)
    assert run("get", "k", *DATA).stdout == "v"
    run("shell", *DATA, given="put k ''\n")
    run("batch", "--no-expiry", "--data", "copy", "--create", given=run("scan", *DATA).stdout)
    assert run("get", "k", "--data", "copy").stdout == ""


def test_a_parameter_of_a_url_creates_no_directory():
    for path in ("db?mirror=1s", "new?token=secret", "db?ca=certs/ca.pem"):
        for words in ("put k v --create --data", "get k --data", "open --create", "load - --data", "node --data",
                      "serve --data", "archive list"):
            refused = try_run(*words.split(), path, given='{"key":"k","value":"v"}\n')
            assert refused.returncode != 0 and "a path takes no parameters" in refused.stderr, words
            assert "secret" not in refused.stderr
    assert os.listdir() == ["db"]
    os.rename("db", "db?mirror=1s")
    assert run("get", "user:1", "--data", "db?mirror=1s").stdout == "Ann"
    os.mkdir("a?b=c")
    for path in ("a?b=c/db", "why?"):
        run("put", "k", "v", "--create", "--data", path)


def test_node_replaces_no_bytes():
    run("put", "--escaped", "binary", r"a\xff", *DATA)
    run("put", "--escaped", r"x\xff", "text", *DATA)
    bodies = [{"type": "init", "node_id": "n", "node_ids": ["n"]}, {"type": "memtable_get", "key": "binary"},
              {"type": "lsm_read", "key": "binary"}, {"type": "memtable_scan", "end": "c"},
              {"type": "memtable_scan", "start": "x"}, {"type": "memtable_get", "key": "user:1"}]
    lines = "".join(json.dumps({"src": "c", "body": {**body, "msg_id": 1}}) + "\n" for body in bodies)
    replies = [json.loads(line)["body"] for line in run("node", *DATA, given=lines).stdout.splitlines()]
    assert [reply["msg_id"] for reply in replies] == list(range(len(bodies)))
    for reply in replies[1:-1]:
        assert reply["code"] == 10 and "not UTF-8" in reply["text"]
    assert replies[-1]["value"] == "Ann"


def test_node_reports_a_damaged_log_entry_that_is_no_text():
    def ask(body):
        bodies = [{"type": "init", "node_id": "n", "node_ids": ["n"]}, body]
        lines = "".join(json.dumps({"src": "c", "body": {**each, "msg_id": 1}}) + "\n" for each in bodies)
        return json.loads(run("node", *DATA, given=lines).stdout.splitlines()[-1])["body"]

    for payload in ("first", "second"):
        ask({"type": "wal_append", "payload": payload})
    for log in pathlib.Path("db").rglob("plain-*.log"):
        log.write_bytes(log.read_bytes().replace(b"first", b"f\xffrst"))
    reply = ask({"type": "wal_read", "offset": 0})
    assert (reply["payload"], reply["checksum_valid"]) == (None, False)


def test_the_copy_that_serve_advises_keeps_keyspaces_and_their_options():
    declared = '{"keyspace":"a"}\n{"keyspace":"b","compression":"zstd","expire_after_ms":60000}\n'
    run("load", "-", *DATA, given=declared)
    assert run("keyspace", "list", "--json", *DATA).stdout == declared
    said = run("serve", *DATA, exit_code=1).stderr
    dump, load = re.search(r"'firn (dump .*) \| firn (.*) --endpoints ADDRESS'", said).groups()
    with Firn(tick="10ms") as node:
        cluster = ("--endpoints", node.addresses["client"], "--timeout", "60")
        run(*shlex.split(load), *cluster, given=run(*shlex.split(dump)).stdout)
        assert run("dump", *cluster).stdout == run("dump", *DATA).stdout
        assert run("keyspace", "list", "--json", *cluster).stdout == declared
        assert run("keyspace", "list", *cluster).stdout == "a\nb\n"


@pytest.mark.parametrize("output", ["terminal", "file"])
def test_ctrl_c_discards_the_line_and_keeps_the_shell(output, tmp_path):
    screen, terminal = pty.openpty()
    # A session leader that opens a terminal is controlled by it, so Ctrl-C sends a signal.
    redirect = "" if output == "terminal" else ">output"
    script = f'exec "$0" shell --data db <>{os.ttyname(terminal)} >&0 2>&0 {redirect}'
    with open(screen, "r+b", buffering=0) as keys, open(terminal, "rb"), subprocess.Popen(
            ["sh", "-c", script, PROGRAM], start_new_session=True,
            env=clean_environment(HOME=str(tmp_path), TERM="xterm"),
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)) as shell:
        def press(typed, awaited):
            keys.write(typed)
            shown = b""
            while awaited not in shown:
                assert select.select([keys], [], [], COMMAND_SECONDS_MAX)[0], shown
                shown += keys.read(4096)

        def waits_for_a_key():
            status = pathlib.Path(f"/proc/{shell.pid}/status").read_text()
            caught = int(re.search(r"SigCgt:\s*(\w+)", status)[1], 16)
            return re.search(r"State:\s*S", status) and caught >> (signal.SIGINT - 1) & 1

        try:
            press(b"get missing\n", b"no such key")
            for half in (b"del user:1", b""):
                until(waits_for_a_key, "the prompt")
                press(half, half)
                until(waits_for_a_key, "the rest of the line")
                press(b"\x03", b"^C\r\nfirn> " if output == "terminal" else b"^C")
            keys.write(b"put user:2 Bob\nexit\n")
            assert shell.wait(COMMAND_SECONDS_MAX) == 1  # For the missing key.
        finally:
            shell.kill()
    assert run("scan", *DATA).stdout == "user:1\tAnn\nuser:2\tBob\n"
