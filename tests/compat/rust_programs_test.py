# SPDX-License-Identifier: Apache-2.0
"""The tests and examples of each released crate pass with this one, and the library in FIRN_LIB_DIR."""
import pathlib
import re
import shutil
import tomllib

import pytest

import rust_project
from rust_project import CRATE, cargo

pytestmark = rust_project.needs_cargo

RELEASES = sorted(pathlib.Path(__file__).parent.glob("rust-crate-*.tar.xz"))
# One example compares the library's version with that of its package.
MANIFEST = f"""
[package]
name = "released"
version = "{tomllib.loads((CRATE / "Cargo.toml").read_text())["package"]["version"]}"
edition = "2024"

[lib]
path = "examples.rs"

[dependencies]
firn = {{ path = "{CRATE}", default-features = false }}
fastrand = "2.5"
tempfile = {{ version = "3.27", default-features = false }}
"""


@pytest.mark.parametrize("release", RELEASES, ids=lambda path: path.name)
def test_its_tests_and_examples_pass(release, tmp_path):
    shutil.unpack_archive(release, tmp_path)
    crate = tmp_path / "clients/rust"
    comments = [line for path in sorted(crate.glob("src/*.rs"))
                for line in re.findall(r"(?m)^ *//[/!] ?(.*)", path.read_text("utf-8"))]
    pages = [path.read_text("utf-8") for path in (crate / "README.md", tmp_path / "docs/library/rust.md")]
    (crate / "examples.md").write_text("\n".join(comments + pages), "utf-8")
    (crate / "examples.rs").write_text('#![doc = include_str!("examples.md")]\n')
    (crate / "Cargo.toml").write_text(MANIFEST)
    shutil.copy(CRATE / "Cargo.lock", crate)  # Reuses the compiled dependencies.
    done = cargo("test", "--no-fail-fast", cwd=crate)
    assert done.returncode == 0, done.stdout + done.stderr
    _, tests, *examples = map(int, re.findall(r"(\d+) passed; 0 failed", done.stdout))
    assert tests > 20 and sum(examples) > 15, done.stdout
