# SPDX-License-Identifier: Apache-2.0
"""Runs etcd's Go suites against Firn, with the exclusions of docs/internals/etcd-suites.md.
Debian's suites are built from a temporary copy of golang-etcd-server-dev, without the tests that
access etcd's server internals."""
import concurrent.futures
import itertools
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import time

import pytest

from program import PROGRAM
from servers import KILL_WITH_PARENT, in_network_namespace

GO = pathlib.Path("/usr/bin/go")  # Debian packages etcd's sources and their libraries for this Go.
GO_PATH = pathlib.Path("/usr/share/gocode")
SOURCES = GO_PATH / "src/go.etcd.io/etcd"
HERE = pathlib.Path(__file__).parent
PAGE = HERE.parents[1] / "docs/internals/etcd-suites.md"
TEST_SECONDS_MAX = int(os.environ.get("FIRN_SUITE_SECONDS", "120"))
# These assert latencies, so they run last, one at a time.
TIMED = re.compile("TestWatchDelay.*|TestCtlV3AuthFromKeyPerm")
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

    def run(self, name: str, excluded: list[str], log: pathlib.Path) -> str:
        """Runs a test without its `excluded` subtests. Returns PASS, FAIL, SKIP or TIMEOUT."""
        # The server would reject other FIRN_ variables as unknown settings.
        environment = {key: value for key, value in os.environ.items()
                       if key == "FIRN_PROGRAM" or not key.startswith(("FIRN_", "ETCD"))}
        words = [self._program, *self._arguments, "-test.v", f"-test.run=^{name}$",
                 f"-test.timeout={TEST_SECONDS_MAX}s"]
        if subtests := [f"^{each.replace('/', '$/^')}$" for each in excluded if "/" in each]:
            words.append(f"-test.skip={'|'.join(subtests)}")
        # Tests write to their working directory, and find certificates relative to it.
        with (tempfile.TemporaryDirectory(dir=self._folder.parent) as folder,
              tempfile.TemporaryDirectory() as scratch, log.open("wb") as output):
            shutil.copytree(self._folder, folder, symlinks=True, dirs_exist_ok=True)
            try:
                ended = subprocess.run(
                    [*KILL_WITH_PARENT, *in_network_namespace(*words)], cwd=folder,
                    env={**environment, "TMPDIR": scratch, "EXPECT_DEBUG": "1"}, stdout=output,
                    stderr=output, timeout=2 * TEST_SECONDS_MAX, check=False)
            except subprocess.TimeoutExpired:
                return "TIMEOUT"
        text = log.read_text(errors="replace")
        if ended.returncode != 0:
            return "TIMEOUT" if "panic: test timed out" in text else "FAIL"
        return "PASS" if f"--- PASS: {name} " in text else "SKIP"


def exclusions(title: str) -> list[str]:
    """Returns the patterns in the table under a heading of PAGE."""
    section = PAGE.read_text().split(f"\n### {title}\n")[1].split("\n#")[0]
    patterns = []
    for cell, reason in re.findall(r"(?m)^\| (`.*?) \|(.*)\|$", section):
        assert reason.strip(), f"{PAGE}: {cell} has no reason"
        patterns += re.findall(r"`(.+?)`", cell)
    return patterns


def check(suite: GoTests, title: str, pattern: str = ".", at_once: int = 1) -> None:
    """Asserts that the tests matching `pattern` pass, except those excluded under `title`."""
    names, excluded = suite.names(pattern), exclusions(title)
    for each in excluded:
        assert any(re.fullmatch(each.split("/")[0], name) for name in names), (
            f"{PAGE}: {each} matches no test")
    if stated := re.search(rf"(?m)^\| {title} \| (\d+) \| (\d+) \|", PAGE.read_text()):
        kept = [name for name in names if not any(re.fullmatch(each, name) for each in excluded)]
        assert stated.groups() == (str(len(kept)), str(len(names))), f"{PAGE}: outdated counts"
    names = [name for name in names if re.search(os.environ.get("FIRN_SUITE_TESTS", ""), name)]
    if not names:
        pytest.skip("FIRN_SUITE_TESTS matches no test of this suite")
    logs = pathlib.Path(os.environ["FIRN_GO_FOLDER"]).absolute() / "results" / title
    logs.mkdir(parents=True, exist_ok=True)
    with (logs / "results.tsv").open("w", buffering=1) as results:
        def run(name: str) -> str:
            start = time.monotonic()
            is_excluded = any(re.fullmatch(each, name) for each in excluded)
            outcome = "EXCLUDED" if is_excluded else suite.run(name, excluded, logs / f"{name}.log")
            results.write(f"{outcome}\t{time.monotonic() - start:.1f}\t{name}\n")
            return outcome

        jobs = int(os.environ.get("FIRN_SUITE_JOBS", at_once))
        names.sort(key=lambda name: bool(TIMED.fullmatch(name)))
        with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
            outcomes = list(pool.map(run, itertools.filterfalse(TIMED.fullmatch, names)))
        outcomes += map(run, names[len(outcomes):])
    print(f"{title}: {outcomes.count('PASS')} of {len(names)} tests pass, "
          f"{outcomes.count('EXCLUDED')} are excluded")
    failures = [f"{outcome} {logs / name}.log" for name, outcome in zip(names, outcomes)
                if outcome not in ("PASS", "EXCLUDED")]
    assert not failures, "\n".join(failures)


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
    """Tests that run the `etcd` and `etcdctl` binaries. Firn replaces `etcd`."""

    def __init__(self, directory):
        super().__init__(directory)
        programs = self.directory / "bin"
        programs.mkdir()
        (programs / "etcd").symlink_to(os.path.abspath(PROGRAM))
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
