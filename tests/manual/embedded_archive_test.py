# SPDX-License-Identifier: Apache-2.0
"""Runs the programs in docs/archive. archive_test.py follows the sections about a node."""
import re

import pytest

import firn
from mixed_sample import DAY, Lifetime, contents
from pages import DOCS, Shell, archive_headings
from programs import save_files


def test_own_object_store_links_the_library_for_buckets(installed: Shell) -> None:
    save_files("archive/object-stores.md", installed.directory)
    assert installed.follow("archive/object-stores.md") == "notes/1 has 6 bytes\n"


@pytest.mark.parametrize("name", ["setup", "restore", "local-limit"])
def test_archive_pages_print_what_their_comments_say(python: Shell, name: str) -> None:
    page = f"archive/{name}.md"
    save_files(page, python.directory)
    promised = re.findall(r"(?m)^(?:python3|firn) .*    # (.*)", (DOCS / page).read_text())
    said = python.follow(page, *archive_headings(page, embedded=True))
    assert promised and set(promised) <= set(said.splitlines())


def test_the_program_that_undoes_a_delete_keeps_lifetimes(python: Shell) -> None:
    save_files("archive/restore.md", python.directory)
    with firn.open(python.directory / "users.db", archive=python.directory / "bucket/users") as database:
        database.sync_archive()
        database["user:1"] = "Alice"
        database.add("user:2", 5, expire_after=DAY)
        database.delete_range("user:", "user;")
    python.run("python3 undo.py")
    assert contents(python.run("firn dump --data users.db")) == {
        ("", b"user:1"): (b"Alice", 0), ("", b"user:2"): (b"5", Lifetime(DAY))}
