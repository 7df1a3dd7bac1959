# SPDX-License-Identifier: Apache-2.0
"""The project of docs/library/rust.md, as its reader would create it."""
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

needs_cargo = pytest.mark.skipif(shutil.which("cargo") is None, reason="cargo is not installed")


def cargo(*arguments, cwd, **options):
    return subprocess.run(["cargo", *arguments], cwd=cwd, text=True, capture_output=True,
                          check=False, **options)


def create(folder, source):
    """Creates the project, with `source` in place of the page's git URL."""
    assert cargo("init", "--name=app", "--vcs=none", cwd=folder).returncode == 0
    dependency, = re.findall(r"(?m)^firn = .*\n", PAGE)
    with open(folder / "Cargo.toml", "a", encoding="utf-8") as manifest:
        manifest.write(re.sub(r'git = "[^"]*"', source, dependency))
    (folder / "src/main.rs").write_text(PROGRAM, "utf-8")


def check_output(folder, **options):
    """Runs the program, which must print what its comments say."""
    shutil.rmtree(folder / "app.db", ignore_errors=True)
    done = cargo("run", cwd=folder, **options)
    assert done.returncode == 0 and "warning" not in done.stderr, done.stderr
    assert PRINTED and done.stdout == PRINTED
