# SPDX-License-Identifier: Apache-2.0
"""Runs the crate's tests and the manual's program with the library in FIRN_LIB_DIR."""
import os
import re
import shutil

import rust_project
from rust_project import CRATE, cargo

pytestmark = rust_project.needs_cargo

FEATURES = os.environ.get("FIRN_FEATURES", "").replace(",", " ").split()


def test_unit_integration_and_documentation_tests_pass():
    features = ("--no-default-features", f"--features={','.join(FEATURES)}")
    done = cargo("test", "--locked", "--no-fail-fast", *features, "--", "--skip=cluster::",
                 cwd=CRATE)
    assert done.returncode == 0, done.stdout + done.stderr
    counts = re.findall(r"(\d+) passed; 0 failed; 0 ignored", done.stdout)
    assert len(counts) >= 3 and "0" not in counts, done.stdout


def test_manuals_program_prints_what_its_comments_say(tmp_path):
    rust_project.create(
        tmp_path, f'firn = {{ path = "{CRATE}", default-features = false, features = {FEATURES} }}')
    shutil.copy(CRATE / "Cargo.lock", tmp_path)  # Reuses the compiled dependencies.
    rust_project.check_output(tmp_path)
