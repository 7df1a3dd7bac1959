# SPDX-License-Identifier: Apache-2.0
"""Reads the planted defects, which are deliberate bugs, and applies them to the text of the source.

Each is a TOML file in a folder beside this one:

    found_by      the check that must find it: an argument of run_seeds.cc, or the path of a
                  GoogleTest program in the build
    gtest_filter  for a GoogleTest program: the cases to run
    violation     a part of the message with which that check must fail
    invariant     optional: the number of a FIRN_INVARIANT that must fail in the same run
    first_seed    optional, for a rare defect: the seed that last showed it, to save time
    [[edit]]      replaces `find`, which must occur once in `file`, by `replace`

In a replacement, PLANTED is true in the runs that switch this defect on. So one build serves all
defects, and behaves like the product while none is on.
"""
import dataclasses
import os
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
    gtest_filter: str = ""
    first_seed: int = 1
    invariant: str = ""

    @property
    def program(self) -> pathlib.PurePath:
        """The path in the build of the program that must find the defect."""
        return pathlib.PurePath(self.found_by if self.gtest_filter else "tests/defects/run_seeds")

    def shows_in(self, violations: str) -> bool:
        return self.violation in violations and (
            not self.invariant or f"invariant {self.invariant}:" in violations)


class StaleDefect(Exception):
    """The source has changed under a defect."""


def read_defects() -> list[Defect]:
    defects = []
    for path in sorted(FOLDER.glob("*/*.toml")):
        fields = tomllib.loads(path.read_text(encoding="utf-8"))
        edits = [Edit(**edit) for edit in fields.pop("edit")]
        defects.append(Defect(f"{path.parent.name}/{path.stem}", edits, **fields))
    return defects


def include_switch(file: str) -> str:
    """The path is relative, so that ccache finds the objects of another clone."""
    return f'#include "{os.path.relpath("tests/defects/is_planted.h", os.path.dirname(file))}"\n'


def plant(defects: list[Defect], root: pathlib.Path = ROOT) -> dict[str, str]:
    """Returns the new text of each file under `root` that needs is_planted.h: those that the
    defects change, and those that assert an invariant."""
    texts = {str(path.relative_to(root)): text for path in root.glob("src/**/*.cc")
             if "FIRN_INVARIANT(" in (text := path.read_text(encoding="utf-8"))}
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
    return {file: include_switch(file) + text for file, text in texts.items()}
