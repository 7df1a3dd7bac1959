# SPDX-License-Identifier: Apache-2.0
"""Reads the planted defects, which are deliberate bugs, and applies them to the text of the source.

Each is a TOML file in a folder beside this one:

    found_by    the check that must find it: an argument of run_seeds.cc
    violation   a part of the message with which that check must fail
    invariant   optional: the number of a FIRN_INVARIANT that must fail in the same run
    first_seed  optional, for a rare defect: the seed that last showed it, to save time
    [[edit]]    replaces `find`, which must occur once in `file`, by `replace`

In a replacement, PLANTED is true in the runs that switch this defect on. So one build serves all
defects, and behaves like the product while none is on.
"""
import dataclasses
import pathlib
import tomllib

FOLDER = pathlib.Path(__file__).resolve().parent
ROOT = FOLDER.parents[1]


@dataclasses.dataclass(frozen=True)
class Edit:
    file: str
    find: str
    replace: str


@dataclasses.dataclass(frozen=True)
class Defect:
    name: str  # "core/votes_twice"
    edits: list[Edit]
    found_by: str
    violation: str
    first_seed: int = 1
    invariant: str = ""

    def shows_in(self, violations: str) -> bool:
        return self.violation in violations and (
            not self.invariant or f"invariant {self.invariant}:" in violations)


# An abort would hide whether the checks from outside still find a defect.
RECORD_INVARIANTS = Defect("record_invariants", [Edit(
    "src/base/check.h", 'internal::CheckFailed(__FILE__, __LINE__, "invariant "',
    'NoteBrokenInvariant(__FILE__, __LINE__, "invariant "')], found_by="", violation="")


class StaleDefect(Exception):
    """The source has changed under a defect."""


def read_defects() -> list[Defect]:
    defects = []
    for path in sorted(FOLDER.glob("*/*.toml")):
        fields = tomllib.loads(path.read_text(encoding="utf-8"))
        edits = [Edit(**edit) for edit in fields.pop("edit")]
        defects.append(Defect(f"{path.parent.name}/{path.stem}", edits, **fields))
    return defects


def plant(defects: list[Defect], root: pathlib.Path = ROOT) -> dict[str, str]:
    """Returns the new text of each file under `root` that the defects change."""
    texts: dict[str, str] = {}
    for defect in defects:
        for edit in defect.edits:
            path = root / edit.file
            if edit.file not in texts:
                texts[edit.file] = path.read_text(encoding="utf-8") if path.is_file() else ""
            count = texts[edit.file].count(edit.find)
            if count != 1:
                raise StaleDefect(
                    f"tests/defects/{defect.name}.toml: `{edit.find}` occurs {count} times in "
                    f"{edit.file}, not once; adapt the defect to the source, then check it with "
                    f"`python3 tests/defects/run.py {defect.name}`")
            replacement = edit.replace.replace("PLANTED", f'::firn::IsPlanted("{defect.name}")')
            texts[edit.file] = texts[edit.file].replace(edit.find, replacement)
    return {file: f'#include "{FOLDER / "is_planted.h"}"\n{text}' for file, text in texts.items()}
