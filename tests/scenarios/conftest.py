# SPDX-License-Identifier: Apache-2.0
"""A scenario with the fixture `db` runs in each language, on a directory and on three nodes.
Scenarios share the agents and the cluster, which is emptied for each."""
import functools
import os
import pathlib
import shutil
import sys
from collections.abc import Iterator

import pytest

import firn
from agent import LANGUAGES, Agent
from cluster import Cluster, running_cluster
from rust_project import cargo

AGENTS = pathlib.Path(__file__).parent / "agents"


@functools.cache
def command_of(language: str) -> list[str]:
    if language == "python":
        return [sys.executable, str(AGENTS / "python_agent.py")]
    if language == "node":
        if not os.environ.get("FIRN_NODE_PACKAGE"):
            pytest.skip("the build has no module for Node.js: configure it with FIRN_NODE")
        return ["node", str(AGENTS / "node-agent.js"), os.environ["FIRN_NODE_PACKAGE"]]
    if language == "rust":
        if not shutil.which("cargo"):
            pytest.skip("cargo is not installed")
        built = cargo("build", "--locked", cwd=AGENTS / "rust")
        assert built.returncode == 0, built.stderr
        return [os.path.join(os.environ["CARGO_TARGET_DIR"], "debug/rust_agent")]
    return [os.environ[f"FIRN_{language.upper()}_AGENT"]]


@pytest.fixture(name="idle_agents", scope="session")
def _idle_agents() -> Iterator[dict[str, Agent]]:
    agents: dict[str, Agent] = {}
    yield agents
    for agent in agents.values():
        agent.end()


@pytest.fixture(name="language", params=LANGUAGES)
def _language(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture(name="agent")
def _agent(language: str, idle_agents: dict[str, Agent]) -> Iterator[Agent]:
    """Has no open database."""
    agent = idle_agents.pop(language, None) or Agent(language, command_of(language))
    yield agent
    if agent.is_idle:
        agent.call("close")
        idle_agents[language] = agent
    else:
        agent.end()


@pytest.fixture(name="shared_cluster", scope="session")
def _shared_cluster() -> Iterator[Cluster]:
    with running_cluster() as cluster:
        yield cluster


@pytest.fixture(name="cluster")
def _cluster(shared_cluster: Cluster) -> Cluster:
    """Restarts the nodes that an earlier scenario has killed."""
    stopped = [node for node in shared_cluster.nodes if not node.is_running]
    for node in stopped:
        node.start()
    for node in stopped:
        node.await_ready()
    with firn.open(shared_cluster.url) as db:
        db.clear()
        for name in db.keyspaces():
            db.drop_keyspace(name)
    return shared_cluster


@pytest.fixture(name="location", params=["directory", "cluster"])
def _location(request: pytest.FixtureRequest) -> str:
    if request.param == "directory":
        return str(request.getfixturevalue("tmp_path") / "db")
    return str(request.getfixturevalue("cluster").url)


@pytest.fixture(name="db")
def _db(location: str, agent: Agent) -> Agent:
    agent.open(location)
    return agent
