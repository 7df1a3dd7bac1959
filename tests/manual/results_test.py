# SPDX-License-Identifier: Apache-2.0
"""Tests how bench/tables.py puts a report of `firn bench` into bench/results.md."""
import pathlib
import sys

import pytest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "bench"))

import tables

DOCUMENT = "**classic, 5x16+100, 1 thread, one run**, a note\n\n| old |\n\nMore text.\n"
REPORT = """**classic, 5x16+100, 1 thread, 3 runs**

| row | unit | firn | leveldb | rocksdb | baseline | ratio | p99 us | write x | space x |
|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|
| put | us/op | 2 (1-3) | 9 (8-10) | 6 (5-7) | rocksdb | 3.00 | 11/12 | 1.5/- |  |
| queue | ms | 4 | - | - | - | - | 13/- |  |  |
"""


def test_each_figure_gets_a_cell_in_the_line_of_its_engine() -> None:
    assert tables.updated(DOCUMENT, [REPORT]) == """**classic, 5x16+100, 1 thread, 3 runs**, a note

| row | unit | engine | median | min | max | ratio | p99 us | write x |
|---|---|---|--:|--:|--:|--:|--:|--:|
| put | us/op | firn | 2 | 1 | 3 | | 11 | 1.5 |
| | | leveldb | 9 | 8 | 10 | | | |
| | | rocksdb | 6 | 5 | 7 | 3.00 | 12 | |
| queue | ms | firn | 4 | | | | 13 | |
| | | leveldb | | | | | | |
| | | rocksdb | | | | | | |

More text.
"""


def test_table_without_a_place_is_refused() -> None:
    with pytest.raises(ValueError, match="no table for ycsb"):
        tables.updated(DOCUMENT, [REPORT.replace("classic", "ycsb")])
