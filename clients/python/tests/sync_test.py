# SPDX-License-Identifier: Apache-2.0
"""Tests what only the synchronous client does: blocking, signals and sharing between threads."""
import asyncio
import concurrent.futures
import contextlib
import itertools
import signal
import sys
import threading
import types
from collections.abc import Callable, Iterator

import grpc
import pytest

import firn
from firn.caller import WINDOW
from firn.v1 import kv_pb2, kv_pb2_grpc
from waiting import SECONDS_MAX

NEVER = 100 * SECONDS_MAX
Context = grpc.ServicerContext


class FakeNode(kv_pb2_grpc.KVServiceServicer):
    """Stalls on the key "stall" until the client cancels the call."""

    def __init__(self) -> None:
        self.address = ""
        self.sessions = 0
        self.stalls_sessions = False
        self.ids: list[tuple[int, int]] = []  # Of every Put.
        self.failures: list[dict[str, str]] = []  # The trailers to fail the next Puts with.
        self.stalled = threading.Event()
        self.cancelled = threading.Event()
        self.on_stall: Callable[[], object] = lambda: None

    def _stall(self, context: Context) -> None:
        if not context.add_callback(self.cancelled.set):
            self.cancelled.set()
        self.stalled.set()
        self.on_stall()
        self.cancelled.wait(SECONDS_MAX)

    def OpenSession(self, request: object, context: Context) -> kv_pb2.OpenSessionResponse:
        if self.stalls_sessions:
            self._stall(context)
        self.sessions += 1
        return kv_pb2.OpenSessionResponse(session=self.sessions)

    def CloseSession(self, request: object, context: Context) -> kv_pb2.CloseSessionResponse:
        return kv_pb2.CloseSessionResponse()

    def Put(self, request: kv_pb2.PutRequest, context: Context) -> kv_pb2.PutResponse:
        self.ids.append((request.request_id.session, request.request_id.sequence))
        if request.key == b"stall":
            self._stall(context)
        elif self.failures:
            context.set_trailing_metadata(tuple(self.failures.pop(0).items()))
            context.abort(grpc.StatusCode.UNAVAILABLE, "as told")
        return kv_pb2.PutResponse()

    def ScanStream(self, request: kv_pb2.ScanRequest,
                   context: Context) -> Iterator[kv_pb2.ScanResponse]:
        for key in (b"a", b"b"):
            yield kv_pb2.ScanResponse(entries=[kv_pb2.KeyValue(key=key)])
        if request.start == b"stall":
            self._stall(context)


@pytest.fixture(name="node")
def _node() -> Iterator[FakeNode]:
    node = FakeNode()
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(8))
    kv_pb2_grpc.add_KVServiceServicer_to_server(node, server)
    node.address = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
    server.start()
    yield node
    node.cancelled.set()
    server.stop(None).wait()


@pytest.fixture(name="client")
def _client(node: FakeNode) -> Iterator[firn.SyncClient]:
    with firn.SyncClient(node.address, timeout=NEVER, attempt_timeout=NEVER) as client:
        yield client


def write(client: firn.SyncClient, key: str = "k") -> object:
    return client.Put(key=key, value="")


def stream(client: firn.SyncClient, start: str = "") -> list[kv_pb2.ScanResponse]:
    return list(client.ScanStream(endpoint=client.endpoints[0], start=start))


@contextlib.contextmanager
def signal_on_stall(node: FakeNode, handle: Callable[[], object]) -> Iterator[None]:
    previous = signal.signal(signal.SIGUSR1, lambda *_: handle())
    node.on_stall = lambda: signal.raise_signal(signal.SIGUSR1)
    try:
        yield
    finally:
        signal.signal(signal.SIGUSR1, previous)


def test_retries_keep_the_request_id_until_the_session_expires(node: FakeNode,
                                                               client: firn.SyncClient) -> None:
    node.failures = [{}, {"firn-reason": "NOT_LEADER", "firn-leader": node.address}]
    write(client)
    node.failures = [{"firn-reason": "SESSION_EXPIRED"}]
    write(client)
    assert node.ids == [(1, 1)] * 3 + [(1, 2), (2, 1)]


def test_threads_share_one_session_and_no_id(node: FakeNode, client: firn.SyncClient) -> None:
    with concurrent.futures.ThreadPoolExecutor(8) as threads:
        list(threads.map(write, [client] * 200))
    assert sorted(node.ids) == [(1, sequence) for sequence in range(1, 201)]


def test_writes_pass_a_slow_one_in_another_session(node: FakeNode, client: firn.SyncClient) -> None:
    with concurrent.futures.ThreadPoolExecutor(4) as threads:
        stalled = threads.submit(write, client, "stall")
        assert node.stalled.wait(SECONDS_MAX)
        list(threads.map(write, [client] * (WINDOW + 2)))
        assert sorted(node.ids)[WINDOW - 1:] == [(1, WINDOW), (2, 1), (2, 2), (2, 3)]
        node.cancelled.set()
        stalled.result(SECONDS_MAX)
    write(client)
    assert node.ids[-1] == (1, WINDOW + 1) and node.sessions == 2


def test_a_full_window_holds_writes_back(node: FakeNode, client: firn.SyncClient,
                                         monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("firn.caller.SESSIONS_MAX", 1)
    with concurrent.futures.ThreadPoolExecutor(2) as threads:
        stalled = threads.submit(write, client, "stall")
        assert node.stalled.wait(SECONDS_MAX)
        for _ in range(WINDOW - 1):
            write(client)
        held = threads.submit(write, client)
        with pytest.raises(firn.Unavailable, match="before the first attempt"):
            client.Put(key="k", value="", timeout=0.01)
        assert len(node.ids) == WINDOW
        node.cancelled.set()
        stalled.result(SECONDS_MAX)
        held.result(SECONDS_MAX)


@pytest.mark.parametrize("call, failure",
                         [(write, firn.UnknownOutcome), (stream, firn.Unavailable)])
@pytest.mark.parametrize("closer", ["thread", "signal handler"])
def test_close_fails_a_call_in_flight(node: FakeNode, client: firn.SyncClient, closer: str,
                                      call: Callable[..., object],
                                      failure: type[Exception]) -> None:
    with signal_on_stall(node, client.close), pytest.raises(failure, match="client was closed"):
        if closer == "thread":
            node.on_stall = client.close
        call(client, "stall")
    with pytest.raises(firn.Unavailable, match="closed"):
        call(client)


def test_close_ends_a_backoff(node: FakeNode, client: firn.SyncClient,
                              monkeypatch: pytest.MonkeyPatch) -> None:
    node.failures = [{"firn-reason": "OVERLOADED", "firn-retry-after-ms": "60000"}]
    changed = client._client()._caller.waits._changed
    wait, woken = changed.wait, []

    def close_and_wait(timeout: float) -> None:
        threading.Thread(target=client.close).start()  # Blocks until the wait has begun.
        woken.append(wait(timeout))

    monkeypatch.setattr(changed, "wait", close_and_wait)
    with pytest.raises(firn.Unavailable, match="closed"):
        write(client)
    assert woken == [True]


@pytest.mark.parametrize("call", [write, stream])
@pytest.mark.parametrize("kind", [KeyboardInterrupt, TimeoutError, ValueError])
def test_exception_of_a_signal_handler_ends_the_call(node: FakeNode, client: firn.SyncClient,
                                                     call: Callable[..., object],
                                                     kind: type[BaseException]) -> None:
    def interrupt() -> None:
        raise kind

    with signal_on_stall(node, interrupt), pytest.raises(kind):
        call(client, "stall")
    call(client)


@pytest.mark.parametrize("unlock", [1, 2])
def test_ctrl_c_inside_grpcio_blocks_no_other_thread(client: firn.SyncClient, unlock: int) -> None:
    """Interrupts a write just before grpcio unlocks its channel."""
    unlocks = itertools.count(1)

    def interrupt(frame: types.FrameType, *_: object) -> None:
        if frame.f_code is threading.Condition.__exit__.__code__ and next(unlocks) == unlock:
            raise KeyboardInterrupt

    write(client)
    tracer = sys.gettrace()
    sys.settrace(interrupt)
    with contextlib.suppress(KeyboardInterrupt):
        write(client)
    sys.settrace(tracer)
    write(client)
    other = threading.Thread(target=lambda: (write(client), stream(client), client.close()),
                             daemon=True)
    other.start()
    other.join(SECONDS_MAX)
    assert not other.is_alive()


def test_write_times_out_while_another_opens_the_session(node: FakeNode,
                                                         client: firn.SyncClient) -> None:
    node.stalls_sessions = True
    with concurrent.futures.ThreadPoolExecutor(1) as threads:
        opening = threads.submit(write, client)
        assert node.stalled.wait(SECONDS_MAX)
        with pytest.raises(firn.Unavailable, match="waiting for another call"):
            client.Put(key="k", value="", timeout=0.01)
        node.cancelled.set()
        opening.result(SECONDS_MAX)


async def test_async_write_times_out_while_another_opens_the_session(node: FakeNode) -> None:
    node.stalls_sessions = True
    async with firn.Client(node.address, timeout=NEVER, attempt_timeout=NEVER) as client:
        opening = asyncio.create_task(client.Put(key="k", value=""))
        assert await asyncio.to_thread(node.stalled.wait, SECONDS_MAX)
        with pytest.raises(firn.Unavailable, match="waiting for another call"):
            await client.Put(key="k", value="", timeout=0.01)
        node.cancelled.set()
        await opening


def test_signal_handler_may_write_during_a_write(node: FakeNode, client: firn.SyncClient) -> None:
    with signal_on_stall(node, lambda: (write(client), node.cancelled.set())):
        write(client, "stall")
    assert node.ids == [(1, 1), (1, 2)]


def test_stalled_stream_times_out(node: FakeNode, client: firn.SyncClient) -> None:
    with pytest.raises(firn.Unavailable, match="the stream timed out"):
        list(client.ScanStream(endpoint=node.address, start="stall", timeout=0.05))
    assert len(stream(client)) == 2


def test_only_streams_fail_if_no_thread_can_start(client: firn.SyncClient,
                                                  monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(thread: threading.Thread) -> None:
        if thread.name == "firn":
            raise RuntimeError("no thread")
        start(thread)  # The node's.

    start = threading.Thread.start
    monkeypatch.setattr(threading.Thread, "start", refuse)
    with pytest.raises(RuntimeError, match="no thread"):
        stream(client)
    write(client)
    client.close()


def test_abandoned_stream_is_cancelled(node: FakeNode, client: firn.SyncClient) -> None:
    pages = client.ScanStream(endpoint=node.address, start="stall")
    next(pages)
    assert node.stalled.wait(SECONDS_MAX)
    del pages
    assert node.cancelled.wait(SECONDS_MAX)


def test_stream_outlives_the_event_loop_it_began_in(node: FakeNode,
                                                    client: firn.SyncClient) -> None:
    pages = client.ScanStream(endpoint=node.address)

    async def first_page() -> kv_pb2.ScanResponse:
        return next(pages)

    assert [page.entries[0].key for page in (asyncio.run(first_page()), *pages)] == [b"a", b"b"]


@pytest.mark.parametrize("url", ["firn://ann:zq@db1", "firns://db1?token=zq", "firn:/ann:zq"])
def test_a_url_in_place_of_an_endpoint_keeps_its_secret(url):
    with pytest.raises(ValueError, match="firn.open") as caught:
        firn.SyncClient([url])
    assert "zq" not in str(caught.value)
