# SPDX-License-Identifier: Apache-2.0
"""Runs the integration tests of Kubernetes' apiextensions-apiserver against Firn."""
import os
import re
import subprocess

from go_toolchain import find_go
from servers import Firn

MODULE = "k8s.io/apiextensions-apiserver"
SUITE = "integration.test"  # A test expects this name.
RELEASE = "v0.36"
BUILD_SECONDS_MAX = 1800
TEST_SECONDS_MAX = 3600


def test_kubernetes_integration_tests_pass(tmp_path):
    go = find_go()
    environment = {**os.environ, "GOFLAGS": ""}
    tests = f"{MODULE}/test/integration"
    (tmp_path / "go.mod").write_text("module firn.test\n")
    for words in (["get", "-t", f"{tests}@{RELEASE}"], ["test", "-c", "-o", SUITE, tests]):
        done = subprocess.run([go, *words], cwd=tmp_path, env=environment, capture_output=True,
                              text=True, timeout=BUILD_SECONDS_MAX, check=False)
        assert done.returncode == 0, f"go {' '.join(words)}: {done.stderr[-3000:]}"
    with Firn() as server:
        environment["KUBE_INTEGRATION_ETCD_URL"] = f"http://{server.address}"
        done = subprocess.run([tmp_path / SUITE, "-test.v"], cwd=tmp_path, env=environment,
                              capture_output=True, text=True, timeout=TEST_SECONDS_MAX, check=False)
    failed = re.findall(r"^--- FAIL: (\w+)", done.stdout, re.MULTILINE)
    errors = re.findall(r"(?m)^\s+(?:Error|Test):.*", done.stdout)
    assert done.returncode == 0 and not failed, f"{failed}\n{errors}\n{done.stdout[-3000:]}"
