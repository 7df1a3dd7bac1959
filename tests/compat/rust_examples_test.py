# SPDX-License-Identifier: Apache-2.0
"""The examples in the last release's Rust documentation pass with this crate, and the library in FIRN_LIB_DIR."""
import re
import shutil
import tomllib

import rust_project
from releases import LAST_RELEASE, extract
from rust_project import CRATE, cargo

pytestmark = rust_project.needs_cargo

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
tempfile = {{ version = "3.27", default-features = false }}
"""


def test_its_examples_pass(tmp_path):
    extract(LAST_RELEASE, tmp_path, "clients/rust/src", "clients/rust/README.md", "docs/library/rust.md")
    crate = tmp_path / "clients/rust"
    comments = [line for path in sorted(crate.glob("src/*.rs"))
                for line in re.findall(r"(?m)^ *//[/!] ?(.*)", path.read_text("utf-8"))]
    pages = [path.read_text("utf-8") for path in (crate / "README.md", tmp_path / "docs/library/rust.md")]
    (crate / "examples.md").write_text("\n".join(comments + pages), "utf-8")
    (crate / "examples.rs").write_text('#![doc = include_str!("examples.md")]\n')
    (crate / "Cargo.toml").write_text(MANIFEST)
    shutil.copy(CRATE / "Cargo.lock", crate)  # Reuses the compiled dependencies.
    done = cargo("test", "--doc", cwd=crate)
    assert done.returncode == 0, done.stdout + done.stderr
    assert sum(map(int, re.findall(r"(\d+) passed; 0 failed", done.stdout))) > 15, done.stdout
