# SPDX-License-Identifier: Apache-2.0
"""Finds the Go that tests build with. The first on PATH may be Debian's, which is too old."""
import os
import re
import shutil
import subprocess

import pytest

VERSION_MIN = (1, 26)  # Required by the releases of etcd and Kubernetes that are tested.


def find_go():
    """Returns the first recent enough Go on PATH or in the default install location, or skips."""
    for folder in [*os.environ["PATH"].split(os.pathsep), "/usr/local/go/bin"]:
        program = shutil.which("go", path=folder)
        if program:
            told = subprocess.run([program, "env", "GOVERSION"], capture_output=True, text=True,
                                  env={**os.environ, "GOTOOLCHAIN": "local"}, check=False).stdout
            found = re.match(r"go(\d+)\.(\d+)", told)
            if found and tuple(map(int, found.groups())) >= VERSION_MIN:
                return program
    return pytest.skip("no Go {}.{} or later on PATH".format(*VERSION_MIN))
