#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs clang-tidy on every source and header, unless it has passed before (verdicts.py).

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

from last_release import Reader
from units import Units
from verdicts import Verdicts

# Unlike 19, this version skips system headers, which halves its time. The preset `lint`
# must precompile its headers with the same version.
PROGRAM = "clang-tidy-22"
SCRIPTS = ("tests/tidy/clang_tidy.py", "tests/tidy/units.py")
SETTINGS = ".clang-tidy"
ADVICE = "advice.txt"
ERROR = re.compile(r"^(\S.*?):\d+:\d+: error: ", re.MULTILINE)
DIAGNOSTIC_START = re.compile(r"^(?=\S.*:\d+:\d+: (?:warning|error): )", re.MULTILINE)


def inputs_of(path: str, read: Reader) -> list[bytes | None]:
    settings = (str(folder / SETTINGS) for folder in pathlib.PurePath(path).parents)
    return [read(each) for each in (path, *settings, *SCRIPTS)]


class Checker:
    """All paths are relative to the root."""

    def __init__(self, root: pathlib.Path, build: pathlib.Path, program: str) -> None:
        self.root = root
        self.build = build
        self.program = program
        self.units = Units(root, build)
        self.files = self.units.files
        self.files.update({source: self.units.files_of(source) for source in self.unbuilt_sources()})
        self.errors: set[str] = set()
        self.advice: set[str] = set()

    def unbuilt_sources(self) -> set[str]:
        """The sources that no target has, such as the programs that tests build against an install."""
        listed = subprocess.run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", "*.cc"],
                                cwd=self.root, check=True, text=True, stdout=subprocess.PIPE).stdout
        return set(filter(self.units.text, listed.split("\0"))).difference(*self.files.values())

    def choose_units(self, changed: set[str]) -> list[str]:
        """The units of the changed sources and of the changed headers' own sources, and enough
        others to cover the remaining headers."""
        sources = {re.sub(r"\.h$", ".cc", path) for path in changed}
        chosen = {unit for unit in self.files if self.units.sources_of(unit) & sources}
        covered = {path for unit in chosen for path in self.files[unit]}
        for header in sorted(changed):
            if header not in covered:
                unit = self.best_unit_for(header)
                chosen.add(unit)
                covered |= self.files[unit]
        # The largest start first, so that none of them runs alone at the end.
        return sorted(chosen, key=lambda unit: (-len(self.files[unit]), unit))

    def best_unit_for(self, header: str) -> str:
        """The smallest with any source. The header alone comes last, because nothing instantiates
        its templates there."""
        return min((unit for unit, files in self.files.items() if header in files),
                   key=lambda unit: (not self.units.sources_of(unit), len(self.files[unit]), unit))

    def files_at_fault(self, unit: str, output: str) -> set[str]:
        """The unit's sources bring it back in the next run. The headers with errors bring it back
        even if those sources have since passed with other headers, on another branch."""
        named = {os.path.relpath(self.root / path, self.root) for path in ERROR.findall(output)}
        return (self.units.sources_of(unit) or self.files[unit]) | (named & self.files[unit])

    def mirror_settings(self) -> None:
        """clang-tidy looks for its settings above the joined unit, which is in the build."""
        for stale in list((self.build / "src").rglob(SETTINGS)):
            stale.unlink()
        for path in (self.root / "src").rglob(SETTINGS):
            mirror = self.build / path.relative_to(self.root)
            mirror.parent.mkdir(parents=True, exist_ok=True)
            mirror.write_bytes(path.read_bytes())

    def check(self, unit: str) -> subprocess.CompletedProcess[str]:
        flags = (["-p", str(self.build)] if unit in self.units.commands
                 else ["--", "-std=c++23", f"-I{self.root}/include"])
        return subprocess.run([self.program, "--quiet", self.root / unit, *flags],
                              check=False, text=True, errors="replace", capture_output=True)

    def report(self, unit: str, done: subprocess.CompletedProcess[str]) -> None:
        """Collects the advice, and prints each error once, however many units include its header."""
        for diagnostic in DIAGNOSTIC_START.split(done.stdout):
            title = diagnostic.partition("\n")[0]
            if ": warning: " in title:
                self.advice.add(diagnostic)
            elif title not in self.errors:
                self.errors.add(title)
                print(diagnostic, end="", flush=True)
        if done.returncode != 0:
            print(f"{done.stderr}{unit} failed", flush=True)

    def run(self, check_all: bool, jobs: int) -> tuple[list[str], list[str]]:
        """Returns the units that were checked, and those of them that failed."""
        verdicts = Verdicts(self.units, self.program, inputs_of)
        files: set[str] = set().union(*self.files.values())
        units = self.choose_units(verdicts.files_to_check(files, check_all))
        failed: list[str] = []
        self.mirror_settings()
        pool = concurrent.futures.ThreadPoolExecutor(jobs)
        try:
            checks = {pool.submit(self.check, unit): unit for unit in units}
            for check in concurrent.futures.as_completed(checks):
                unit, done = checks[check], check.result()
                self.report(unit, done)
                if done.returncode == 0:
                    verdicts.record(self.files[unit], has_passed=True)
                else:
                    verdicts.record(self.files_at_fault(unit, done.stdout), has_passed=False)
                    failed.append(unit)
        finally:
            pool.shutdown(cancel_futures=True)
        (self.build / ADVICE).write_text("".join(sorted(self.advice)), encoding="utf-8")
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
    if checker.advice:
        print(f"{len(checker.advice)} warnings are only advice; they are in {options.build / ADVICE}")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
