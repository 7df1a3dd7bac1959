# SPDX-License-Identifier: Apache-2.0
"""The tables of docs/install.md for linking the libraries, and for builds from source.

Pass the names of rows as literals: tests/manual/install_page_test.py searches the tests for them."""
import re
from typing import NamedTuple

from clone import ROOT

RELEASE_PART, SOURCE_PART = (ROOT / "docs/install.md").read_text("utf-8").split("\n## Build from a git URL\n")


class Library(NamedTuple):
    static_target: str
    shared_target: str
    pkg_config: str
    run_time_packages: str
    static_packages: str


def _lines_below(header: str, text: str) -> list[str]:
    lines, = re.findall(rf"(?m)^\| for \| {header} \|\n.*\n((?:\|.*\n)+)", text)
    return re.sub(r"\[([^]]+)\]\([^)]+\)", r"\1", lines).splitlines()


def libraries() -> dict[str, Library]:
    """The table under "C and C++", by the names of its rows."""
    return {line.split("|")[1].strip(): Library(*re.findall("`([^`]+)`", line))
            for line in _lines_below("CMake.*", RELEASE_PART)}


def library(row: str) -> Library:
    return libraries()[row]


def table(column: str) -> dict[str, str]:
    """Maps the name of each row to the code in its second column."""
    rows: dict[str, str] = {}
    for line in _lines_below(column, SOURCE_PART):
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
