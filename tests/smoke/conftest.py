# SPDX-License-Identifier: Apache-2.0
import tempfile

import pytest


@pytest.fixture(name="directory")
def _directory():
    """Unlike tmp_path it is removed after the test, with the nodes' preallocated files."""
    with tempfile.TemporaryDirectory(prefix="firn-smoke-") as path:
        yield path
