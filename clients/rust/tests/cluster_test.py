# SPDX-License-Identifier: Apache-2.0
"""Runs the crate's tests that start a node, and those of a URL without the feature `client`."""
import os
import re

import pytest

import rust_project
from rust_project import CRATE, cargo

pytestmark = rust_project.needs_cargo


@pytest.mark.parametrize("module, features",
                         [("cluster", os.environ.get("FIRN_FEATURES", "client")), ("locations", "")],
                         ids=["with_client", "without_client"])
def test_module_passes(module: str, features: str) -> None:
    done = cargo("test", "--locked", "--test=api", "--no-default-features", f"--features={features}",
                 f"{module}::", cwd=CRATE)
    assert done.returncode == 0, done.stdout + done.stderr
    assert re.search(r"[1-9]\d* passed; 0 failed; 0 ignored", done.stdout), done.stdout
