# SPDX-License-Identifier: Apache-2.0
"""The cluster client, which exposes each RPC as a coroutine with keyword arguments."""
import contextlib
import dataclasses
import functools
import os
import typing
from collections.abc import AsyncGenerator, Iterable, Sequence
from typing import Self, Unpack

from google.protobuf.message import Message

from firn import failures
from firn.backup_file import BackupFile
from firn.buffers import bytes_of_buffer
from firn.caller import Caller, World
from firn.endpoint_text import read_endpoint
from firn.fence import Verdict, read_write_id
from firn.methods import METHODS
from firn.options import CallOptions, Options, Overrides
from firn.token_text import read_token
from firn.transport import GrpcTransport, HasArchiveKey
from firn.v1 import cluster_pb2, kv_pb2, storage_pb2
from firn.views import Text

Operation = (tuple[typing.Literal["put"], Text, Text] | tuple[typing.Literal["delete"], Text]
             | kv_pb2.Operation)
_END_OF_KEYS = b"\xff\xff\xff\xff"  # Sorts after every key.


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
    """Any object that lists the addresses of a cluster's nodes."""
    @property
    def endpoints(self) -> Iterable[str]:
        """The nodes, each as `"host:port"`."""


def _bytes(text: Text) -> bytes:
    """Accepts only str and buffers; plain bytes(7) would give seven zeros."""
    if isinstance(text, bytes):
        return bytes(text)
    return text.encode() if isinstance(text, str) else bytes_of_buffer(text)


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
    """An asyncio client that calls the gRPC methods of a cluster directly. It needs the extra
    `firn[cluster]`.

    Use it for asyncio and for administration. It has no keyspaces or transactions: for those, pass
    the cluster's URL to `firn.open`. The client finds the leader, survives a failover, and retries
    only when that is safe, so it never applies a write twice.

    ```python
    async with firn.Client(["127.0.0.1:7101", "127.0.0.1:7102"]) as client:
        await client.Put(key="user:1", value="Alice")
        response = await client.Get(key="user:1")
    ```

    **Calls.** A method with a capital letter is named after its RPC, takes the request's fields as
    keyword arguments, and returns the response message. Keys and values are `bytes`, or `str` as
    UTF-8. Every call also takes `timeout`, in seconds for the whole call, and `endpoint`, which
    pins the call to one node. Reads are linearizable by default. With `stale_ms=500`, a read
    accepts a state that is at most half a second old, and with `stale_ms=0` a state of any age.

    **Errors.** Calls raise `InvalidRequest`, `Refused`, `Unavailable`, `UnknownOutcome`,
    `ScanExpired` or `ServerFailure`, which are all subclasses of `FirnError`. After
    `UnknownOutcome` or `ServerFailure`, call `settle` before you repeat a write.

    **Running for long.** The client replaces a connection that has failed for 1.5 seconds, and then
    tries the next address of its name. It learns of new members, and so outlives those that you
    have named. To outlive tokens and certificates too, pass `user` and `password`, and paths in
    `Tls`.

    **Event loops.** Any number of calls can be in flight on one event loop. Each thread needs its
    own client. Once its loop is closed, the client can move to another loop, as in a second
    `asyncio.run`. Using the client from another loop before that raises `RuntimeError`.

    **Forks.** In a forked child, a client that the parent has used raises `RuntimeError`. grpcio
    survives a fork only if no call is in flight, no `Client` is connected, and
    `GRPC_ENABLE_FORK_SUPPORT` is not 0. Otherwise the child's calls can hang or crash, so fork
    before the first call, or start processes with `spawn`.

    While a `Client` is open, grpcio can also crash a child that makes no calls, even one from
    `subprocess` with `preexec_fn`. If no child makes calls, start the program with
    `GRPC_ENABLE_FORK_SUPPORT=0` and `GRPC_POLL_STRATEGY=poll`.
    """

    def __init__(self, endpoints: str | Iterable[str], options: Options | None = None, *,
                 world: World | None = None, **overrides: Unpack[Overrides]) -> None:
        """`endpoints` lists any of the cluster's nodes as `"host:port"`. You can pass the fields of
        `Options` as keyword arguments, such as `timeout=30`."""
        endpoints = [endpoints] if isinstance(endpoints, str) else list(endpoints)
        if not endpoints:
            raise ValueError("endpoints must be a non-empty list of host:port")
        self.options = dataclasses.replace(options or Options(), **overrides)
        endpoints = [read_endpoint(endpoint, bool(self.options.tls)) for endpoint in endpoints]
        self.endpoints = endpoints
        token = read_token(self.options.token or "")
        if self.options.user and token:
            raise ValueError("pass either token, or user and password")
        if self.options.password and not self.options.user:
            raise ValueError("a password needs a user")
        for name in ("user", "password") if self.options.user else ():
            if not isinstance(value := getattr(self.options, name), str):
                raise TypeError(f"{name} must be a str, not {type(value).__name__}")
        self._world = world or World(GrpcTransport(self.options.tls, token), lists_members=True)
        self._caller = Caller(endpoints, self.options, self._world)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *unused: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Closes the client. It first spends up to a second on settling the writes whose outcome is
        unknown.

        Calls that are still in flight fail with `Unavailable`, or with `UnknownOutcome` if they may
        have been applied. The client's sessions stay open, so that another client can `settle`
        those writes.
        """
        try:
            await self._caller.settle_before_close()
        finally:
            self._caller.waits.close()
            await self._world.transport.close()
            await self._caller.waits.join_shared()

    @property
    def leader(self) -> str:
        """The address of the node that calls go to. It is empty while no leader is known."""
        return self._caller.endpoints.leader

    async def _call[Response: Message](self, answer: type[Response], kwargs: CallOptions,
                                       **fields: object) -> Response:
        """Calls the method that responds with an `answer`."""
        name = answer.__name__.removesuffix("Response")
        response, _ = await self._caller.call(name, METHODS[name].request(**fields), **kwargs)
        return typing.cast(Response, response)

    # Keys.

    async def Get(self, *, key: Text, stale_ms: int | None = None,
                  **kwargs: Unpack[CallOptions]) -> kv_pb2.GetResponse:
        """Reads one key. The response has `found`, `value`, and the `revision` that wrote the
        value."""
        return await self._call(kv_pb2.GetResponse, kwargs, key=_bytes(key),
                                consistency=_consistency(stale_ms))

    async def multi_get(self, keys: Iterable[Text], *, stale_ms: int | None = None,
                        **kwargs: Unpack[CallOptions]) -> list[bytes | None]:
        """Returns the value of each key, or `None` for a missing key. All values come from one
        snapshot."""
        if isinstance(keys, (str, bytes)):
            raise TypeError("keys must be a list of keys, not one key")
        response = await self._call(kv_pb2.MultiGetResponse, kwargs, keys=list(map(_bytes, keys)),
                                    consistency=_consistency(stale_ms))
        return [result.value if result.found else None for result in response.results]

    async def Put(self, *, key: Text, value: Text,
                  **kwargs: Unpack[CallOptions]) -> kv_pb2.PutResponse:
        """Stores `value` under `key`. The response has the write's `revision`."""
        return await self._call(kv_pb2.PutResponse, kwargs, key=_bytes(key), value=_bytes(value))

    async def Delete(self, *, key: Text, **kwargs: Unpack[CallOptions]) -> kv_pb2.DeleteResponse:
        """Deletes `key`. The response has the write's `revision`."""
        return await self._call(kv_pb2.DeleteResponse, kwargs, key=_bytes(key))

    async def delete_range(self, start: Text = b"", end: Text | None = b"", *,
                           prefix: Text | None = None,
                           **kwargs: Unpack[CallOptions]) -> kv_pb2.DeleteRangeResponse:
        """Deletes the keys from `start` up to, but excluding, `end`, or the keys with `prefix`. Any
        number of keys take one atomic write.

        With `end=None`, it deletes through the last key. An empty `end` or `prefix` raises
        `ValueError`.
        """
        if not prefix and (prefix is not None or (end is not None and not end)):
            raise ValueError("pass an end or a prefix that is not empty, or end=None to delete "
                             "through the last key")
        start, end = _range(start, end, prefix)
        return await self._call(kv_pb2.DeleteRangeResponse, kwargs, start=start, end=end)

    async def estimate(self, start: Text = b"", end: Text | None = None, *,
                       prefix: Text | None = None, stale_ms: int | None = None,
                       **kwargs: Unpack[CallOptions]) -> kv_pb2.EstimateResponse:
        """Estimates the `bytes` and `keys` from `start` up to `end`, or under `prefix`. Overwritten
        and deleted keys count until a compaction drops them."""
        start, end = _range(start, end, prefix)
        return await self._call(kv_pb2.EstimateResponse, kwargs, start=start, end=end,
                                consistency=_consistency(stale_ms))

    async def BatchWrite(self, *, operations: Iterable[Operation],
                         **kwargs: Unpack[CallOptions]) -> kv_pb2.BatchWriteResponse:
        """Applies all `operations` atomically. Each operation is `("put", key, value)` or
        `("delete", key)`."""
        return await self._call(kv_pb2.BatchWriteResponse, kwargs,
                                operations=list(map(_operation, operations)))

    async def CompareAndSet(self, *, key: Text, absent: bool = False, value: Text | None = None,
                            revision: int | None = None, new_value: Text | None = None,
                            delete: bool = False,
                            **kwargs: Unpack[CallOptions]) -> kv_pb2.CompareAndSetResponse:
        """Changes `key` only if a condition holds. The response's `applied` says whether the key
        was changed.

        Pass exactly one condition (`absent`, `value` or `revision`) and one action (`new_value` or
        `delete`).
        """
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
        """Finds out whether a write that raised `UnknownOutcome` was applied. If the write has not
        been applied yet, it never will be.

        Pass the exception's `write_id`. The answer is one of these:

        - `"applied"`: do not repeat the write.
        - `"never applied"`: the write is safe to repeat. A `CompareAndSet` whose comparison failed
          gets this answer too.
        - `"forgotten"`: the write can no longer be applied, but it may have been. Read to find out.

        If the cluster does not answer, `settle` raises `UnknownOutcome` with the same `write_id`,
        and you can call it again later. Any client of the same user can settle the write, and so
        can the command `firn settle`. The cluster forgets a write after 1,024 more writes of its
        session, or once the session has been idle for an hour. The client that sent the write
        remembers its last 6,144 answers.

        **Reading with the same client is safe without `settle`.** The client settles its own writes
        before its next read or write, and that call raises `Unavailable` if settling takes too
        long. This includes a write that was ended by Ctrl-C or by the cancellation of its task,
        whose ID is in a note on the exception. Stale reads, the later pages of a scan, and calls
        about the cluster or a node's storage do not wait for settling.

        **Other clients are not protected.** Until a write is settled, a read by another client or
        process can miss the write, and the write can overwrite their later writes. A stale read can
        miss the write even after it is settled. With `request_ids=False`, `write_id` is `None` and
        nothing can be settled.
        """
        return await self._caller.settle(read_write_id(write_id), **kwargs)

    async def Scan(self, *, endpoint: str = "", timeout: float | None = None,
                   **scan: Unpack[ScanFields]) -> kv_pb2.ScanResponse:
        """Returns one page of a scan. To get the entries of all pages, use `scan`.

        The keyword arguments are `start`, `end`, `prefix`, `limit`, `reverse`, `keys_only`,
        `page_token` and `stale_ms`. You must request the later pages from the node that served the
        first.
        """
        return (await self._scan_page(_scan_request(**scan), endpoint, timeout))[0]

    async def _scan_page(self, request: kv_pb2.ScanRequest, endpoint: str,
                         timeout: float | None) -> tuple[kv_pb2.ScanResponse, str]:
        page, node = await self._caller.call("Scan", request, timeout=timeout, endpoint=endpoint)
        return typing.cast(kv_pb2.ScanResponse, page), node

    async def scan(self, *, endpoint: str = "", timeout: float | None = None,
                   **scan: Unpack[ScanFields]) -> AsyncGenerator[kv_pb2.KeyValue, None]:
        """Yields the entries of a range from one snapshot, each with a `key` and a `value`.

        The keyword arguments are `start`, `end`, `prefix`, `limit`, `reverse`, `keys_only` and
        `stale_ms`. `timeout` applies to each page.
        """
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
        """Yields the pages of a scan as fast as you consume them. It takes the arguments of `scan`,
        and `timeout` applies to each page.

        The call fails over to another node until its first response. A stream that breaks later is
        not restarted, because it would read a different snapshot.
        """
        request = _scan_request(**scan)
        async for page in self._caller.stream("ScanStream", request, endpoint, timeout):
            yield typing.cast(kv_pb2.ScanResponse, page)

    # Storage of one node: the leader, or `endpoint` if given.

    async def FlushMemTable(self,
                            **kwargs: Unpack[CallOptions]) -> storage_pb2.FlushMemTableResponse:
        """Makes one node write the data that it buffers in memory to a table."""
        return await self._call(storage_pb2.FlushMemTableResponse, kwargs)

    async def TriggerCompaction(self, *, level: int = 0, all: bool = False,
                                **kwargs: Unpack[CallOptions]
                                ) -> storage_pb2.TriggerCompactionResponse:
        """Makes one node compact `level` into the next level, or every level if `all` is true. It
        waits until the compaction is done."""
        return await self._call(storage_pb2.TriggerCompactionResponse, kwargs, level=level, all=all)

    async def GetLevels(self, **kwargs: Unpack[CallOptions]) -> storage_pb2.GetLevelsResponse:
        """Returns the levels, tables and blob files of one node."""
        return await self._call(storage_pb2.GetLevelsResponse, kwargs)

    async def GetStorageStats(self,
                              **kwargs: Unpack[CallOptions]) -> storage_pb2.GetStorageStatsResponse:
        """Returns the counters, latencies and write stalls of one node's storage since the node
        started."""
        return await self._call(storage_pb2.GetStorageStatsResponse, kwargs)

    async def GetSpaceUsage(self, *, api: int = 0, prefix: Text = b"", depth: int = 0,
                            separators: Text = b"", limit: int = 0,
                            **kwargs: Unpack[CallOptions]) -> storage_pb2.GetSpaceUsageResponse:
        """Estimates how much space the key prefixes take on one node."""
        return await self._call(storage_pb2.GetSpaceUsageResponse, kwargs, api=api,
                                prefix=_bytes(prefix), depth=depth, separators=_bytes(separators),
                                limit=limit)

    async def GetLoad(self, *, since_ns: int = 0,
                      **kwargs: Unpack[CallOptions]) -> storage_pb2.GetLoadResponse:
        """Returns a sample of the calls that one node has served. Call it about once a second, and
        pass the last response's `until_ns` as `since_ns`."""
        return await self._call(storage_pb2.GetLoadResponse, kwargs, since_ns=since_ns)

    async def Backup(self, *, plaintext: bool = False, endpoint: str = "",
                     timeout: float | None = 120) -> AsyncGenerator[bytes, None]:
        """Yields the bytes of a backup that has every acknowledged write. The backup is complete if
        no exception is raised.

        `timeout` applies to each chunk. The call fails over to another node until its first
        response. The backup is not encrypted, so if the data has an archive key, the call raises
        `Refused` unless you pass `plaintext=True`.
        """
        try:
            if not plaintext:  # A backup reports the key only at its end, and a status at once.
                async for _ in self._caller.stream("GetStatus", cluster_pb2.GetStatusRequest(),
                                                   endpoint, timeout):
                    pass
            async for response in self._caller.stream("Backup", storage_pb2.BackupRequest(),
                                                      endpoint, timeout):
                if part := typing.cast(storage_pb2.BackupResponse, response).part:
                    yield part
        except HasArchiveKey:
            if not plaintext:
                raise failures.Refused(
                    "the data has an archive key, but this backup would not be encrypted: "
                    "use 'firn backup --archive-key-file', or pass plaintext=True") from None

    async def backup(self, path: str | os.PathLike[str], *, replace: bool = False,
                     plaintext: bool = False, **kwargs: Unpack[CallOptions]) -> None:
        """Writes a `Backup` to a file that the command `firn restore` reads.

        The file is renamed into place once it is complete, and replaces an existing file only with
        `replace=True`. A pipe, `/dev/stdout` or `/dev/fd/N` is written directly.
        """
        run_blocking = self._caller.waits.run_blocking
        with contextlib.closing(BackupFile(path, replace)) as file:
            async with contextlib.aclosing(self.Backup(plaintext=plaintext, **kwargs)) as parts:
                async for part in parts:
                    await run_blocking(functools.partial(file.write, part))
            await run_blocking(file.finish)

    # The cluster.

    async def GetStatus(self, **kwargs: Unpack[CallOptions]) -> cluster_pb2.GetStatusResponse:
        """Returns one node's view of the cluster, with the node's role, the leader and the
        members."""
        return await self._call(cluster_pb2.GetStatusResponse, kwargs)

    async def AddMember(self, *, peer_address: str, client_address: str, directory_id: str,
                        node_id: int = 0,
                        **kwargs: Unpack[CallOptions]) -> cluster_pb2.AddMemberResponse:
        """Adds a node to the cluster as a learner, which receives the data but does not vote."""
        return await self._call(cluster_pb2.AddMemberResponse, kwargs, node_id=node_id,
                                peer_address=peer_address, client_address=client_address,
                                directory_id=directory_id)

    async def PromoteMember(self, *, node_id: int, replaces: int = 0,
                            **kwargs: Unpack[CallOptions]) -> cluster_pb2.PromoteMemberResponse:
        """Makes a learner that has caught up a voter. `replaces` names a voter to remove in the
        same step."""
        return await self._call(cluster_pb2.PromoteMemberResponse, kwargs, node_id=node_id,
                                replaces=replaces)

    async def RemoveMember(self, *, node_id: int,
                           **kwargs: Unpack[CallOptions]) -> cluster_pb2.RemoveMemberResponse:
        """Removes the member with this ID from the cluster."""
        return await self._call(cluster_pb2.RemoveMemberResponse, kwargs, node_id=node_id)

    async def TransferLeadership(self, *, node_id: int = 0,
                                 **kwargs: Unpack[CallOptions]
                                 ) -> cluster_pb2.TransferLeadershipResponse:
        """Makes the voter with this ID the leader. With `node_id=0`, the cluster picks the voter
        that is most up to date."""
        return await self._call(cluster_pb2.TransferLeadershipResponse, kwargs, node_id=node_id)

    async def follow_leader(self, timeout: float | None = None) -> Self:
        """Waits until the leader is found, and sends later calls to it. This includes calls about
        one node, such as `GetLevels`. It raises `Unavailable` after the timeout."""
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
    """Returns a `Client` that already knows the leader, so that calls about one node, such as
    `GetLevels`, go to the leader too.

    `endpoints` is a list of `"host:port"`, or an object that has such a list as its attribute
    `endpoints`.
    """
    addresses = typing.cast(Iterable[str], getattr(endpoints, "endpoints", endpoints))
    client = Client(addresses, options, **overrides)
    try:
        return await client.follow_leader()
    except BaseException:
        await client.close()
        raise
