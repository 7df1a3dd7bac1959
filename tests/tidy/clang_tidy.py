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
import hashlib
import json
import os
import pathlib
import re
import subprocess
import sys

RECORD = "tests/tidy/clang_tidy_passed.txt"
RECORD_TITLE = "# The files that clang-tidy has passed. ./dev lint writes this file; commit it."
INCLUDE = re.compile(r'^\s*#\s*include\s+["<]([^">]+)[">]', re.MULTILINE)
INCLUDE_ROOTS = ("src", "include", "tests", "bench")
SOURCE_SUFFIXES = (".cc", ".c")
SETTINGS = ".clang-tidy"
PROGRAM = "clang-tidy-19"


class Checker:
    """All paths are relative to the root."""

    def __init__(self, root: pathlib.Path, build: pathlib.Path, program: str) -> None:
        self.root = root
        self.build = build
        self.program = program
        self.texts: dict[str, bytes | None] = {}
        self.includes: dict[str, list[str]] = {}
        about = subprocess.run([program, "--version"], check=True, capture_output=True).stdout
        self.version = re.findall(rb"version (\S+)", about)[0]  # The rest describes the machine.
        self.units: dict[str, set[str]] = {}  # The project's files in each unit.
        for entry in json.loads((build / "compile_commands.json").read_text(encoding="utf-8")):
            unit = os.path.relpath(os.path.join(entry["directory"], entry["file"]), root)
            files = self.files_of(unit)
            if not any(file.endswith("_test.cc") for file in files):
                self.units[unit] = files

    def text(self, path: str) -> bytes | None:
        if path not in self.texts:
            full = self.root / path
            self.texts[path] = full.read_bytes() if full.is_file() else None
        return self.texts[path]

    def included_by(self, path: str) -> list[str]:
        """The files that a file includes directly, under any of the include roots."""
        if path not in self.includes:
            names = INCLUDE.findall((self.text(path) or b"").decode(errors="replace"))
            candidates = (os.path.relpath(self.root / place / name, self.root)
                          for name in names for place in (os.path.dirname(path), *INCLUDE_ROOTS))
            self.includes[path] = [each for each in candidates if self.text(each) is not None]
        return self.includes[path]

    def files_of(self, unit: str) -> set[str]:
        """The project's files that a unit consists of, without generated ones."""
        found, ahead = set(), [unit]
        while ahead:
            path = ahead.pop()
            if path not in found:
                found.add(path)
                ahead += self.included_by(path)
        foreign = ("..", os.path.relpath(self.build, self.root) + "/", "build/")
        return {path for path in found if not path.startswith(foreign)}

    def sources_of(self, unit: str) -> set[str]:
        return {path for path in self.units[unit] if path.endswith(SOURCE_SUFFIXES)}

    def record_line(self, path: str) -> str:
        settings = (str(folder / SETTINGS) for folder in pathlib.PurePath(path).parents)
        digest = hashlib.sha256(self.version)
        for text in filter(None, map(self.text, (path, *settings))):
            digest.update(hashlib.sha256(text).digest())
        return f"{path} {digest.hexdigest()[:16]}"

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

    def write_record(self, lines: list[str]) -> None:
        draft = self.root / f"{RECORD}.draft"
        draft.write_text("\n".join([RECORD_TITLE, *sorted(lines), ""]), encoding="utf-8")
        draft.replace(self.root / RECORD)

    def run(self, check_all: bool, jobs: int) -> tuple[list[str], list[str]]:
        """Returns the units that were checked, and those of them that failed."""
        lines = {path: self.record_line(path) for path in set().union(*self.units.values())}
        recorded = set((self.text(RECORD) or b"").decode().splitlines())
        passed = {path for path, line in lines.items() if line in recorded}
        units = self.choose_units(set(lines) if check_all else set(lines) - passed)
        failed: list[str] = []
        rejected: set[str] = set()  # Leaving these out of the record brings their units back.
        self.mirror_settings()
        self.write_record([lines[path] for path in passed])  # Drops files that are gone.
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
                self.write_record([lines[path] for path in passed - rejected])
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
