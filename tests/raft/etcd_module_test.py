# SPDX-License-Identifier: Apache-2.0
"""Runs the cases of raft_test that need the Go module of etcd's Raft, which twin/go.mod pins."""
import json
import os
import pathlib
import re
import subprocess

import pytest

from go_toolchain import find_go

TWIN = pathlib.Path(__file__).parent / "twin"


@pytest.fixture(name="go", scope="module")
def go_fixture():
    return find_go()


def run_suite(suite, **environment):
    result = subprocess.run(
        [os.environ["RAFT_TEST"], "--gtest_also_run_disabled_tests",
         f"--gtest_filter=DISABLED_{suite}.*", "--gtest_color=no"],
        env={**os.environ, **environment}, stdout=subprocess.PIPE, text=True, check=False)
    assert result.returncode == 0, result.stdout
    assert re.search(r"PASSED  \] [1-9]", result.stdout), f"raft_test has no suite {suite}"


def test_the_data_files_agree(go):
    download = subprocess.run([go, "mod", "download", "-json", "go.etcd.io/raft/v3"], cwd=TWIN,
                              stdout=subprocess.PIPE, text=True, check=False)
    assert download.returncode == 0, f"cannot download etcd's Raft: {download.stdout}"
    run_suite("EtcdData", ETCD_RAFT_MODULE=json.loads(download.stdout)["Dir"])


def test_both_cores_agree(go, tmp_path):
    twin = tmp_path / "twin"
    subprocess.run([go, "build", "-buildvcs=false", "-o", twin], cwd=TWIN, check=True)
    run_suite("Twin", RAFT_TWIN=str(twin))
