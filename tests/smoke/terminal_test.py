# SPDX-License-Identifier: Apache-2.0
"""Commands that redraw the screen do not scroll it, however small it is."""
import os
import pty
import re
import select
import subprocess
import termios

import pytest

from program import COMMAND_SECONDS_MAX, PROGRAM, clean_environment
from servers import Firn

pytestmark = pytest.mark.parametrize("size", [(24, 80), (6, 80), (8, 40)])


def second_frame(size: tuple[int, int], erase: str, *words: str) -> tuple[list[str], str]:
    """Returns the lines between two erasures, which must fit the terminal, and the later erasure."""
    ours, theirs = pty.openpty()
    termios.tcsetwinsize(theirs, size)
    with open(ours, "rb"), open(theirs, "wb"), subprocess.Popen(
            [PROGRAM, *words], stdin=subprocess.DEVNULL, stdout=theirs, env=clean_environment()) as process:
        try:
            shown = ""
            while len(parts := re.split(f"({erase})", shown)) < 5:
                assert select.select([ours], [], [], COMMAND_SECONDS_MAX)[0], shown
                shown += os.read(ours, 4096).decode()
        finally:
            process.terminate()
    lines = parts[2].splitlines()
    assert len(lines) < size[0] and max(map(len, lines)) <= size[1], lines
    return lines, parts[3]


def test_the_demo_erases_all_that_it_drew_and_keeps_its_keys(size: tuple[int, int], directory: str) -> None:
    lines, erasure = second_frame(size, r"\x1b\[\d+A\x1b\[J",
                                  "demo", "--nodes", "1", "--writers", "1", "--data", directory)
    assert erasure == f"\x1b[{len(lines)}A\x1b[J"
    text = "".join(lines)
    assert "lost 0" in text and "q to quit" in text and ("APPLIED" in text) == (size[0] == 24)


def test_top_keeps_its_total_in_view(size: tuple[int, int]) -> None:
    with Firn(tick="10ms") as node:
        lines, _ = second_frame(size, r"\x1b\[H\x1b\[2J",
                                "top", "--interval", "100ms", "--endpoints", node.addresses["client"])
    assert "total of" in "".join(lines)
