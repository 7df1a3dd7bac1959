# SPDX-License-Identifier: Apache-2.0
"""Each built part calls only the parts that it uses.

tidy.py checks includes, but every part may include the public headers, whose code is in the upper
parts. A call to that code links in one program and fails in the next.
"""
import os
import pathlib
import subprocess

import tidy

ROOT = pathlib.Path(__file__).resolve().parents[2]


def symbols_of(archive):
    """Yields the kind and the name of each global symbol."""
    listing = subprocess.run(["nm", "--extern-only", "--demangle", archive], check=True,
                             capture_output=True, text=True).stdout
    for line in listing.splitlines():
        kind, _, name = line.lstrip("0123456789abcdef").strip().partition(" ")
        yield kind, name


def test_no_part_calls_a_part_that_it_does_not_use():
    tree = tidy.Tree(ROOT)
    definers, calls = {}, set()
    for folder in tree.parts:
        for part in tree.matches(f"{folder}/CMakeLists.txt", r"firn_part\((\w+)"):
            for kind, name in symbols_of(pathlib.Path(os.environ["FIRN_BUILD"], folder, f"libfirn_{part}.a")):
                if kind == "U":
                    calls.add((folder, name))
                elif kind in ("T", "D", "B", "R"):
                    definers.setdefault(name, set()).add(folder)
    between_parts = [(folder, name) for folder, name in sorted(calls) if name in definers]
    assert between_parts
    assert [f"{folder} calls {name} in {min(definers[name])}" for folder, name in between_parts
            if definers[name].isdisjoint({folder, *tree.parts[folder]})] == []
