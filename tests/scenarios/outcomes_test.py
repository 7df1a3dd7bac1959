# SPDX-License-Identifier: Apache-2.0
"""A program in each language follows the advice for an unknown outcome, and pays exactly once."""
import contextlib
import select
import socket
import socketserver
import threading
from collections.abc import Callable, Iterator

import pytest

import firn
from agent import Agent, Code, Failure, Target, fails
from cluster import Cluster, running_cluster
from waiting import SECONDS_MAX, until


def is_only_headers(data: bytes) -> bool:
    """An HTTP/2 frame has 9 bytes before its payload. They start with its length and its type."""
    return len(data) == 9 + int.from_bytes(data[:3], "big") and data[3] == 1


class Link(socketserver.ThreadingTCPServer):
    """A proxy that holds back "requests" until `deliver`, or "responses" for good, while `delays`
    names them."""

    daemon_threads = True

    def __init__(self, address: str) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        host, port = address.split(":")
        self._node = host, int(port)
        self.delays = ""
        self._late = threading.Event()
        self._delayed: list[threading.Event] = []
        self.url = f"firn://127.0.0.1:{self.server_address[1]}?timeout=500ms"

    def deliver(self) -> None:
        """Returns once the node has seen the delayed bytes and the end of their connections."""
        self._late.set()
        assert all(ended.wait(SECONDS_MAX) for ended in self._delayed)

    def finish_request(self, request: object, client_address: object) -> None:
        assert isinstance(request, socket.socket)
        ended = threading.Event()
        with socket.create_connection(self._node) as node, contextlib.suppress(OSError):
            with contextlib.suppress(OSError):
                self._relay(request, node, ended)
            node.shutdown(socket.SHUT_WR)
            while node.recv(1 << 16):
                pass
        ended.set()

    def _relay(self, client: socket.socket, node: socket.socket, ended: threading.Event) -> None:
        while data := (source := select.select([client, node], [], [])[0][0]).recv(1 << 16):
            if self.delays == "requests" and source is client:
                self._delayed.append(ended)
                if is_only_headers(data):  # Go may send the body separately.
                    data += client.recv(1 << 16)
                self._late.wait(SECONDS_MAX)
                node.sendall(data)
                node.recv(1 << 16)
                return
            if self.delays == "responses" and source is node:
                continue
            (node if source is client else client).sendall(data)


@pytest.fixture(name="node", scope="module")
def _node() -> Iterator[Cluster]:
    with running_cluster(size=1) as cluster:
        yield cluster


@pytest.fixture(name="link")
def _link(node: Cluster) -> Iterator[Link]:
    with Link(node.endpoints[0]) as link:
        threading.Thread(target=link.serve_forever, args=(0.01,)).start()
        try:
            yield link
        finally:
            link.shutdown()


def patiently[Answer](call: Callable[[], Answer], timeout: Code = Code.UNAVAILABLE) -> Answer:
    """On a busy machine, any call may miss the link's short timeout."""
    def attempt() -> list[Answer]:
        try:
            return [call()]
        except Failure as failure:
            assert failure.code == timeout, failure.message
            return []

    answer: Answer = until(attempt, "the node answers")[0]
    return answer


def pay(transaction: Target, _: int) -> None:
    transaction.put("balance", str(int(transaction.get("balance")) - 30))


def pay_with_unknown_outcome(agent: Agent, link: Link, delays: str) -> str:
    """Returns the ID of the commit, during which the link is cut."""
    def body(transaction: Target, attempt: int) -> None:
        pay(transaction, attempt)
        link.delays = delays

    def failure_of_commit() -> Failure | None:
        with pytest.raises(Failure) as caught:
            agent.open(link.url)
            agent.put("session", "is open")
            agent.transact(body)
        was_cut, link.delays = link.delays, ""
        return caught.value if was_cut and caught.value.code == Code.UNKNOWN else None

    failure: Failure = until(failure_of_commit, "the commit is sent")
    assert failure.write_id
    return failure.write_id


@pytest.mark.parametrize("delays, outcome", [("requests", "never applied"), ("responses", "applied")])
def test_settled_payment_happens_once(node: Cluster, link: Link, agent: Agent, delays: str,
                                      outcome: str) -> None:
    with firn.open(node.url) as observer:
        observer["balance"] = "100"
        write_id = pay_with_unknown_outcome(agent, link, delays)
        if outcome == "applied":
            until(lambda: observer["balance"] == b"70", "the commit is applied")
        assert patiently(lambda: agent.settle(write_id), Code.UNKNOWN) == outcome
        agent.open(node.url)
        link.deliver()
        assert agent.settle(write_id) == outcome
        if outcome == "never applied":
            agent.transact(pay)
        assert observer["balance"] == b"70"


def test_payment_that_the_same_handle_has_missed_never_lands(node: Cluster, link: Link,
                                                             agent: Agent) -> None:
    with firn.open(node.url) as observer:
        observer["balance"] = "100"
        write_id = pay_with_unknown_outcome(agent, link, "requests")
        assert patiently(lambda: agent.get("balance")) == "100"
        link.deliver()
        assert observer.settle(write_id) == "never applied" and observer["balance"] == b"100"


def test_only_a_write_id_can_be_settled(db: Agent) -> None:
    with fails(Code.INVALID):
        db.settle("nonsense")
    with pytest.raises(Failure) as caught:
        db.put("k" * 70_000, "")
    assert caught.value.write_id is None
