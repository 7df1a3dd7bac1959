# SPDX-License-Identifier: Apache-2.0
"""Gives each test a user with a private network, and copies of one sample."""
import pytest

from namespaces import private_network
from user import Sample, User


@pytest.fixture(name="sample", scope="session")
def _sample(tmp_path_factory):
    with private_network():
        return Sample(tmp_path_factory.mktemp("sample"))


@pytest.fixture(name="user")
def _user(tmp_path, sample):
    with private_network(), User(tmp_path, sample) as user:
        yield user


@pytest.hookimpl(hookwrapper=True)
def pytest_pyfunc_call(pyfuncitem):
    """A test that claims to follow some advice fails unless its user has."""
    outcome = yield
    if outcome.excinfo is None:
        for mark in pyfuncitem.iter_markers("follows"):
            for advice in mark.args:
                pyfuncitem.funcargs["user"].check_has_followed(advice)
