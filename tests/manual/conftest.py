# SPDX-License-Identifier: Apache-2.0
"""Shells for the pages that have programs. They use the unsanitized build in FIRN_BUILD."""
import os
import pathlib
import shlex
from collections.abc import Iterator

import pytest

from pages import Shell


@pytest.fixture(name="shell")
def _shell(tmp_path: pathlib.Path) -> Iterator[Shell]:
    with Shell(tmp_path) as shell:
        yield shell


@pytest.fixture(name="installed")
def _installed(shell: Shell) -> Shell:
    """A shell in which the libraries of FIRN_BUILD are installed."""
    for component in ("library", "s3", "client", "development", "leveldb"):
        shell.run(f"cmake --install {shlex.quote(os.environ['FIRN_BUILD'])} --prefix ~/.local"
                  f" --component {component}")
    shell.follow("library/cpp.md", "Set the search paths")
    return shell


@pytest.fixture(name="python")
def _python(shell: Shell) -> Shell:
    """A shell with the Python package."""
    path = shlex.quote(os.environ["PYTHONPATH"])
    shell.run(f"export PYTHONDONTWRITEBYTECODE=1 PYTHONPATH={path}")
    return shell
