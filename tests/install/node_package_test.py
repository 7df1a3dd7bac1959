# SPDX-License-Identifier: Apache-2.0
"""Builds the Node.js package and runs its tests, including abstract-level's suite. Then installs it
into an empty project and runs the README's example."""
import pathlib
import re
import subprocess
import tempfile

from clone import ROOT, clean_clone
from shared_object import run


def test_its_tests_pass_and_the_example_runs():
    with tempfile.TemporaryDirectory() as folder:
        root = pathlib.Path(folder)
        package = clean_clone(root / "repository") / "clients/node"
        run("npm", "install", "--no-audit", cwd=package)
        early = subprocess.run(["npm", "pack"], cwd=package, capture_output=True, text=True, check=False)
        assert early.returncode != 0
        assert "run npm run build" in early.stderr
        run("npm", "run", "build", cwd=package)
        package = (root / "repository").rename(root / "moved") / "clients/node"
        run("npm", "run", "build", cwd=package)
        passed = re.search(r"# pass +(\d+)", run("npm", "test", cwd=package))
        assert int(passed[1]) > 5000
        run("npm", "pack", "--pack-destination", root, cwd=package)

        project = root / "project"
        project.mkdir()
        run("npm", "init", "-y", cwd=project)
        run("npm", "install", "--no-audit", next(root.glob("firn-level-*.tgz")), cwd=project)
        readme = (ROOT / "clients/node/README.md").read_text("utf-8")
        example = re.search(r"```js\n(.*?)```", readme, re.S)[1]
        assert run("node", "-e", example, cwd=project) == "user:1 Alice\nuser:2 Bob\n"
