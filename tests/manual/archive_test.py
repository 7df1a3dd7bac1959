# SPDX-License-Identifier: Apache-2.0
"""Follows the archive's pages on a node. library_test.py follows their other sections."""
import pathlib
import shutil

import pytest

from pages import Shell, archive_headings

SETUP, RESTORE, LOCAL_LIMIT = "archive/setup.md", "archive/restore.md", "archive/local-limit.md"
TOOLS = ("curl", "etcdctl", "jq")
pytestmark = pytest.mark.skipif(not all(map(shutil.which, TOOLS)), reason=f"needs {TOOLS}")


def test_archive_undo_and_restore(tmp_path: pathlib.Path) -> None:
    with Shell(tmp_path) as shell:
        said = shell.follow(SETUP, *archive_headings(SETUP, embedded=False))
        assert f"node 1 archives to {tmp_path}/archive, lag" in said and ": whole, " in said
        undo, restore = archive_headings(RESTORE, embedded=False)
        shell.follow(RESTORE, undo)
        assert shell.run("firn scan; etcdctl get /app/config").split() == [
            "user:1", "Alice", "user:2", "Robert", "/app/config", "blue"]
        assert shell.follow(RESTORE, restore).endswith("Bob\n")


def test_more_data_than_the_disk(tmp_path: pathlib.Path) -> None:
    with Shell(tmp_path) as shell:
        said = shell.follow(LOCAL_LIMIT, *archive_headings(LOCAL_LIMIT, embedded=False))
        assert " cold\n" in said
        assert shell.run("firn scan --keys-only | wc -l") == "4195\n"


def test_encryption_and_rotation(tmp_path: pathlib.Path) -> None:
    with Shell(tmp_path) as shell:
        said = shell.follow("encryption.md")
        assert said.count(": only key ") == 2 and ": whole, " in said and ", encrypted, " in said
        assert shell.run("grep -rl swordfish archive monday.firn || true") == ""
