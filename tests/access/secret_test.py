# SPDX-License-Identifier: Apache-2.0
"""Tests that passwords, tokens and files cannot be read, guessed or found in a log."""
import concurrent.futures
import os
import pathlib
import stat

import pytest

from callers import Caller
from guarded import AUTH, KV, OWN_CLUSTER, OWN_KV, OWN_STORAGE, PASSWORD
from program import run

OTHERS = stat.S_IRWXG | stat.S_IRWXO
NOBODY = Caller()


def log_in(guarded, name, password, source="127.0.0.1"):
    """Logs in over JSON from a local address."""
    return Caller(source=source).json(guarded.etcd, AUTH + "Authenticate",
                                      {"name": name, "password": password})


def firn(guarded, *words):
    run(*words, FIRN_CLIENT_TOKEN=guarded.tokens["root"])


@pytest.fixture(name="usual_umask")
def _usual_umask():
    """Sets a umask that leaves files world-readable."""
    before = os.umask(0o022)
    yield
    os.umask(before)


@pytest.mark.usefixtures("usual_umask")
def test_only_the_owner_can_read_data_backups_and_exports(start_guarded, tmp_path):
    guarded = start_guarded()
    guarded.must(OWN_STORAGE + "FlushMemTable")
    firn(guarded, "backup", tmp_path / "backup", "--endpoints", guarded.own)
    firn(guarded, "etcd", "export", tmp_path / "export", "--endpoint", guarded.etcd,
         "--only-etcd", "--user", f"root:{PASSWORD}")
    firn(guarded, "restore", tmp_path / "backup", "--data", tmp_path / "restored")
    made = [tmp_path / "backup", tmp_path / "export"]
    for folder in (guarded.nodes[0].directory / "data", tmp_path / "restored"):
        made += [folder, *folder.rglob("*")]
    assert len(made) > 10
    assert not [f"{stat.filemode(path.stat().st_mode)} {path}" for path in made
                if path.stat().st_mode & OTHERS]


def test_restored_backup_cannot_issue_tokens_for_the_original_cluster(
        start_guarded, start_node, tmp_path):
    guarded = start_guarded()
    firn(guarded, "backup", tmp_path / "backup", "--endpoints", guarded.own)
    firn(guarded, "restore", tmp_path / "backup", "--data", tmp_path / "restored")
    copy = start_node(data=tmp_path / "restored")
    answer = NOBODY.call(copy.address, AUTH + "Authenticate",
                         {"name": "root", "password": PASSWORD})
    assert answer.is_ok, answer
    token = answer.messages[0].token
    assert Caller(token).call(copy.address, AUTH + "UserList").is_ok
    assert Caller(token).call(guarded.etcd, AUTH + "UserList").is_refusal


def test_passwords_are_not_truncated(start_guarded):
    guarded = start_guarded()
    for name, password, part in (("nul", "ab\0cd", "ab"), ("long", "x" * 72 + "A", "x" * 72)):
        guarded.root.call(guarded.etcd, AUTH + "UserAdd", {"name": name, "password": password})
        assert not log_in(guarded, name, part).is_ok, name


def cpu_ticks(guarded):
    """Returns the server's CPU time so far."""
    told = pathlib.Path(f"/proc/{guarded.nodes[0].pid}/stat").read_text()
    return sum(map(int, told.rsplit(")", 1)[1].split()[11:13]))


def test_a_wrong_name_costs_as_much_as_a_wrong_password(start_guarded):
    """Response times must not reveal which users exist."""
    guarded = start_guarded()

    def cost(name, source):
        before = cpu_ticks(guarded)
        for _ in range(3):
            assert not log_in(guarded, name, "guess", source).is_ok
        return cpu_ticks(guarded) - before

    assert 2 * cost("nobody", "127.0.0.2") > cost("root", "127.0.0.3")


def test_concurrent_password_guesses_do_not_block_other_clients(start_guarded):
    guarded = start_guarded()
    with concurrent.futures.ThreadPoolExecutor(50) as pool:
        guesses = [pool.submit(log_in, guarded, "root", "guess") for _ in range(50)]
        concurrent.futures.wait(guesses, return_when=concurrent.futures.FIRST_COMPLETED)
        guarded.must(OWN_KV + "Scan")
        checked = [guess for guess in guesses
                   if guess.done() and "authentication failed" in guess.result().text]
        assert len(checked) < len(guesses) / 2
        assert not any(guess.result().is_ok for guess in guesses)


def test_logs_denials_and_user_changes_without_secrets(start_guarded):
    guarded = start_guarded()
    Caller(guarded.tokens["reader"]).call(guarded.etcd, KV + "Put", {"key": b"b/named"})
    Caller(guarded.tokens["writer"]).call(guarded.own, OWN_STORAGE + "Backup")
    NOBODY.call(guarded.own, OWN_CLUSTER + "RemoveMember", {"node_id": 1})
    log_in(guarded, "former", "a wrong guess")
    guarded.must(AUTH + "UserGrantRole", user="plain", role="root")
    guarded.nodes[0].stop()
    log = guarded.nodes[0].log()
    for words in (("reader", "KV/Put"), ("writer", "StorageService/Backup"),
                  ("ClusterService/RemoveMember",), ("failed", "former"),
                  ("root", "UserGrantRole", "plain")):
        assert any(all(word in line for word in words) for line in log.splitlines()), words
    for secret in (PASSWORD, "a wrong guess", *guarded.tokens.values(), "b/named"):
        assert secret not in log
