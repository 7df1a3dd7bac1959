# SPDX-License-Identifier: Apache-2.0
"""Follows the page about loading, and compares the output that it shows."""
import pathlib
import re

from pages import DOCS, Shell


def test_load(tmp_path: pathlib.Path) -> None:
    with Shell(tmp_path) as shell:
        said = shell.follow("data/load.md")
        for shown in re.findall(r"```text\n(.*?)```", (DOCS / "data/load.md").read_text(), re.DOTALL):
            assert shown.rstrip() in said  # `get --raw` adds no line end.
