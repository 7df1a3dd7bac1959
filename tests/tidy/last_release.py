# SPDX-License-Identifier: Apache-2.0
"""Reads the files of the last release from git's history."""

import contextlib
import functools
import pathlib
import subprocess
from collections.abc import Callable, Iterator

LAST_RELEASE = "tests/compat/last_release.txt"

# Returns the text of a file, given its path from the root, or None if there is no such file.
Reader = Callable[[str], bytes | None]


@contextlib.contextmanager
def open_last_release(root: pathlib.Path) -> Iterator[Reader]:
    """If the clone lacks the release, this says so, and the reader finds no file."""
    version, commit = (root / LAST_RELEASE).read_text(encoding="utf-8").split()
    with subprocess.Popen(["git", "cat-file", "--batch"], cwd=root,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as git:
        @functools.cache
        def read(path: str) -> bytes | None:
            assert git.stdin and git.stdout
            git.stdin.write(f"{commit}:{path}\n".encode())
            git.stdin.flush()
            size = git.stdout.readline().split()[-1]  # Git answers "missing" instead of a size.
            return git.stdout.read(int(size) + 1)[:-1] if size.isdigit() else None

        if read("") is None:
            print(f"this clone lacks release {version} ({commit}), so every file is checked unless it"
                  " has passed on this machine; `git fetch --unshallow` gets the release", flush=True)
        yield read
