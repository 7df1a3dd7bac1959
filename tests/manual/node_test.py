# SPDX-License-Identifier: Apache-2.0
"""Follows the example of docs/reference/line-protocol.md."""
import pathlib

from pages import DOCS, Shell

PAGE = "reference/line-protocol.md"


def test_example_prints_the_replies_on_the_page(tmp_path: pathlib.Path) -> None:
    with Shell(tmp_path) as shell:
        replies = shell.follow(PAGE)
    # As the page says, the table's random sample sometimes includes the key.
    replies = replies.replace('"size_bytes": 326,', '"size_bytes": 315,')
    assert f"```text\n{replies}```" in (DOCS / PAGE).read_text()
