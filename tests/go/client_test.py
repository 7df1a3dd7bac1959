# SPDX-License-Identifier: Apache-2.0
"""The module in clients/go passes its tests, and needs no C compiler on any system."""
import os
import subprocess

import pytest

from clone import ROOT
from go_toolchain import find_go, run_go_tests

MODULE = ROOT / "clients/go"


def test_passes_its_tests_with_the_race_detector() -> None:
    run_go_tests(MODULE, "-race")


@pytest.mark.parametrize("system, processor", [("linux", "amd64"), ("darwin", "arm64"), ("windows", "amd64")])
def test_builds_without_cgo(system: str, processor: str) -> None:
    subprocess.run([find_go(), "build", "-buildvcs=false", "./..."], cwd=MODULE, check=True,
                   env={**os.environ, "CGO_ENABLED": "0", "GOOS": system, "GOARCH": processor})
