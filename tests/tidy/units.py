# SPDX-License-Identifier: Apache-2.0
"""The translation units of a build, and the project's files that each consists of."""

import functools
import json
import os
import pathlib
import re
import shlex

INCLUDE = re.compile(r'^\s*#\s*include\s+["<]([^">]+)[">]', re.MULTILINE)
INCLUDE_ROOTS = ("src", "include", "tests", "bench", "clients", "fuzz")
SOURCE_SUFFIXES = (".cc", ".c")


@functools.cache
def names_in(text: bytes | None) -> list[str]:
    """What a file's include directives name."""
    return INCLUDE.findall((text or b"").decode(errors="replace"))


class Units:
    """All paths are relative to the root."""

    def __init__(self, root: pathlib.Path, build: pathlib.Path) -> None:
        self.root = root
        self.build = build
        # The test of the fuzz corpora includes the targets through a generated file.
        self.include_roots = (*INCLUDE_ROOTS, str(build / "fuzz"))
        self.texts: dict[str, bytes | None] = {}
        self.includes: dict[str, list[str]] = {}
        self.files: dict[str, set[str]] = {}
        self.commands: dict[str, list[str]] = {}
        for entry in json.loads((build / "compile_commands.json").read_text(encoding="utf-8")):
            unit = os.path.relpath(os.path.join(entry["directory"], entry["file"]), root)
            self.files[unit] = self.files_of(unit)
            self.commands[unit] = shlex.split(entry.get("command", ""))

    def is_test(self, unit: str) -> bool:
        return any(file.endswith("_test.cc") for file in self.files[unit])

    def text(self, path: str) -> bytes | None:
        if path not in self.texts:
            full = self.root / path
            self.texts[path] = full.read_bytes() if full.is_file() else None
        return self.texts[path]

    def included_by(self, path: str) -> list[str]:
        """The files that a file includes directly, under any of the include roots."""
        if path not in self.includes:
            candidates = (os.path.relpath(self.root / place / name, self.root)
                          for name in names_in(self.text(path))
                          for place in (os.path.dirname(path), *self.include_roots))
            self.includes[path] = [each for each in candidates if self.text(each) is not None]
        return self.includes[path]

    def files_of(self, start: str) -> set[str]:
        """The project's files that a compiler reads for this file, without generated ones."""
        found, ahead = set(), [start]
        while ahead:
            path = ahead.pop()
            if path not in found:
                found.add(path)
                ahead += self.included_by(path)
        foreign = ("..", os.path.relpath(self.build, self.root) + "/", "build/")
        return {path for path in found if not path.startswith(foreign)}

    def sources_of(self, unit: str) -> set[str]:
        return {path for path in self.files[unit] if path.endswith(SOURCE_SUFFIXES)}
