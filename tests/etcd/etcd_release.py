# SPDX-License-Identifier: Apache-2.0
"""Builds the binaries and test suites of the current etcd release from the Go module proxy, in
FIRN_GO_FOLDER. FIRN_ETCD_BUILD names a finished build to use instead."""
import os
import pathlib
import subprocess

import pytest

import go_toolchain
from downloads import exclusively
from go_suites import GoTests

VERSION = "3.7.4"
PACKAGES = {"etcd": "go.etcd.io/etcd/server/v3", "etcdctl": "go.etcd.io/etcd/etcdctl/v3",
            "etcdutl": "go.etcd.io/etcd/etcdutl/v3"}
TESTS = "go.etcd.io/etcd/tests/v3"
SUITES = ("common", "e2e")


class EtcdRelease:
    """Builds on first use; later instances only check that the build is up to date."""

    def __init__(self):
        if os.getuid() != 0:
            pytest.skip("needs root to create network namespaces")
        self._go = go_toolchain.find_go()
        self._environment = {**os.environ, "GOFLAGS": "-buildvcs=false", "GOTOOLCHAIN": "local",
                             "GO111MODULE": "on"}
        self._prebuilt = os.environ.get("FIRN_ETCD_BUILD")
        self.folder = pathlib.Path(
            self._prebuilt or f"{os.environ['FIRN_GO_FOLDER']}/etcd-{VERSION}").absolute()
        if not self._prebuilt:
            self.folder.mkdir(parents=True, exist_ok=True)
            with exclusively(self.folder):
                self._fetch()
                for name, package in PACKAGES.items():
                    self._run("build", "-o", self.folder / "bin" / name, package)

    def _run(self, *words):
        return subprocess.run([self._go, *map(str, words)], cwd=self.folder, check=True,
                              env=self._environment, stdout=subprocess.PIPE, text=True).stdout

    def _fetch(self):
        module = self.folder / "go.mod"
        if not module.exists():
            module.write_text("module firn.test/suite\n\ngo {}.{}\n".format(*go_toolchain.VERSION_MIN))
        packages = [*(f"{TESTS}/{suite}" for suite in SUITES), *PACKAGES.values()]
        try:
            self._run("get", "-t", *(f"{package}@v{VERSION}" for package in packages))
        except subprocess.CalledProcessError:
            module.unlink()
            raise

    @property
    def etcd(self):
        return self.folder / "bin/etcd"

    def suite(self, name: str, directory: pathlib.Path, etcd: pathlib.Path) -> GoTests:
        """Returns one of SUITES, set up to test the binary `etcd`."""
        program = self.folder / f"{name}.test"
        if not self._prebuilt:
            self._run("test", "-c", "-tags", "e2e", "-o", program, f"{TESTS}/{name}")
        programs, folder = directory / "bin", directory / name
        for each in (programs, folder):
            each.mkdir()
        (programs / "etcd").symlink_to(etcd)
        for tool in ("etcdctl", "etcdutl"):
            (programs / tool).symlink_to(self.folder / "bin" / tool)
        # Certificate paths are relative to the working directory.
        sources = self._run("list", "-m", "-f", "{{.Dir}}", TESTS).strip()
        (directory / "fixtures").symlink_to(pathlib.Path(sources) / "fixtures")
        return GoTests(program, folder, ["-bin-dir", programs, "-cert-dir", directory / "fixtures"])
