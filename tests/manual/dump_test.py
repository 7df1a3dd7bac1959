# SPDX-License-Identifier: Apache-2.0
"""Follows the page about dumping, and compares the output that it shows."""
import pathlib
import re

from pages import DOCS, Shell


def test_dump(tmp_path: pathlib.Path) -> None:
    with Shell(tmp_path) as shell:
        said = shell.follow("data/dump.md")
        for shown in re.findall(r"```text\n(.*?)```", (DOCS / "data/dump.md").read_text(), re.DOTALL):
            assert shown in said
        shell.run("firn dump --data copy | cmp - db.jsonl")
        assert shell.run("firn dump --data db --prefix guest: --mark-empty"
                         " | firn load - --data guests") == "loaded 0 keys\n"
    assert (tmp_path / "orders.csv").read_text() == "\ufeffkey,value\n'7:1001,'9.90\n"
    assert (tmp_path / "users-table.csv").read_text().startswith("\ufeffid,name,zip\n7,Ann,'01067\n")
