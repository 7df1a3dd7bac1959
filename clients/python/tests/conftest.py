# SPDX-License-Identifier: Apache-2.0
"""Fixtures for several test files."""
from collections.abc import Iterator

import pytest


@pytest.fixture(name="without_preload", scope="module")
def _without_preload() -> Iterator[None]:
    """For files that start the program, which has its own sanitizer runtime."""
    with pytest.MonkeyPatch.context() as patch:
        patch.delenv("LD_PRELOAD", raising=False)
        yield
