#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compiles every source and header alone, unless it has passed before (verdicts.py).

Builds join the sources of a target into one unit, where a missing include goes unnoticed. A file
counts as changed if its text has, or the set of headers that it reaches. What other changes of
those headers cause is only found by --all.

To save most of the parsing, each file starts from the largest header that it reaches, precompiled.
That hides no missing include, because the header is precompiled alone in the same way.
"""

import argparse
import collections
import concurrent.futures
import os
import pathlib
import subprocess
import sys
import tempfile
import threading

from last_release import Reader
from units import Units, names_in
from verdicts import Verdicts

PROGRAM = "clang++-19"
SCRIPTS = ("tests/tidy/alone.py", "tests/tidy/units.py")
# The builds report all other warnings, but GCC has no analysis of locks.
WARNINGS = ("-Wno-everything", "-Werror=thread-safety")


class Checker:
    """All paths are relative to the root."""

    def __init__(self, root: pathlib.Path, build: pathlib.Path, jobs: int) -> None:
        self.root = root
        self.units = Units(root, build)
        # That of the smallest unit with the file. A test's unit counts only if no other has it.
        self.commands: dict[str, list[str]] = {}
        for unit, files in sorted(self.units.files.items(), reverse=True,
                                  key=lambda item: (self.units.is_test(item[0]), len(item[1]))):
            if not any(file.endswith(".c") for file in files):  # A test of the C API.
                self.commands.update(dict.fromkeys(files, self.units.commands[unit]))
        self.headers = {path: self.units.files_of(path) - {path} for path in self.commands}
        self.included = {path: self.names_reached(path, self.units.text) for path in self.commands}
        self.followers: dict[str | None, set[str]] = collections.defaultdict(set)
        self.verdicts = Verdicts(self.units, PROGRAM, self.inputs_of)
        self.compilers = threading.Semaphore(jobs)
        self.pool = concurrent.futures.ThreadPoolExecutor(4 * jobs)  # Some wait for followers.

    def names_reached(self, path: str, read: Reader) -> set[str]:
        return {name for each in (path, *self.headers[path]) for name in names_in(read(each))}

    def inputs_of(self, path: str, read: Reader) -> list[bytes | None]:
        return [*map(read, (path, *SCRIPTS)), "\n".join(sorted(self.names_reached(path, read))).encode()]

    def start_of(self, path: str) -> str | None:
        """The header that a file starts from. Headers in a circle do not start from each other."""
        below = [header for header in self.headers[path]
                 if header.endswith(".h") and path not in self.headers[header]]
        if not below:
            return None
        return max(below, key=lambda header: (len(self.included[header]), header))

    def errors_of(self, path: str, *options: str) -> str | None:
        words = self.commands[path]
        flags = [word for previous, word in zip(["", *words], words) if previous == "-isystem"
                 or word.startswith(("-std=", "-D", "-I", "-isystem"))]
        language = "c++-header" if path.endswith(".h") else "c++"
        with self.compilers:
            # Without validation, a header serves targets with other definitions too.
            done = subprocess.run([PROGRAM, *flags, *options, *WARNINGS, "-Xclang", "-fno-validate-pch",
                                   "-ferror-limit=5", "-x", language, self.root / path],
                                  check=False, text=True, capture_output=True)
        return done.stderr if done.returncode != 0 else None

    def check(self, path: str, start: list[str]) -> None:
        """Checks a file, and then those that start from it."""
        with tempfile.TemporaryDirectory() as folder:
            output = os.path.join(folder, "header.pch")
            action = (["-fpch-instantiate-templates", "-o", output] if self.followers[path]
                      else ["-fsyntax-only"])
            errors = self.errors_of(path, *start, *action)
            if errors is not None and start:  # Clang crashes on some chains of precompiled headers.
                errors = self.errors_of(path, *action)
            self.verdicts.record({path}, has_passed=errors is None)
            if errors is None:
                start = ["-include-pch", output]
            else:
                print(f"{path} does not compile alone:\n{errors}", end="", flush=True)
            self.check_followers(path, start)

    def check_followers(self, path: str | None, start: list[str]) -> None:
        """Goes depth first where no thread is free, so that few precompiled headers exist at once."""
        tasks = {self.pool.submit(self.check, follower, start): follower
                 for follower in sorted(self.followers[path])}
        for task, follower in reversed(tasks.items()):
            if task.cancel():
                self.check(follower, start)
            else:
                task.result()

    def run(self, check_all: bool) -> tuple[list[str], list[str]]:
        """Returns the files that had not passed before, and those that failed now."""
        changed = sorted(self.verdicts.files_to_check(self.commands, check_all))
        ahead = list(changed)
        while ahead:
            path = ahead.pop()
            start = self.start_of(path)
            if start and not self.followers[start]:
                ahead.append(start)
            self.followers[start].add(path)
        try:
            self.check_followers(None, [])
        finally:
            self.pool.shutdown(wait=False, cancel_futures=True)
        return changed, sorted(self.verdicts.failed)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("build", type=pathlib.Path, help="folder with Clang's compile_commands.json")
    parser.add_argument("--all", action="store_true", help="also check what passed before")
    options = parser.parse_args()
    checker = Checker(pathlib.Path.cwd(), options.build.resolve(), len(os.sched_getaffinity(0)))
    checked, failed = checker.run(options.all)
    print(f"{len(checked)} files compiled alone, {len(failed)} with errors")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
