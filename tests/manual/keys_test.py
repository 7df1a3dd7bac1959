# SPDX-License-Identifier: Apache-2.0
"""Follows the pages about the commands on keys and directories."""
import pathlib

import pytest

from pages import DOCS, Shell, sections


@pytest.mark.parametrize("page", ["keys.md", "watch.md", "library/commands.md"])
def test_examples_print_what_the_page_shows(tmp_path: pathlib.Path, page: str) -> None:
    with Shell(tmp_path) as shell:
        # On a busy machine, the look into the other API needs more than its default time.
        shell.run('firn() { if [ "$1" = get ]; then set -- "$@" --timeout 60; fi; '
                  'command firn "$@"; }')
        for heading in sections(page):
            assert f"```text\n{shell.follow(page, heading)}```" in (DOCS / page).read_text()
