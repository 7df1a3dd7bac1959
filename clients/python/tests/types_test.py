# SPDX-License-Identifier: Apache-2.0
"""Checks the package's types, and that the engine's stub matches the extension."""
import pathlib
import subprocess
import sys

PACKAGE = pathlib.Path(__file__).parents[1] / "firn"
SETTINGS = ["--config-file", str(PACKAGE.parents[2] / "pyproject.toml")]
# Bound classes have pybind11's metaclass and marker attribute, and no public constructor.
PYBIND11_ALLOWLIST = r"firn\._engine\.\w+(\.__(init|pybind11_module_local_\w+)__)?"


def run(*words):
    ended = subprocess.run([sys.executable, "-m", *words], capture_output=True, text=True,
                           check=False)
    assert ended.returncode == 0, ended.stdout + ended.stderr


def test_mypy_passes(tmp_path):
    run("mypy", "--cache-dir", str(tmp_path), *SETTINGS, str(PACKAGE))


def test_pyflakes_passes():
    run("pyflakes", str(PACKAGE), str(PACKAGE.parent / "tests"))


def test_stub_matches_the_extension(tmp_path, monkeypatch):
    exceptions = tmp_path / "exceptions"
    exceptions.write_text(PYBIND11_ALLOWLIST, encoding="utf-8")
    monkeypatch.chdir(tmp_path)
    run("mypy.stubtest", "firn._engine", "--allowlist", str(exceptions),
        "--ignore-unused-allowlist")
