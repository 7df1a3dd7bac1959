#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Prints the digest of a lane's inputs, or nothing if inputs.toml does not have the lane.

The digest covers the names, modes and contents of the files in the working tree. It depends on no
commit, branch or build, so a clean clone of the same files has the same digest.
"""

import fnmatch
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
    """Fails outside a clone, also within another project's repository."""
    listed = subprocess.check_output(
        ["git", "--git-dir=.git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"],
        cwd=ROOT)
    return sorted({name for name in os.fsdecode(listed).split("\0")
                   if name and os.path.lexists(ROOT / name)})


def is_input(lane: str, name: str) -> bool:
    patterns = [pattern for group in RULES["ignored_groups"][lane]
                for pattern in RULES["groups"][group]]
    return not any(fnmatch.fnmatchcase(name, pattern) for pattern in (RECORDS, *patterns))


def fingerprint(path: pathlib.Path) -> bytes:
    """Covers what git stores of a file."""
    if path.is_symlink():
        kind, content = b"link", os.fsencode(os.readlink(path))
    else:
        kind, content = b"exec" if path.stat().st_mode & stat.S_IXUSR else b"file", path.read_bytes()
    return kind + hashlib.sha256(content).digest()


def digest_of(lane: str) -> str:
    digest = hashlib.sha256()
    for name in all_files():
        if is_input(lane, name):
            digest.update(os.fsencode(name) + b"\0" + fingerprint(ROOT / name))
    return digest.hexdigest()


if __name__ == "__main__" and sys.argv[1] in RULES["ignored_groups"]:
    print(digest_of(sys.argv[1]))
