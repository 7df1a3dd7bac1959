# SPDX-License-Identifier: Apache-2.0
"""What a part has measured, and its form in results.json."""
import dataclasses
import json
import pathlib
from typing import Any

Sizes = dict[str, float]
Runs = dict[str, dict[str, dict[str, list[float]]]]  # By row, figure and system.

RESULTS = "bench/figures/results.json"


class FiguresError(Exception):
    """Its message is for the user."""


@dataclasses.dataclass
class Result:
    version: str
    commit: str
    sources: str  # A digest of the product's sources, which a commit to the docs does not change.
    machine: dict[str, Any]
    rivals: dict[str, str]  # The versions that ran.
    sizes: Sizes
    seconds: int
    runs: Runs
    is_kept: bool = False  # The pages show it beside parts of later sources, or of another machine.


Results = dict[str, Result]  # By part.


def indented(value: Any, levels: int, margin: str = "") -> str:
    """Returns JSON whose objects below `levels` take one line each."""
    if levels == 0 or not isinstance(value, dict):
        return json.dumps(value)
    lines = (f"{margin} {json.dumps(key)}: {indented(item, levels - 1, margin + ' ')}"
             for key, item in value.items())
    return "{\n" + ",\n".join(lines) + f"\n{margin}}}"


def write_results(path: pathlib.Path, results: Results) -> None:
    draft = path.with_suffix(".draft")
    draft.write_text(indented({name: vars(result) for name, result in results.items()}, 4) + "\n")
    draft.replace(path)


def read_results(path: pathlib.Path) -> Results:
    if not path.exists():
        return {}
    return {name: Result(**fields) for name, fields in json.loads(path.read_text()).items()}


def require_one_set(results: Results) -> None:
    """Checks that all parts had the same rivals and, unless they are kept, product and machine."""
    first: dict[str, tuple[str, Any]] = {}
    for part, result in results.items():
        facts = {"sources": result.sources, "machine": result.machine, **result.rivals}
        for name, value in facts.items():
            if result.is_kept and name in ("sources", "machine", "previous"):
                continue
            other, expected = first.setdefault(name, (part, value))
            if value != expected:
                raise FiguresError(f"the parts {other} and {part} differ in {name} ({expected} and "
                                   f"{value}): measure the older one again")
