# SPDX-License-Identifier: Apache-2.0
"""Follows the server's pages about the archive."""
import pathlib
import shutil

import pytest

from pages import Shell

TOOLS = ("curl", "etcdctl", "jq")
pytestmark = pytest.mark.skipif(not all(map(shutil.which, TOOLS)), reason=f"needs {TOOLS}")


def test_archive_undo_and_restore(tmp_path: pathlib.Path) -> None:
    with Shell(tmp_path) as shell:
        said = shell.follow("server/archive.md")
        assert f"node 1 archives to {tmp_path}/archive, lag" in said and ": whole, " in said
        shell.follow("server/undo.md", "Undo a delete, or restore any moment", "Undo a delete")
        assert shell.run("firn scan; etcdctl get /app/config").split() == [
            "user:1", "Alice", "user:2", "Robert", "/app/config", "blue"]
        assert shell.follow("server/undo.md", "Restore a moment").endswith("Bob\n")


def test_more_data_than_the_disk(tmp_path: pathlib.Path) -> None:
    with Shell(tmp_path) as shell:
        assert " cold\n" in shell.follow("server/cold-data.md")
        assert shell.run("firn scan --keys-only | wc -l") == "4195\n"


def test_encryption_and_rotation(tmp_path: pathlib.Path) -> None:
    with Shell(tmp_path) as shell:
        said = shell.follow("encryption.md")
        assert said.count(": only key ") == 2 and ": whole, " in said and ", encrypted, " in said
        assert shell.run("grep -rl swordfish archive monday.firn || true") == ""
