# SPDX-License-Identifier: Apache-2.0
"""The Rust crate. It has only Firn's sources, because the user's cargo gets its dependencies."""
import pathlib
import shutil
from functools import partial

from components import Contents
from plan import Build, Step
from steps import WORK, emptied, run, version
from tree import TREE


def _make(release: pathlib.Path) -> Contents:
    run("cargo", "package", "--no-verify", "--locked", "--target-dir", emptied(WORK / "crate"),
        "--allow-dirty", folder=TREE / "clients/rust")
    return {pathlib.Path(shutil.copy(WORK / f"crate/package/firn-{version()}.crate", release)): []}


def steps(release: pathlib.Path) -> list[Step]:
    return [Build("packing the crate", partial(_make, release))]
