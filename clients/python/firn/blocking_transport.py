# SPDX-License-Identifier: Apache-2.0
"""Makes single attempts with grpcio's blocking API. Unlike grpc.aio, that survives a fork, and does
not interfere with a program's own event loops.

An exception from a signal handler, such as Ctrl-C, can leave a channel locked for every thread but
the main one. The main thread therefore makes its unary calls on channels of its own, and helper
threads operate streams and close channels."""
import contextlib
import math
import os
import queue
import sys
import threading
import time
import typing
from collections.abc import AsyncIterator, Callable

import grpc
from google.protobuf.message import DecodeError, Message

from firn.diagnosis import AttemptFailed
from firn.methods import Method
from firn.options import Tls
from firn.transport import CLOSED, STREAM_TIMED_OUT, Connector, failure_of, warn_of_plaintext

_CLOSE_WAIT_MAX = 1.0  # A channel that Ctrl-C left locked never closes.
_FORK_DELAY = 0.02
_SIGNAL_POLL = 0.1  # A signal that another thread receives does not end the main thread's wait.


class Forks:
    depth = 0  # Distinguishes a process from its ancestors, whose pids may be reused.
    last_used = -math.inf  # When a client last used grpcio.

    @classmethod
    def count(cls) -> None:
        cls.depth += 1

    @classmethod
    def delay(cls) -> None:
        """grpcio 1.51 deadlocks in a fork while one of its threads is still finishing a connection,
        which can outlast the call that opened it. It offers nothing to wait for."""
        if (seconds := cls.last_used + _FORK_DELAY - time.monotonic()) > 0:
            time.sleep(seconds)


os.register_at_fork(before=Forks.delay, after_in_child=Forks.count)


def _on_helper_thread(work: Callable[[], object], timeout: float) -> typing.Any:
    """Raises queue.Empty on timeout, and RuntimeError if Python cannot start a thread."""
    outcomes: queue.SimpleQueue[tuple[object, Exception | None]] = queue.SimpleQueue()

    def run() -> None:
        try:
            outcomes.put((work(), None))
        except Exception as error:
            outcomes.put((None, error))

    threading.Thread(target=run, name="firn", daemon=True).start()
    deadline = time.monotonic() + timeout
    while (remaining := deadline - time.monotonic()) > 0:
        with contextlib.suppress(queue.Empty):
            result, error = outcomes.get(timeout=min(remaining, _SIGNAL_POLL))
            if error is not None:
                raise error
            return result
    raise queue.Empty


def _shut_down(work: Callable[[], object], timeout: float) -> None:
    if sys.is_finalizing():  # Other threads no longer run.
        return
    try:
        with contextlib.suppress(queue.Empty):
            _on_helper_thread(work, timeout)
    except RuntimeError:
        work()


class BlockingTransport:
    """Its coroutines block instead of suspending. Thread-safe, within the process that made it."""

    def __init__(self, tls: Tls | None = None, token: str = "") -> None:
        self._connector = Connector(tls, token)
        self._fork_depth = Forks.depth
        self._lock = threading.RLock()  # A signal handler may close the client.
        # The flag in the keys is set for the main thread.
        self._channels: dict[tuple[str, bool], grpc.Channel] = {}
        self._stubs: dict[tuple[str, bool, str], grpc.UnaryUnaryMultiCallable] = {}
        # Keeps a forked child from finalizing, and so cancelling, its parent's streams.
        self._streams: set[grpc.Call] = set()
        self._is_closed = False

    def _channel(self, endpoint: str, is_main: bool) -> grpc.Channel:
        with self._lock:
            if self._is_closed:
                raise AttemptFailed(grpc.StatusCode.CANCELLED, CLOSED, was_sent=False)
            if (channel := self._channels.get((endpoint, is_main))) is None:
                channel = self._channels[endpoint, is_main] = self._connector.open(grpc, endpoint)
            return channel

    def _invoke(self, operation: Callable[..., typing.Any], *arguments: object) -> typing.Any:
        try:
            return operation(*arguments)
        except (grpc.RpcError, ValueError) as error:  # A closed channel raises either.
            if self._is_closed:
                raise AttemptFailed(grpc.StatusCode.CANCELLED, CLOSED) from error
            if isinstance(error, grpc.RpcError):
                raise failure_of(error) from error
            raise
        finally:
            Forks.last_used = time.monotonic()

    async def send(self, endpoint: str, method: Method, request: Message, *, timeout: float,
                   may_forward: bool) -> Message:
        """Returns the response or raises AttemptFailed."""
        is_main = threading.get_ident() == threading.main_thread().ident
        key = endpoint, is_main, method.path
        if (stub := self._stubs.get(key)) is None:
            # Given a serializer, grpcio would swallow what a signal handler raises during it.
            stub = self._stubs[key] = self._channel(endpoint, is_main).unary_unary(method.path)
        response = self._invoke(stub, request.SerializeToString(), timeout,
                                self._connector.metadata(method, may_forward))
        try:
            return method.response.FromString(response)
        except DecodeError as error:
            raise AttemptFailed(grpc.StatusCode.INTERNAL, f"invalid response: {error}") from error

    async def stream(self, endpoint: str, method: Method, request: Message, *,
                     timeout: float) -> AsyncIterator[Message]:
        """Yields responses as they arrive, each within the timeout. Raises AttemptFailed if the
        stream breaks."""
        stub = self._channel(endpoint, False).unary_stream(
            method.path, method.request.SerializeToString, method.response.FromString)
        metadata = self._connector.metadata(method, False)
        call = _on_helper_thread(lambda: self._invoke(stub, request, None, metadata), math.inf)
        try:
            self._streams.add(call)
            while (response := _on_helper_thread(lambda: self._invoke(next, call, None),
                                                 timeout)) is not None:
                yield response
            warn_of_plaintext(_on_helper_thread(call.trailing_metadata, timeout))
        except queue.Empty:
            raise AttemptFailed(grpc.StatusCode.DEADLINE_EXCEEDED, STREAM_TIMED_OUT) from None
        finally:
            if self._fork_depth == Forks.depth:
                Forks.last_used = time.monotonic()
                self._streams.discard(call)
                _shut_down(call.cancel, 0)  # The garbage collector must not wait for a lock.

    async def close(self) -> None:
        """Closing a channel cancels its calls."""
        with self._lock:
            self._is_closed = True
            channels, self._channels = self._channels, {}
        for channel in channels.values():
            _shut_down(channel.close, _CLOSE_WAIT_MAX)
