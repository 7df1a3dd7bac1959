#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Prints the digest of a lane's inputs, or nothing if inputs.toml does not have the lane.

The digest covers the names, modes and contents of the files in the working tree. It depends on no
commit, branch or build, so a clean clone of the same files has the same digest.
"""

import fnmatch
import functools
import hashlib
import os
import pathlib
import stat
import subprocess
import sys
import tomllib

ROOT = pathlib.Path(__file__).resolve().parents[2]
RULES = tomllib.loads(pathlib.Path(__file__).with_name("inputs.toml").read_text("utf-8"))
RECORDS = "tests/lanes/passed/*"


def all_files() -> list[str]:
    """Returns none outside a clone, also within another project's repository."""
    listed = subprocess.run(
        ["git", "--git-dir=.git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"],
        cwd=ROOT, capture_output=True, check=False)
    return sorted({name for name in os.fsdecode(listed.stdout).split("\0")
                   if listed.returncode == 0 and name and os.path.lexists(ROOT / name)})


def is_input(lane: str, name: str) -> bool:
    if any(fnmatch.fnmatchcase(name, pattern) for pattern in RULES["tested_pages"]):
        return True
    patterns = [pattern for group in RULES["ignored_groups"][lane]
                for pattern in RULES["groups"][group]]
    return not any(fnmatch.fnmatchcase(name, pattern) for pattern in (RECORDS, *patterns))


@functools.cache
def fingerprint(path: pathlib.Path) -> bytes:
    """Covers what git stores of a file."""
    if path.is_symlink():
        kind, content = b"link", os.fsencode(os.readlink(path))
    else:
        kind, content = b"exec" if path.stat().st_mode & stat.S_IXUSR else b"file", path.read_bytes()
    return kind + hashlib.sha256(content).digest()


def digest_of(lane: str) -> str:
    """Empty if the lane always runs, or if its inputs cannot be read."""
    names = all_files() if lane in RULES["ignored_groups"] else []
    digest = hashlib.sha256()
    try:
        for name in names:
            if is_input(lane, name):
                digest.update(os.fsencode(name) + b"\0" + fingerprint(ROOT / name))
    except OSError:
        return ""
    return digest.hexdigest() if names else ""


def minutes_of(lane: str, minutes: int) -> int:
    """The time of its open-ended tests is an input too."""
    return minutes if lane in RULES["open_ended"] else 0


if __name__ == "__main__":
    print(digest_of(sys.argv[1]))
