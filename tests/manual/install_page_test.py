# SPDX-License-Identifier: Apache-2.0
"""Some test takes each block and each table row of docs/install.md from the page. Most of those tests
are slow, so this one only reads them."""
import re

import pytest

from clone import ROOT
from install_page import RELEASE_PART, SOURCE_PART, libraries, table
from pages import sections

COLUMNS = ["command", "packages", "option"]  # install_page has a function for each.
NAMES = r'("[^"]+"(?:,\s+"[^"]+")*)'
# The text names these commands, but does not ask the reader to run them as they are.
MENTIONED = {"firn bench", "apt-get install"}


def names_after(call: str, *folders: str) -> set[str]:
    """Returns the literals that the tests in these folders pass to a call."""
    text = "".join(path.read_text("utf-8") for folder in folders
                   for path in (ROOT / "tests" / folder).glob("*_test.py"))
    return {name for names in re.findall(call + NAMES, text) for name in re.findall('"([^"]+)"', names)}


def test_a_test_of_the_release_runs_each_block() -> None:
    assert set(re.findall(r"(?m)^.*(?:```|~~~).*", RELEASE_PART + SOURCE_PART)[::2]) == {"```sh"}
    followed = names_after(r'(?:\.follow\(|sections\("install\.md"\)\[)', "release")
    assert set(sections("install.md")) - followed == set()


@pytest.mark.parametrize("column", COLUMNS)
def test_a_test_uses_each_row(column: str) -> None:
    assert set(table(column)) - names_after(rf"install_page\.{column}\(", "install", "manual") == set()


def test_a_test_of_the_release_links_each_library() -> None:
    assert set(libraries()) == names_after(r"install_page\.library\(", "release")


def test_there_is_no_other_table_of_commands() -> None:
    assert re.findall(r"(?m)^\| (\w+) .*\n\|[-: ]+\|", RELEASE_PART) == ["file", "for"]
    assert re.findall(r"(?m)^(.*)\n\|[-: ]+\|", SOURCE_PART) == [f"| for | {column} |" for column in COLUMNS]


def test_there_is_no_command_outside_the_blocks_and_those_tables() -> None:
    text = re.sub(r"(?s)```.*?```", "", RELEASE_PART) + re.sub(r"(?m)^\|.*", "", SOURCE_PART)
    spans = {span for span in re.findall(r"`([^`]+)`", text) if " " in span}
    assert spans - {span for row in libraries().values() for span in row} - MENTIONED == set()
