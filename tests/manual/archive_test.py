# SPDX-License-Identifier: Apache-2.0
"""Follows the archive's pages on a node. embedded_archive_test.py follows the other sections."""
import pathlib
import shutil

import pytest

from mixed_sample import contents, sample_in, write_sample
from pages import Shell, archive_headings, sections

SETUP, RESTORE, LOCAL_LIMIT = "archive/setup.md", "archive/restore.md", "archive/local-limit.md"
NODE, DUMP = "firn://127.0.0.1?timeout=60s", "firn dump --no-etcd --timeout 60 2> /dev/null"
TOOLS = ("curl", "etcdctl", "jq")
pytestmark = pytest.mark.skipif(not all(map(shutil.which, TOOLS)), reason=f"needs {TOOLS}")


def test_archive_undo_and_restore(tmp_path: pathlib.Path) -> None:
    with Shell(tmp_path) as shell:
        said = shell.follow(SETUP, *archive_headings(SETUP, embedded=False))
        assert f"node 1 archives to {tmp_path}/archive, lag" in said and ": whole, " in said
        undo, restore = archive_headings(RESTORE, embedded=False)
        write_sample(NODE)
        before = contents(shell.run(DUMP))
        mistake, repair = sections(RESTORE)[undo].split("firn del user:1\n")
        shell.run(f"{mistake}firn del --prefix user:g; firn del user:1\n{repair}")
        assert contents(shell.run(DUMP)) == {**before, ("", b"user:2"): (b"Robert", 0)}
        assert shell.run("etcdctl get /app/config").split() == ["/app/config", "blue"]
        assert shell.follow(RESTORE, restore).endswith("Bob\n")
        assert contents(shell.run(DUMP)) == {**before, ("", b"user:2"): (b"Bob", 0)}


def test_more_data_than_the_disk(tmp_path: pathlib.Path) -> None:
    with Shell(tmp_path) as shell:
        limit, move = archive_headings(LOCAL_LIMIT, embedded=False)
        assert " cold\n" in shell.follow(LOCAL_LIMIT, limit)
        write_sample(NODE)
        before = contents(shell.run(DUMP))
        shell.follow(LOCAL_LIMIT, move)
        assert shell.run("firn count --prefix key") == "4195\n"
        assert contents(shell.run(DUMP)) == before


def test_encryption_and_rotation(tmp_path: pathlib.Path) -> None:
    with Shell(tmp_path) as shell:
        encrypt, rotate = sections("archive/encryption.md")
        said = shell.follow("archive/encryption.md", encrypt)
        write_sample(NODE)
        sample = sample_in(shell.run(DUMP))
        said += shell.follow("archive/encryption.md", rotate)
        assert sample_in(shell.run(DUMP)) == sample
        assert said.count(": only key ") == 2 and ": whole, " in said and ", encrypted, " in said
        assert shell.run("grep -rl swordfish archive monday.firn || true") == ""
