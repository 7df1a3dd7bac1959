# SPDX-License-Identifier: Apache-2.0
"""The cluster client for programs without asyncio. It runs the coroutines of a firn.Client on the
caller's thread, with a transport and waits that block instead of suspending."""
import dataclasses
import functools
import sys
import typing
from collections.abc import AsyncIterator, Callable, Coroutine, Generator, Iterable
from typing import Concatenate, Self, Unpack

from firn.blocking_transport import BlockingTransport, Forks
from firn.caller import World
from firn.client import Client, ScanFields
from firn.options import Options, Overrides
from firn.token_text import read_token
from firn.v1 import kv_pb2
from firn.waits import ThreadWaits


def _run[Result](coroutine: Coroutine[typing.Any, typing.Any, Result]) -> Result:
    try:
        coroutine.send(None)
    except StopIteration as stop:
        result: Result = stop.value
        return result
    raise AssertionError("a call of firn.SyncClient awaited something that needs an event loop")


async def _next[Result](items: AsyncIterator[Result]) -> Result | None:
    return await anext(items, None)


def _first[Result](items: AsyncIterator[Result]) -> Result | None:
    """Hides the generators from a running event loop, which would close them when it ends."""
    hooks = sys.get_asyncgen_hooks()
    try:
        sys.set_asyncgen_hooks(None, None)
        return _run(_next(items))
    finally:
        sys.set_asyncgen_hooks(*hooks)


def _blocking[**Arguments, Result](
    method: Callable[Concatenate[Client, Arguments], Coroutine[typing.Any, typing.Any, Result]]
) -> Callable[Concatenate[SyncClient, Arguments], Result]:
    @functools.wraps(method)
    def call(self: SyncClient, /, *args: typing.Any, **kwargs: typing.Any) -> Result:
        return _run(method(self._client(), *args, **kwargs))
    return call


def _iterating[**Arguments, Result](
    method: Callable[Concatenate[Client, Arguments], AsyncIterator[Result]]
) -> Callable[Concatenate[SyncClient, Arguments], Generator[Result]]:
    @functools.wraps(method)
    def call(self: SyncClient, /, *args: typing.Any,
             **kwargs: typing.Any) -> Generator[Result]:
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
    """A blocking client that calls the gRPC methods of a cluster directly. It needs the extra
    `firn[cluster]`.

    A `SyncClient` has the arguments, methods and exceptions of `firn.Client`, which documents them.
    Call the methods without `await`.

    **Threads.** Threads may share a client, and each call runs on its caller's thread. The client
    also works where an event loop is running, as in a notebook, but it blocks that loop during a
    call.

    **Signals.** Ctrl-C interrupts a call, and leaves the outcome of a write unknown. A signal
    handler may use the client, but must not wait for another thread that uses the client.

    **Exit.** The client works in `atexit`, and on a thread that outlives the main thread.

    **Forks.** In a forked child, the client opens connections and a session of its own. The child's
    calls can hang or crash if a call was in flight during the fork, or under the other conditions
    that `firn.Client` lists.

    **gevent.** Enable grpcio's support for gevent before you create a client, and a call blocks
    only its own greenlet:

    ```python
    from gevent import monkey
    monkey.patch_all()
    import grpc.experimental.gevent
    grpc.experimental.gevent.init_gevent()
    ```

    Without `init_gevent()`, a call blocks every greenlet until the node responds or the attempt
    times out, and `ScanStream` and backups hang.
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
        world = World(transport, waits=ThreadWaits(), lists_members=True)
        return Client(endpoints, self.options, world=world)

    def _client(self) -> Client:
        if Forks.depth not in self._clients:
            self._clients.setdefault(Forks.depth, self._new_client(self.endpoints))
        return self._clients[Forks.depth]

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *unused: object) -> None:
        self.close()

    @property
    def leader(self) -> str:
        """The address of the node that calls go to. It is empty while no leader is known."""
        return self._client().leader

    def follow_leader(self, timeout: float | None = None) -> Self:
        """Waits until the leader is found, and sends later calls to it. This includes calls about
        one node, such as `GetLevels`."""
        _run(self._client().follow_leader(timeout))
        return self

    def scan(self, *, endpoint: str = "", timeout: float | None = None,
             **scan: Unpack[ScanFields]) -> Generator[kv_pb2.KeyValue]:
        """Yields the entries of a range from one snapshot, as `Client.scan` does. `timeout` applies
        to each page."""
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
