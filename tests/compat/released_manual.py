# SPDX-License-Identifier: Apache-2.0
"""usage: released_manual.py FOLDER PYTEST_ARGUMENT...

Runs examples of the last release's manual against this build. The pages, the example programs and
the tests in FOLDER that follow them come from that release, and all else from this tree. They are
edited as upgrade_steps.toml says, and then every test must pass."""
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import tomllib

import pytest

from clone import ROOT, clean_clone
from releases import LAST_RELEASE, extract

RELEASED_FOLDERS = ("docs", "examples", "tests")
EDITS = tomllib.loads(pathlib.Path(__file__).with_name("upgrade_steps.toml").read_text("utf-8"))


def take_upgrade_steps(tree: pathlib.Path) -> None:
    for edit in (*EDITS.get("step", ()), *EDITS.get("wording", ()), *EDITS.get("erratum", ())):
        for name in edit["files"]:
            text = (tree / name).read_text("utf-8")
            assert edit["old"] in text, f"{name} of {LAST_RELEASE} lacks {edit['old']!r}"
            (tree / name).write_text(text.replace(edit["old"], edit["new"]), "utf-8")


def main(folder: str, *arguments: str) -> int:
    with tempfile.TemporaryDirectory() as temporary:
        tree = clean_clone(pathlib.Path(temporary))
        for name in RELEASED_FOLDERS:
            shutil.rmtree(tree / name)
        try:
            extract(LAST_RELEASE, tree, "README.md", *RELEASED_FOLDERS)
        except pytest.skip.Exception as skip:
            print(f"# SKIP {skip}")
            return 0
        take_upgrade_steps(tree)
        # A test may read a file of an earlier commit.
        (tree / ".git/objects/info/alternates").write_bytes(subprocess.check_output(
            ["git", "rev-parse", "--path-format=absolute", "--git-path", "objects"], cwd=ROOT))
        path = os.environ["PYTHONPATH"]
        for name in RELEASED_FOLDERS:
            path = path.replace(f"{ROOT / name}/", f"{tree / name}/")
        return subprocess.call([sys.executable, "-m", "pytest", "-q", "-rs", "-p", "thread_failures",
                                "-o", "asyncio_default_fixture_loop_scope=function", *arguments],
                               cwd=tree / folder, env=os.environ | {"PYTHONPATH": path})


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
