# SPDX-License-Identifier: Apache-2.0
"""The Java example passes the failure tests of tests/scenarios that apply to it, through java/Agent.java."""
import asyncio
import pathlib
import runpy
import shutil
import subprocess
from collections.abc import Iterator

import grpc
import pytest

import failover_test
import firn
import lasting_clients
import lasting_test
from agent import Agent, fails
from clone import ROOT
from cluster import Cluster
from firn.v1.database_pb2 import CommitRequest
from firn.v1.kv_pb2 import CloseSessionRequest
from firn.v1.kv_pb2_grpc import KVServiceStub
from late_proxy import LateProxy
from tcp_proxy import TcpProxy
from waiting import SECONDS_MAX, until

WITHOUT_TLS_OR_LOGIN = [name for name in lasting_test.ROWS
                        if name not in ("token_expires", "certificates_are_renewed")]

# The fixtures of the routes. Their module has the same name as this folder's conftest.py.
_ROUTES = runpy.run_path(str(ROOT / "tests/scenarios/conftest.py"))
_cluster, _by_cluster, _by_mapped, _by_balancer = (
    _ROUTES[name] for name in ("_cluster", "_by_cluster", "_by_mapped", "_by_balancer"))


@pytest.fixture(name="command", scope="module")
def _command(tmp_path_factory: pytest.TempPathFactory) -> list[str]:
    if not shutil.which("mvn"):
        pytest.skip("there is no mvn")
    folder = shutil.copytree(ROOT / "examples/java", tmp_path_factory.mktemp("java") / "example")
    shutil.copy(ROOT / "tests/manual/java/Agent.java", folder / "src/main/java")
    subprocess.run(["mvn", "--quiet", f"-Dfirn.protos={ROOT}/proto", "compile", "dependency:copy-dependencies"],
                   cwd=folder, check=True)
    return ["java", "-cp", f"{folder}/target/classes:{folder}/target/dependency/*", "Agent"]


@pytest.fixture(name="agent")
def _agent(command: list[str]) -> Iterator[Agent]:
    agent = Agent("cpp", command)  # The language only names the errors, and no test expects one.
    yield agent
    agent.end()


@pytest.mark.parametrize("failure", WITHOUT_TLS_OR_LOGIN)
def test_it_outlasts(failure: str, command: list[str], tmp_path: pathlib.Path,
                     monkeypatch: pytest.MonkeyPatch) -> None:
    """It takes the place of C++, which also closes only between calls."""
    monkeypatch.setattr(lasting_clients, "command_of", lambda _: command)
    with lasting_clients.Clients(["cpp"]) as clients:
        lasting_test.ROWS[failure](clients, tmp_path)
        clients.shut_down()
    for error in clients.failures.values():
        raise error


test_a_watch_has_each_change_once_when_its_member_dies = (
    failover_test.test_a_watch_has_each_change_once_when_its_member_dies)


def test_transfers_apply_once_when_the_leader_dies(cluster: Cluster, agent: Agent) -> None:
    agent.open(cluster.url)
    with firn.open(cluster.url) as observer:
        observer.update(ann=str(2**30), bob="0")
        agent.send("transfer", 4)
        until(lambda: int(observer["bob"]) >= 20, "the workers commit")
        asyncio.run(cluster.leader()).kill()

        def leave_twenty(transaction: firn.Transaction) -> int:
            paid = 2**30 - int(transaction["ann"])
            transaction["ann"] = "20"
            return paid + 20

        total = str(observer.transact(leave_twenty))
    assert [*agent.receive(), agent.get("bob"), agent.get("ann")] == [total, total, "0"]


@pytest.mark.parametrize("cluster", ["cluster"], indirect=True)
def test_a_write_replaces_an_expired_session(cluster: Cluster, agent: Agent) -> None:
    with LateProxy(cluster.endpoints[0]) as proxy, grpc.insecure_channel(cluster.endpoints[0]) as channel:
        agent.open(f"firn://{proxy.address}")
        proxy.plan("Commit", "hold")
        with fails(text="never applied"):
            agent.put("key", "1")
        session = CommitRequest.FromString(proxy.held[0].request).request_id.session
        KVServiceStub(channel).CloseSession(CloseSessionRequest(session=session), SECONDS_MAX)
        agent.put("key", "2")
        assert agent.get("key") == "2"


@pytest.mark.parametrize("cluster", ["cluster"], indirect=True)
def test_a_quiet_feed_keeps_its_connection(cluster: Cluster, agent: Agent) -> None:
    with firn.open(cluster.url) as writer, LateProxy(cluster.endpoints[0]) as proxy, TcpProxy(proxy.address) as port:
        agent.open(f"firn://{port.address}", "changes")
        agent.start_watching(agent.sequence(), "watched/")
        connections = port.accepted
        until(lambda: proxy.methods.count("Changes") >= 3, "two calls have waited in vain")
        assert port.accepted == connections
        for value in "1", "":
            writer["watched/key"] = value
        assert agent.receive() == ["1"]
