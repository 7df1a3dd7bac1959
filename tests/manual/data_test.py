# SPDX-License-Identifier: Apache-2.0
"""Runs the pages in docs/data whose examples work on both a directory and a server."""
import re
import shutil

import pytest

from mixed_sample import contents, write_sample
from pages import DOCS, Shell, sections
from programs import save_files

on_directory_and_server = pytest.mark.parametrize("on_server", [False, True])


def serve(shell: Shell, data: str) -> None:
    shell.run(f"firn serve --data {data} --ready-file {data}.ready &>{data}.log &")
    shell.await_success(f"[ -e {data}.ready ]")


def choose_database(shell: Shell, page: str, on_server: bool) -> list[str]:
    """Runs one of the alternatives in the page's first block. Returns the remaining commands."""
    choice, *remaining = sections(page).values()
    directory, server = choice.split("# or: ")
    if on_server:
        serve(shell, "node")
    shell.run(server if on_server else directory)
    return remaining


@pytest.mark.parametrize("page", ["data/transactions.md", "data/keyspaces.md", "data/changes.md"])
@on_directory_and_server
def test_task_pages_print_what_their_comments_say(python: Shell, page: str, on_server: bool) -> None:
    save_files(page, python.directory)
    # keys_test.py runs the examples of `firn watch`.
    programs = [commands for commands in choose_database(python, page, on_server)
                if "firn watch" not in commands]
    assert programs
    for commands in programs:
        assert python.run(commands).splitlines() == re.findall(r"    # (.*)", commands)
    assert any(python.directory.glob("*.db")) != on_server


def test_the_mirror_serves_the_reads_of_its_page(python: Shell) -> None:
    page = "data/mirror.md"
    save_files(page, python.directory)
    serve(python, "node")
    commands, = sections(page).values()
    assert f"```text\n{python.run(commands).strip()}\n```" in (DOCS / page).read_text()


# Applies the rule for `write_time` in firn/change_stream.h, which data/changes.md links to.
COUNTERS = """\
import math
import sys
import firn

with firn.open(sys.argv[1], change_retention=3600) as database:
    hits = database.keyspace("hits")
    with database.snapshot() as snapshot:
        scan = snapshot.keyspace(hits).scan()
        copy = {key: (int(value), scan.expires) for key, value in scan}
        changes = database.changes_since(snapshot.sequence)

    hits.add("ann", 5, expire_after=0.01)
    while "ann" in hits:  # The first window ends.
        pass
    hits.add("ann", 1, expire_after=60)
    hits.add("ann", 1, expire_after=60)

    for change in changes:
        if change.keyspace == "hits" and change.kind == "add":
            count, expires = copy.get(change.key, (0, change.expires))
            if (expires or math.inf) <= change.write_time:
                count, expires = 0, change.expires
            copy[change.key] = count + int(change.value), expires
    print(copy[b"ann"][0], int(hits["ann"]))
"""


@on_directory_and_server
def test_write_time_keeps_a_copy_of_expiring_counters_exact(python: Shell, on_server: bool) -> None:
    choose_database(python, "data/changes.md", on_server)
    (python.directory / "counters.py").write_text(COUNTERS)
    assert python.run('python3 counters.py "$db"') == "2 2\n"


def check_backup(shell: Shell, on_server: bool, data: str, *headings: str) -> None:
    """Follows these sections of the page, or all, which restore the sample to `data`."""
    commands = choose_database(shell, "data/backup.md", on_server)
    write_sample("firn://127.0.0.1?timeout=60s" if on_server else shell.directory / "users.db")
    before = contents(shell.run("firn dump $db"))
    shell.run("".join(map(sections("data/backup.md").__getitem__, headings) if headings else commands))
    if on_server:
        shell.run("kill $!; wait $!")
        serve(shell, data)
    restored = contents(shell.run("firn dump" if on_server else f"firn dump --data {data}"))
    assert restored == {**before, ("users", None): {}, ("users", b"1"): (b"Alice", 0)}


@on_directory_and_server
def test_backup_restores_the_keys(shell: Shell, on_server: bool) -> None:
    check_backup(shell, on_server, "restored", "Take a backup", "Restore a backup")


@pytest.mark.skipif(not all(map(shutil.which, ("age", "zstd"))), reason="needs age and zstd")
@on_directory_and_server
def test_encrypted_backup_restores_the_keys(shell: Shell, on_server: bool) -> None:
    check_backup(shell, on_server, "decrypted")
