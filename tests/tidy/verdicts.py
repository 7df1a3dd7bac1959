# SPDX-License-Identifier: Apache-2.0
"""Decides which files a slow linter need not check again."""

import hashlib
import re
import subprocess
from collections.abc import Callable, Iterable

from last_release import Reader, open_last_release
from units import Units
from verdict_cache import VerdictCache

# Returns all that the verdict on a file depends on, in the tree that the reader reads. That
# includes the linter's scripts, which name its program and choose its files.
Inputs = Callable[[str, Reader], list[bytes | None]]


class Verdicts:
    """A file has passed if the cache says so, or if its inputs are those of the last release.

    The cache also keeps failures, and they overrule the release: a changed header can cause a
    finding in a file that has not changed.
    """

    def __init__(self, units: Units, program: str, inputs_of: Inputs) -> None:
        self.units = units
        self.inputs_of = inputs_of
        about = subprocess.run([program, "--version"], check=True, capture_output=True).stdout
        self.version = re.findall(rb"version (\S+)", about)[0]  # The rest describes the machine.
        self.failed: set[str] = set()
        self.keys: dict[str, str] = {}
        self.cache = VerdictCache()
        self.cache.trim()

    def key_of(self, path: str) -> str:
        if path not in self.keys:
            whole = hashlib.sha256()
            for text in (self.version, path.encode(), *self.inputs_of(path, self.units.text)):
                whole.update(b"absent" if text is None else hashlib.sha256(text).digest())
            self.keys[path] = whole.hexdigest()
        return self.keys[path]

    def files_to_check(self, paths: Iterable[str], check_all: bool) -> set[str]:
        # This computes every key now, in case the settings are edited during the run.
        cached = {path: self.cache.get(self.key_of(path)) for path in paths}
        if check_all:
            return set(cached)
        with open_last_release(self.units.root) as released:
            for path, has_passed in cached.items():
                if has_passed is None:
                    cached[path] = self.inputs_of(path, released) == self.inputs_of(path, self.units.text)
        return {path for path, has_passed in cached.items() if not has_passed}

    def record(self, paths: set[str], has_passed: bool) -> None:
        """Writes at once, so an interrupted run keeps its verdicts. A failure holds for the whole run."""
        for path in paths - self.failed:
            self.cache.put(self.key_of(path), has_passed)
        if not has_passed:
            self.failed |= paths
