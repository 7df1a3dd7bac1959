# SPDX-License-Identifier: Apache-2.0
"""Says which version and machine a figure is from.

Each page names them once for the current parts. The figures of a kept part have a mark, and every
block that contains a mark ends with its footnote."""
from .results import RESULTS, FiguresError, Result, Results
from .runner import ROOT

MARKS = "†‡§¶"


def current(results: Results) -> Result:
    """Returns any part that was not kept. They all have the same sources and machine."""
    return next(result for result in results.values() if not result.is_kept)


def machine_of(result: Result) -> str:
    return "{cores} cores ({cpu}) with {memory_gib} GiB of memory".format(**result.machine)


def release_of(result: Result, path_to_root: str = "") -> str:
    """Users' pages number only the current release. The results have the number of any other."""
    if f"project(firn VERSION {result.version} " in (ROOT / "CMakeLists.txt").read_text("utf-8"):
        return f"Firn {result.version}"
    return f"Firn ([an earlier version]({path_to_root}{RESULTS}))"


def origin_of(kept: Result, latest: Result, is_for_users: bool = False) -> str:
    """Users' pages do not number an earlier release."""
    build = f"Firn {kept.version}"
    if kept.version != latest.version and is_for_users:
        build = "an earlier release"
    elif kept.version == latest.version and kept.sources != latest.sources:
        build = f"an earlier build of {build}"
    if kept.machine == latest.machine:
        return build
    return f"{build}, on another machine: {machine_of(kept)}"


def mark_of(results: Results, part: str) -> str:
    """Returns what follows a label or a figure of this part. Parts of one origin share a mark."""
    origins = {name: origin_of(result, current(results))
               for name, result in results.items() if result.is_kept}
    distinct = list(dict.fromkeys(origins.values()))
    if len(distinct) > len(MARKS):
        raise FiguresError(f"the kept parts are from more than {len(MARKS)} versions or machines: "
                           "measure the oldest again")
    return " " + MARKS[distinct.index(origins[part])] if part in origins else ""


def footnotes(results: Results, text: str, is_for_users: bool) -> list[str]:
    """Explains each mark that the text has."""
    kept = {mark_of(results, name).strip(): result for name, result in results.items() if result.is_kept}
    return [f"{mark} Measured with {origin_of(result, current(results), is_for_users)}."
            for mark, result in kept.items() if mark in text]
