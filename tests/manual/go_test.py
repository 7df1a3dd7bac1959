# SPDX-License-Identifier: Apache-2.0
"""Installs the Go module in each way that the manual names, and runs docs/library/go.md and examples/go on it."""
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
from collections.abc import Iterator

import pytest

import install_page
from clone import ROOT, clean_clone
from go_project import GO, check_page, go_project
from go_toolchain import find_go
from pages import DOCS, Shell

SETTLE_TEST = """package main

import ("context"; "errors"; "testing"; "time"; "firn.example/firn"; "firn.example/firn/firntest")

func TestTheOutcomeOfAWriteThatWasCutShortIsTrue(t *testing.T) {
	db, ctx := firntest.Open(t), t.Context()
	for try := 0; try < 10_000; try++ {
		key := firn.TupleKey(try)
		short, cancel := context.WithTimeout(ctx, time.Duration(try)*10*time.Microsecond)
		writeErr := db.Put(short, key, nil)
		cancel()
		outcome, err := outcomeOf(ctx, db, writeErr)
		if _, readErr := db.Get(ctx, key); err != nil || (readErr == nil) != (outcome == firn.Applied) {
			t.Fatal(writeErr, outcome, err, readErr)
		}
		if errors.Is(writeErr, firn.ErrUnknownOutcome) {
			return
		}
	}
	t.Fatal("no write had an unknown outcome")
}
"""


@pytest.fixture(name="source", scope="module")
def _source(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    return clean_clone(tmp_path_factory.mktemp("source") / "firn")


@pytest.fixture(name="project")
def _project(tmp_path: pathlib.Path) -> Iterator[Shell]:
    with go_project(tmp_path / "app") as shell:
        yield shell


@pytest.fixture(name="release", scope="module")
def _release(source: pathlib.Path) -> pathlib.Path:
    """What `./dev release go` makes."""
    path = f"{os.path.dirname(find_go())}:{os.environ['PATH']}"
    subprocess.run([sys.executable, source / "packaging/release/main.py", "go"], check=True,
                   env={**os.environ, "PATH": path})
    [release] = source.glob("build/dist/firn-*")
    return release


def check_a_teammate_builds(project: Shell, setting: str) -> None:
    """The teammate has the module's files, an empty cache and only one setting."""
    project.run(f'GOMODCACHE=~/.other-modules GONOSUMDB= GOPRIVATE= {setting} go build -mod=readonly')


def check_example(project: Shell) -> None:
    shutil.copy(ROOT / "examples/go/main.go", project.directory)
    output = project.run("firn serve --data node &>node.log &\n"
                         "go mod tidy; go run . 'firn://127.0.0.1?open_timeout=60s'")
    assert output.endswith("example/ann 70\nexample/bob 130\n")


def test_the_page_runs_on_the_module_of_a_release(release: pathlib.Path, project: Shell) -> None:
    (project.directory / "release").symlink_to(shutil.copytree(release, project.directory / ".with a space"))
    (project.directory / "settle_test.go").write_text(SETTLE_TEST)
    project.follow("install.md", "Go")
    check_page(project)
    (project.directory / "settle_test.go").unlink()
    assert project.run("gofmt -l *.go") == ""
    [module] = project.directory.glob(".modules/firn.example/firn@*")
    assert (module / "LICENSE").read_bytes() == (ROOT / "LICENSE").read_bytes()
    check_a_teammate_builds(project, 'GOPROXY="$GOPROXY"')
    project.run("go mod vendor; GOMODCACHE=~/.no-modules GOPROXY=off go build")


def test_the_module_installs_from_a_git_host(source: pathlib.Path, project: Shell) -> None:
    """git's own server stands for the host."""
    project.run(f"git daemon --listen=127.0.0.1 --export-all --base-path={shlex.quote(str(source.parent))} &>git.log &\n"
                "git config --global url.git://127.0.0.1/.insteadOf https://git.example.com/team/")
    project.await_success("git ls-remote git://127.0.0.1/firn")
    project.follow(GO, "Add the module")
    check_example(project)
    check_a_teammate_builds(project, "GOPRIVATE=git.example.com")

    git = f"git -C {shlex.quote(str(source))} -c user.name=test -c user.email=test@localhost"
    newer = project.run(f"{git} commit -q --allow-empty -m newer; {git} rev-parse --short=12 HEAD")
    project.follow(GO, "Add the module")
    project.run("go mod tidy")
    assert f"-{newer}" in (project.directory / "go.mod").read_text()


def test_the_module_installs_from_a_clone(source: pathlib.Path, project: Shell) -> None:
    project.run(install_page.command("Go, from a clone beside your module", source.as_uri()))
    check_example(project)


def test_the_manual_has_the_errors_and_the_go_version_of_the_module() -> None:
    errors = set(re.findall(r"(?m)^\t(Err\w+) += errors\.New", (ROOT / "clients/go/errors.go").read_text()))
    assert errors and errors == set(re.findall(r"(?m)^\| `(Err\w+)`", (DOCS / "reference/errors.md").read_text()))
    [version] = re.findall(r"(?m)^go (\d+\.\d+)", (ROOT / "clients/go/go.mod").read_text())
    for page in GO, "install.md", "reference/platforms.md":
        assert re.search(rf"Go (\| )?{re.escape(version)}\b", (DOCS / page).read_text()), page
