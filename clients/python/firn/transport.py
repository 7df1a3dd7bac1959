# SPDX-License-Identifier: Apache-2.0
"""Makes single attempts over gRPC. Channels are opened on first use."""
import asyncio
import contextlib
import functools
import time
import types
import typing
from collections.abc import AsyncIterator, Callable, Iterable, Iterator

import grpc
import grpc.aio
from google.protobuf.message import Message

from firn.connections import Connection, Connections
from firn.diagnosis import AttemptFailed, Reason
from firn.methods import Method
from firn.name_lookup import target_of
from firn.options import Tls
from firn.tls_files import TlsFiles
from firn.wire_cause import read_codes

# Reconnect to a restarted node within a second, and ignore proxies set in the environment. The node
# limits the response size.
_CHANNEL_OPTIONS = (
    ("grpc.initial_reconnect_backoff_ms", 50),
    ("grpc.min_reconnect_backoff_ms", 1000),
    ("grpc.max_reconnect_backoff_ms", 1000),
    ("grpc.enable_http_proxy", 0),
    ("grpc.enable_retries", 0),
    ("grpc.use_local_subchannel_pool", 1),
    ("grpc.max_receive_message_length", -1),
)

CLOSED = "the client was closed"
STREAM_TIMED_OUT = "the stream timed out"
TIMED_OUT = "timed out waiting for a response"

# gRPC's error messages for a call that never got a connection.
_NOT_SENT = ("failed to connect to all addresses", "DNS resolution failed")


def _number(text: str) -> int:
    return int(text) if text.isascii() and text.isdigit() else 0


def _add_hint(failed: AttemptFailed) -> AttemptFailed:
    """Translates error messages into ones that a Python program can act on."""
    code, text = failed.code, failed.text
    if code is grpc.StatusCode.RESOURCE_EXHAUSTED and "message larger than max" in text:
        failed.text = f"the request exceeds the node's size limit: {text}"
    elif code is grpc.StatusCode.DEADLINE_EXCEEDED and "Deadline Exceeded" in text:
        failed.text = TIMED_OUT
    elif not failed.was_sent and ("Socket closed" in text or "Connection reset" in text):
        failed.text += "; the node may require TLS or a client certificate"
    elif not failed.was_sent and "wrong version number" in text:
        failed.text += "; the node does not use TLS"
    elif code is grpc.StatusCode.UNAUTHENTICATED and text.startswith("users are enabled"):
        failed.text += "; in Python, pass user= and password= to the client"
    return failed


class HasArchiveKey(Exception):
    """A stream has succeeded, and its node's data has an archive key."""


def check_archive_key(trailers: Iterable[tuple[str, str | bytes]] | None) -> None:
    """Reads the trailers of a stream. Only a backup or a status ends with this one."""
    if any(name == "firn-has-archive-key" for name, _ in trailers or ()):
        raise HasArchiveKey


def failure_of(error: grpc.RpcError) -> AttemptFailed:
    """Converts the error of a grpc or grpc.aio call to an AttemptFailed."""
    # Both APIs yield pairs, but the stubs do not declare the blocking one's as a tuple.
    pairs = typing.cast(Iterable[tuple[str, str | bytes]], error.trailing_metadata() or ())
    trailers = {name: value for name, value in pairs if isinstance(value, str)}
    try:
        reason = Reason.Reason.Value(trailers.get("firn-reason", "REASON_UNSPECIFIED"))
    except ValueError:
        reason = Reason.REASON_UNSPECIFIED  # A reason from a newer version.
    text = error.details() or ""
    return _add_hint(AttemptFailed(
        code=error.code(), text=text, reason=reason, leader=trailers.get("firn-leader", ""),
        retry_after=_number(trailers.get("firn-retry-after-ms", "")) / 1000,
        was_sent=not text.startswith(_NOT_SENT), sent_codes=read_codes(trailers)))


def only_response(responses: list[Message]) -> Message:
    if len(responses) != 1:
        raise AttemptFailed(grpc.StatusCode.INTERNAL, f"got {len(responses)} responses, not one")
    return responses[0]


def _stub_of(kind: Callable[..., typing.Any], method: Method) -> typing.Any:
    return kind(method.path, method.request.SerializeToString, method.response.FromString)


class Connector:
    """The credentials of a client's channels and calls."""

    def __init__(self, tls: Tls | None, token: str) -> None:
        self._tls = TlsFiles(tls) if tls else None
        identity = (("token", token),) if token else ()
        # By whether the node may forward the request.
        self._metadata = {True: identity, False: (*identity, ("firn-forward", "no"))}

    def metadata(self, method: Method, may_forward: bool) -> tuple[tuple[str, str], ...]:
        metadata = self._metadata[may_forward]
        if method.token:
            metadata += (("token", method.token),)
        return (*metadata, ("firn-cluster", method.cluster)) if method.cluster else metadata

    def open(self, api: types.ModuleType, endpoint: str, addresses: list[str]) -> typing.Any:
        """Returns a channel of `api`, which is grpc or grpc.aio. It tries `addresses` in order, if
        there are any, and still verifies the endpoint's name."""
        target, options = endpoint, list[tuple[str, object]](_CHANNEL_OPTIONS)
        if addresses:
            target = target_of(endpoint, addresses)
            options.append(("grpc.default_authority", endpoint))
        if not self._tls:
            return api.insecure_channel(target, options=options)
        return api.secure_channel(target, self._tls.credentials(), options=options)


class GrpcTransport:
    """Runs on grpc.aio, in the caller's event loop."""

    def __init__(self, tls: Tls | None = None, token: str = "") -> None:
        self._connector = Connector(tls, token)
        self._connections = Connections(functools.partial(self._connector.open, grpc.aio))
        self._loop: asyncio.AbstractEventLoop | None = None  # Of the channels.
        # Calls in flight. Closing a channel does not cancel them all.
        self._calls: set[grpc.aio.Call] = set()
        self._is_closed = False

    async def _acquire(self, endpoint: str, deadline: float) -> Connection:
        if self._loop is not asyncio.get_running_loop():
            self._loop = asyncio.get_running_loop()
            await self._close_channels()
        if lookup := self._connections.pending_lookup(endpoint):
            await asyncio.to_thread(lookup.wait, deadline)
        if self._is_closed:
            raise AttemptFailed(grpc.StatusCode.CANCELLED, CLOSED, was_sent=False)
        return self._connections.acquire(endpoint, endpoint)

    async def _release(self, connection: Connection) -> None:
        if channel := self._connections.release(connection):
            await channel.close()  # Without a grace period, this does not suspend.

    async def send(self, endpoint: str, method: Method, request: Message, *, timeout: float,
                   may_forward: bool) -> Message:
        """Returns the response or raises AttemptFailed."""
        deadline = time.monotonic() + timeout
        connection = await self._acquire(endpoint, deadline)
        try:
            timeout = deadline - time.monotonic()
            if method.transfer_timeout:  # Only a streaming call reports the start of its response.
                stub = _stub_of(connection.channel.unary_stream, method)
            elif (stub := connection.stubs.get(method.path)) is None:
                stub = _stub_of(connection.channel.unary_unary, method)
                connection.stubs[method.path] = stub
            call = stub(request, timeout=method.transfer_timeout or timeout,
                        metadata=self._connector.metadata(method, may_forward))
            with self._track(call), self._watch(connection, method, TIMED_OUT):
                if not method.transfer_timeout:
                    return typing.cast(Message, await call)
                await asyncio.wait_for(call.initial_metadata(), timeout)
                return only_response([response async for response in call])
        finally:
            await self._release(connection)

    @contextlib.contextmanager
    def _track(self, call: grpc.aio.Call) -> Iterator[None]:
        self._calls.add(call)
        try:
            yield
        finally:
            self._calls.remove(call)
            call.cancel()  # A no-op if the call has finished.

    @contextlib.contextmanager
    def _watch(self, connection: Connection, method: Method, timed_out: str) -> Iterator[None]:
        """Records the outcome of a wait for a response, and converts every call failure to
        AttemptFailed. This includes a closed channel, which gRPC reports as if the caller's task
        had been cancelled."""
        started = time.monotonic()
        try:
            yield
        except (grpc.RpcError, TimeoutError) as error:
            failed = (failure_of(error) if isinstance(error, grpc.RpcError)
                      else AttemptFailed(grpc.StatusCode.DEADLINE_EXCEEDED, timed_out))
            self._connections.record(connection, method.path, failed, started)
            raise failed from error
        except asyncio.CancelledError as error:
            task = asyncio.current_task()
            if not self._is_closed or (task is not None and task.cancelling()):
                # A program's own timeouts may end every call before its attempt times out.
                self._connections.record(connection, method.path, AttemptFailed(
                    grpc.StatusCode.DEADLINE_EXCEEDED), started)
                raise
            raise AttemptFailed(grpc.StatusCode.CANCELLED, CLOSED) from error
        self._connections.record(connection, method.path, None, started)

    async def stream(self, endpoint: str, method: Method, request: Message, *,
                     timeout: float) -> AsyncIterator[Message]:
        """Yields responses as they arrive, each within the timeout. Raises AttemptFailed if the
        stream breaks."""
        connection = await self._acquire(endpoint, time.monotonic() + timeout)
        try:
            stub = _stub_of(connection.channel.unary_stream, method)
            call = stub(request, metadata=self._connector.metadata(method, False))
            with self._track(call):
                while True:
                    with self._watch(connection, method, STREAM_TIMED_OUT):
                        response = await asyncio.wait_for(call.read(), timeout)
                    if response is grpc.aio.EOF:
                        check_archive_key(await call.trailing_metadata())
                        return
                    yield response
        finally:
            await self._release(connection)

    async def close(self) -> None:
        self._is_closed = True
        for call in list(self._calls):
            call.cancel()
        await self._close_channels()

    async def _close_channels(self) -> None:
        for channel in self._connections.clear():
            await channel.close()
