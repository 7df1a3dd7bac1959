# SPDX-License-Identifier: Apache-2.0
"""Builds the twin on etcd's Raft from the Go module proxy, and runs twin_test.cc against it."""
import os
import pathlib
import subprocess

import pytest

from etcd_release import Unavailable, find_go


def test_both_cores_agree(tmp_path):
    try:
        go = find_go((1, 26))
    except Unavailable as why:
        pytest.skip(str(why))
    folder, twin = pathlib.Path(__file__).parent / "twin", tmp_path / "twin"
    fetched = subprocess.run([go, "mod", "download"], cwd=folder, capture_output=True, text=True,
                             check=False)
    if fetched.returncode != 0:
        pytest.skip(f"cannot download etcd's Raft: {fetched.stderr}")
    subprocess.run([go, "build", "-buildvcs=false", "-o", twin], cwd=folder, check=True)
    subprocess.run([os.environ["RAFT_TEST"], "--gtest_filter=Twin.*"],
                   env={**os.environ, "RAFT_TWIN": str(twin)}, check=True)
