# SPDX-License-Identifier: Apache-2.0
"""What a program in each language sees when members die."""
import asyncio
import urllib.request

import pytest

import firn
from agent import Agent, Code, Failure, Target, fails
from cluster import Cluster, Node
from waiting import SECONDS_MAX, until


def lose_leader_and_snapshots(cluster: Cluster) -> None:
    """The leader stays dead. The others restart, because any member may hold a snapshot."""
    leader = asyncio.run(cluster.leader())
    for node in cluster.nodes:
        node.kill()
        if node is not leader:
            node.start()


def test_counters_stay_exact_when_the_leader_dies(cluster: Cluster, agent: Agent) -> None:
    agent.open(cluster.url)
    with firn.open(cluster.url) as observer:
        observer.update(counter="0", goal=str(2**30))
        agent.start_counting(workers=4)
        until(lambda: int(observer["counter"]) >= 20, "the workers commit")
        asyncio.run(cluster.leader()).kill()

        def set_goal(transaction: firn.Transaction) -> str:
            transaction["goal"] = goal = str(int(transaction["counter"]) + 20)
            return goal

        goal = observer.transact(set_goal)
    agent.receive()
    assert agent.multi_get("counter", "sum") == [goal, goal]


@pytest.mark.parametrize("cluster", ["cluster"], indirect=True)
def test_a_watch_has_each_change_once_when_its_member_dies(cluster: Cluster, agent: Agent) -> None:
    def count_watches(node: Node) -> int:
        with urllib.request.urlopen(f"http://{node.addresses['http']}/metrics") as page:
            return int(page.read().partition(b"\nfirn_change_polls ")[2].split()[0])

    def write(values: list[str]) -> None:
        with firn.open(f"{cluster.url}&open_timeout={SECONDS_MAX}") as writer:
            for value in values:
                writer.update({"watched/key": value, "other": "unseen"})

    agent.open(cluster.url, "changes")
    until(lambda: not any(map(count_watches, cluster.nodes)), "earlier watches end")
    agent.start_watching(agent.sequence(), "watched/")
    member = until(lambda: next(filter(count_watches, cluster.nodes), None), "the watch waits")
    write(["1", "2"])
    member.kill()
    write(["3", "4", ""])
    assert agent.receive() == ["1", "2", "3", "4"]


def test_transact_reruns_but_a_snapshot_reports_its_loss(cluster: Cluster, agent: Agent) -> None:
    def body(transaction: Target, attempt: int) -> None:
        transaction.append("copy", transaction.get("first"))
        if attempt == 1:
            lose_leader_and_snapshots(cluster)
        transaction.append("copy", transaction.get("second"))

    agent.open(cluster.url)
    agent.put("first", "1")
    agent.put("second", "2")
    snapshot = agent.snapshot()
    assert agent.transact(body) == 2
    assert agent.get("copy") == "12"
    with fails(Code.SNAPSHOT_LOST):
        snapshot.get("first")
    with fails(Code.SNAPSHOT_LOST):
        snapshot.scan()
    assert agent.snapshot().get("copy") == "12"


def test_commit_needs_no_snapshot(cluster: Cluster, agent: Agent) -> None:
    agent.open(cluster.url)
    agent.put("key", "1")
    transaction = agent.transaction()
    transaction.append("key", transaction.get("key"))
    lose_leader_and_snapshots(cluster)
    transaction.commit()
    assert agent.get("key") == "11"


def test_transact_never_reruns_after_an_unknown_outcome(cluster: Cluster, agent: Agent) -> None:
    has_paused = False

    def body(transaction: Target, _: int) -> None:
        nonlocal has_paused
        assert not has_paused
        transaction.append("key", transaction.get("key"))
        for node in cluster.nodes:
            node.pause()
        has_paused = True

    def failure_of_commit() -> Failure | None:
        """On a busy machine, an earlier call may miss the short timeout."""
        with pytest.raises(Failure) as caught:
            agent.open(cluster.url_with(timeout="200ms"))
            agent.put("key", "1")
            agent.transact(body)
        return caught.value if has_paused else None

    try:
        assert until(failure_of_commit, "the commit is sent").code == Code.UNKNOWN
    finally:
        for node in cluster.nodes:
            node.kill()  # The commit must not reach a later scenario.
