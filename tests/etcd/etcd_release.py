# SPDX-License-Identifier: Apache-2.0
"""Builds the binaries and `tests/common` of an etcd release newer than Debian's from the Go module
proxy. They are cached only in FIRN_GO_FOLDER."""
import os
import pathlib
import re
import shutil
import subprocess

from go_suites import GoTests

VERSION = "3.6.14"  # The version that Firn reports.
GO_VERSION_MIN = (1, 25)
PACKAGES = {"etcd": "go.etcd.io/etcd/server/v3", "etcdctl": "go.etcd.io/etcd/etcdctl/v3"}
TESTS = "go.etcd.io/etcd/tests/v3"
HERE = pathlib.Path(__file__).parent


class Unavailable(Exception):
    """etcd cannot be built here; the message says why."""


def find_go(minimum=GO_VERSION_MIN):
    """Returns the first recent enough Go on PATH or in the default install location."""
    for folder in [*os.environ["PATH"].split(os.pathsep), "/usr/local/go/bin"]:
        program = shutil.which("go", path=folder)
        if program:
            told = subprocess.run([program, "env", "GOVERSION"], capture_output=True, text=True,
                                  env={**os.environ, "GOTOOLCHAIN": "local"}, check=False).stdout
            found = re.match(r"go(\d+)\.(\d+)", told)
            if found and tuple(map(int, found.groups())) >= minimum:
                return program
    raise Unavailable("no Go {}.{} or later on PATH".format(*minimum))


class EtcdRelease:
    """Builds on first use; later instances only check that the build is up to date."""

    def __init__(self):
        if os.getuid() != 0:
            raise Unavailable("needs root to create network namespaces")
        self.folder = pathlib.Path(os.environ["FIRN_GO_FOLDER"]).absolute() / f"etcd-{VERSION}"
        self._go = find_go()
        self._environment = {
            **os.environ, "GOMODCACHE": str(self.folder.parent / "modules"),
            "GOFLAGS": "-modcacherw -buildvcs=false", "GOTOOLCHAIN": "local", "GO111MODULE": "on"}
        self.folder.mkdir(parents=True, exist_ok=True)
        self._fetch()
        for name, package in PACKAGES.items():
            self._run("build", "-o", self.folder / "bin" / name, package)
        self._run("test", "-c", "-tags", "e2e", "-o", self.folder / "common.test",
                  f"{TESTS}/common")

    def _run(self, *words):
        return subprocess.run([self._go, *map(str, words)], cwd=self.folder, check=True,
                              env=self._environment, stdout=subprocess.PIPE, text=True).stdout

    def _fetch(self):
        module = self.folder / "go.mod"
        if not module.exists():
            module.write_text("module firn.test/suite\n\ngo {}.{}\n".format(*GO_VERSION_MIN))
        try:
            self._run("get", "-t", *(f"{package}@v{VERSION}"
                                     for package in (f"{TESTS}/common", *PACKAGES.values())))
        except subprocess.CalledProcessError:
            module.unlink()
            raise Unavailable("`go get` failed: it needs Go's module proxy") from None

    @property
    def etcd(self):
        return self.folder / "bin/etcd"

    def common_tests(self, directory, etcd):
        """Returns `tests/common`, set up to test the binary `etcd`."""
        programs, folder = directory / "bin", directory / "common"
        for each in (programs, folder):
            each.mkdir()
        (programs / "etcd").symlink_to(etcd)
        (programs / "etcdctl").symlink_to(self.folder / "bin/etcdctl")
        # Certificate paths are relative to the working directory.
        sources = self._run("list", "-m", "-f", "{{.Dir}}", TESTS).strip()
        (directory / "fixtures").symlink_to(pathlib.Path(sources) / "fixtures")
        return GoTests(self.folder / "common.test", folder,
                       ["-bin-dir", programs, "-cert-dir", directory / "fixtures"])
