# SPDX-License-Identifier: Apache-2.0
"""Follows the manual's commands that build Firn, in an empty folder beside a clean clone."""
import os
import pathlib
import shutil
import subprocess

import pytest

import install_page
import node_url
import rows
from clone import clean_clone
from library_test import ALICE, CPP, check_linking
from nodejs_test import NODEJS, check_nodejs
from pages import Shell, sections
from programs import save_files
from python_test import PYTHON
from readme_test import EXAMPLE

README = "../README.md"


@pytest.fixture(name="folder")
def _folder(tmp_path: pathlib.Path) -> pathlib.Path:
    return tmp_path / "with a space"


def build(page: str, heading: str, directory: pathlib.Path, **environment: str) -> str:
    """Runs a section without a Shell's time and network limits."""
    return build_with(sections(page)[heading], page, directory, **environment)


def build_with(commands: str, page: str, directory: pathlib.Path, **environment: str) -> str:
    clean_clone(directory / "firn-source")
    save_files(page, directory)
    shutil.copytree(rows.PROGRAMS, directory, dirs_exist_ok=True)
    done = subprocess.run(["bash", "-ec", commands], cwd=directory, text=True,
                          env={**os.environ, "PYTHONPATH": "", **environment},
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    assert done.returncode == 0, done.stdout
    assert "[-Wodr]" not in done.stdout, done.stdout  # Only link-time optimisation sees these.
    return done.stdout


def test_cmake_installs_the_library(folder: pathlib.Path, tmp_path: pathlib.Path) -> None:
    cache = subprocess.check_output(["ccache", "--get-config=cache_dir"], text=True).strip()
    build(CPP, "Install the library", folder, HOME=str(tmp_path), CCACHE_DIR=cache)
    shutil.rmtree(folder)
    shutil.copy(rows.PROGRAMS / "rows.cc", tmp_path)
    save_files(CPP, tmp_path)
    with Shell(tmp_path) as shell:
        shell.follow(CPP, "Set the search paths")
        check_linking(shell)
        shell.run("g++ -std=c++20 rows.cc -o rows $(pkg-config --cflags --libs firn)")
        rows.check_stores_and_reads(shell.run, "./rows", tmp_path)


def test_fetch_content_bundles_the_library(folder: pathlib.Path) -> None:
    assert build(CPP, "Build Firn inside your project", folder).endswith(ALICE)
    shutil.copy(folder / "rows.cc", folder / "app.cc")
    subprocess.run(["cmake", "--build", "bundled/build"], cwd=folder, check=True)
    with Shell(folder) as shell:
        rows.check_stores_and_reads(shell.run, "bundled/build/app", folder)


def test_pip_installs_the_package(folder: pathlib.Path) -> None:
    build(PYTHON, "Install the package", folder)
    shutil.rmtree(folder / "firn-source")
    with Shell(folder, folder / "venv/bin") as shell:
        output = shell.follow(PYTHON, "One worker with threads", "Several workers and a server")
        assert output == 2 * "visit 1\n"
        rows.check_stores_and_reads(shell.run, "python3 rows.py", folder)
    with node_url.expecting_put() as url:
        subprocess.run(f"venv/bin/python -I {node_url.PYTHON} {url}", shell=True, cwd=folder, check=True)


def test_readme_builds_the_package_and_runs_its_program(folder: pathlib.Path) -> None:
    commands = f"cd firn-source\ncat >app.py <<'END'\n{EXAMPLE}END\n{sections(README)['Write a program']}"
    assert build_with(commands, README, folder).endswith("Alice\nBob\n")


def test_npm_installs_the_package_from_git(folder: pathlib.Path) -> None:
    command = install_page.command("Node.js", (folder / "firn-source").as_uri())
    # npm hides the warnings of this build.
    build_with(f"npm init -y; {command}", NODEJS, folder, NODE_ENV="production", LDFLAGS="-Werror=odr")
    check_node_package(folder)


def test_a_package_file_for_nodejs_installs(folder: pathlib.Path) -> None:
    build(NODEJS, "Install the package", folder, NODE_ENV="production")
    check_node_package(folder)


def check_node_package(folder: pathlib.Path) -> None:
    shutil.rmtree(folder / "firn-source")
    with Shell(folder) as shell:
        check_nodejs(shell)
        rows.check_stores_and_reads(shell.run, "node rows.mjs", folder)
    with node_url.expecting_put() as url:
        subprocess.run(f"node {node_url.NODEJS} {url}", shell=True, cwd=folder, check=True)
