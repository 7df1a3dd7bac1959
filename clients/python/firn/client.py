# SPDX-License-Identifier: Apache-2.0
"""The cluster client, which exposes each RPC as a coroutine with keyword arguments."""
import contextlib
import dataclasses
import functools
import os
import typing
from collections.abc import AsyncGenerator, Iterable, Sequence
from typing import Unpack

from google.protobuf.message import Message

from firn import failures
from firn.backup_file import BackupFile
from firn.caller import Caller, World
from firn.endpoint_text import read_endpoint
from firn.fence import Verdict, read_write_id
from firn.methods import METHODS
from firn.options import CallOptions, Options, Overrides
from firn.token_text import read_token
from firn.transport import GrpcTransport
from firn.v1 import cluster_pb2, kv_pb2, storage_pb2
from firn.views import Text

Operation = (tuple[typing.Literal["put"], Text, Text] | tuple[typing.Literal["delete"], Text]
             | kv_pb2.Operation)
_END_OF_KEYS = b"\xff\xff\xff\xff"  # Sorts after every key.
_Response = typing.TypeVar("_Response", bound=Message)
_Self = typing.TypeVar("_Self", bound="Client")


class ScanFields(typing.TypedDict, total=False):
    """The keyword arguments that describe a scan. `start` and `end` narrow a `prefix`."""
    start: Text
    end: Text
    prefix: Text | None
    limit: int
    reverse: bool
    keys_only: bool
    page_token: bytes
    stale_ms: int | None


class HasEndpoints(typing.Protocol):
    @property
    def endpoints(self) -> Iterable[str]: ...


def _bytes(text: Text) -> bytes:
    """Accepts only str and buffers; plain bytes(7) would give seven zeros."""
    return text.encode() if isinstance(text, str) else bytes(memoryview(text))


def _consistency(stale_ms: int | None) -> kv_pb2.Consistency | None:
    """None means linearizable. Otherwise the maximum staleness, with 0 for unbounded."""
    return None if stale_ms is None else kv_pb2.Consistency(stale={"max_age_ms": stale_ms})


def _operation(operation: Operation) -> kv_pb2.Operation:
    """Accepts ("put", key, value), ("delete", key) or an Operation message."""
    if isinstance(operation, kv_pb2.Operation):
        return operation
    parts: Sequence[Text] = tuple(operation)
    match parts:
        case ("put", key, value):
            return kv_pb2.Operation(put={"key": _bytes(key), "value": _bytes(value)})
        case ("delete", key):
            return kv_pb2.Operation(delete={"key": _bytes(key)})
    raise ValueError('an operation must be ("put", key, value) or ("delete", key)')


def _prefix_end(prefix: bytes) -> bytes:
    """Returns the exclusive upper bound of a prefix, or empty bytes if there is none."""
    stripped = prefix.rstrip(b"\xff")
    return stripped[:-1] + bytes([stripped[-1] + 1]) if stripped else b""


def _range(start: Text, end: Text | None, prefix: Text | None) -> tuple[bytes, bytes]:
    """An `end` of None reaches through the last key."""
    if prefix is None:
        return _bytes(start), _END_OF_KEYS if end is None else _bytes(end)
    if start or end:
        raise ValueError("pass either start and end, or prefix")
    return _bytes(prefix), _prefix_end(_bytes(prefix)) or _END_OF_KEYS


def _scan_request(*, start: Text = b"", end: Text = b"", prefix: Text | None = None, limit: int = 0,
                  reverse: bool = False, keys_only: bool = False, page_token: bytes = b"",
                  stale_ms: int | None = None) -> kv_pb2.ScanRequest:
    if prefix is not None:
        start = max(_bytes(start or b""), _bytes(prefix))
        end = min(filter(None, (_bytes(end or b""), _prefix_end(_bytes(prefix)))), default=b"")
    return kv_pb2.ScanRequest(start=_bytes(start), end=_bytes(end), limit=limit, reverse=reverse,
                              keys_only=keys_only, page_token=page_token,
                              consistency=_consistency(stale_ms))


class Client:
    """A cluster client. `endpoints` lists any of the cluster's nodes as "host:port".

    Keys and values are str (as UTF-8) or bytes. Besides the request fields, calls accept `timeout`,
    in seconds for the whole call, and `endpoint`, which pins the call to one node. They raise the
    exceptions in firn.failures. Any number of calls may run concurrently on one event loop. Once
    that is closed, the client can be used on another.
    """

    def __init__(self, endpoints: str | Iterable[str], options: Options | None = None, *,
                 world: World | None = None, **overrides: Unpack[Overrides]) -> None:
        endpoints = [endpoints] if isinstance(endpoints, str) else list(endpoints)
        if not endpoints:
            raise ValueError("endpoints must be a non-empty list of host:port")
        self.options = dataclasses.replace(options or Options(), **overrides)
        endpoints = [read_endpoint(endpoint, bool(self.options.tls)) for endpoint in endpoints]
        self.endpoints = endpoints
        token = read_token(self.options.token or "")
        self._world = world or World(transport=GrpcTransport(self.options.tls, token))
        self._caller = Caller(endpoints, self.options, self._world)

    async def __aenter__(self: _Self) -> _Self:
        return self

    async def __aexit__(self, *unused: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Spends up to a second on settling the writes that were given up, and then fails every
        call in flight as if it had timed out. Sessions stay open, so other clients can `settle`."""
        try:
            await self._caller.settle_before_close()
        finally:
            self._caller.waits.close()
            await self._world.transport.close()

    @property
    def leader(self) -> str:
        """The address of the node that calls go to; empty while none is known."""
        return self._caller.endpoints.leader

    async def _call(self, answer: type[_Response], kwargs: CallOptions,
                    **fields: object) -> _Response:
        """Calls the method that responds with an `answer`."""
        name = answer.__name__.removesuffix("Response")
        response, _ = await self._caller.call(name, METHODS[name].request(**fields), **kwargs)
        return typing.cast(_Response, response)

    # Keys.

    async def Get(self, *, key: Text, stale_ms: int | None = None,
                  **kwargs: Unpack[CallOptions]) -> kv_pb2.GetResponse:
        return await self._call(kv_pb2.GetResponse, kwargs, key=_bytes(key),
                                consistency=_consistency(stale_ms))

    async def multi_get(self, keys: Iterable[Text], *, stale_ms: int | None = None,
                        **kwargs: Unpack[CallOptions]) -> list[bytes | None]:
        """Returns the value of each key from one snapshot, or None if the key does not exist."""
        if isinstance(keys, (str, bytes)):
            raise TypeError("keys must be a list of keys, not one key")
        response = await self._call(kv_pb2.MultiGetResponse, kwargs, keys=list(map(_bytes, keys)),
                                    consistency=_consistency(stale_ms))
        return [result.value if result.found else None for result in response.results]

    async def Put(self, *, key: Text, value: Text,
                  **kwargs: Unpack[CallOptions]) -> kv_pb2.PutResponse:
        return await self._call(kv_pb2.PutResponse, kwargs, key=_bytes(key), value=_bytes(value))

    async def Delete(self, *, key: Text, **kwargs: Unpack[CallOptions]) -> kv_pb2.DeleteResponse:
        return await self._call(kv_pb2.DeleteResponse, kwargs, key=_bytes(key))

    async def delete_range(self, start: Text = b"", end: Text | None = b"", *,
                           prefix: Text | None = None,
                           **kwargs: Unpack[CallOptions]) -> kv_pb2.DeleteRangeResponse:
        """Atomically deletes the keys from `start` up to `end`, or those with `prefix`. An `end` of
        None deletes through the last key."""
        if not prefix and (prefix is not None or (end is not None and not end)):
            raise ValueError("pass an end or a prefix that is not empty, or end=None to delete "
                             "through the last key")
        start, end = _range(start, end, prefix)
        return await self._call(kv_pb2.DeleteRangeResponse, kwargs, start=start, end=end)

    async def estimate(self, start: Text = b"", end: Text | None = None, *,
                       prefix: Text | None = None, stale_ms: int | None = None,
                       **kwargs: Unpack[CallOptions]) -> kv_pb2.EstimateResponse:
        """Estimates the `bytes` and `keys` of a range. Overwritten and deleted keys count until a
        compaction drops them."""
        start, end = _range(start, end, prefix)
        return await self._call(kv_pb2.EstimateResponse, kwargs, start=start, end=end,
                                consistency=_consistency(stale_ms))

    async def BatchWrite(self, *, operations: Iterable[Operation],
                         **kwargs: Unpack[CallOptions]) -> kv_pb2.BatchWriteResponse:
        """Atomically applies ("put", key, value) and ("delete", key) operations."""
        return await self._call(kv_pb2.BatchWriteResponse, kwargs,
                                operations=list(map(_operation, operations)))

    async def CompareAndSet(self, *, key: Text, absent: bool = False, value: Text | None = None,
                            revision: int | None = None, new_value: Text | None = None,
                            delete: bool = False,
                            **kwargs: Unpack[CallOptions]) -> kv_pb2.CompareAndSetResponse:
        """Pass exactly one condition (`absent`, `value` or `revision`) and one action (`new_value`
        or `delete`). The response says whether the action was applied."""
        if absent + (value is not None) + (revision is not None) != 1:
            raise ValueError("pass exactly one of absent, value and revision")
        if (new_value is not None) == delete:
            raise ValueError("pass either new_value or delete")
        return await self._call(  # None leaves a field unset.
            kv_pb2.CompareAndSetResponse, kwargs, key=_bytes(key), absent=True if absent else None,
            value=None if value is None else _bytes(value), revision=revision,
            new_value=None if new_value is None else _bytes(new_value),
            delete=True if delete else None)

    async def settle(self, write_id: str | None, **kwargs: Unpack[CallOptions]) -> Verdict:
        """Makes sure that a write with an unknown outcome can no longer be applied, and says
        whether it was. After "forgotten", only a read can tell. The write may be that of any client
        of the same user. Raises UnknownOutcome again if the cluster gives no answer."""
        return await self._caller.settle(read_write_id(write_id), **kwargs)

    async def Scan(self, *, endpoint: str = "", timeout: float | None = None,
                   **scan: Unpack[ScanFields]) -> kv_pb2.ScanResponse:
        """Returns one page. Takes start, end, prefix, limit, reverse, keys_only, page_token and
        stale_ms. Later pages must be requested from the same node; `scan` does that for you."""
        return (await self._scan_page(_scan_request(**scan), endpoint, timeout))[0]

    async def _scan_page(self, request: kv_pb2.ScanRequest, endpoint: str,
                         timeout: float | None) -> tuple[kv_pb2.ScanResponse, str]:
        page, node = await self._caller.call("Scan", request, timeout=timeout, endpoint=endpoint)
        return typing.cast(kv_pb2.ScanResponse, page), node

    async def scan(self, *, endpoint: str = "", timeout: float | None = None,
                   **scan: Unpack[ScanFields]) -> AsyncGenerator[kv_pb2.KeyValue, None]:
        """Yields every entry from one snapshot. `timeout` applies to each page."""
        async for entries in self._scan_pages(endpoint=endpoint, timeout=timeout, **scan):
            for entry in entries:
                yield entry

    async def _scan_pages(self, *, endpoint: str = "", timeout: float | None = None,
                          **scan: Unpack[ScanFields]
                          ) -> AsyncGenerator[Sequence[kv_pb2.KeyValue], None]:
        request = _scan_request(**scan)
        request.stop_at_limit = True
        remaining = request.limit or None
        while True:
            page, endpoint = await self._scan_page(request, endpoint, timeout)
            yield page.entries[:remaining]
            if remaining is not None:
                remaining -= min(remaining, len(page.entries))
            if not page.next_page_token or remaining == 0:
                return
            request.page_token = page.next_page_token
            request.limit = remaining or 0

    async def ScanStream(self, *, endpoint: str = "", timeout: float | None = None,
                         **scan: Unpack[ScanFields]) -> AsyncGenerator[kv_pb2.ScanResponse, None]:
        """Yields pages as fast as they are consumed, each within `timeout`. A broken stream is not
        restarted, because it would read a different snapshot."""
        request = _scan_request(**scan)
        async for page in self._caller.stream("ScanStream", request, endpoint, timeout):
            yield typing.cast(kv_pb2.ScanResponse, page)

    # Storage of one node: the leader, or `endpoint` if given.

    async def FlushMemTable(self,
                            **kwargs: Unpack[CallOptions]) -> storage_pb2.FlushMemTableResponse:
        return await self._call(storage_pb2.FlushMemTableResponse, kwargs)

    async def TriggerCompaction(self, *, level: int = 0, all: bool = False,
                                **kwargs: Unpack[CallOptions]
                                ) -> storage_pb2.TriggerCompactionResponse:
        return await self._call(storage_pb2.TriggerCompactionResponse, kwargs, level=level, all=all)

    async def GetLevels(self, **kwargs: Unpack[CallOptions]) -> storage_pb2.GetLevelsResponse:
        return await self._call(storage_pb2.GetLevelsResponse, kwargs)

    async def GetStorageStats(self,
                              **kwargs: Unpack[CallOptions]) -> storage_pb2.GetStorageStatsResponse:
        return await self._call(storage_pb2.GetStorageStatsResponse, kwargs)

    async def GetSpaceUsage(self, *, api: int = 0, prefix: Text = b"", depth: int = 0,
                            separators: Text = b"", limit: int = 0,
                            **kwargs: Unpack[CallOptions]) -> storage_pb2.GetSpaceUsageResponse:
        return await self._call(storage_pb2.GetSpaceUsageResponse, kwargs, api=api,
                                prefix=_bytes(prefix), depth=depth, separators=_bytes(separators),
                                limit=limit)

    async def GetLoad(self, *, since_ns: int = 0,
                      **kwargs: Unpack[CallOptions]) -> storage_pb2.GetLoadResponse:
        return await self._call(storage_pb2.GetLoadResponse, kwargs, since_ns=since_ns)

    async def Backup(self, *, endpoint: str = "",
                     timeout: float | None = 120) -> AsyncGenerator[bytes, None]:
        """Yields a backup of all acknowledged writes in chunks, each within `timeout`. The backup
        is complete if no exception is raised."""
        async for response in self._caller.stream("Backup", storage_pb2.BackupRequest(), endpoint,
                                                  timeout):
            if part := typing.cast(storage_pb2.BackupResponse, response).part:
                yield part

    async def backup(self, path: str | os.PathLike[str], *, replace: bool = False,
                     **kwargs: Unpack[CallOptions]) -> None:
        """Writes a backup file for `firn restore`. The file is renamed into place once it is
        complete. An existing file is overwritten only if `replace` is set."""
        run_blocking = self._caller.waits.run_blocking
        with contextlib.closing(BackupFile(path, replace)) as file:
            async with contextlib.aclosing(self.Backup(**kwargs)) as parts:
                async for part in parts:
                    await run_blocking(functools.partial(file.write, part))
            await run_blocking(file.finish)

    # The cluster.

    async def GetStatus(self, **kwargs: Unpack[CallOptions]) -> cluster_pb2.GetStatusResponse:
        return await self._call(cluster_pb2.GetStatusResponse, kwargs)

    async def AddMember(self, *, peer_address: str, client_address: str, directory_id: str,
                        node_id: int = 0,
                        **kwargs: Unpack[CallOptions]) -> cluster_pb2.AddMemberResponse:
        return await self._call(cluster_pb2.AddMemberResponse, kwargs, node_id=node_id,
                                peer_address=peer_address, client_address=client_address,
                                directory_id=directory_id)

    async def PromoteMember(self, *, node_id: int, replaces: int = 0,
                            **kwargs: Unpack[CallOptions]) -> cluster_pb2.PromoteMemberResponse:
        return await self._call(cluster_pb2.PromoteMemberResponse, kwargs, node_id=node_id,
                                replaces=replaces)

    async def RemoveMember(self, *, node_id: int,
                           **kwargs: Unpack[CallOptions]) -> cluster_pb2.RemoveMemberResponse:
        return await self._call(cluster_pb2.RemoveMemberResponse, kwargs, node_id=node_id)

    async def TransferLeadership(self, *, node_id: int = 0,
                                 **kwargs: Unpack[CallOptions]
                                 ) -> cluster_pb2.TransferLeadershipResponse:
        return await self._call(cluster_pb2.TransferLeadershipResponse, kwargs, node_id=node_id)

    async def follow_leader(self: _Self, timeout: float | None = None) -> _Self:
        """Waits until a leader is found and directs later calls to it. Raises Unavailable on
        timeout."""
        world, back_off = self._world, self.options.back_off
        deadline = world.clock() + (timeout or self.options.timeout)
        bound = back_off.first
        while not await self._probe_leader():
            wait = bound * world.random()
            bound = min(2 * bound, back_off.last)
            if world.clock() + wait >= deadline or self._caller.waits.is_closed:
                raise failures.Unavailable(f"no leader found via {', '.join(self.endpoints)}")
            await self._caller.waits.pause(wait)
        return self

    async def _probe_leader(self) -> bool:
        """Queries the endpoints and follows their leader hints. Returns whether one is leader."""
        asked: set[str] = set()
        nodes = list(self.endpoints)
        while nodes:
            endpoint = nodes.pop(0)
            if endpoint in asked:
                continue
            asked.add(endpoint)
            try:
                status = await self.GetStatus(endpoint=endpoint,
                                              timeout=self.options.attempt_timeout / 4)
            except failures.FirnError:
                continue
            if status.role == cluster_pb2.ROLE_LEADER:
                self._caller.endpoints.leader = endpoint
                return True
            if status.leader_address:
                nodes.insert(0, status.leader_address)
        return False


async def find_leader(endpoints: str | Iterable[str] | HasEndpoints, options: Options | None = None,
                      **overrides: Unpack[Overrides]) -> Client:
    """Returns a client whose calls go to the leader. `endpoints` is a list of host:port, or an
    object with such a list as its `endpoints` attribute."""
    addresses = typing.cast(Iterable[str], getattr(endpoints, "endpoints", endpoints))
    client = Client(addresses, options, **overrides)
    try:
        return await client.follow_leader()
    except BaseException:
        await client.close()
        raise
