# SPDX-License-Identifier: Apache-2.0
"""Runs the transport's tests with conda-forge's nghttp2, which is much newer than Debian's and has
limits of its own."""
import os
import pathlib
import shutil
import subprocess

import pytest


def test_the_transport_works_with_the_current_nghttp2(tmp_path: pathlib.Path) -> None:
    if not shutil.which("micromamba"):
        pytest.skip("needs micromamba")
    subprocess.run(["micromamba", "create", "-y", "--no-deps", "-p", tmp_path / "prefix",
                    "-c", "conda-forge", "libnghttp2>=1.67"], check=True)
    program = os.environ["FIRN_RPC_TEST"]
    environment = {**os.environ, "LD_LIBRARY_PATH": str(tmp_path / "prefix/lib")}
    assert f"{tmp_path}/prefix/lib/libnghttp2" in subprocess.check_output(
        ["ldd", program], env=environment, text=True)
    subprocess.run([program], env=environment, check=True, timeout=600)
