# SPDX-License-Identifier: Apache-2.0
"""Runs third-party etcd clients against Firn, installed from their registries."""
import os
import pathlib
import shutil
import subprocess
import sys

import pytest

from servers import Firn

PROGRAMS = pathlib.Path(__file__).parent / "clients"
INSTALL_SECONDS_MAX = 300
TALK_SECONDS_MAX = 60


def installed(*words, directory):
    """Runs an install command that must succeed."""
    done = subprocess.run(words, cwd=directory, capture_output=True, text=True,
                          timeout=INSTALL_SECONDS_MAX, check=False)
    assert done.returncode == 0, f"{words}: {done.stdout[-2000:]}{done.stderr[-2000:]}"


def talk(*words, scheme="", **environment):
    with Firn() as server:
        done = subprocess.run([*words, scheme + server.address], capture_output=True, text=True,
                              timeout=TALK_SECONDS_MAX, check=False,
                              env={**os.environ, **environment})
    assert (done.returncode, done.stdout) == (0, "done\n"), done.stdout + done.stderr


def test_python(tmp_path):
    installed(sys.executable, "-m", "venv", tmp_path / "python", directory=tmp_path)
    # The client is incompatible with newer versions of these dependencies.
    installed(tmp_path / "python/bin/pip", "install", "etcd3", "protobuf<4", "tenacity<8",
              directory=tmp_path)
    talk(tmp_path / "python/bin/python", PROGRAMS / "python_client.py",
         PROTOCOL_BUFFERS_PYTHON_IMPLEMENTATION="python", PYTHONPATH="")


def test_java(tmp_path):
    if shutil.which("mvn") is None:
        pytest.skip("mvn is not installed")
    installed("mvn", "-q", "-B", "-f", PROGRAMS / "java/pom.xml", "validate", "dependency:build-classpath",
              f"-Dmdep.outputFile={tmp_path}/packages", directory=tmp_path)
    talk("java", "-cp", (tmp_path / "packages").read_text(encoding="utf-8"),
         PROGRAMS / "java/JavaClient.java", scheme="http://")


def test_rust(tmp_path):
    if shutil.which("cargo") is None:
        pytest.skip("cargo is not installed")
    shutil.copytree(PROGRAMS / "rust", tmp_path / "rust")  # cargo needs a writable copy.
    installed("cargo", "fetch", directory=tmp_path / "rust")
    subprocess.run(["cargo", "build", "--quiet"], cwd=tmp_path / "rust", check=True,
                   timeout=INSTALL_SECONDS_MAX)
    talk(tmp_path / "rust/target/debug/rust-client")


def test_node(tmp_path):
    if shutil.which("npm") is None:
        pytest.skip("npm is not installed")
    installed("npm", "install", "--prefix", tmp_path, "etcd3", directory=tmp_path)
    talk("node", PROGRAMS / "node_client.js", NODE_PATH=str(tmp_path / "node_modules"))
