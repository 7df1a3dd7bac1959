# SPDX-License-Identifier: Apache-2.0
"""The cluster client for programs without asyncio. It runs the coroutines of a firn.Client on the
caller's thread, with a transport and waits that block instead of suspending."""
import dataclasses
import functools
import sys
import typing
from collections.abc import AsyncIterator, Callable, Coroutine, Generator, Iterable
from typing import Concatenate, Unpack

from firn.blocking_transport import BlockingTransport, Forks
from firn.caller import World
from firn.client import Client, ScanFields
from firn.options import Options, Overrides
from firn.token_text import read_token
from firn.v1 import kv_pb2
from firn.waits import ThreadWaits

_Arguments = typing.ParamSpec("_Arguments")
_Result = typing.TypeVar("_Result")
_Self = typing.TypeVar("_Self", bound="SyncClient")


def _run(coroutine: Coroutine[typing.Any, typing.Any, _Result]) -> _Result:
    try:
        coroutine.send(None)
    except StopIteration as stop:
        result: _Result = stop.value
        return result
    raise AssertionError("a call of firn.SyncClient awaited something that needs an event loop")


async def _next(items: AsyncIterator[_Result]) -> _Result | None:
    return await anext(items, None)


def _first(items: AsyncIterator[_Result]) -> _Result | None:
    """Hides the generators from a running event loop, which would close them when it ends."""
    hooks = sys.get_asyncgen_hooks()
    try:
        sys.set_asyncgen_hooks(None, None)
        return _run(_next(items))
    finally:
        sys.set_asyncgen_hooks(*hooks)


def _blocking(
    method: Callable[Concatenate[Client, _Arguments], Coroutine[typing.Any, typing.Any, _Result]]
) -> Callable[Concatenate["SyncClient", _Arguments], _Result]:
    @functools.wraps(method)
    def call(self: "SyncClient", /, *args: typing.Any, **kwargs: typing.Any) -> _Result:
        return _run(method(self._client(), *args, **kwargs))
    return call


def _iterating(
    method: Callable[Concatenate[Client, _Arguments], AsyncIterator[_Result]]
) -> Callable[Concatenate["SyncClient", _Arguments], Generator[_Result, None, None]]:
    @functools.wraps(method)
    def call(self: "SyncClient", /, *args: typing.Any,
             **kwargs: typing.Any) -> Generator[_Result, None, None]:
        client = self._client()
        items = method(client, *args, **kwargs)  # Dropping it cancels the stream.
        item = _first(items)
        while item is not None:
            yield item
            if self._client() is not client:
                raise RuntimeError("this scan or backup was started before a fork: start it again "
                                   "in the child")
            item = _run(_next(items))
    return call


class SyncClient:
    """A blocking cluster client with the arguments, methods and exceptions of firn.Client.

    Calls run on the caller's thread, and threads may share a client. It also works where an event
    loop is running, as in a notebook, but then blocks that loop. In a forked child it opens
    connections and a session of its own.
    """

    def __init__(self, endpoints: str | Iterable[str], options: Options | None = None,
                 **overrides: Unpack[Overrides]) -> None:
        self.options = dataclasses.replace(options or Options(), **overrides)
        client = self._new_client(endpoints)
        self.endpoints = client.endpoints
        # One for each process. A child never uses or closes those of its ancestors.
        self._clients = {Forks.depth: client}

    def _new_client(self, endpoints: str | Iterable[str]) -> Client:
        transport = BlockingTransport(self.options.tls, read_token(self.options.token or ""))
        return Client(endpoints, self.options, world=World(transport, waits=ThreadWaits()))

    def _client(self) -> Client:
        if Forks.depth not in self._clients:
            self._clients.setdefault(Forks.depth, self._new_client(self.endpoints))
        return self._clients[Forks.depth]

    def __enter__(self: _Self) -> _Self:
        return self

    def __exit__(self, *unused: object) -> None:
        self.close()

    @property
    def leader(self) -> str:
        """The address of the node that calls go to; empty while none is known."""
        return self._client().leader

    def follow_leader(self: _Self, timeout: float | None = None) -> _Self:
        """Waits until a leader is found and directs later calls to it."""
        _run(self._client().follow_leader(timeout))
        return self

    def scan(self, *, endpoint: str = "", timeout: float | None = None,
             **scan: Unpack[ScanFields]) -> Generator[kv_pb2.KeyValue, None, None]:
        """Yields every entry from one snapshot. `timeout` applies to each page."""
        for entries in self._scan_pages(endpoint=endpoint, timeout=timeout, **scan):
            yield from entries

    close = _blocking(Client.close)

    Get = _blocking(Client.Get)
    multi_get = _blocking(Client.multi_get)
    Put = _blocking(Client.Put)
    Delete = _blocking(Client.Delete)
    delete_range = _blocking(Client.delete_range)
    estimate = _blocking(Client.estimate)
    BatchWrite = _blocking(Client.BatchWrite)
    CompareAndSet = _blocking(Client.CompareAndSet)
    settle = _blocking(Client.settle)
    Scan = _blocking(Client.Scan)
    ScanStream = _iterating(Client.ScanStream)
    _scan_pages = _iterating(Client._scan_pages)

    FlushMemTable = _blocking(Client.FlushMemTable)
    TriggerCompaction = _blocking(Client.TriggerCompaction)
    GetLevels = _blocking(Client.GetLevels)
    GetStorageStats = _blocking(Client.GetStorageStats)
    GetSpaceUsage = _blocking(Client.GetSpaceUsage)
    GetLoad = _blocking(Client.GetLoad)
    Backup = _iterating(Client.Backup)
    backup = _blocking(Client.backup)

    GetStatus = _blocking(Client.GetStatus)
    AddMember = _blocking(Client.AddMember)
    PromoteMember = _blocking(Client.PromoteMember)
    RemoveMember = _blocking(Client.RemoveMember)
    TransferLeadership = _blocking(Client.TransferLeadership)
