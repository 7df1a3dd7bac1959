# SPDX-License-Identifier: Apache-2.0
"""Runs the tutorial, and compares the output of each sh block with the text block after it."""
import itertools
import pathlib
import re
from collections.abc import Callable, Iterator

from pages import BLOCK_SECONDS_MAX, DOCS, HEADING_OR_BLOCK, Shell, as_on_terminal
from waiting import until

PAGE = (DOCS / "tutorial.md").read_text("utf-8")
STILL_UPLOADING = "the archive ends before that moment"
JOB_NOTICE = re.compile(r"^bash: .* Killed .*\n", re.MULTILINE)


def steps() -> Iterator[tuple[str, str]]:
    """Yields each block of commands with its output, which is empty if the page shows none."""
    blocks = HEADING_OR_BLOCK.findall(PAGE)
    for (_, language, commands), (_, following, text) in itertools.pairwise([*blocks, ("", "", "")]):
        if language == "sh":
            yield as_on_terminal(commands), text if following == "text" else ""


def pattern_of(shown: str) -> str:
    return re.sub(r"(?<=revision\\ )\d+", r"\\d+", re.escape(shown)).replace("…", ".+")


def summarize_members(table: str) -> object:
    """Leaves out what differs between runs: IDs, log positions and which member leads."""
    rows = [line.split() for line in table.splitlines()]
    return (rows[:1], sorted(row[6:7] for row in rows[1:]),
            sorted((row[1:4], "silent" in row) for row in rows[1:]))


def repeat(shell: Shell, command: str, is_done: Callable[[str], object]) -> str:
    """Returns the first output that `is_done` accepts. A failure adds its exit code to the output."""
    def attempt() -> list[str]:
        printed = JOB_NOTICE.sub("", shell.run(f'{command.strip()} || echo "exit code $?"'))
        return [printed] if is_done(printed) else []

    return until(attempt, command, shell, seconds=BLOCK_SECONDS_MAX, interval=0.2)[0]


def check_step(shell: Shell, commands: str, shown: str) -> None:
    """Repeats a command only where the page tells its reader to."""
    matches = re.compile(pattern_of(shown)).fullmatch
    if commands == "firn members\n":
        repeat(shell, commands, lambda table: summarize_members(table) == summarize_members(shown))
    elif commands.startswith("firn status"):
        repeat(shell, commands, matches)
    else:
        printed = (repeat(shell, commands, lambda preview: STILL_UPLOADING not in preview)
                   if "--dry-run" in commands else JOB_NOTICE.sub("", shell.run(commands)))
        assert matches(printed), f"{commands}printed:\n{printed}"


def test_each_step_prints_what_the_page_shows(tmp_path: pathlib.Path) -> None:
    assert STILL_UPLOADING in PAGE
    assert sum(bool(shown) for _, shown in steps()) == PAGE.count("```text") > 0
    with Shell(tmp_path) as shell:
        for commands, shown in steps():
            check_step(shell, commands, shown)
            if "start_node" in commands:  # A reader who sees no output may run the block again.
                check_step(shell, commands, shown)
        assert shell.run("jobs -r; ls") == ""


def test_nodes_avoid_the_default_ports() -> None:
    """They would join the README's server, which would lose its majority at the cleanup."""
    assert re.findall(r":7[123]0\S+", PAGE) == []
