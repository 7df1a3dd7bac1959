# SPDX-License-Identifier: Apache-2.0
"""A gRPC proxy in front of one node, which can hold a request back and deliver it after the client
has given it up, as a broken network or a paused member does."""
import collections
import concurrent.futures
import threading
import typing
from collections.abc import Callable, Iterator

import grpc

from waiting import SECONDS_MAX

# "hold" keeps the request and fails the call. "stall" keeps it, and waits for the client to leave.
Action = typing.Literal["hold", "stall", "lose response", "unimplemented"]
_STREAMS = ("ScanStream", "Backup")


class Call(typing.NamedTuple):
    path: str
    request: bytes
    metadata: tuple[tuple[str, str], ...]


class LateProxy(grpc.GenericRpcHandler):
    """A call that it fails gets a status that leaves its outcome open, and is told to retry only
    after a minute. A client therefore gives up at once, as it would at its deadline."""

    def __init__(self, target: str) -> None:
        self.methods: list[str] = []  # Of every call so far.
        self.held: list[Call] = []
        self.on_stall: Callable[[], object] = lambda: None
        self._plans = collections.defaultdict[str, collections.deque[Action]](collections.deque)
        self._channel = grpc.insecure_channel(target, [("grpc.use_local_subchannel_pool", 1)])
        self._server = grpc.server(concurrent.futures.ThreadPoolExecutor(32), [self])
        self.address = f"127.0.0.1:{self._server.add_insecure_port('127.0.0.1:0')}"
        self._server.start()

    def __enter__(self) -> LateProxy:
        return self

    def __exit__(self, *unused: object) -> None:
        self._server.stop(None).wait()
        self._channel.close()

    def plan(self, method: str, *actions: Action) -> None:
        """Sets what happens to the next calls of a method, such as "Put". Later ones pass."""
        self._plans[method] = collections.deque(actions)

    def deliver(self) -> list[grpc.StatusCode]:
        """Sends the held requests to the node, and returns the status of each."""
        held, self.held = self.held, []
        return [self._send(call).code() for call in held]

    def service(self, details: grpc.HandlerCallDetails) -> grpc.RpcMethodHandler:
        path, name = details.method, details.method.rpartition("/")[2]
        metadata = tuple((key, value) for key, value in details.invocation_metadata
                         if key == "token" or key.startswith("firn-"))
        self.methods.append(name)

        def stream(request: bytes, _: object) -> Iterator[bytes]:
            yield from self._channel.unary_stream(path)(request, SECONDS_MAX, metadata)

        if name in _STREAMS:
            return grpc.unary_stream_rpc_method_handler(stream)
        return grpc.unary_unary_rpc_method_handler(
            lambda request, context: self._answer(name, Call(path, request, metadata), context))

    def _send(self, call: Call) -> grpc.Future:
        return self._channel.unary_unary(call.path).future(call.request, SECONDS_MAX, call.metadata)

    def _answer(self, name: str, call: Call, context: grpc.ServicerContext) -> bytes:
        action = self._plans[name].popleft() if self._plans[name] else None
        if action is None:
            sent = self._send(call)
            if sent.code() is not grpc.StatusCode.OK:
                context.set_trailing_metadata(sent.trailing_metadata())
                context.abort(sent.code(), sent.details())
            return sent.result()
        if action == "unimplemented":
            context.abort(grpc.StatusCode.UNIMPLEMENTED, f"unknown method {call.path}")
        if action == "lose response":
            self._send(call).result()
        else:
            self.held.append(call)
        if action == "stall":
            has_left = threading.Event()
            if context.add_callback(has_left.set):
                self.on_stall()
                has_left.wait(SECONDS_MAX)
        context.set_trailing_metadata((("firn-retry-after-ms", "60000"),))
        return context.abort(grpc.StatusCode.RESOURCE_EXHAUSTED, "the network failed")
