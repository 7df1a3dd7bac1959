# SPDX-License-Identifier: Apache-2.0
"""Runs the tests of the Kubernetes API server's storage layer against Firn. The expected failures
are the table in docs/internals/etcd-suites.md."""
import os
import pathlib
import re
import shutil
import subprocess

import pytest

from go_toolchain import find_go
from pages import DOCS
from program import PROGRAM

PACKAGE = "k8s.io/apiserver/pkg/storage/etcd3"
RELEASE = "v0.37.4"
MODULE = "firn.test/storage"


def build(folder: pathlib.Path) -> pathlib.Path:
    """Compiles a copy of the package that imports our test server. The rest of its module stays in
    Go's module cache, so cached builds of it remain valid."""
    program = find_go()

    def go(*words: str) -> str:
        environment = {**os.environ, "GOFLAGS": "-buildvcs=false", "GOTOOLCHAIN": "local"}
        return subprocess.check_output([program, *words], cwd=folder, env=environment, text=True)

    (folder / "testserver").mkdir(parents=True, exist_ok=True)
    if not (folder / "go.mod").exists():
        go("mod", "init", MODULE)
    go("get", "-t", f"{PACKAGE}@{RELEASE}")
    for source in pathlib.Path(go("list", "-f", "{{.Dir}}", PACKAGE).strip()).glob("*.go"):
        (folder / source.name).write_text(
            source.read_text().replace(f'"{PACKAGE}/testserver"', f'"{MODULE}/testserver"'))
    shutil.copy(pathlib.Path(__file__).with_name("kubernetes_testserver.go"), folder / "testserver")
    go("test", "-c", "-mod=mod", "-vet=off", "-ldflags=-w", "-o", "storage.test")
    return folder / "storage.test"


def test_only_documented_storage_tests_fail(capsys: pytest.CaptureFixture[str]) -> None:
    folder = pathlib.Path(os.environ["FIRN_GO_FOLDER"]).absolute() / f"apiserver-{RELEASE}"
    suite = build(folder)
    log = folder / "storage.log"
    with log.open("w") as file:
        subprocess.run([suite, "-test.v", "-test.timeout=20m"], stdout=file, stderr=file,
                       env={"FIRN_PROGRAM": os.path.abspath(PROGRAM)}, cwd=folder, check=False)
    output = log.read_text(errors="replace")
    assert re.search(r"(?m)^(PASS|FAIL)$", output), f"the suite did not finish; see {log}"

    passed, failed, skipped = (re.findall(rf"(?m)^ *--- {result}: (\S+)", output)
                               for result in ("PASS", "FAIL", "SKIP"))
    with capsys.disabled():
        print(f"\n{len(passed)} tests and subtests pass, {len(failed)} fail, {len(skipped)} skip")
    # A failed subtest also fails its parents.
    causes = {name for name in failed if not any(other.startswith(f"{name}/") for other in failed)}
    page = (DOCS / "internals/etcd-suites.md").read_text()
    section = page.split("\n## Kubernetes\n")[1].split("\n#")[0]
    documented = re.findall(r"(?m)^\| `(Test\S+)` \| [^|]", section)
    assert passed and causes == set(documented), f"see {log}"
