# SPDX-License-Identifier: Apache-2.0
"""Python and Go processes share the recipes on three nodes, while holders and nodes fail."""
import asyncio
import contextlib
import json
import pathlib
import re
import subprocess
import sys
import types

import pytest

import firn
from cluster import running_cluster
from go_toolchain import find_go
from ports import free_address
from servers import Server
from tcp_proxy import TcpProxy
from waiting import until

HERE = pathlib.Path(__file__).resolve().parent
RECIPES = HERE.parents[1] / "clients/go/recipes"
LANGUAGES = ("python", "go")
LIFETIME_MS, HOUR_MS = 1500, 3_600_000


@pytest.fixture(name="commands", scope="module")
def _commands(tmp_path_factory):
    folder = tmp_path_factory.mktemp("agent")
    (folder / "overlay").write_text(json.dumps({"Replace": {f"{RECIPES}/main.go": f"{HERE}/agent.go"}}))
    subprocess.run([find_go(), "build", "-buildvcs=false", "-overlay", folder / "overlay", "-o",
                    folder / "agent"], cwd=RECIPES, check=True)
    return {"python": [sys.executable, HERE / "agent.py"], "go": [folder / "agent"]}


@pytest.fixture(name="start")
def _start(commands):
    def start(language, url, job, number=0):
        agent = stack.enter_context(Server())
        agent.launch([*commands[language], url, job, f"owner-{language}", number])
        return agent

    with contextlib.ExitStack() as stack:
        yield start


@pytest.fixture(name="cluster")
def _cluster():
    with running_cluster() as cluster:
        yield cluster


@pytest.fixture(name="db")
def _db(cluster):
    with firn.open(cluster.url, change_retention=3600) as db:
        yield db


def journal(db):
    return [int(token) for token in db.get("journal", b"").split()]


def said(agent, word):
    return [int(number) for number in re.findall(rf"(?m)^{word} (\d+)$", agent.log())]


def await_writes(db, agent, after=0):
    """Returns a later token of the agent, once a write has passed its check."""
    return until(lambda: agent.check_alive() or max(
        (token for token in set(journal(db)) & set(said(agent, "token")) if token > after), default=0),
        "a write of the new leader", agent)


def run_together(db, cluster, start, job, number, has_begun):
    """Runs two agents of each language, and kills the cluster's leader while they work."""
    agents = [start(language, cluster.url, job, number) for language in 2 * LANGUAGES]
    for agent in agents:
        agent.await_log("ready")
    leader = asyncio.run(cluster.leader())
    db["start"] = ""
    until(has_begun, "the first writes", *agents, interval=0)
    leader.kill()
    for agent in agents:
        assert agent.wait() == 0, agent.log()
    return agents


def test_holders_exclude_each_other_across_a_failover(db, cluster, start):
    run_together(db, cluster, start, "count", 25, lambda: len(journal(db)) > 10)
    tokens = journal(db)
    assert len(tokens) == 100 and tokens == sorted(set(tokens))


def test_a_limit_is_exact_across_a_failover(db, cluster, start):
    agents = run_together(db, cluster, start, "allow", 200,
                          lambda: int(db.get(firn.tuple_key("rate", "a"), b"0")) > 10)
    assert sum(said(agent, "allowed")[0] for agent in agents) == 200


def test_the_index_matches_the_products_across_a_failover(db, cluster, start):
    run_together(db, cluster, start, "churn", 100, lambda: len(db) > 8)
    products = [json.loads(value) for _, value in db.scan(*firn.tuple_range("product"))]
    assert products and len(list(db.scan(*firn.tuple_range("product-by-price")))) == len(products)
    for language in LANGUAGES:
        finder = start(language, cluster.url, "find", 250)
        assert finder.wait() == 0
        assert finder.log().splitlines() == [
            f"{name} {price}" for price, name in sorted((each["price"], each["id"]) for each in products)
            if -250 <= price < 250]


@pytest.mark.parametrize("languages", [LANGUAGES, LANGUAGES[::-1]], ids="-".join)
def test_terms_never_overlap_after_a_pause_a_kill_and_a_failover(db, cluster, start, languages):
    def await_observers(language, token):
        for observer in observers:
            observer.await_log(f"leader owner-{language} {token}\n")

    observers = [start(language, cluster.url, "observe") for language in LANGUAGES]
    first = start(languages[0], cluster.url, "lead", LIFETIME_MS)
    await_writes(db, first)
    second = start(languages[1], cluster.url, "lead", LIFETIME_MS)

    first.pause()
    paused_token = said(first, "token")[-1]
    token = await_writes(db, second, after=paused_token)
    await_observers(languages[1], token)
    first.resume()
    first.await_log(f"refused {paused_token}\n")
    first.await_log(f"lost {paused_token}\n")

    second.kill()
    asyncio.run(cluster.leader()).kill()
    token = await_writes(db, first, after=said(second, "token")[-1])
    await_observers(languages[0], token)
    tokens = journal(db)
    assert tokens == sorted(tokens)
    assert not set(said(first, "token")) & set(said(second, "token"))


def test_holders_learn_of_their_loss_without_a_quorum(start):
    with running_cluster() as cluster:
        holders = [start(language, cluster.url_with("1h").replace("?", f"/{language}?"), "hold", LIFETIME_MS)
                   for language in LANGUAGES]
        for holder in holders:
            holder.await_log("token")
        for node in cluster.nodes[1:]:
            node.pause()
        for holder in holders:
            assert holder.wait() == 0 and said(holder, "lost") == said(holder, "token"), holder.log()


class LosingProxy(TcpProxy):
    """Cuts its connections in place of each response, from the first request that names an owner
    until `is_healed`."""

    has_seen_owner = is_healed = False

    def _relay(self, number, source, sink, is_response):
        def receive(size):
            data = source.recv(size)
            self.has_seen_owner |= b"owner-" in data
            return b"" if is_response and self.has_seen_owner and not self.is_healed else data

        super()._relay(number, types.SimpleNamespace(recv=receive), sink, is_response)


@pytest.mark.parametrize("language", LANGUAGES)
def test_an_acquire_with_an_unknown_outcome_finds_its_own_write(start, language):
    with LosingProxy(free_address()) as proxy, running_cluster(1, listen=proxy.target,
                                                               advertise=proxy.address):
        holder = start(language, f"firn://{proxy.address}?timeout=2s&open_timeout=60s", "hold", HOUR_MS)
        holder.await_log("may or may not")
        assert proxy.has_seen_owner
        proxy.is_healed = True
        holder.await_log("token 1\n")
