# SPDX-License-Identifier: Apache-2.0
"""Installs the Python package from a git URL or its source distribution, into an empty environment
outside the checkout."""
import itertools
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import tomllib

import pytest
from packaging.requirements import Requirement

import install_page
import node_url
import rows
from clone import ROOT, clean_clone
from shared_object import run, shell_in

README = ROOT / "clients/python/README.md"
SAID = """b'Alice'
b'user:1' b'Alice'
b'user:2' b'Bob'
b'user:3' b'Carol'
"""
WITHOUT_CLIENT = """import firn
try:
    firn.Client
except ImportError as error:
    print(error)
"""


def environment(folder):
    """Creates a virtual environment and returns its interpreter."""
    os.environ.pop("PYTHONPATH", None)  # It has the package's sources.
    run(sys.executable, "-m", "venv", folder)
    return folder / "bin/python"


def has_wheel(pip, requirement, version):
    """Whether pip finds a wheel for that Python version."""
    return subprocess.run(
        [*pip, "install", "--dry-run", "--quiet", "--no-deps", "--ignore-installed", "--target=x",
         "--only-binary=:all:", f"--python-version={version}", requirement],
        capture_output=True, check=False).returncode == 0


def test_grpcio_tools_have_a_wheel_for_every_python_that_grpcio_has_one_for():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))
    tools = [each for each in map(Requirement, project["build-system"]["requires"])
             if each.name == "grpcio-tools"]
    with tempfile.TemporaryDirectory() as folder:
        pip = (environment(pathlib.Path(folder)), "-m", "pip")
        versions = [f"3.{minor}" for minor in itertools.takewhile(
            lambda minor: has_wheel(pip, "grpcio", f"3.{minor}"), itertools.count(15))]
        assert "3.15" in versions
        for version in versions:
            needed = [f"{each.name}{each.specifier}" for each in tools
                      if not each.marker or each.marker.evaluate({"python_version": version})]
            assert len(needed) == 1, version
            assert has_wheel(pip, needed[0], version), f"{needed} on {version}"


def wheel_from_sdist(source, root):
    pip = (environment(root / "maker"), "-m", "pip", "--quiet")
    run(*pip, "install", "build")
    run(pip[0], "-m", "build", "--sdist", "--outdir", root / "sdist", source)
    run(*pip, "wheel", "--no-deps", "--wheel-dir", root, next((root / "sdist").glob("firn-*.tar.gz")))
    return next(root.glob("firn-*.whl"))


@pytest.mark.parametrize("way", ["from_git", "from_sdist"])
def test_the_example_runs_and_the_cluster_extra_provides_the_client(way):
    with tempfile.TemporaryDirectory() as folder:
        root = pathlib.Path(folder)
        source = clean_clone(root / "repository")
        python = environment(root / "user")
        if way == "from_sdist":
            run(python, "-m", "pip", "--quiet", "install", "--no-index", wheel_from_sdist(source, root))
        else:
            shell_in(root)(". user/bin/activate; " + install_page.command("Python", source.as_uri()))
        example = re.search(r"```python\n(.*?)```", README.read_text("utf-8"), re.S)[1]
        assert run(python, "-c", example, cwd=root) == SAID
        rows.check_stores_and_reads(shell_in(root), f"{python} {rows.PROGRAMS}/rows.py", root)
        with node_url.expecting_put() as url:
            shell_in(root)(f"{python} {node_url.PYTHON} {url}")
        assert "firn[cluster]" in run(python, "-c", WITHOUT_CLIENT, cwd=root)

        # pip keeps the installed package, and adds what its extra needs.
        assert "already satisfied: firn" in run(python, "-m", "pip", "install", "firn[cluster]")
        assert "Client" in run(python, "-c", "import firn; print(firn.Client)", cwd=root)
