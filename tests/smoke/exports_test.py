# SPDX-License-Identifier: Apache-2.0
"""Loads what common programs export, as a user does who adds the flags that its errors name.

exports/README.md says which program wrote each file."""
import json
import pathlib

import pytest

from program import run, try_run

EXPORTS = pathlib.Path(__file__).with_name("exports")
TABLE = {"675127116845989888": ("Zoë \"Z\", O'Neil", "a,b;c"),
         "2": ("C:\\temp", "two\nlines\ttab"),
         "3": ('"Heroes"', None)}
COLUMNS = "--columns id,name,note"
TAB = "--separator tab"  # Commas also split the first row into three cells.
PADDED = ("--trim", "--no-quotes")

# The flags that a file needs besides --key.
NEEDS = {
    "bcp.txt": (COLUMNS, TAB, "--no-quotes"),
    "clickhouse.csv": (COLUMNS, "--null \\N"),
    "clickhouse.json": ("--array data",),
    "clickhouse.tsv": (COLUMNS, TAB, "--unescape", "--no-quotes"),
    "duckdb.tsv": ("--keep-backslashes",),
    "excel-legacy.csv": ("--encoding windows-1252",),
    "excel-unicode.txt": ("--keep-backslashes",),
    "mysql-batch.tsv": ("--unescape", "--no-quotes"),
    "mysql-outfile.csv": (COLUMNS, "--unescape"),
    "mysql-outfile.txt": (COLUMNS, TAB, "--unescape", "--no-quotes"),
    "mysql-table.txt": PADDED,
    "pandas.json": ("--transpose",),
    "pandas.tsv": ("--keep-backslashes",),
    "postgres-copy.txt": (COLUMNS, TAB, "--unescape", "--no-quotes"),
    "psql-unaligned.txt": ("--no-quotes",),
    "psql.txt": PADDED,
    "python-nested.json": ("--array data.items",),
    "r-table.txt": ("--unescape-quotes",),
    "sqlcmd-tabs.txt": ("--no-quotes", "--header-rows 2"),
    "sqlcmd.txt": PADDED,
    "sqlite-column.txt": PADDED,
    "sqlite-list.txt": (COLUMNS, "--separator |", "--no-quotes"),
    "sqlite-markdown.txt": PADDED,
    "sqlite.tsv": ("--no-quotes",),
}
# How a table writes null, unless it is an empty cell. That stays text without --null.
NULL_TEXT = {"mysql-batch.tsv": "NULL", "mysql-table.txt": "NULL", "r.csv": "NA", "r-csv2.csv": "NA",
             "r-table.txt": "NA", "sqlcmd.txt": "NULL", "sqlcmd-tabs.txt": "NULL"}
WITHOUT_LINE_BREAKS = {"bcp.txt", "libreoffice.csv", "mysql-table.txt", "psql.txt",
                       "psql-unaligned.txt", "sqlcmd.txt", "sqlcmd-tabs.txt", "sqlite-column.txt",
                       "sqlite-list.txt", "sqlite-markdown.txt", "sqlite.tsv"}
REFUSED = {"duckdb-box.txt": "line 1: this table is drawn for a screen",
           "psql-wrapped.txt": "line 4: a cell is wrapped"}


def load(name, flags, database):
    words = [word for flag in flags for word in flag.split(" ", 1)]
    return try_run("load", str(EXPORTS / name), "--key", "id", "--data", str(database), *words)


@pytest.mark.parametrize(
    "name", sorted({path.name for path in EXPORTS.iterdir()} - {"README.md", *REFUSED}))
def test_an_export_loads_unchanged_or_names_the_flag_that_it_needs(name, tmp_path):
    flags = []
    while missing := [flag for flag in NEEDS.get(name, ()) if flag not in flags]:
        stopped = load(name, flags, tmp_path / "db")
        assert stopped.returncode == 2 and f"{name}, line " in stopped.stderr, stopped
        named = [flag for flag in missing if flag.split()[0] in stopped.stderr]
        assert named, stopped.stderr
        flags += PADDED if named[0] == "--trim" else named[:1]
    if "json" not in name and "--null \\N" not in flags:
        flags.append(f"--null {NULL_TEXT.get(name, '')}")
    loaded = load(name, flags, tmp_path / "db")
    assert loaded.returncode == 0, loaded.stderr

    rows = {}
    for line in run("dump", "--data", str(tmp_path / "db")).stdout.splitlines():
        record = json.loads(line)
        row = json.loads(record["value"])
        assert str(row["id"]) == record["key"]
        rows[record["key"]] = (row["name"], row.get("note"))
    assert rows == {key: row for key, row in TABLE.items()
                    if key != "2" or name not in WITHOUT_LINE_BREAKS}


@pytest.mark.parametrize("name", REFUSED)
def test_a_table_that_the_screen_has_changed_is_refused(name, tmp_path):
    stopped = load(name, PADDED, tmp_path / "db")
    assert stopped.returncode == 2 and REFUSED[name] in stopped.stderr
