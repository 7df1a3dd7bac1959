# SPDX-License-Identifier: Apache-2.0
"""Follows the archive's pages on a node. embedded_archive_test.py follows the other sections."""
import pathlib
import re
import shutil

import pytest

from mixed_sample import contents, sample_in, write_sample
from pages import DOCS, HEADING_OR_BLOCK, Shell, archive_headings, sections

SETUP, RESTORE, LOCAL_LIMIT = "archive/setup.md", "archive/restore.md", "archive/local-limit.md"
UNDO, ENCRYPTION = "archive/undo.md", "archive/encryption.md"
NODE, DUMP = "firn://127.0.0.1?timeout=60s", "firn dump --no-etcd --timeout 60 2> /dev/null"
TOOLS = ("curl", "etcdctl", "jq")
pytestmark = pytest.mark.skipif(not all(map(shutil.which, TOOLS)), reason=f"needs {TOOLS}")


def follow(shell: Shell, page: str, *headings: str) -> str:
    """Like Shell.follow, but waits between the blocks for what the page tells its reader to."""
    said, current = "", ""
    for heading, language, commands in HEADING_OR_BLOCK.findall((DOCS / page).read_text()):
        current = heading or current
        if language != "sh" or current not in headings:
            continue
        if commands.startswith("firn status"):
            state = "cold_bytes > 0" if page == LOCAL_LIMIT else "lag_ms == 0"
            shell.await_success(f"firn status --json | jq -e '.nodes[0].archive.{state}'")
        said += shell.run(commands)
        if "firn serve" in commands:  # The log may still be that of the previous node.
            shell.await_success("firn count && grep -qw serving firn.log")
    return said


def test_archive_undo_and_restore(tmp_path: pathlib.Path) -> None:
    with Shell(tmp_path) as shell:
        said = follow(shell, SETUP, *archive_headings(SETUP, embedded=False))
        assert f"node 1 archives to {tmp_path}/archive, lag" in said and ": whole, " in said
        mistake, preview, *repair, _embedded = sections(UNDO)
        write_sample(NODE)
        before = contents(shell.run(DUMP))
        shell.follow(UNDO, mistake)
        shell.run("firn del --prefix user:g")
        damaged = contents(shell.run(DUMP))
        assert "user:1" in shell.follow(UNDO, preview) and contents(shell.run(DUMP)) == damaged
        shell.follow(UNDO, *repair)
        assert contents(shell.run(DUMP)) == {**before, ("", b"user:2"): (b"Robert", 0)}
        assert shell.run("etcdctl get /app/config").split() == ["/app/config", "blue"]
        assert follow(shell, RESTORE, "Restore a cluster").endswith("Bob")
        assert contents(shell.run(DUMP)) == {**before, ("", b"user:2"): (b"Bob", 0)}


def test_more_data_than_the_disk(tmp_path: pathlib.Path) -> None:
    with Shell(tmp_path) as shell:
        limit, move = archive_headings(LOCAL_LIMIT, embedded=False)
        assert " cold\n" in follow(shell, LOCAL_LIMIT, limit)
        write_sample(NODE)
        before = contents(shell.run(DUMP))
        follow(shell, LOCAL_LIMIT, move)
        shell.run("firn get key1")
        assert shell.run("firn count --prefix key") == "4195\n"
        assert contents(shell.run(DUMP)) == before


def test_encryption_and_rotation(tmp_path: pathlib.Path) -> None:
    with Shell(tmp_path) as shell:
        encrypt, rotate = sections(ENCRYPTION)
        said = follow(shell, ENCRYPTION, encrypt)
        write_sample(NODE)
        sample = sample_in(shell.run(DUMP))
        said += follow(shell, ENCRYPTION, rotate)
        assert sample_in(shell.run(DUMP)) == sample
        assert said.count(": only key ") == 2 and ": whole, " in said and ", encrypted, " in said
        assert shell.run("grep -rl swordfish archive monday.firn || true") == ""


def test_the_table_of_errors_quotes_messages_of_the_source() -> None:
    source = "".join(re.sub(r'"\s+"', "", path.read_text())
                     for path in (DOCS.parent / "src").rglob("*")
                     if path.suffix in (".cc", ".h") and "_test" not in path.name)
    cells = re.findall(r"(?m)^\| ([^|]*)", (DOCS / "reference/archive-errors.md").read_text())
    quoted = re.findall(r"`([^`]*)`", "".join(cells))
    assert quoted and [message for message in quoted if message not in source] == []
