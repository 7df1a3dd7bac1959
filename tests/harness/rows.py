# SPDX-License-Identifier: Apache-2.0
"""Real rows for a newly installed Firn: each line of the documents, and each document as a whole.

PROGRAMS has the same program in each language. With the argument `store`, it puts the lines
"KEY<tab>VALUE" of its standard input into rows.db. Without it, it prints that database in this form."""
import pathlib

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROGRAMS = ROOT / "tests/install/rows"


def _read():
    for path in (ROOT / "docs").rglob("*.md"):
        name, lines = path.relative_to(ROOT), path.read_text("utf-8").split("\n")
        yield str(name), " ".join(lines)
        yield from ((f"{name}:{number}", line) for number, line in enumerate(lines, 1))


ROWS = dict(_read())


def _lines(rows):
    return [f"{key}\t{value}" for key, value in rows]


def check_stores_and_reads(run, command, folder):
    """One process stores the rows, and another prints them. `run` runs a shell command in `folder`."""
    (folder / "rows.txt").write_text("\n".join([*_lines(ROWS.items()), ""]), "utf-8")
    run(f"{command} store <rows.txt && {command} >printed.txt")
    printed = (folder / "printed.txt").read_text("utf-8").split("\n")
    assert len(ROWS) > 5_000 and printed == [*_lines(sorted(ROWS.items())), ""], "other rows came back"
    assert list(folder.glob("rows.db/*.sst")), "no row has reached a table"
