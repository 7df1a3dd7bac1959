# SPDX-License-Identifier: Apache-2.0
"""Follows the example of docs/protocol/node.md."""
import pathlib

from pages import DOCS, Shell

PAGE = "protocol/node.md"


def test_example_prints_the_replies_on_the_page(tmp_path: pathlib.Path) -> None:
    with Shell(tmp_path) as shell:
        assert f"```text\n{shell.follow(PAGE)}```" in (DOCS / PAGE).read_text()
