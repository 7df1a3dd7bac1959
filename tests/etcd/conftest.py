# SPDX-License-Identifier: Apache-2.0
from collections.abc import Iterator

import pytest

from hosts import Site


@pytest.fixture(name="site")
def _site() -> Iterator[Site]:
    with Site() as site:
        yield site
