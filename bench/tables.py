# SPDX-License-Identifier: Apache-2.0
"""Usage: tables.py MARKDOWN...

Updates the tables in bench/results.md from files that `firn bench --markdown` wrote."""
import pathlib
import re
import sys

DOCUMENT = pathlib.Path(__file__).parent / "results.md"
# Matches a bold title, optional prose and the table below it.
TABLE = re.compile(r"^\*\*(?P<place>\w[\w-]*, (?:ratios|\d+x\d+\+\d+, \d+ threads?))"
                   r"(?P<runs>, [^*\n]+)?\*\*(?P<words>[^|]*?\n\n)"
                   r"(?P<lines>(?:\|.*\n)+)", re.MULTILINE)


def main():
    if len(sys.argv) < 2 or sys.argv[1].startswith("-"):
        sys.exit(__doc__)
    made = {}
    for path in sys.argv[1:]:
        text = pathlib.Path(path).read_text()
        made.update((table["place"], table) for table in TABLE.finditer(text))

    def replaced(old):
        new = made.pop(old["place"], None)
        if new is None:
            return old[0]
        return f"**{old['place']}{new['runs'] or ''}**{old['words']}{new['lines']}"

    text = TABLE.sub(replaced, DOCUMENT.read_text())
    if made:
        places = "; ".join(made)
        sys.exit(f"{DOCUMENT.name} has no table for {places}: add the title and a placeholder")
    DOCUMENT.write_text(text)


if __name__ == "__main__":
    main()
