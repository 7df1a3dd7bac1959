# SPDX-License-Identifier: Apache-2.0
"""Finds Kubernetes' programs, or installs conda-forge's build in FIRN_GO_FOLDER."""
import os
import pathlib
import shutil
import subprocess

import pytest

from downloads import exclusively


def find_kubernetes(*programs: str) -> pathlib.Path:
    """Returns the folder of the first program, or skips the test."""
    if "FIRN_KUBERNETES" in os.environ:
        return pathlib.Path(os.environ["FIRN_KUBERNETES"]).absolute()
    if all(map(shutil.which, programs)):
        return pathlib.Path(shutil.which(programs[0])).parent
    prefix = pathlib.Path(os.environ["FIRN_GO_FOLDER"]).absolute() / "kubernetes"
    with exclusively(prefix):
        if not (prefix / "bin" / programs[0]).exists():
            if not shutil.which("micromamba"):
                pytest.skip(f"needs {' and '.join(programs)} on PATH or in FIRN_KUBERNETES, or micromamba")
            done = subprocess.run(["micromamba", "create", "-y", "-p", prefix, "-c", "conda-forge",
                                   "kubernetes-server", "kubernetes-client"],
                                  capture_output=True, text=True, check=False)
            assert done.returncode == 0, f"cannot install kubernetes-server: {done.stderr[-3000:]}"
    return prefix / "bin"
