# SPDX-License-Identifier: Apache-2.0
"""Follows docs/protocol/keys.md."""
import pathlib

from pages import DOCS, Shell, sections

PAGE = "protocol/keys.md"


def test_examples_print_what_the_page_shows(tmp_path: pathlib.Path) -> None:
    with Shell(tmp_path) as shell:
        # On a busy machine, the look into the other API needs more than its default time.
        shell.run('firn() { if [ "$1" = get ]; then set -- "$@" --timeout 60; fi; '
                  'command firn "$@"; }')
        for heading in sections(PAGE):
            assert f"```text\n{shell.follow(PAGE, heading)}```" in (DOCS / PAGE).read_text()
