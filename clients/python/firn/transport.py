# SPDX-License-Identifier: Apache-2.0
"""Makes single attempts over gRPC. Channels are opened on first use."""
import asyncio
import contextlib
import types
import typing
import warnings
from collections.abc import AsyncIterator, Iterable, Iterator

import grpc
import grpc.aio
from google.protobuf.message import Message

from firn.diagnosis import AttemptFailed, Reason
from firn.methods import Method
from firn.options import Tls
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

# gRPC's error messages for a call that never got a connection.
_NOT_SENT = ("failed to connect to all addresses", "DNS resolution failed")


def _number(text: str) -> int:
    return int(text) if text.isascii() and text.isdigit() else 0


def _add_hint(failed: AttemptFailed) -> AttemptFailed:
    """Translates gRPC's error messages into actionable ones."""
    code, text = failed.code, failed.text
    if code is grpc.StatusCode.RESOURCE_EXHAUSTED and "message larger than max" in text:
        failed.text = f"the request exceeds the node's size limit: {text}"
    elif code is grpc.StatusCode.DEADLINE_EXCEEDED and "Deadline Exceeded" in text:
        failed.text = "timed out waiting for a response"
    elif not failed.was_sent and ("Socket closed" in text or "Connection reset" in text):
        failed.text += "; the node may require TLS or a client certificate"
    elif not failed.was_sent and "wrong version number" in text:
        failed.text += "; the node does not use TLS"
    return failed


def warn_of_plaintext(trailers: Iterable[tuple[str, str | bytes]] | None) -> None:
    """Reads the trailers of a stream that has succeeded. Only a backup ends with this one."""
    if any(name == "firn-has-archive-key" for name, _ in trailers or ()):
        warnings.warn("the backup is not encrypted, although its data has an archive key: encrypt it "
                      "yourself, or use 'firn backup --archive-key-file'", RuntimeWarning, stacklevel=2)


def failure_of(error: grpc.RpcError) -> AttemptFailed:
    """Converts the error of a grpc or grpc.aio call to an AttemptFailed."""
    trailers = {name: value for name, value in (error.trailing_metadata() or ())
                if isinstance(value, str)}
    try:
        reason = Reason.Reason.Value(trailers.get("firn-reason", "REASON_UNSPECIFIED"))
    except ValueError:
        reason = Reason.REASON_UNSPECIFIED  # A reason from a newer version.
    text = error.details() or ""
    return _add_hint(AttemptFailed(
        code=error.code(), text=text, reason=reason, leader=trailers.get("firn-leader", ""),
        retry_after=_number(trailers.get("firn-retry-after-ms", "")) / 1000,
        was_sent=not text.startswith(_NOT_SENT), sent_codes=read_codes(trailers)))


class Connector:
    """The credentials of a client's channels and calls."""

    def __init__(self, tls: Tls | None, token: str) -> None:
        self._credentials = tls and grpc.ssl_channel_credentials(tls.authorities, tls.key,
                                                                 tls.certificate)
        identity = (("token", token),) if token else ()
        # By whether the node may forward the request.
        self._metadata = {True: identity, False: (*identity, ("firn-forward", "no"))}

    def metadata(self, method: Method, may_forward: bool) -> tuple[tuple[str, str], ...]:
        usual = self._metadata[may_forward]
        return (*usual, ("firn-cluster", method.cluster)) if method.cluster else usual

    def open(self, api: types.ModuleType, endpoint: str) -> typing.Any:
        """Returns a channel of `api`, which is grpc or grpc.aio."""
        if self._credentials:
            return api.secure_channel(endpoint, self._credentials, options=_CHANNEL_OPTIONS)
        return api.insecure_channel(endpoint, options=_CHANNEL_OPTIONS)


class GrpcTransport:
    """Runs on grpc.aio, in the caller's event loop."""

    def __init__(self, tls: Tls | None = None, token: str = "") -> None:
        self._connector = Connector(tls, token)
        self._channels: dict[str, grpc.aio.Channel] = {}
        self._loop: asyncio.AbstractEventLoop | None = None  # Of the channels.
        # Calls in flight. Closing a channel does not cancel them all.
        self._calls: set[grpc.aio.Call] = set()
        self._is_closed = False

    async def _channel(self, endpoint: str) -> grpc.aio.Channel:
        if self._loop is not asyncio.get_running_loop():
            self._loop = asyncio.get_running_loop()
            await self._close_channels()
        if endpoint not in self._channels:
            self._channels[endpoint] = self._connector.open(grpc.aio, endpoint)
        return self._channels[endpoint]

    async def send(self, endpoint: str, method: Method, request: Message, *, timeout: float,
                   may_forward: bool) -> Message:
        """Returns the response or raises AttemptFailed."""
        stub = (await self._channel(endpoint)).unary_unary(
            method.path, request_serializer=type(request).SerializeToString,
            response_deserializer=method.response.FromString)
        call = stub(request, timeout=timeout,
                    metadata=self._connector.metadata(method, may_forward))
        with self._track(call), self._translate_errors():
            response: Message = await call
        return response

    @contextlib.contextmanager
    def _track(self, call: grpc.aio.Call) -> Iterator[None]:
        self._calls.add(call)
        try:
            yield
        finally:
            self._calls.remove(call)
            call.cancel()  # A no-op if the call has finished.

    @contextlib.contextmanager
    def _translate_errors(self) -> Iterator[None]:
        """Converts every call failure to AttemptFailed. This includes a closed channel, which gRPC
        reports as if the caller's task had been cancelled."""
        try:
            yield
        except grpc.RpcError as error:
            raise failure_of(error) from error
        except asyncio.CancelledError as error:
            task = asyncio.current_task()
            if not self._is_closed or (task is not None and task.cancelling()):
                raise
            raise AttemptFailed(grpc.StatusCode.CANCELLED, CLOSED) from error
        except (asyncio.TimeoutError, TimeoutError) as error:
            raise AttemptFailed(grpc.StatusCode.DEADLINE_EXCEEDED, STREAM_TIMED_OUT) from error

    async def stream(self, endpoint: str, method: Method, request: Message, *,
                     timeout: float) -> AsyncIterator[Message]:
        """Yields responses as they arrive, each within the timeout. Raises AttemptFailed if the
        stream breaks."""
        stub = (await self._channel(endpoint)).unary_stream(
            method.path, request_serializer=type(request).SerializeToString,
            response_deserializer=method.response.FromString)
        call = stub(request, metadata=self._connector.metadata(method, False))
        with self._track(call):
            while True:
                with self._translate_errors():
                    response = await asyncio.wait_for(call.read(), timeout)
                if response is grpc.aio.EOF:
                    warn_of_plaintext(await call.trailing_metadata())
                    return
                yield response

    async def close(self) -> None:
        self._is_closed = True
        for call in list(self._calls):
            call.cancel()
        await self._close_channels()

    async def _close_channels(self) -> None:
        channels, self._channels = self._channels, {}
        for channel in channels.values():
            await channel.close()
