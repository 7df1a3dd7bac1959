# SPDX-License-Identifier: Apache-2.0
"""Tests that a write which was given up is not applied after a read has missed it. A proxy in front
of a real node holds the write back, and delivers it late."""
import asyncio
import pathlib
import pickle
import re
import signal

import grpc
import pytest

import firn
from firn.v1 import kv_pb2
from late_proxy import LateProxy
from servers import FirnWithStubs
from waiting import SECONDS_MAX, until, until_async

OK = grpc.StatusCode.OK
PATIENT = {"timeout": SECONDS_MAX, "attempt_timeout": SECONDS_MAX}
RESULTS_KEPT = 1024


@pytest.fixture(name="node", scope="module")
def _node(tmp_path_factory, without_preload):
    with FirnWithStubs(tmp_path_factory.mktemp("node"), "--durability", "process") as node:
        yield node


@pytest.fixture(name="other")
def _other(node):
    """A client that bypasses the proxy."""
    with firn.SyncClient(node.addresses["client"], **PATIENT) as client:
        client.delete_range("", None)
        yield client


@pytest.fixture(name="proxy")
def _proxy(node, other):
    with LateProxy(node.addresses["client"]) as proxy:
        yield proxy


@pytest.fixture(name="client")
def _client(proxy):
    with firn.SyncClient(proxy.address, **PATIENT) as client:
        client.Delete(key="opens the session")
        yield client


def payments(client):
    return [entry.key.decode() for entry in client.scan(prefix="paid/")]


def give_up(client, proxy, action="hold"):
    proxy.plan("Put", action)
    with pytest.raises(firn.UnknownOutcome) as raised:
        client.Put(key="paid/first", value="30")
    return raised.value


@pytest.mark.parametrize("action, verdict, paid", [("hold", "never applied", "paid/second"),
                                                   ("lose response", "applied", "paid/first")])
@pytest.mark.parametrize("settler", ["client", "other"])
def test_following_the_advice_pays_once(client, other, proxy, settler, action, verdict, paid):
    error = give_up(client, proxy, action)
    write_id, required = re.search(r'repeat the write only if settle\("(.*?)"\).* answers "(.*)"',
                                   str(error)).groups()
    assert f"write ID {write_id} " in str(error)
    assert pickle.loads(pickle.dumps(error)).write_id == write_id
    answer = (client if settler == "client" else other).settle(write_id)
    if answer == required:
        other.Put(key="paid/second", value="30")
    assert OK not in proxy.deliver()
    assert (answer, payments(other), client.settle(write_id)) == (verdict, [paid], verdict)


def test_asyncio_example_of_the_readme_prints_its_key(other, capsys):
    readme = (pathlib.Path(__file__).parents[1] / "README.md").read_text("utf-8")
    example = re.search(r"(?s)## asyncio.*?```python\n(.*?)```", readme)[1]
    exec(example.replace("127.0.0.1:7101", other.endpoints[0]), {})
    assert "b'user:1' b'Alice'\n" in capsys.readouterr().out


@pytest.mark.parametrize("action", ["hold", "lose response"])
def test_example_of_the_readme_writes_once(client, proxy, action):
    readme = (pathlib.Path(__file__).parents[1] / "README.md").read_text("utf-8")
    names = {"firn": firn}
    exec(re.search(r"(?s)## Unknown outcomes.*?```python\n(.*?)```", readme)[1], names)
    proxy.plan("Put", action)
    names["pay"](client, "paid/first", "30")
    assert OK not in proxy.deliver()
    assert payments(client) == ["paid/first"]
    assert proxy.methods.count("Put") == (2 if action == "hold" else 1)


@pytest.mark.parametrize("call", [
    lambda client: client.Get(key="paid/first"),
    lambda client: client.Get(key="paid/first", endpoint=client.endpoints[0]),
    lambda client: client.multi_get(["paid/first"]),
    lambda client: client.estimate(prefix="paid/"),
    payments,
    lambda client: list(client.ScanStream()),
    lambda client: list(client.Backup()),
    lambda client: client.Delete(key="paid/first"),
    lambda client: client.close()])
def test_write_is_not_applied_after_a_later_call(client, other, proxy, call, monkeypatch):
    monkeypatch.setattr("firn.caller.SETTLING_TIME_AT_CLOSE", SECONDS_MAX)
    write_id = give_up(client, proxy).write_id
    call(client)
    assert OK not in proxy.deliver()
    assert payments(other) == []
    assert other.settle(write_id) == "never applied"


def test_write_is_applied_late_if_only_another_client_reads(client, other, proxy):
    write_id = give_up(client, proxy).write_id
    assert payments(other) == []
    assert proxy.deliver() == [OK]
    assert (other.settle(write_id), payments(other)) == ("applied", ["paid/first"])


def test_write_that_times_out_is_settled(client, other, proxy):
    def is_held():  # A busy machine may need several tries to send it in time.
        proxy.plan("Put", *["stall"] * 10)
        with pytest.raises((firn.UnknownOutcome, firn.Unavailable)):
            client.Put(key="paid/first", value="30", timeout=0.1)
        return proxy.held

    until(is_held, "the proxy has the write")
    assert payments(client) == []
    assert OK not in proxy.deliver() and payments(other) == []


def test_write_that_ctrl_c_interrupts_is_settled(client, other, proxy):
    proxy.plan("Put", "stall")
    proxy.on_stall = lambda: signal.raise_signal(signal.SIGUSR1)
    previous = signal.signal(signal.SIGUSR1, signal.default_int_handler)
    try:
        with pytest.raises(KeyboardInterrupt) as raised:
            client.Put(key="paid/first", value="30")
    finally:
        signal.signal(signal.SIGUSR1, previous)
    assert payments(client) == []
    assert OK not in proxy.deliver()
    assert other.settle(re.search(r"write ID (\S+)", *raised.value.__notes__)[1]) == "never applied"


async def test_concurrent_reads_share_the_fences_of_cancelled_writes(other, proxy):
    proxy.plan("Put", *["stall"] * 10)
    async with firn.Client(proxy.address, **PATIENT) as client:
        writes = [asyncio.create_task(client.Put(key=f"paid/{number}", value="30"))
                  for number in range(10)]
        await until_async(lambda: len(proxy.held) == 10, "the proxy has the writes")
        for write in writes:
            write.cancel()
        await asyncio.wait(writes)
        reads = await asyncio.gather(*(client.Get(key=f"paid/{number}") for number in range(20)))
    assert not any(read.found for read in reads)
    assert proxy.methods.count("Commit") == 10
    assert OK not in proxy.deliver() and payments(other) == []


def test_calls_are_not_sent_until_the_write_is_settled(client, other, proxy):
    client.BatchWrite(operations=[("put", key, "") for key in "ab"])
    token = client.Scan(limit=1).next_page_token
    write_id = give_up(client, proxy).write_id
    proxy.plan("Commit", *["hold"] * 3)
    del proxy.methods[:]
    for call in (payments, lambda client: client.Put(key="paid/second", value="30")):
        with pytest.raises(firn.Unavailable, match="not sent.*could not be settled.*network"):
            call(client)
    with pytest.raises(firn.UnknownOutcome, match=f"write ID {write_id} ") as raised:
        client.settle(write_id)
    assert raised.value.write_id == write_id

    client.GetStatus()
    client.Get(key="a", stale_ms=0)
    client.Scan(limit=1, page_token=token)
    assert proxy.methods == ["Commit"] * 3 + ["GetStatus", "Get", "Scan"]
    assert payments(client) == []
    assert OK not in proxy.deliver() and payments(other) == []


def test_write_stays_answerable_after_a_close_that_could_not_settle_it(client, other, proxy):
    write_id = give_up(client, proxy, "lose response").write_id
    proxy.plan("Commit", "hold")
    client.close()
    assert other.settle(write_id) == "applied"


@pytest.mark.parametrize("expected, verdict", [("old", "applied"), ("other", "never applied")])
def test_compare_and_set_is_applied_only_if_its_comparison_held(client, proxy, expected, verdict):
    client.Put(key="k", value="old")
    proxy.plan("CompareAndSet", "lose response")
    with pytest.raises(firn.UnknownOutcome) as raised:
        client.CompareAndSet(key="k", value=expected, new_value="new")
    assert client.settle(raised.value.write_id) == verdict


def test_client_keeps_a_verdict_that_the_session_has_forgotten(node, client, other, proxy):
    write_id = give_up(client, proxy, "lose response").write_id
    client.Get(key="k")
    session, sequence = map(int, write_id.split("-"))
    node.kv.Delete(kv_pb2.DeleteRequest(
        key=b"k", request_id={"session": session, "sequence": sequence + RESULTS_KEPT}))
    assert (client.settle(write_id), other.settle(write_id)) == ("applied", "forgotten")


def test_only_the_cluster_of_a_write_settles_it(client, other, proxy):
    write_id = give_up(client, proxy, "lose response").write_id
    cluster = other.GetStatus().cluster_id
    assert other.settle(f"{cluster:016x}-{write_id}") == "applied"
    with pytest.raises(firn.UnknownOutcome, match=f"another cluster, {cluster:016x}"):
        other.settle(f"{cluster ^ 1:016x}-{write_id}")
    assert other.settle(f"{2 ** 63 - 1}-1") == "forgotten"


def test_closing_the_session_is_the_fence_of_a_cluster_without_commits(client, other, proxy):
    write_id = give_up(client, proxy).write_id
    proxy.plan("Commit", "unimplemented")
    assert payments(client) == []
    assert OK not in proxy.deliver()
    assert client.settle(write_id) == "forgotten"
    client.Put(key="paid/second", value="30")
    assert payments(other) == ["paid/second"]


def test_client_reads_nothing_while_a_proxy_passes_no_fence(client, proxy):
    write_id = give_up(client, proxy).write_id
    for method in ("Commit", "CloseSession"):
        proxy.plan(method, *["unimplemented"] * 2)
    with pytest.raises(firn.UnknownOutcome, match="neither Commit nor CloseSession"):
        client.settle(write_id)
    with pytest.raises(firn.Refused, match="was not sent.*let any proxy"):
        payments(client)
    assert payments(client) == []
    assert OK not in proxy.deliver()


def test_write_without_a_request_id_says_that_it_may_be_applied_later(proxy):
    with firn.SyncClient(proxy.address, request_ids=False, **PATIENT) as client:
        error = give_up(client, proxy)
        assert error.write_id is None and "after a read has missed it" in str(error)
        assert payments(client) == []
    assert "Commit" not in proxy.methods


@pytest.mark.parametrize("text", [None, "", "7", "0-1", "7-0", "-7-1", "7-1-1", f"{2 ** 64}-1",
                                  "00000000000000AB-7-1", "٧-1"])
def test_settle_refuses_what_is_no_write_id(other, text):
    with pytest.raises(ValueError, match="is not a write ID"):
        other.settle(text)
