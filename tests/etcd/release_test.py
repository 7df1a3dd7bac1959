# SPDX-License-Identifier: Apache-2.0
"""Runs `tests/common` and `tests/e2e` of the current etcd release against Firn.
docs/internals/etcd-suites.md lists the variables and the excluded tests."""
import os
import pathlib

import pytest

from etcd_release import SUITES, EtcdRelease
from go_suites import check
from program import PROGRAM


@pytest.mark.parametrize("name", SUITES)
def test_suite_passes(name: str, tmp_path: pathlib.Path) -> None:
    release = EtcdRelease()
    is_control = os.environ.get("FIRN_SUITE_SERVER") == "etcd"
    server = release.etcd if is_control else pathlib.Path(PROGRAM).absolute()
    check(release.suite(name, tmp_path, server), name, at_once=2 * len(os.sched_getaffinity(0)))
