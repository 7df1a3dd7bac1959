# SPDX-License-Identifier: Apache-2.0
"""A minimal client of DatabaseService and KVService on their generated stubs."""
import contextlib
import itertools

import grpc

from firn.v1 import database_pb2, database_pb2_grpc, kv_pb2, kv_pb2_grpc
from waiting import until_async

ATTEMPT_SECONDS_MAX = 2
CHANNEL_OPTIONS = [("grpc.initial_reconnect_backoff_ms", 100), ("grpc.max_reconnect_backoff_ms", 100)]
TRANSIENT_CODES = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)
TRANSIENT_REASONS = ("NOT_LEADER", "OVERLOADED", "OUTCOME_UNKNOWN")
DEFAULT_KEYSPACE = database_pb2.KeyspaceId()


class Aborted(Exception):
    """The transaction has to start again. The argument is the reason, such as CONFLICT."""


class StubClient:
    """Stays with one member until a call fails, and then sends the same request to the next."""

    def __init__(self, channels):
        self._members = itertools.cycle([
            {**vars(kv_pb2_grpc.KVServiceStub(channel)),
             **vars(database_pb2_grpc.DatabaseServiceStub(channel))} for channel in channels])
        self._methods = next(self._members)
        self._session = None
        self._sequences = itertools.count(1)

    def switch_member(self):
        self._methods = next(self._members)

    async def call(self, method, **fields):
        name = f"{method}Request"
        request = getattr(kv_pb2 if hasattr(kv_pb2, name) else database_pb2, name)(**fields)
        failures = []

        async def attempt():
            try:
                return await self._methods[method](request, timeout=ATTEMPT_SECONDS_MAX)
            except grpc.aio.AioRpcError as error:
                reason = error.trailing_metadata().get("firn-reason")
                if error.code() == grpc.StatusCode.ABORTED:
                    raise Aborted(reason) from error
                if error.trailing_metadata().get("firn-cause") == "CAUSE_INVALID_ADD":
                    raise Aborted("INVALID_ADD") from error
                if error.code() not in TRANSIENT_CODES and reason not in TRANSIENT_REASONS:
                    raise
                failures.append(error.details())
                self.switch_member()
                return None

        return await until_async(attempt, lambda: f"{method} fails: {failures[-3:]}")

    async def new_request_id(self):
        self._session = self._session or (await self.call("OpenSession")).session
        return {"session": self._session, "sequence": next(self._sequences)}

    async def write(self, method, **fields):
        """Like `call`, but applies once."""
        return await self.call(method, request_id=await self.new_request_id(), **fields)


@contextlib.asynccontextmanager
async def connect(*nodes):
    """Yields a client that starts with the first node."""
    async with contextlib.AsyncExitStack() as stack:
        yield StubClient([
            await stack.enter_async_context(
                grpc.aio.insecure_channel(node.client_address, CHANNEL_OPTIONS)) for node in nodes])
