# SPDX-License-Identifier: Apache-2.0
"""The command that starts each agent."""
import functools
import os
import pathlib
import shutil
import sys

import pytest

from go_toolchain import build_with_race_detector
from rust_project import cargo

AGENTS = pathlib.Path(__file__).parent / "agents"
PYTHON_CLIENTS = ("aio", "Client", "SyncClient")


@functools.cache
def command_of(name: str) -> list[str]:
    """The name is one of LANGUAGES or PYTHON_CLIENTS."""
    if name == "python":
        return [sys.executable, str(AGENTS / "python_agent.py")]
    if name in PYTHON_CLIENTS:
        return [sys.executable, str(AGENTS / "python_clients_agent.py"), name]
    if name == "node":
        if not os.environ.get("FIRN_NODE_PACKAGE"):
            pytest.skip("the build has no module for Node.js: configure it with FIRN_NODE")
        return ["node", str(AGENTS / "node-agent.js"), os.environ["FIRN_NODE_PACKAGE"]]
    if name == "rust":
        if not shutil.which("cargo"):
            pytest.skip("cargo is not installed")
        built = cargo("build", "--locked", cwd=AGENTS / "rust")
        assert built.returncode == 0, built.stderr
        return [os.path.join(os.environ["CARGO_TARGET_DIR"], "debug/rust_agent")]
    if name == "go":
        return build_with_race_detector(AGENTS / "go")
    return [os.environ[f"FIRN_{name.upper()}_AGENT"]]
