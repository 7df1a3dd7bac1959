# SPDX-License-Identifier: Apache-2.0
"""The tables of docs/install.md for builds from source.

Pass the names of rows as literals: tests/manual/install_page_test.py searches the tests for them."""
import re

from clone import ROOT

RELEASE_PART, SOURCE_PART = (ROOT / "docs/install.md").read_text("utf-8").split("\n## Build from a git URL\n")


def table(column: str) -> dict[str, str]:
    """Maps the name of each row to the code in its second column."""
    lines, = re.findall(rf"(?m)^\| for \| {column} \|\n.*\n((?:\|.*\n)+)", SOURCE_PART)
    rows: dict[str, str] = {}
    for line in re.sub(r"\[([^]]+)\]\([^)]+\)", r"\1", lines).splitlines():
        row = re.fullmatch(r"\| ([^|`]+) \| `([^`]+)`[^`]*", line)
        assert row and row[1] not in rows, f"a row needs its own name and one piece of code: {line}"
        rows[row[1]] = row[2]
    return rows


def command(row: str, url: str) -> str:
    return table("command")[row].replace("URL", url)


def packages(*rows: str) -> list[str]:
    return [package for row in rows for package in table("packages")[row].split()]


def option(row: str) -> str:
    return table("option")[row]
