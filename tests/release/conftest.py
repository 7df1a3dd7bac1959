# SPDX-License-Identifier: Apache-2.0
import functools
import shutil

import pytest

from bare_debian import DEBIAN_12, DEBIAN_13, BareDebian, Unavailable


@pytest.fixture(name="bare", scope="session")
def _bare(tmp_path_factory):
    """Returns the minimal system of a suite, which is made once. Use a copy."""
    folder = tmp_path_factory.mktemp("bare")

    @functools.cache
    def make(suite):
        try:
            return BareDebian.make(folder / suite, suite)
        except Unavailable as why:
            return pytest.skip(str(why))

    yield make
    shutil.rmtree(folder)


@pytest.fixture(name="system", params=[DEBIAN_12, DEBIAN_13])
def _system(request, bare, tmp_path):
    yield bare(request.param).copy(tmp_path / "system")
    shutil.rmtree(tmp_path / "system")
