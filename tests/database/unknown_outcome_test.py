# SPDX-License-Identifier: Apache-2.0
"""A write that was given up, and that a proxy delivers later. Each test follows the error's advice."""
import json
import re
from collections.abc import Callable, Iterator

import grpc
import pytest

import firn
from connection_test import Node
from firn.v1 import database_pb2, database_pb2_grpc, kv_pb2, kv_pb2_grpc
from late_proxy import LateProxy
from program import try_run
from waiting import SECONDS_MAX

OK, CONFLICT = grpc.StatusCode.OK, grpc.StatusCode.ABORTED


@pytest.fixture
def node() -> Iterator[Node]:
    with Node() as started:
        started.command("put balance 100")
        yield started


@pytest.fixture
def proxy(node: Node) -> Iterator[LateProxy]:
    with LateProxy(node.client) as started:
        yield started


def command(address: str, *words: str) -> tuple[int, str]:
    ended = try_run(*words, FIRN_ENDPOINTS=address, LD_PRELOAD="")
    return ended.returncode, ended.stdout + ended.stderr


def open_through(proxy: LateProxy) -> firn.Database:
    return firn.open(f"firn://{proxy.address}?timeout={min(SECONDS_MAX, 50)}")


def lose_payment(proxy: LateProxy, db: firn.Database) -> str:
    """The proxy holds the payment back, and also the fence that follows it at once."""
    proxy.plan("Commit", "hold", "hold")
    with pytest.raises(firn.UnknownOutcome, match="settle it by that ID, or read through") as caught:
        db.transact(lambda tx: tx.put("balance", str(int(tx["balance"]) - 30)))
    return re.search(r"write ID ([0-9a-f-]+)", str(caught.value))[1]


@pytest.mark.parametrize("next_call", [
    lambda db: db.get("balance"), lambda db: list(db.scan()), lambda db: db.snapshot(),
    lambda db: db.keyspaces(), lambda db: db.put("other", "")],
    ids=["get", "scan", "snapshot", "keyspaces", "put"])
def test_a_write_cannot_land_after_a_later_call_of_its_handle(
        node: Node, proxy: LateProxy, next_call: Callable[[firn.Database], object]) -> None:
    with open_through(proxy) as db:
        write_id = lose_payment(proxy, db)
        next_call(db)
        assert proxy.deliver() == [CONFLICT, CONFLICT]
        assert db["balance"] == b"100"
    assert command(node.client, "settle", write_id) == (
        1, f"write {write_id}: never applied; it is safe to repeat it\n")


def test_a_write_that_lands_before_its_fence_is_reported_and_read(node: Node, proxy: LateProxy) -> None:
    with open_through(proxy) as db:
        proxy.plan("Commit", "lose response")
        with pytest.raises(firn.UnknownOutcome) as caught:
            db.add("balance", -30)
        assert db["balance"] == b"70"
    write_id = re.search(r"write ID ([0-9a-f-]+)", str(caught.value))[1]
    code, output = command(node.client, "settle", write_id, "--json")
    assert (code, json.loads(output)) == (0, {"write_id": write_id, "outcome": "applied"})


@pytest.mark.parametrize("lands", [False, True])
def test_the_advice_of_a_command_settles_its_write(node: Node, proxy: LateProxy, lands: bool) -> None:
    proxy.plan("Put", "hold")
    proxy.plan("Commit", "hold")
    code, output = command(proxy.address, "put", "balance", "70", "--timeout", "50")
    assert code == 5, output
    proxy.held.sort(key=lambda call: call.path.endswith("Commit"))
    del proxy.held[1:]
    if lands:
        assert proxy.deliver() == [OK]
    advice = re.search(r"'firn (settle [^']+)'", output)[1]
    assert command(node.client, *advice.split())[0] == (0 if lands else 1)
    assert OK not in proxy.deliver()
    assert node.command("get balance") == ("70" if lands else "100")


@pytest.mark.parametrize("client", ["command", "library", "python"])
def test_each_write_of_a_shared_call_is_settled_by_its_own_id(node: Node, client: str) -> None:
    def settle(write_id: str) -> str:
        if client == "command":
            return json.loads(command(node.client, "settle", write_id, "--json")[1])["outcome"]
        with firn.open(node.url()) if client == "library" else firn.SyncClient([node.client]) as db:
            return db.settle(write_id)

    with grpc.insecure_channel(node.client) as channel:
        session = kv_pb2_grpc.KVServiceStub(channel).OpenSession(kv_pb2.OpenSessionRequest()).session

        def send(sequence: int) -> None:
            add = {"mutations": [{"keyspace": {}, "add": {"key": b"balance", "delta": -30}}]}
            list(database_pb2_grpc.DatabaseServiceStub(channel).Exchange(database_pb2.ExchangeRequest(
                commits=[{**add, "read_sets": [{"point": {}}]}, add],
                request_id={"session": session, "sequence": sequence})))

        send(1)
        for cluster in (node.status().cluster_id, 0):
            verdicts = [settle(f"{cluster:016x}-{session}-{rest}") for rest in ("1-0", "1-1", "2-1")]
            assert verdicts == ["never applied", "applied", "never applied"]
        send(2)
    assert node.command("get balance") == "70"


def test_a_settlement_that_fails_does_not_say_that_nothing_was_applied(proxy: LateProxy) -> None:
    proxy.plan("Commit", "hold", "hold")
    code, output = command(proxy.address, "settle", "7-1", "--timeout", "50")
    assert code == 5 and "not applied" not in output and "'firn settle 7-1'" in output
    with open_through(proxy) as db, pytest.raises(firn.UnknownOutcome) as caught:
        db.settle("7-1")
    assert caught.value.write_id == "7-1"


def test_a_write_that_a_close_ends_can_be_settled_elsewhere(node: Node, proxy: LateProxy) -> None:
    db = open_through(proxy)
    proxy.on_stall = lambda: (proxy.deliver(), db.close())
    proxy.plan("Commit", "stall")
    with pytest.raises(firn.UnknownOutcome) as caught:
        db.add("balance", -30)
    db.close()
    assert "CloseSession" not in proxy.methods
    assert command(node.client, "settle", caught.value.write_id)[0] == 0


def test_an_id_of_another_cluster_or_a_mistyped_one_settles_nothing(node: Node) -> None:
    code, output = command(node.client, "settle", "1" * 16 + "-7-1")
    assert code == 2
    assert f"cluster {'1' * 16}, but this is cluster {node.status().cluster_id:016x}" in output
    code, output = command(node.client, "settle", "7-1", "7-x")
    assert code == 2 and "forgotten" not in output
    code, output = command(node.client, "settle", "7-1")
    assert code == 5 and "forgotten" in output
