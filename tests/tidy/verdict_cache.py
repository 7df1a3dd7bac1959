# SPDX-License-Identifier: Apache-2.0
"""The verdicts of the slow linters on this machine, shared by all clones and branches."""

import contextlib
import os
import pathlib

MAX_ENTRIES = 30_000  # The whole tree takes about 2,300 for each linter.


class VerdictCache:
    """An entry is an empty file, named by a key and its verdict.

    No entry can be half written, so concurrent runs need no lock. Errors of the file system are
    ignored, because they only cost time.
    """

    def __init__(self) -> None:
        home = os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")
        self.folder = pathlib.Path(home, "firn", "lint")
        with contextlib.suppress(OSError):
            self.folder.mkdir(parents=True, exist_ok=True)

    def entry(self, key: str, has_passed: bool) -> pathlib.Path:
        return self.folder / f"{key}.{'passed' if has_passed else 'failed'}"

    def get(self, key: str) -> bool | None:
        """Whether the check passed, or None if that is unknown. Marks the entry as used."""
        for has_passed in (False, True):
            with contextlib.suppress(OSError):
                os.utime(self.entry(key, has_passed))
                return has_passed
        return None

    def put(self, key: str, has_passed: bool) -> None:
        with contextlib.suppress(OSError):
            self.entry(key, not has_passed).unlink(missing_ok=True)
            self.entry(key, has_passed).touch()

    def trim(self) -> None:
        """Evicts the least recently used entries beyond MAX_ENTRIES."""
        with contextlib.suppress(OSError):
            entries = sorted(self.folder.iterdir(), key=lambda entry: entry.lstat().st_mtime_ns)
            for entry in entries[:-MAX_ENTRIES]:
                with contextlib.suppress(OSError):
                    entry.unlink()
