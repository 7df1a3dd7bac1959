# SPDX-License-Identifier: Apache-2.0
"""The cluster client for programs without asyncio. It runs a firn.Client on a background thread."""
import dataclasses
import functools
import typing
from collections.abc import AsyncIterator, Callable, Coroutine, Generator, Iterable, Iterator
from typing import Concatenate, Unpack

from firn import loop_thread
from firn.caller import World
from firn.client import Client, ScanFields
from firn.options import Options, Overrides
from firn.token_text import read_token
from firn.transport import ThreadedGrpcTransport
from firn.v1 import kv_pb2

_Arguments = typing.ParamSpec("_Arguments")
_Result = typing.TypeVar("_Result")
_Self = typing.TypeVar("_Self", bound="SyncClient")


def _drained(argument: typing.Any) -> typing.Any:
    """An iterator runs the caller's code, which belongs on the caller's thread."""
    return list(argument) if isinstance(argument, Iterator) else argument


def _blocking(
    method: Callable[Concatenate[Client, _Arguments], Coroutine[typing.Any, typing.Any, _Result]]
) -> Callable[Concatenate["SyncClient", _Arguments], _Result]:
    @functools.wraps(method)
    def call(self: "SyncClient", /, *args: typing.Any, **kwargs: typing.Any) -> _Result:
        arguments = [_drained(argument) for argument in args]
        keywords = {name: _drained(argument) for name, argument in kwargs.items()}
        return loop_thread.of_this_process().run(method(self._client(), *arguments, **keywords))
    return call


def _iterating(
    method: Callable[Concatenate[Client, _Arguments], AsyncIterator[_Result]]
) -> Callable[Concatenate["SyncClient", _Arguments], Generator[_Result, None, None]]:
    @functools.wraps(method)
    def call(self: "SyncClient", /, *args: typing.Any,
             **kwargs: typing.Any) -> Generator[_Result, None, None]:
        items = method(self._client(), *args, **kwargs)  # Once dropped, the loop closes it.

        async def next_item() -> _Result | None:
            return await anext(items, None)

        while (item := loop_thread.of_this_process().run(next_item())) is not None:
            yield item
    return call


class SyncClient:
    """A blocking cluster client with the arguments, methods and exceptions of firn.Client.

    Threads may share one. It also works where an event loop is running, as in a notebook, but then
    blocks that loop. In a forked child it opens connections and a session of its own.
    """

    def __init__(self, endpoints: str | Iterable[str], options: Options | None = None,
                 **overrides: Unpack[Overrides]) -> None:
        self.options = dataclasses.replace(options or Options(), **overrides)
        client = self._new_client(endpoints)
        self.endpoints = client.endpoints
        # One for each process. Those of its ancestors are never used or closed.
        self._clients = {loop_thread.of_this_process(): client}

    def _new_client(self, endpoints: str | Iterable[str]) -> Client:
        transport = ThreadedGrpcTransport(self.options.tls, read_token(self.options.token or ""))
        return Client(endpoints, self.options, world=World(transport))

    def _client(self) -> Client:
        thread = loop_thread.of_this_process()
        if thread not in self._clients:
            self._clients.setdefault(thread, self._new_client(self.endpoints))
        return self._clients[thread]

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
        loop_thread.of_this_process().run(self._client().follow_leader(timeout))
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
