# SPDX-License-Identifier: Apache-2.0
"""The project of docs/library/rust.md, as its reader would create it."""
import os
import pathlib
import re
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
CRATE = ROOT / "clients/rust"
PAGE = (ROOT / "docs/library/rust.md").read_text("utf-8")
PROGRAM, = re.findall(r"(?s)```rust\n(.*?)```", PAGE)
PRINTED = "".join(re.findall(r"// Prints: (.*\n)", PROGRAM))
FROM_RELEASE, FROM_GIT = re.findall(r"(?m)^firn = .*", PAGE)

needs_cargo = pytest.mark.skipif(shutil.which("cargo") is None, reason="cargo is not installed")


def cargo(*arguments, cwd, **options):
    return subprocess.run(["cargo", *arguments], cwd=cwd, text=True, capture_output=True,
                          check=False, **options)


def create(folder, dependency):
    """Creates the page's program, with these lines as its dependencies."""
    assert cargo("init", "--name=app", "--vcs=none", cwd=folder).returncode == 0
    with open(folder / "Cargo.toml", "a", encoding="utf-8") as manifest:
        manifest.write(f"{dependency}\n")
    (folder / "src/main.rs").write_text(PROGRAM, "utf-8")


def sharing_objects():
    """The variables with which the crate compiles through CMake's launcher, if there is one."""
    launcher = os.environ.get("CMAKE_CXX_COMPILER_LAUNCHER")
    if not launcher:
        return {}
    return {"CXX": f"{launcher} g++", "CC_KNOWN_WRAPPER_CUSTOM": pathlib.Path(launcher).stem}


def check_output(folder, **options):
    """Runs the program, which must print what its comments say."""
    shutil.rmtree(folder / "app.db", ignore_errors=True)
    done = cargo("run", cwd=folder, **options)
    assert done.returncode == 0 and "warning" not in done.stderr, done.stderr
    assert PRINTED and done.stdout == PRINTED
