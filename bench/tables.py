# SPDX-License-Identifier: Apache-2.0
"""Usage: tables.py MARKDOWN...

Updates the tables in bench/results.md from files that `firn bench --markdown` wrote. Those have
several figures in a cell, so each of their rows becomes one line for each engine."""
import pathlib
import re
import sys

DOCUMENT = pathlib.Path(__file__).parent / "results.md"
# Matches a bold title, optional prose and the table below it.
TABLE = re.compile(r"^\*\*(?P<place>\w[\w-]*, (?:ratios|\d+x\d+\+\d+, \d+ threads?))"
                   r"(?P<runs>, [^*\n]+)?\*\*(?P<words>[^|]*?\n\n)"
                   r"(?P<lines>(?:\|.*\n)+)", re.MULTILINE)
MEDIAN_AND_RANGE = re.compile(r"(\S+)(?: \((\S+)-(\S+)\))?")
TEXT_COLUMNS = ("row", "unit", "engine")


def line_of(row: dict[str, str], engine: str, paired: list[str]) -> dict[str, str]:
    """Returns one engine's figures. The `paired` columns hold "Firn's/the baseline's"."""
    main = MEDIAN_AND_RANGE.fullmatch(row[engine])
    if not main:
        raise ValueError(f"{row['row']}: cannot read {row[engine]!r}")
    line = dict(zip(("engine", "median", "min", "max"), (engine, *main.groups(""))))
    if engine == row["baseline"]:
        line["ratio"] = row["ratio"]
    if engine in ("firn", row["baseline"]):
        line |= {name: row[name].split("/")[engine != "firn"] for name in paired if row[name]}
    return {name: cell for name, cell in line.items() if cell not in ("", "-")}


def one_figure_a_cell(table: str) -> str:
    """Rewrites a table of the report, and drops the columns that stay empty."""
    head, _, *body = ([cell.strip() for cell in line.split("|")[1:-1]]
                      for line in table.splitlines())
    if "baseline" not in head:  # A table of ratios.
        return table
    engines, paired = head[2:head.index("baseline")], head[head.index("ratio") + 1:]
    lines: list[dict[str, str]] = []
    for row in (dict(zip(head, cells, strict=True)) for cells in body):
        first, *others = (line_of(row, engine, paired) for engine in engines)
        lines += [first | {"row": row["row"], "unit": row["unit"]}, *others]
    columns = [name for name in (*TEXT_COLUMNS, "median", "min", "max", "ratio", *paired)
               if any(name in line for line in lines)]
    rule = "".join("|---" if name in TEXT_COLUMNS else "|--:" for name in columns)
    text = f"| {' | '.join(columns)} |\n{rule}|\n"
    for line in lines:
        text += "".join(f"| {line[name]} " if name in line else "| " for name in columns) + "|\n"
    return text


def updated(document: str, reports: list[str]) -> str:
    """Raises ValueError if the document has no place for a table."""
    made = {table["place"]: table for report in reports for table in TABLE.finditer(report)}

    def replaced(old: re.Match[str]) -> str:
        new = made.pop(old["place"], None)
        if new is None:
            return old[0]
        lines = one_figure_a_cell(new["lines"])
        return f"**{old['place']}{new['runs'] or ''}**{old['words']}{lines}"

    text = TABLE.sub(replaced, document)
    if made:
        raise ValueError(f"no table for {'; '.join(made)}: add the title and a placeholder")
    return text


def main() -> None:
    if len(sys.argv) < 2 or sys.argv[1].startswith("-"):
        sys.exit(__doc__)
    reports = [pathlib.Path(path).read_text() for path in sys.argv[1:]]
    try:
        DOCUMENT.write_text(updated(DOCUMENT.read_text(), reports))
    except ValueError as error:
        sys.exit(f"{DOCUMENT.name}: {error}")


if __name__ == "__main__":
    main()
