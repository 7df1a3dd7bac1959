#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs clang-tidy on every file that changed since it last passed. Tests are not checked.

RECORD is committed, so that a clean clone knows what passed. It has a digest for each source and
header, of the file, the .clang-tidy files above it and the version of clang-tidy.

Most of the time goes into other projects' headers, so the sources of a target are checked as the
unit that CMake joins them into. A changed header is checked in one unit that includes it. What it
causes in files that did not change is only found by --all.
"""

import argparse
import concurrent.futures
import os
import pathlib
import re
import subprocess
import sys

from record import Record
from units import Units

RECORD = "tests/tidy/clang_tidy_passed.txt"
SETTINGS = ".clang-tidy"
PROGRAM = "clang-tidy-19"


class Checker:
    """All paths are relative to the root."""

    def __init__(self, root: pathlib.Path, build: pathlib.Path, program: str) -> None:
        self.root = root
        self.build = build
        self.program = program
        about = subprocess.run([program, "--version"], check=True, capture_output=True).stdout
        self.version = re.findall(rb"version (\S+)", about)[0]  # The rest describes the machine.
        units = Units(root, build)
        self.units = {unit: files for unit, files in units.files.items() if not units.is_test(unit)}
        self.text, self.sources_of = units.text, units.sources_of

    def inputs_of(self, path: str) -> list[bytes]:
        settings = (str(folder / SETTINGS) for folder in pathlib.PurePath(path).parents)
        return [self.version, *filter(None, map(self.text, (path, *settings)))]

    def choose_units(self, changed: set[str]) -> list[str]:
        """The units of the changed sources, and enough others to cover the changed headers."""
        chosen = {unit for unit in self.units if self.sources_of(unit) & changed}
        covered = {path for unit in chosen for path in self.units[unit]}
        for header in sorted(changed):
            if header not in covered:
                unit = self.best_unit_for(header)
                chosen.add(unit)
                covered |= self.units[unit]
        # The largest start first, so that none of them runs alone at the end.
        return sorted(chosen, key=lambda unit: (-len(self.units[unit]), unit))

    def best_unit_for(self, header: str) -> str:
        """That of its own source, or else the smallest with any source. The header alone comes
        last, because nothing instantiates its templates there."""
        own_source = header.removesuffix(".h") + ".cc"
        return min((unit for unit, files in self.units.items() if header in files),
                   key=lambda unit: (own_source not in self.units[unit], not self.sources_of(unit),
                                     len(self.units[unit]), unit))

    def mirror_settings(self) -> None:
        """clang-tidy looks for its settings above the joined unit, which is in the build."""
        for stale in list((self.build / "src").rglob(SETTINGS)):
            stale.unlink()
        for path in (self.root / "src").rglob(SETTINGS):
            mirror = self.build / path.relative_to(self.root)
            mirror.parent.mkdir(parents=True, exist_ok=True)
            mirror.write_bytes(path.read_bytes())

    def passes(self, unit: str) -> bool:
        done = subprocess.run([self.program, "-p", self.build, "--quiet", self.root / unit],
                              check=False, text=True, capture_output=True)
        # A unit that passes may still have advice.
        print(done.stdout + (done.stderr if done.returncode else ""), end="", flush=True)
        return done.returncode == 0

    def run(self, check_all: bool, jobs: int) -> tuple[list[str], list[str]]:
        """Returns the units that were checked, and those of them that failed."""
        files: set[str] = set().union(*self.units.values())
        record = Record(self.root / RECORD, "The files that clang-tidy has passed.",
                        {path: self.inputs_of(path) for path in files})
        passed = record.read()
        units = self.choose_units(files if check_all else files - passed)
        failed: list[str] = []
        rejected: set[str] = set()  # Leaving these out of the record brings their units back.
        self.mirror_settings()
        record.write(passed)  # Drops files that are gone.
        pool = concurrent.futures.ThreadPoolExecutor(jobs)
        try:
            checks = {pool.submit(self.passes, unit): unit for unit in units}
            for check in concurrent.futures.as_completed(checks):
                unit = checks[check]
                if check.result():
                    passed |= self.units[unit]
                else:
                    failed.append(unit)
                    rejected |= self.sources_of(unit) or self.units[unit]
                # After each unit, so that an interrupted run keeps what passed.
                record.write(passed - rejected)
        finally:
            pool.shutdown(cancel_futures=True)
        return sorted(units), sorted(failed)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("build", type=pathlib.Path, help="folder with compile_commands.json")
    parser.add_argument("--root", type=pathlib.Path, default=pathlib.Path("."))
    parser.add_argument("--program", default=PROGRAM)
    parser.add_argument("--all", action="store_true", help="also check what passed before")
    options = parser.parse_args()
    checker = Checker(options.root.resolve(), options.build.resolve(), options.program)
    checked, failed = checker.run(options.all, len(os.sched_getaffinity(0)))
    print(f"{len(checked)} units checked, {len(failed)} with findings")
    if checked:
        print(f"commit {RECORD} with your change, or CI checks them again")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
