# SPDX-License-Identifier: Apache-2.0
"""Builds the installed Go and Java examples as docs/server/go-and-java.md says, and runs them against
three nodes. FIRN_BUILD is the build folder. The builds download their dependencies."""
import asyncio
import os
import pathlib
import shutil
import subprocess

import pytest

from cluster import Cluster
from go_toolchain import find_go
from pages import DOCS, sections

PAGE = "server/go-and-java.md"


def tool_folder(language: str) -> str:
    tool = find_go() if language == "Go" else shutil.which("mvn")
    return os.path.dirname(tool or pytest.skip("there is no mvn"))


@pytest.mark.parametrize("language", ["Go", "Java"])
def test_example_follows_the_leader(language: str, tmp_path: pathlib.Path) -> None:
    path = os.pathsep.join([str(tmp_path / "prefix/bin"), tool_folder(language), os.environ["PATH"]])
    subprocess.run(["cmake", "--install", os.environ["FIRN_BUILD"], "--component", "program",
                    "--prefix", tmp_path / "prefix"], check=True)
    commands = sections(PAGE)[language]

    def leader_after(commands: str, folder: pathlib.Path, endpoints: list[str]) -> str:
        output = subprocess.run(
            ["bash", "-euc", commands], cwd=folder, stdout=subprocess.PIPE, text=True, check=True,
            env={**os.environ, "PATH": path, "FIRN_ENDPOINTS": ",".join(endpoints)}).stdout
        results, _, leader = output[output.index("example/1"):].partition("the leader is ")
        assert f"```text\n{results}the leader is " in (DOCS / PAGE).read_text()
        return leader.strip()

    cluster = Cluster()
    try:
        asyncio.run(cluster.grow(3))
        follower = cluster.nodes[2].client_address
        named = leader_after(commands, tmp_path, [follower])
        first = asyncio.run(cluster.leader())
        assert named == first.client_address

        first.kill()
        others = [address for address in cluster.endpoints if address != named]
        named = leader_after(commands.splitlines()[-1], tmp_path / f"{language.lower()}-example",
                             [named, *others])
        assert named == asyncio.run(cluster.leader()).client_address
    finally:
        cluster.end()
