# SPDX-License-Identifier: Apache-2.0
"""Builds etcd's test suites from Debian's golang-etcd-server-dev and runs them against Firn. They
are built from a temporary copy, without the tests that access etcd's server internals."""
import concurrent.futures
import os
import pathlib
import re
import shutil
import subprocess

from servers import in_network_namespace

GO = pathlib.Path("/usr/bin/go")
GO_PATH = pathlib.Path("/usr/share/gocode")
SOURCES = GO_PATH / "src/go.etcd.io/etcd"
HERE = pathlib.Path(__file__).parent
TEST_SECONDS_MAX = 150
IMPORT = re.compile(r'\s*(?:(\w+) )?"([^"]+)"$')


def missing():
    """Returns why the suites cannot run, or None if they can."""
    if os.getuid() != 0:
        return "needs root to create network namespaces"
    for path, package in ((GO, "golang-go"), (SOURCES / "tests/e2e", "golang-etcd-server-dev"),
                          (pathlib.Path("/usr/bin/etcdctl"), "etcd-client")):
        if not path.exists():
            return f"{path} is missing: apt-get install {package}"
    return None


def _without(text, functions):
    """Removes these functions from Go source, along with the imports that only they used."""
    shorter = text
    for name in functions:
        shorter = re.sub(rf"(?ms)^(//[^\n]*\n)*func {name}\(.*?^}}\n", "", shorter)
    if shorter == text:
        return text
    head, separator, body = shorter.partition("\n)\n")

    def is_used(line):
        found = IMPORT.match(line)
        return not found or re.search(
            rf"\b{found[1] or found[2].rsplit('/', 1)[-1]}\.", body)
    return "\n".join(filter(is_used, head.split("\n"))) + separator + body


class GoTests:
    """A compiled Go test package. Runs each test in its own network namespace."""

    def __init__(self, program, folder, arguments=()):
        self._program, self._folder, self._arguments = program, folder, list(arguments)

    def names(self, pattern="."):
        listed = subprocess.run([self._program, "-test.list", pattern], cwd=self._folder,
                                capture_output=True, text=True, check=True)
        return [name for name in listed.stdout.split() if name.startswith("Test")]

    def run(self, name):
        """Returns the failure output, or None if the test passes."""
        # The server would reject other FIRN_ variables as unknown settings.
        environment = {key: value for key, value in os.environ.items()
                       if key == "FIRN_PROGRAM" or not key.startswith("FIRN_")}
        try:
            ended = subprocess.run(
                in_network_namespace(self._program, *self._arguments, "-test.v", "-test.run",
                                     f"^{name}$"),
                cwd=self._folder, env=environment, capture_output=True, timeout=TEST_SECONDS_MAX,
                check=False)
        except subprocess.TimeoutExpired:
            return f"timed out after {TEST_SECONDS_MAX} s"
        text = ended.stdout.decode(errors="replace")
        if ended.returncode == 0 and "--- SKIP" not in text:
            return None
        return "\n".join(line for line in text.splitlines()
                         if "_test.go" in line or "cluster.go" in line)[:2000] or text[-2000:]


def check(suite, exceptions, pattern=".", at_once=1):
    """Runs the tests that match `pattern` and asserts that they pass. `exceptions` maps regular
    expressions for skipped tests to the reason."""
    names = suite.names(pattern)
    expected = [name for name in names
                if not any(re.fullmatch(exception, name) for exception in exceptions)]
    with concurrent.futures.ThreadPoolExecutor(at_once) as pool:
        failures = [f"{name}: {failure}" for name, failure in
                    zip(expected, pool.map(suite.run, expected)) if failure]
    print(f"{len(expected) - len(failures)} of {len(names)} tests pass")
    assert expected and not failures, "\n".join(failures)


class Suite(GoTests):
    """One package of Debian's sources, built in a directory."""

    def __init__(self, directory):
        self.directory = pathlib.Path(directory)
        folder = self.directory / "tests/suite"  # Certificate paths are relative to this.
        super().__init__(self.directory / "suite", folder)
        folder.mkdir(parents=True)
        for name in ("fixtures", "fixtures-expired"):
            shutil.copytree(SOURCES / "integration" / name, self.directory / "integration" / name)
        (folder / "fixtures").symlink_to(self.directory / "integration/fixtures")

    def _build(self, package, go_path, folder):
        environment = {**os.environ, "GO111MODULE": "off", "GOFLAGS": "", "GOPATH": go_path,
                       "PATH": f"/usr/bin:{os.environ['PATH']}"}
        subprocess.run([GO, "test", "-c", "-o", self._program, package], cwd=folder,
                       env=environment, check=True)


class EndToEnd(Suite):
    """Tests that run the `etcd` and `etcdctl` binaries. firn_as_etcd.py replaces `etcd`."""

    def __init__(self, directory):
        super().__init__(directory)
        programs = self.directory / "bin"
        programs.mkdir()
        (programs / "etcd").symlink_to(HERE / "firn_as_etcd.py")
        (programs / "etcdctl").symlink_to("/usr/bin/etcdctl")
        self._arguments = ["-bin-dir", programs,
                           "-cert-dir", self.directory / "integration/fixtures"]
        self._build("go.etcd.io/etcd/tests/e2e", str(GO_PATH), self._folder)


class Integration(Suite):
    """Tests that get clusters from etcd's `integration` package, which integration/ replaces. Set
    `is_inside` if the tests belong to that package."""

    def __init__(self, directory, files, excluded=(), is_inside=False):
        super().__init__(directory)
        sources = self.directory / "src"
        shutil.copytree(HERE / "integration", sources / "go.etcd.io/etcd/integration")
        package = sources / "firn.test/suite"
        if is_inside:
            shutil.copytree(HERE / "integration", package)
        package.mkdir(parents=True, exist_ok=True)
        for file in files:
            (package / file.name).write_text(_without(file.read_text(), excluded))
        self._build("firn.test/suite", f"{self.directory}:{GO_PATH}", package)
