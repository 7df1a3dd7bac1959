# SPDX-License-Identifier: Apache-2.0
"""Follows the pages about the commands on keys and directories."""
import pathlib

import pytest

from pages import DOCS, Shell, sections


@pytest.mark.parametrize("page, prefix", [
    ("data/keys.md", ""), ("data/changes.md", "Watch"), ("library/commands.md", "")])
def test_examples_print_what_the_page_shows(tmp_path: pathlib.Path, page: str, prefix: str) -> None:
    headings = [heading for heading in sections(page) if heading.startswith(prefix)]
    assert headings
    with Shell(tmp_path) as shell:
        # On a busy machine, the look into the other API needs more than its default time.
        shell.run('firn() { if [ "$1" = get ]; then set -- "$@" --timeout 60; fi; '
                  'command firn "$@"; }')
        for heading in headings:
            assert f"```text\n{shell.follow(page, heading)}```" in (DOCS / page).read_text()
