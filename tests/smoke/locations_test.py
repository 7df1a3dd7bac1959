# SPDX-License-Identifier: Apache-2.0
"""The library's URL works in every command that takes a location, and no command shows its secret.

The tests named `every` read the commands and flags from the program's help. They run in a private
network, because a command that ignored its URL would go to a default port."""
import json
import os
import pathlib
import pty
import subprocess
import sys

import pytest

from clone import ROOT
from namespaces import private_network
from node_url import expecting_put_with_tls
from program import COMMAND_SECONDS_MAX, PROGRAM, clean_environment, run, try_run
from servers import Firn
from waiting import until

sys.path.append(str(ROOT / "packaging"))

from command_line import read_program

SECRET = "correct-horse"
PATIENT = ("--timeout", "60")
NOWHERE = "firn://127.0.0.1:1?timeout=1ms"
WITH_PASSWORD = f"firn://ann:{SECRET}@127.0.0.1:1?timeout=1ms"
MISTYPED = (f"firn://127.0.0.1:1&token={SECRET}", f"firn:/ann:{SECRET}@127.0.0.1:1",
            f"frin://ann:{SECRET}@127.0.0.1:1", f"firn://ann:{SECRET}",
            f"firn://ann:{SECRET}, {SECRET}@127.0.0.1:1/x", f"127.0.0.1:1?token={SECRET}")
# What a command needs besides the arguments that its help calls required.
NEEDED = {"cas": "1 --if-absent", "del": "k", "put": "1", "keyspace drop": "--yes",
          "undo": "--revision 1", "role grant": "--key k", "role revoke": "--key k",
          "add-member": "--id 2", "watch": "--etcd", "du": "k", "snapshot end": "--older-than 1"}
VALUES = {"ID": "0123456789abcdef-65536-1", "TYPE": "read", "ACCESS": "read", "--peer": "127.0.0.1:1", "--client": "127.0.0.1:2",
          "--directory": "0123456789abcdef"}
INPUTS = {"batch": "put k v\n", "load": '{"key":"k","value":"v"}\n', "shell": "get k\n"}


def with_users(node):
    """Gives root the password SECRET, adds ann without any role, and returns ann's token."""
    flags = ("--endpoints", node.addresses["client"], *PATIENT)
    for name in ("root", "ann"):
        run("user", "add", name, *flags, given=SECRET)
    run("user", "grant", "root", "root", *flags)
    run("auth", "enable", *flags)
    return run("etcd", "token", "--user", "ann", *flags, given=SECRET).stdout.strip()


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture(name="node", scope="module")
def _node():
    with Firn(tick="10ms") as node:
        node.token = with_users(node)
        node.url = f"firn://root:{SECRET}@{node.addresses['client']}?timeout=60s"
        yield node


@pytest.fixture(name="verbs")
def _verbs():
    with private_network():
        yield [verb for verb in read_program([PROGRAM]).tree() if verb.words and not verb.verbs]


def words_for(verb, entry=None, value=None):
    """Returns a complete command, in which `entry` has this value."""
    required = verb.usage.split()
    last = verb.arguments.index(entry) if entry in verb.arguments else -1
    words = list(verb.words)
    for number, argument in enumerate(verb.arguments):
        is_given = entry is not None and argument.name == entry.name
        if entry is not None and not is_given and argument.about == entry.about:
            continue  # The option is another spelling of this argument.
        if number <= last or (not is_given and {argument.name, argument.name + "..."} & {*required}):
            words.append(value if is_given else VALUES.get(argument.name, "1"))
    for option in verb.options:
        if option == entry:
            words += [option.name, value]
        elif option.about.endswith("(required)"):
            words += [option.name, VALUES.get(option.name, "1")]
    return words + NEEDED.get(" ".join(verb.words), "").split()


def test_every_command_treats_a_url_like_the_flags_that_it_replaces(verbs):
    with Firn(tick="10ms") as node:
        address, token = node.addresses["client"], with_users(node)
        url = f"firn://{address}?token={token}&timeout=60s"
        for verb in verbs:
            name, names = " ".join(verb.words), [option.name for option in verb.options]
            if "--endpoints" not in names or name in ("etcd token", "etcd import"):
                continue  # Those two get no further without a password or a snapshot.

            def outcome(*flags, verb=verb, given=INPUTS.get(name, "text\n"), **environment):
                pathlib.Path("1").unlink(missing_ok=True)
                words = ["load", "-"] if verb.words == ["load"] else words_for(verb)
                done = try_run(*words, *flags, given=given, **environment)
                return done.returncode, done.stderr

            expected = outcome("--endpoints", address, "--token", token, *PATIENT)
            has_reached_node = "denied" in expected[1] or node.addresses["cluster"] in expected[1]
            assert expected[0] == 0 or has_reached_node or name == "undo", (name, expected)
            assert outcome(FIRN_ENDPOINTS=url) == expected, name
            for flag in {"--endpoints", "--node", "--data"} & {*names}:
                assert outcome(flag, url) == expected, (name, flag)


def test_every_command_on_files_refuses_a_url_and_names_what_works(verbs):
    run("put", "k", "v", "--create", "--data", "1")  # A source for `restore`.
    with Firn(tick="10ms") as node:
        for verb in verbs:
            if verb.words in (["config", "show"], ["archive", "rotate-key"]):
                continue  # One opens nothing, and the other asks for its keys first.
            flags = ["--yes"] if verb.words == ["recover"] else []
            for entry in verb.arguments + verb.options:
                if entry.name in ("FILE", "DIR", "URL", "--data") and "cluster's URL" not in entry.about:
                    words = words_for(verb, entry, WITH_PASSWORD) + flags
                    if verb.words == ["restore"] and entry.name == "FILE":
                        words.append("--check")
                    done = try_run(*words, FIRN_ENDPOINTS=f"firn://{node.addresses['client']}?timeout=60s")
                    assert done.returncode != 0 and "takes the URL as --endpoints" in done.stderr, done


def test_every_argument_hides_the_secret(verbs):
    shown = []

    def check(*words, **environment):
        done = try_run(*words, **{"FIRN_ENDPOINTS": NOWHERE, **environment})
        assert done.returncode >= 0, words
        if SECRET in done.stdout + done.stderr:
            shown.append((words, environment, done.stdout + done.stderr))

    shared = next(verb for verb in verbs if verb.words == ["status"]).options
    for verb in verbs:
        # One class reads the shared flags for all commands.
        options = [option for option in verb.options if option not in shared or verb.words == ["get"]]
        check(*verb.words, "--help", FIRN_ENDPOINTS=WITH_PASSWORD)
        check(*verb.words, *[WITH_PASSWORD] * 4)
        for entry in verb.arguments + [option for option in options if option.takes_value]:
            check(*words_for(verb, entry, WITH_PASSWORD))
            if entry.name in ("FILE", "DIR", "URL", "--directory") or (verb.words == ["get"] and entry.value == "TEXT"):
                for url in MISTYPED:
                    check(*words_for(verb, entry, url))
    assert not shown, "\n".join(map(str, shown))


@pytest.mark.parametrize("words", [("--data", WITH_PASSWORD), ("cluster", f"--data={WITH_PASSWORD}")])
def test_a_benchmark_refuses_a_url(words):
    done = try_run("bench", *words)
    assert done.returncode != 0 and "not a URL" in done.stderr and SECRET not in done.stderr


@pytest.mark.parametrize("url", [WITH_PASSWORD, *MISTYPED])
def test_commands_variables_and_configuration_files_hide_the_secret(url):
    pathlib.Path("firn.toml").write_text(f'join = "{url}"\n')
    pathlib.Path("etcd.yaml").write_text(f"advertise-client-urls: '{url}'\n")
    for done in (try_run(url), try_run("help", url), try_run("get", "k", FIRN_ENDPOINTS=url),
                 try_run("config", "show", "--config", "firn.toml"), try_run("config", "show", FIRN_DATA=url),
                 try_run("etcd", "serve", "--dry-run", "--config-file", "etcd.yaml"),
                 try_run("etcd", "serve", "--dry-run", ETCD_INITIAL_CLUSTER=f"default={url}"),
                 try_run("shell", NOWHERE, given=f"'{url}'\nuse '{url}'\n")):
        assert done.stdout + done.stderr and SECRET not in done.stdout + done.stderr, done


def test_a_password_logs_in_to_both_apis(node):
    assert run("put", "dsn", node.url, "--create", "--data", node.url).stdout.startswith("revision")
    for command in ("open", "shell"):
        assert run(command, node.url, given="get dsn\n").stdout == node.url + "\n"  # Data stays as it is.
    assert "read-only" in run("open", node.url, "--read-only", given="del dsn\n", exit_code=1).stderr
    assert json.loads(run("levels", node.url, "--json").stdout)["levels"]
    run("put", "--etcd", "e", "1", FIRN_ENDPOINTS=node.url)
    assert run("count", "--etcd", FIRN_ENDPOINTS=node.url).stdout == "1\n"
    assert "e" in run("watch", "--etcd", "--from-revision", 1, "--limit", 1, FIRN_ENDPOINTS=node.url).stdout
    run("etcd", "export", "snapshot", "--only-etcd", "--endpoints", node.url)
    token = run("etcd", "token", "--endpoints", node.url).stdout.strip()
    run("get", "dsn", "--endpoints", node.addresses["client"], "--token", token)


def test_a_flag_overrides_the_url_and_the_url_overrides_a_variable(node):
    address = node.addresses["client"]
    run("put", "k", "v", "--endpoints", node.url, FIRN_CLIENT_TOKEN=node.token)
    assert "denied" in run("get", "k", "--endpoints", node.url, "--token", node.token, exit_code=4).stderr
    run("get", "k", "--endpoints", node.url.replace("60s", "1ms"), *PATIENT)
    run("get", "k", "--node", address, FIRN_ENDPOINTS=node.url.replace(address, "127.0.0.1:1"))
    # Another cluster's address must not get the password.
    run("get", "k", "--endpoints", address, FIRN_ENDPOINTS=node.url, exit_code=4)
    assert "either" in run("get", "k", "--data", node.url, "--endpoints", address, exit_code=2).stderr


def test_a_command_logs_in_again_when_its_token_is_revoked(node):
    run("user", "add", "bob", "--endpoints", node.url, given=SECRET)
    run("user", "grant", "bob", "root", "--endpoints", node.url)
    with subprocess.Popen([PROGRAM, "shell", node.url.replace("root", "bob")], text=True, env=clean_environment(),
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as shell:
        print("put again 1\nget again", file=shell.stdin, flush=True)
        assert shell.stdout.readline() == "1\n"
        run("user", "passwd", "bob", "--endpoints", node.url, given=SECRET)
        assert shell.communicate("get again\n", COMMAND_SECONDS_MAX)[0] == "1\n"


def test_tls_and_unix_sockets(tmp_path, directory):
    with expecting_put_with_tls(tmp_path) as url:
        run("put", "user:1", "Alice", "--endpoints", url, *PATIENT, FIRN_CLIENT_TLS_CA="missing.pem")
    with Firn(tick="10ms", listen=f"unix://{directory}/s"):
        run("put", "k", "v", "--data", f"firn+unix://{directory}/s", *PATIENT)


def test_the_history_leaves_out_a_line_with_a_secret(node, tmp_path):
    ours, theirs = pty.openpty()
    history = tmp_path / ".firn_history"
    with open(ours, "wb", buffering=0) as keys, open(theirs, "rb") as terminal, subprocess.Popen(
            [PROGRAM, "open", node.url], stdin=terminal, stdout=terminal, stderr=terminal,
            env=clean_environment(HOME=str(tmp_path))) as shell:
        try:
            shown = b""
            for number, line in enumerate((f"put dsn {node.url}", "count"), 1):
                while shown.count(b"firn> ") < number:
                    shown += os.read(ours, 4096)
                keys.write(line.encode() + b"\n")
            until(lambda: history.exists() and "count" in history.read_text(), "the history")
        finally:
            shell.kill()
    assert SECRET not in history.read_text()


def test_serve_names_the_way_to_copy_an_embedded_database(node):
    run("put", "embedded", "1", "--create", "--data", "db")
    said = run("serve", "--data", "db", "--listen", "127.0.0.1:0", exit_code=1).stderr
    assert "'firn dump --data db | firn load - --endpoints ADDRESS'" in said
    run("load", "-", "--endpoints", node.url, given=run("dump", "--data", "db").stdout)
    assert run("get", "embedded", "--endpoints", node.url).stdout == "1"
