# SPDX-License-Identifier: Apache-2.0
"""A scenario with the fixture `db` runs in each language, on a directory and by each route to three
nodes. Go has only the routes. Scenarios share the agents and the clusters, which are emptied for each.

    cluster    The URL has the members' own addresses.
    mapped     The URL has a port of each member, but the addresses that they advertise are unreachable.
    balancer   The URL has only HAProxy, which sends each request to the next of those members."""
import contextlib
import copy
from collections.abc import Iterator

import pytest

import firn
from agent import EMBEDDING_LANGUAGES, LANGUAGES, Agent
from agent_commands import command_of
from balancers import start_haproxy
from cluster import Cluster, running_cluster
from ports import free_address, free_port
from servers import Server
from tcp_proxy import TcpProxy
from waiting import SECONDS_MAX

ROUTES = ("cluster", "mapped", "balancer")


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    def exists(language: str = "", location: str = "", **_: object) -> bool:
        return location != "directory" or language in ("", *EMBEDDING_LANGUAGES)

    items[:] = [item for item in items if not hasattr(item, "callspec") or exists(**item.callspec.params)]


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


@pytest.fixture(name="by_cluster", scope="session")
def _by_cluster() -> Iterator[Cluster]:
    with running_cluster() as cluster:
        yield cluster


@pytest.fixture(name="by_mapped", scope="session")
def _by_mapped() -> Iterator[Cluster]:
    """The advertised addresses lead to proxies, which stop listening before any scenario begins."""
    def behind_a_proxy(_: int) -> dict[str, str]:
        proxy = proxies.enter_context(TcpProxy(free_address(), listen=free_address()))
        return {"listen": proxy.target, "advertise": proxy.address}

    with contextlib.ExitStack() as proxies, running_cluster(settings_of=behind_a_proxy) as cluster:
        proxies.close()
        yield cluster


@pytest.fixture(name="by_balancer", scope="session")
def _by_balancer(by_mapped: Cluster) -> Iterator[Cluster]:
    with Server() as proxy:
        start_haproxy(proxy, port := free_port(), by_mapped.endpoints)
        balanced = copy.copy(by_mapped)
        balanced.balancer = f"127.0.0.1:{port}"
        yield balanced


def empty_cluster(request: pytest.FixtureRequest) -> Cluster:
    """Restarts the nodes that an earlier scenario has killed."""
    cluster: Cluster = request.getfixturevalue(f"by_{request.param}")
    stopped = [node for node in cluster.nodes if not node.is_running]
    for node in stopped:
        node.start()
    for node in stopped:
        node.await_ready()
    # The balancer answers 503 until its checks have found a member.
    with firn.open(f"{cluster.url}&open_timeout={SECONDS_MAX}") as db:
        db.clear()
        for name in db.keyspaces():
            db.drop_keyspace(name)
    return cluster


@pytest.fixture(name="cluster", params=ROUTES)
def _cluster(request: pytest.FixtureRequest) -> Cluster:
    return empty_cluster(request)


@pytest.fixture(name="location", params=["directory", *ROUTES])
def _location(request: pytest.FixtureRequest) -> str:
    if request.param == "directory":
        return str(request.getfixturevalue("tmp_path") / "db")
    return empty_cluster(request).url


@pytest.fixture(name="db")
def _db(location: str, agent: Agent) -> Agent:
    agent.open(location)
    return agent
