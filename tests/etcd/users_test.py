# SPDX-License-Identifier: Apache-2.0
"""Runs etcd's auth tests (`tests/common` of a release newer than Debian's) against Firn, and
against etcd as a control. Skipped tests are listed with the reason."""
import os
import shlex

import pytest

from etcd_release import HERE, EtcdRelease, Unavailable
from go_suites import check
from servers import PROGRAM

ABOUT_USERS = "Auth|User|Role"
NOT_WRITTEN = {
    r"Test(Downgrade|MoveLeader|Snapshot)With.*Auth": "not implemented upstream",
    r"TestAuthority": "is not about users",
}
NOT_ON_FIRN = {
    r"TestAuthMemberAdd": "nodes join with --join; tests/access checks the permissions",
    r"TestAuthAlarm": "there is no quota to exceed",
}


@pytest.fixture(name="release", scope="module")
def _release():
    try:
        return EtcdRelease()
    except Unavailable as unavailable:
        pytest.skip(str(unavailable))


def test_etcd_passes(release, tmp_path):
    check(release.common_tests(tmp_path, release.etcd), NOT_WRITTEN, ABOUT_USERS, os.cpu_count())


def test_firn_passes(release, tmp_path):
    # The suite does not forward environment variables.
    program = tmp_path / "firn-as-etcd"
    program.write_text(f"#!/bin/sh\nFIRN_PROGRAM={shlex.quote(os.path.abspath(PROGRAM))} "
                       f'exec {shlex.quote(str(HERE / "firn_as_etcd.py"))} "$@"\n')
    program.chmod(0o755)
    check(release.common_tests(tmp_path, program), {**NOT_WRITTEN, **NOT_ON_FIRN}, ABOUT_USERS,
          os.cpu_count())
