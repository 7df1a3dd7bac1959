# SPDX-License-Identifier: Apache-2.0
import os
import tempfile

import pytest


@pytest.fixture(name="directory")
def _directory():
    """Unlike tmp_path it is removed after the test, with the nodes' preallocated files."""
    with tempfile.TemporaryDirectory(prefix="firn-smoke-") as path:
        yield path


@pytest.fixture(name="scratch")
def _scratch(directory):
    """The data directory of a benchmark, which must leave nothing in it."""
    path = os.path.join(directory, "data")
    yield path
    if os.path.exists(path):
        assert os.listdir(path) == []
