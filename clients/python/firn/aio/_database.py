# SPDX-License-Identifier: Apache-2.0
"""`firn.aio.open`, and the database that it returns."""
# pylint: disable=protected-access,redefined-builtin
import asyncio
import typing
import warnings
from collections.abc import AsyncIterable, Awaitable, Callable, Coroutine, Iterable
from typing import Any, Concatenate

from firn import _engine
from firn._arguments import _Compression, _Durability, _Path, _Time
from firn._engine import _Operations
from firn.aio import _atomic
from firn.aio._atomic import Batch, Transaction
from firn.aio._changes import ChangeStream
from firn.aio._driver import Driver
from firn.aio._opening import Opening
from firn.aio._reader import Reader, Snapshot
from firn.aio._refusals import refuses
from firn.reports import MirrorStatus
from firn.views import Text

if typing.TYPE_CHECKING:
    from _typeshed import SupportsKeysAndGetItem

type _Pair = tuple[Text, Text]
type _Verdict = typing.Literal["applied", "never applied", "forgotten"]
_UNSET: Any = object()


class _Owner:
    """Each object of a database refers to it. The last one closes the database."""

    def __init__(self, driver: Driver) -> None:
        self._driver = driver

    def __del__(self) -> None:
        self._driver.drop()


def _in_thread[**Arguments, Result](
    method: Callable[Concatenate[_engine.Database, Arguments], Result]
) -> Callable[Concatenate[Database, Arguments], Coroutine[Any, Any, Result]]:
    """For a call about a directory's files, which never waits for a cluster or a hold."""
    async def call(self: Database, /, *arguments: Arguments.args,
                   **named: Arguments.kwargs) -> Result:
        self._driver.check_usable()
        return await asyncio.to_thread(lambda: method(self._blocking, *arguments, **named))

    call.__name__, call.__qualname__ = method.__name__, f"Database.{method.__name__}"
    call.__doc__ = f"Runs `firn.Database.{method.__name__}` in a thread."
    return call


@refuses(setitem="cannot wait in an assignment: await its put(key, value)",
         delitem="cannot wait in 'del': await its delete(key) or pop(key)")
class Database(Reader):
    """A database or one of its keyspaces. `firn.aio.open` returns one.

    **Order.** Calls that run at the same time take effect in any order, and none waits for an
    unrelated one. To order two calls, await the first before you start the second.

    **Cancellation** ends a wait at once. A cancelled write may still be applied, or may never be.
    The calls that start after the cancelled one has ended see its final outcome, so check on it by
    reading through the same `Database`. A cancelled `pop` may have deleted its key.

    **Event loops and processes.** One event loop at a time may use a database, so successive calls
    of `asyncio.run` can share one. A call from a second running loop raises `RuntimeError`. In a
    forked child, calls raise `firn.Closed`, so open the database after the fork.

    **Files and archives.** These coroutines run the method of `firn.Database` in a thread, and
    continue there if they are cancelled: `flush`, `compact_range`, `checkpoint`, `backup`,
    `verify`, `set_options`, `set_scrub`, `scrub_status`, `sync_archive`, `archive_status`,
    `statistics`, `levels` and `blob_files`. Bulk loads need `firn.open`.
    """

    def __init__(self, owner: object, driver: Driver, blocking: _engine.Database, *,
                 is_root: bool) -> None:
        super().__init__(owner, driver, _engine._Source(driver.native, blocking))
        self._blocking = blocking
        self._is_root = is_root
        self._gets_from_mirror = self._source.has_mirror()

    def __repr__(self) -> str:
        return repr(self._blocking).replace("firn.", "firn.aio.", 1)

    async def __aenter__(self) -> Database:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Waits for the writes and commits that have started, and closes the database. The end of
        an `async with` block does the same. Other calls, also those of a running `transact`, raise
        `firn.Closed`. If you cancel `close`, the database still closes. If you close the handle of
        a keyspace, the database stays open.

        A close does not wait for an absent cluster. Once no write has succeeded for half a second,
        the remaining ones raise `firn.UnknownOutcome`, or `firn.Closed` if they were not sent.

        Without `close`, a database closes in the background once it is dropped, together with all
        its keyspaces, scans, snapshots, batches and transactions.
        """
        if self._is_root:
            await self._driver.close()
        elif self._source.is_open() and not self._driver.is_closing():
            await self._driver.write(self._source.close_keyspace)

    def _write(self, operations: _Operations, durability: _Durability | None = None,
               expire_after: _Time | None = None) -> Awaitable[None]:
        return self._driver.write(self._source.write, operations, durability, expire_after)

    async def put(self, key: Text, value: Text, *, durability: _Durability | None = None,
                  expire_after: _Time | None = None) -> None:
        """Stores `value` under `key`. Concurrent writes share their wait for the disk. See
        `firn.Database.put`."""
        await self._write(_Operations.put(key, value), durability, expire_after)

    async def delete(self, key: Text, *, durability: _Durability | None = None) -> None:
        """Deletes `key`. Deleting a missing key is not an error."""
        await self._write(_Operations.delete(key), durability)

    async def delete_range(self, lower: Text, upper: Text | None, *,
                           durability: _Durability | None = None) -> None:
        """Deletes the keys from `lower` up to, but excluding, `upper`, at the cost of one write.
        With `upper=None`, it deletes through the last key."""
        await self._write(_Operations.delete_range(lower, upper), durability)

    async def add(self, key: Text, number: int, *, durability: _Durability | None = None,
                  expire_after: _Time | None = None) -> None:
        """Adds `number` to an integer that is stored as decimal text. See `firn.Database.add`."""
        await self._write(_Operations.add(key, number), durability, expire_after)

    async def increment(self, key: Text, number: int = 1, *, durability: _Durability | None = None,
                        expire_after: _Time | None = None) -> int:
        """Adds like `add`, and returns the sum. See `firn.Database.increment`."""
        total: int = await self._driver.write(self._source.increment, key, number, durability,
                                              expire_after)
        return total

    async def append(self, key: Text, bytes: Text, *, durability: _Durability | None = None,
                     expire_after: _Time | None = None) -> None:
        """Appends `bytes` to the value of `key`, without reading the value."""
        await self._write(_Operations.append(key, bytes), durability, expire_after)

    @typing.overload
    async def update(self, entries: "SupportsKeysAndGetItem[Text, Text]", /,
                     **named: Text) -> None: ...

    @typing.overload  # A Mapping is invariant in its keys.
    async def update[Key: Text](self, entries: "SupportsKeysAndGetItem[Key, Text]", /,
                                **named: Text) -> None: ...

    @typing.overload
    async def update(self, entries: Iterable[_Pair] | AsyncIterable[_Pair] | Reader = (), /,
                     **named: Text) -> None: ...

    async def update(self, entries: object = (), /, **named: Text) -> None:
        """Writes all entries of a mapping or a `Reader` atomically, or those of an iterable of
        pairs, which may be asynchronous."""
        if isinstance(entries, Reader):
            entries = entries.scan()
        if isinstance(entries, AsyncIterable):
            entries = [entry async for entry in entries]
        await self._write(_Operations.update(self._blocking, entries, **named))

    async def clear(self) -> None:
        """Deletes all keys of this keyspace with one write."""
        await self.delete_range("", None)

    @typing.overload
    async def pop(self, key: Text) -> bytes: ...

    @typing.overload
    async def pop[Result](self, key: Text, default: Result) -> bytes | Result: ...

    async def pop(self, key: Text, default: object = _UNSET) -> object:
        """Atomically deletes `key` and returns its value. For a missing key, it returns `default`
        if you pass one, and otherwise raises `KeyError`."""
        value = await self._driver.write(self._source.pop, key)
        if value is None and default is _UNSET:
            raise KeyError(key.encode() if isinstance(key, str) else bytes(key))
        return default if value is None else value

    async def popitem(self) -> tuple[bytes, bytes]:
        """Removes and returns the entry with the smallest key."""
        while (key := await anext(self.keys(), None)) is not None:
            if (value := await self.pop(key, None)) is not None:
                return key, value
        raise KeyError(b"the database is empty")

    async def setdefault(self, key: Text, default: Text = "") -> bytes:
        """Returns the value of `key`. If the key is missing, it first stores `default` there,
        atomically."""
        value: bytes = await self._driver.write(self._source.setdefault, key, default)
        return value

    def batch(self) -> Batch:
        """Returns an empty `Batch`, which collects writes and applies all or none of them."""
        return Batch(self, self._blocking.batch())

    def snapshot(self) -> Opening[Snapshot]:
        """Takes a `Snapshot` of the present state. Await this call, or use it in `async with`."""
        async def take() -> Snapshot:
            self._driver.check_usable()
            self._source.warn_of_mirror()
            source = self._source.snapshot()
            await self._driver.call(source.open)
            return Snapshot(self._owner, self._driver, source)
        return Opening(take(), "Database.snapshot")

    def transaction(self) -> Opening[Transaction]:
        """Begins a `Transaction`. Await this call, or use it in `async with`. The commit raises
        `firn.Conflict` if data that it read has changed. To retry automatically, use `transact`."""
        async def begin() -> Transaction:
            self._driver.check_usable()
            self._source.warn_of_mirror()
            source = self._source.transaction()
            await self._driver.call(source.open)
            return Transaction(self._owner, self._driver, source)
        return Opening(begin(), "Database.transaction")

    async def transact[Result](self, body: Callable[[Transaction], Awaitable[Result]], *,
                               durability: _Durability | None = None) -> Result:
        """Awaits `body` with a transaction, commits the transaction, and returns the result of
        `body`. Define `body` with `async def`. If it raises or is cancelled, nothing is written.

        After a conflict, `body` runs again, as with `firn.Database.transact`. After a few
        conflicts, other writers wait if they write keys that `body` has read. So `body` should not
        wait for such a writer, unless that is a task which `body` has created.
        """
        return await _atomic.transact(self, body, durability)

    async def settle(self, write_id: str) -> _Verdict:
        """Finds out whether a write that raised `firn.UnknownOutcome` was applied. The answer is
        `"applied"`, `"never applied"` or `"forgotten"`, as with `firn.Database.settle`."""
        verdict: _Verdict = await self._driver.call(self._source.settle, write_id)
        return verdict

    def changes_since(self, sequence: int = 0, *, prefix: Text | None = None,
                      wait: _Time | None = None) -> ChangeStream:
        """Returns the writes after `sequence` for `async for`. See `firn.Database.changes_since`.
        An invalid argument raises at once. Other errors come from the steps of the stream."""
        feed = self._source.changes_since(sequence, prefix, wait)
        return ChangeStream(self._owner, self._driver, feed, sequence)

    async def keyspace(self, name: str, *, compression: _Compression | None = _UNSET,
                       expire_after: _Time | None = _UNSET) -> Database:
        """Returns the keyspace with this name, which is a separate set of keys. A missing keyspace
        is created. See `firn.Database.keyspace` for the options."""
        options = {"compression": compression, "expire_after": expire_after}
        given = {option: value for option, value in options.items() if value is not _UNSET}
        blocking = await self._driver.write(self._source.keyspace, self._blocking, name, given)
        return Database(self._owner, self._driver, blocking, is_root=False)

    async def keyspaces(self) -> list[str]:
        """Returns the names of all keyspaces."""
        return list(await self._driver.call(self._source.keyspaces))

    async def drop_keyspace(self, name: str) -> None:
        """Deletes a keyspace with all its keys. The handles of that keyspace then raise
        `firn.NotFound`."""
        await self._driver.write(self._source.drop_keyspace, name)

    async def sync(self) -> None:
        """Makes every acknowledged write survive a power loss."""
        await self._driver.write(self._source.sync)

    async def estimate(self, lower: Text = "", upper: Text | None = None) -> dict[str, int]:
        """Estimates the size of a range without reading its data, and returns a dict with `bytes`
        and `entries`."""
        return dict(await self._driver.call(self._source.estimate, lower, upper))

    async def mirror_status(self) -> MirrorStatus | None:
        """Returns the state of the mirror, or `None` without one. It never waits. See
        `firn.Database.mirror_status`."""
        self._driver.check_usable()
        return self._blocking.mirror_status()

    archive_status = _in_thread(_engine.Database.archive_status)
    backup = _in_thread(_engine.Database.backup)
    blob_files = _in_thread(_engine.Database.blob_files)
    checkpoint = _in_thread(_engine.Database.checkpoint)
    compact_range = _in_thread(_engine.Database.compact_range)
    flush = _in_thread(_engine.Database.flush)
    levels = _in_thread(_engine.Database.levels)
    scrub_status = _in_thread(_engine.Database.scrub_status)
    set_options = _in_thread(_engine.Database.set_options)
    set_scrub = _in_thread(_engine.Database.set_scrub)
    statistics = _in_thread(_engine.Database.statistics)
    sync_archive = _in_thread(_engine.Database.sync_archive)
    verify = _in_thread(_engine.Database.verify)


async def _open(directory: _Path, archive: _Path | None, options: dict[str, object]) -> Database:
    driver = Driver(_engine._Loop(_atomic.RUNNING_BODY, directory, archive, options))
    try:
        await driver.await_dropped()
        if warning := await driver.call(driver.native.check_location):
            warnings.warn(warning, RuntimeWarning, stacklevel=2)
        blocking = await driver.call(driver.native.open)
    except Exception:
        await driver.close()
        raise
    except BaseException:
        driver.drop()
        raise
    database = Database(_Owner(driver), driver, blocking, is_root=True)
    database._source.warn_of_mirror()
    return database


def _with_parameters_of[**Arguments](
    _: Callable[Arguments, object]
) -> Callable[[Callable[..., Opening[Database]]], Callable[Arguments, Opening[Database]]]:
    return lambda function: function


@_with_parameters_of(_engine.open)
def open(directory: _Path, *, archive: _Path | None = None,
         **options: object) -> Opening[Database]:
    """Opens the database in a directory, or the cluster at a URL such as `"firn://db1,db2,db3"`.
    Await this call, or use it in `async with`. It takes the arguments of `firn.open`."""
    return Opening(_open(directory, archive, options), "firn.aio.open")
