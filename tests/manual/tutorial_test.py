# SPDX-License-Identifier: Apache-2.0
"""Runs the tutorial, and compares the output of each sh block with the text block after it."""
import itertools
import json
import pathlib
import re
from collections.abc import Iterator

from pages import BLOCK_SECONDS_MAX, DOCS, HEADING_OR_BLOCK, Shell
from waiting import until

MEMBERS = "firn members\n"
JOB_NOTICE = re.compile(r"^bash: .* Killed .*\n", re.MULTILINE)


def steps() -> Iterator[tuple[str, str]]:
    """Yields each block of commands with its output, which is empty if the page shows none."""
    blocks = HEADING_OR_BLOCK.findall((DOCS / "tutorial.md").read_text("utf-8"))
    for (_, language, commands), (_, following, text) in itertools.pairwise([*blocks, ("", "", "")]):
        if language == "sh":
            yield commands, text if following == "text" else ""


def pattern_of(shown: str) -> str:
    return re.sub(r"(?<=revision\\ )\d+", r"\\d+", re.escape(shown)).replace("…", ".+")


def summarize_members(table: str) -> object:
    """Leaves out what differs between runs: IDs, log positions and which member leads."""
    rows = [line.split() for line in JOB_NOTICE.sub("", table).splitlines()]
    return (rows[:1], sorted(row[6:7] for row in rows[1:]),
            sorted((row[1:4], "silent" in row) for row in rows[1:]))


def await_members(shell: Shell, shown: str) -> None:
    """Repeats the command, as the page tells its reader to."""
    until(lambda: summarize_members(shell.run("firn members || true")) == summarize_members(shown),
          shown, shell, seconds=BLOCK_SECONDS_MAX, interval=0.2)


def await_archives(shell: Shell) -> None:
    """Stands in for the reader's pause between two steps, in which the uploads finish."""
    def are_current() -> bool:
        nodes = json.loads(shell.run("firn status --json 2>/dev/null"))["nodes"]
        return [node.get("archive", {}).get("lag_ms") for node in nodes] == [0, 0, 0]

    until(are_current, "archives without lag", shell, seconds=BLOCK_SECONDS_MAX, interval=0.2)


def test_each_step_prints_what_the_page_shows(tmp_path: pathlib.Path) -> None:
    with Shell(tmp_path) as shell:
        for commands, shown in steps():
            if commands == MEMBERS:
                await_members(shell, shown)
                continue
            if "firn del" in commands or "--dry-run" in commands:
                await_archives(shell)
            printed = JOB_NOTICE.sub("", shell.run(commands))
            assert re.fullmatch(pattern_of(shown), printed), f"{commands}printed:\n{printed}"
        assert shell.run("jobs -r; ls") == ""
