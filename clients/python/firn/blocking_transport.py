# SPDX-License-Identifier: Apache-2.0
"""Makes single attempts with grpcio's blocking API. Unlike grpc.aio, that survives a fork, and does
not interfere with a program's own event loops.

An exception from a signal handler, such as Ctrl-C, can leave a channel locked for every thread but
the main one. The main thread therefore makes its unary calls on channels of its own, and helper
threads operate streams and close channels."""
import contextlib
import functools
import math
import os
import queue
import sys
import threading
import time
import typing
from collections.abc import AsyncIterator, Callable, Iterator

import grpc
from google.protobuf.message import DecodeError, Message

from firn.connections import Connection, Connections
from firn.diagnosis import AttemptFailed
from firn.methods import Method
from firn.options import Tls
from firn.transport import (CLOSED, STREAM_TIMED_OUT, TIMED_OUT, Connector, check_archive_key,
                            failure_of, only_response)

_CLOSE_WAIT_MAX = 1.0  # A channel that Ctrl-C left locked never closes.
_SIGNAL_POLL = 0.1  # A signal that another thread receives does not end the main thread's wait.


class Forks:
    depth = 0  # Distinguishes a process from its ancestors, whose pids may be reused.

    @classmethod
    def count(cls) -> None:
        cls.depth += 1


os.register_at_fork(after_in_child=Forks.count)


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
        # The keys are an endpoint, and a flag that is set for the main thread.
        self._connections = Connections(functools.partial(self._connector.open, grpc))
        # Keeps a forked child from finalizing, and so cancelling, its parent's streams.
        self._streams: set[grpc.Call] = set()
        self._is_closed = False

    def _acquire(self, endpoint: str, is_main: bool, deadline: float) -> Connection:
        if lookup := self._connections.pending_lookup((endpoint, is_main)):
            lookup.wait(deadline)
        with self._connections.lock:
            if self._is_closed:
                raise AttemptFailed(grpc.StatusCode.CANCELLED, CLOSED, was_sent=False)
            return self._connections.acquire((endpoint, is_main), endpoint)

    def _release(self, connection: Connection) -> None:
        if channel := self._connections.release(connection):
            _shut_down(channel.close, 0)

    def _invoke(self, operation: Callable[..., typing.Any], *arguments: object) -> typing.Any:
        try:
            return operation(*arguments)
        except (grpc.RpcError, ValueError) as error:  # A closed channel raises either.
            if self._is_closed:
                raise AttemptFailed(grpc.StatusCode.CANCELLED, CLOSED) from error
            if isinstance(error, grpc.RpcError):
                raise failure_of(error) from error
            raise

    async def send(self, endpoint: str, method: Method, request: Message, *, timeout: float,
                   may_forward: bool) -> Message:
        """Returns the response or raises AttemptFailed."""
        metadata = self._connector.metadata(method, may_forward)
        if method.transfer_timeout:
            with contextlib.suppress(RuntimeError):  # Python may start no thread during its exit.
                return self._transfer(endpoint, method, request, metadata, timeout)
        started = time.monotonic()
        is_main = threading.get_ident() == threading.main_thread().ident
        connection = self._acquire(endpoint, is_main, started + timeout)
        try:
            if (stub := connection.stubs.get(method.path)) is None:
                # Given a serializer, grpcio would swallow what a signal handler raises during it.
                stub = connection.stubs[method.path] = connection.channel.unary_unary(method.path)
            response = self._invoke(stub, request.SerializeToString(),
                                    started + timeout - time.monotonic(), metadata)
            self._connections.record(connection, method.path, None, started)
        except AttemptFailed as failed:
            self._connections.record(connection, method.path, failed, started)
            raise
        finally:
            self._release(connection)
        try:
            return method.response.FromString(response)
        except DecodeError as error:
            raise AttemptFailed(grpc.StatusCode.INTERNAL, f"invalid response: {error}") from error

    def _transfer(self, endpoint: str, method: Method, request: Message, metadata: object,
                  timeout: float) -> Message:
        """Only a streaming call reports the start of its response."""
        with self._open_stream(endpoint, method, request, metadata, timeout,
                               method.transfer_timeout) as (call, wait):
            wait(call.initial_metadata, timeout, TIMED_OUT, is_answer=False)
            return only_response(wait(lambda: list(call), math.inf, TIMED_OUT))

    @contextlib.contextmanager
    def _open_stream(self, endpoint: str, method: Method, request: Message, metadata: object,
                     timeout: float, whole_timeout: float | None
                     ) -> Iterator[tuple[typing.Any, Callable[..., typing.Any]]]:
        """Yields the call, and `_wait` for its connection."""
        connection = self._acquire(endpoint, False, time.monotonic() + timeout)
        call = None
        try:
            stub = connection.channel.unary_stream(method.path, method.request.SerializeToString,
                                                   method.response.FromString)
            call = _on_helper_thread(lambda: self._invoke(stub, request, whole_timeout, metadata),
                                     math.inf)
            self._streams.add(call)
            yield call, functools.partial(self._wait, connection, method)
        finally:
            if self._fork_depth == Forks.depth:
                self._streams.discard(call)
                # The garbage collector must not wait for a lock.
                _shut_down(functools.partial(self._end_stream, call, connection), 0)

    def _end_stream(self, call: grpc.Call | None, connection: Connection) -> None:
        if call is not None:
            call.cancel()
        self._release(connection)

    def _wait(self, connection: Connection, method: Method, read: Callable[[], object],
              timeout: float, timed_out: str, is_answer: bool = True) -> typing.Any:
        """Reads from a stream, and records the outcome. gRPC also returns headers for a call that
        has failed to connect, so those are no answer."""
        started = time.monotonic()
        try:
            try:
                result = _on_helper_thread(lambda: self._invoke(read), timeout)
            except queue.Empty:
                raise AttemptFailed(grpc.StatusCode.DEADLINE_EXCEEDED, timed_out) from None
        except AttemptFailed as failed:
            self._connections.record(connection, method.path, failed, started)
            raise
        if is_answer:
            self._connections.record(connection, method.path, None, started)
        return result

    async def stream(self, endpoint: str, method: Method, request: Message, *,
                     timeout: float) -> AsyncIterator[Message]:
        """Yields responses as they arrive, each within the timeout. Raises AttemptFailed if the
        stream breaks."""
        metadata = self._connector.metadata(method, False)
        with self._open_stream(endpoint, method, request, metadata, timeout, None) as (call, wait):
            while (response := wait(lambda: next(call, None), timeout,
                                    STREAM_TIMED_OUT)) is not None:
                yield response
            check_archive_key(wait(call.trailing_metadata, timeout, STREAM_TIMED_OUT))

    async def close(self) -> None:
        """Closing a channel cancels its calls."""
        with self._connections.lock:
            self._is_closed = True
            channels = self._connections.clear()
        for channel in channels:
            _shut_down(channel.close, _CLOSE_WAIT_MAX)
