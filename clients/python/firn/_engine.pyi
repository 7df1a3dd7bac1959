# SPDX-License-Identifier: Apache-2.0
# These docstrings are the only copy, which editors and the manual show. The extension has none.
"""A database in a directory or on a cluster.

Keys and values are `bytes`, or `str` as UTF-8, and come back as `bytes`. An array of numbers, such
as a NumPy vector, is stored as its `tobytes()`. A single number, and an array of objects, of text
or with masked items, raise `TypeError`. A duration is a number of seconds or a
`datetime.timedelta`. A write with `expire_after=math.inf` is permanent, even in a keyspace that has
a lifetime. Errors are subclasses of `firn.DatabaseError`.
"""
import contextvars
import datetime
import types
import typing
from collections.abc import Callable, Iterable, Iterator, Mapping, MutableMapping

from _typeshed import SupportsKeysAndGetItem

from firn._arguments import _Compression, _Durability, _Path, _Time
from firn.change import Change
from firn.reports import (ArchivePoint, ArchiveReport, ArchiveSpan, ArchiveStatus, BlobFileInfo,
                          LevelInfo, MirrorStatus, ReaderStatus, ScrubStatus, Statistics)
from firn.views import Items, Keys, Values

type _Text = bytes | bytearray | memoryview | str
type _Moment = float | datetime.datetime  # A number counts seconds since 1970.
type _WalAppend = typing.Literal["auto", "write", "mapped"]

class Resources:
    """One memory budget and one set of background threads, which several databases share.

    Pass the same object as `resources` to each `firn.open`, for example
    `firn.Resources(512 << 20)`.
    """
    def __init__(self, memory_budget_bytes: int, background_threads: int = 0) -> None:
        """With `background_threads=0`, Firn uses one thread for each usable CPU."""

class Scan[Yielded](Iterator[Yielded]):
    """An iterator over the data as it was when the scan was created.

    After an error, each further step raises the same error again. On a cluster, a scan that Ctrl-C
    has interrupted cannot continue.
    """
    def __iter__(self) -> Scan[Yielded]: ...
    def __next__(self) -> Yielded: ...
    @property
    def expires(self) -> float | None:
        """When the entry that the scan yielded last expires, in Unix seconds. It is `None` if that
        entry never expires."""

class Reader(Mapping[bytes, bytes]):
    """The reads that `Database`, `Snapshot` and `Transaction` have in common.

    A `Reader` is a read-only mapping whose keys are in bytewise order. `reader[key]` raises
    `KeyError` for a missing key, and `reader.get(key)` returns `None`. `len(reader)` counts the
    keys with a scan. `len`, `in`, `keys` and iteration do not read large values.
    """
    def __getitem__(self, key: _Text) -> bytes: ...
    def __contains__(self, key: object) -> bool: ...
    def __iter__(self) -> Scan[bytes]: ...
    def __reversed__(self) -> Scan[bytes]: ...
    def __eq__(self, other: object) -> bool:
        """Whether the other mapping has the same entries, as bytes."""
    def __hash__(self) -> int: ...
    def __len__(self) -> int:
        """Counts the keys with a scan that reads no large value."""
    def __bool__(self) -> bool: ...
    def _count(self, lower: _Text | None, upper: _Text | None, prefix: _Text | None) -> int: ...
    @typing.overload
    def get(self, key: _Text, default: None = None) -> bytes | None:
        """Returns the value of `key`, or `default` if the key is missing."""
    @typing.overload
    def get[Result](self, key: _Text, default: Result) -> bytes | Result: ...
    def multi_get(self, keys: Iterable[_Text]) -> list[bytes | None]:
        """Returns the value of each key, or `None` for a missing key. All values come from one
        state of the database.

        On a cluster, the keys share one round trip, whereas each `get` takes a round trip of its
        own.
        """
    def scan(self, lower: _Text | None = None, upper: _Text | None = None, *,
             prefix: _Text | None = None, reverse: bool = False) -> Scan[tuple[bytes, bytes]]:
        """Yields the `(key, value)` pairs of a range, in bytewise key order and from one state of
        the database.

        The range includes `lower` and excludes `upper`, as in `scan("a", "b")`. You can also pass a
        `prefix`, as in `scan(prefix="user:", reverse=True)`. Bounds must then start with it:
        `scan(last_key + b"\\0", prefix="user:")` continues after the last key of a page.
        """
    def items(self, lower: _Text | None = None, upper: _Text | None = None, *,
              prefix: _Text | None = None, reverse: bool = False) -> Items:
        """Returns a view of the `(key, value)` pairs, like that of a `dict`. The arguments select a
        range, as in `scan`.

        `list(database.items())` counts the keys before it reads them, which costs further round
        trips on a cluster. `list(database.scan())` does not count first.
        """
    def keys(self, lower: _Text | None = None, upper: _Text | None = None, *,
             prefix: _Text | None = None, reverse: bool = False) -> Keys:
        """Returns a view of the keys, like that of a `dict`. The arguments select a range, as in
        `scan`."""
    def values(self, lower: _Text | None = None, upper: _Text | None = None, *,
               prefix: _Text | None = None, reverse: bool = False) -> Values:
        """Returns a view of the values, like that of a `dict`. The arguments select a range, as in
        `scan`."""

class Database(Reader, MutableMapping[bytes, bytes]):
    """A database or one of its keyspaces, as a mutable mapping with ordered keys. `firn.open`
    returns one.

    `database[key] = value` writes a key, and `del database[key]` raises `KeyError` if the key is
    missing. `update` writes all its entries atomically. `pop` and `setdefault` are atomic too.
    Python has no custom merge operators or compaction filters, because compactions would have to
    wait for the GIL.

    **Threads and processes.** A database is thread-safe and releases the GIL. It cannot be pickled.
    In a forked child, a database in a directory raises `firn.Closed`. A forked child can keep using
    a database on a cluster and its keyspaces, but the snapshots, scans and transactions that the
    child has inherited raise `firn.Closed`.

    **gevent and asyncio.** A call never yields. On a cluster, it blocks its thread, with all
    greenlets or tasks of that thread, until the cluster answers. With gevent, make the call in
    `gevent.get_hub().threadpool.apply`. With asyncio, open the database with `firn.aio.open`.

    **Ctrl-C** interrupts a call. A backup, checkpoint, verification or compaction that has started
    continues in the background until it is done or the database is closed. A cluster may still
    apply an interrupted write, so check on that write by reading through the same `Database`.

    **Errors on a cluster.** `except firn.DatabaseError` catches these three errors too:

    - `firn.Unavailable` means that nothing was written. Retry later.
    - `firn.UnknownOutcome` means that the write may be applied. Call `settle` before you repeat it.
    - `firn.SnapshotLost` means that you must start the scan, snapshot or transaction again.

    On a cluster, the calls about files and archives raise `firn.Unsupported`, for example `flush`,
    `backup`, `levels` and `sync_archive`.
    """
    def __setitem__(self, key: _Text, value: _Text) -> None: ...
    def __delitem__(self, key: _Text) -> None: ...
    @typing.overload
    def pop(self, key: _Text) -> bytes:
        """Atomically deletes `key` and returns its value. For a missing key, it returns `default`
        if you pass one, and otherwise raises `KeyError`."""
    @typing.overload
    def pop[Result](self, key: _Text, default: Result) -> bytes | Result: ...
    def popitem(self) -> tuple[bytes, bytes]:
        """Removes and returns the entry with the smallest key."""
    def setdefault(self, key: _Text, default: _Text = "") -> bytes:
        """Returns the value of `key`. If the key is missing, it first stores `default` there,
        atomically."""
    @typing.overload
    def update(self, entries: SupportsKeysAndGetItem[_Text, _Text], /, **named: _Text) -> None:
        """Writes all entries of a mapping, or of an iterable of pairs, atomically."""
    @typing.overload
    def update[Key: _Text](self, entries: SupportsKeysAndGetItem[Key, _Text], /,
                           **named: _Text) -> None: ...  # A Mapping is invariant in its keys.
    @typing.overload
    def update(self, entries: Iterable[tuple[_Text, _Text]] = ..., /, **named: _Text) -> None: ...
    def clear(self) -> None:
        """Deletes all keys of this keyspace with one write."""
    def __enter__(self) -> Database: ...
    def __exit__(self, *exception: object) -> None: ...
    def close(self) -> None:
        """Closes the database, and with it its keyspaces, scans, snapshots and transactions. The
        end of a `with` block does the same. If you close the handle of a keyspace, the database
        stays open.

        Without `close`, a database closes when its handle is dropped, even if a variable still
        holds one of its keyspaces. The exception is a database that has not been read or written by
        then, as in `firn.open(path).keyspace("users")`. Such a database stays open until everything
        that was derived from its handle is gone.
        """
    def put(self, key: _Text, value: _Text, *, durability: _Durability | None = None,
            expire_after: _Time | None = None) -> None:
        """Stores `value` under `key`.

        By default, the call returns once the write would survive a power loss, so write many keys
        with `update` or `batch`, which wait for the disk once. With `durability="process"`, here or
        in `firn.open`, the call does not wait, and the write survives only a crash of the process.

        With `expire_after`, the key expires after that many seconds, which must be above 0.
        `math.inf` makes the key permanent, even in a keyspace that has a lifetime.
        """
    def delete(self, key: _Text, *, durability: _Durability | None = None) -> None:
        """Deletes `key`. Deleting a missing key is not an error."""
    def delete_range(self, lower: _Text, upper: _Text | None, *,
                     durability: _Durability | None = None) -> None:
        """Deletes the keys from `lower` up to, but excluding, `upper`, at the cost of one write.
        With `upper=None`, it deletes through the last key."""
    def add(self, key: _Text, number: int, *, durability: _Durability | None = None,
            expire_after: _Time | None = None) -> None:
        """Adds `number` to a 64-bit integer that is stored as decimal text.

        A missing key counts as 0. `expire_after` applies only if the key is missing. If the value
        is not such an integer, or if the sum would overflow, `add` raises `firn.InvalidArgument`
        and changes nothing. Concurrent adds never conflict.
        """
    def increment(self, key: _Text, number: int = 1, *, durability: _Durability | None = None,
                  expire_after: _Time | None = None) -> int:
        """Adds like `add`, and returns the sum. No other write to the key comes in between.

        A cluster raises `firn.Unsupported` while it has a member of release 0.6.0.
        """
    def append(self, key: _Text, bytes: _Text, *, durability: _Durability | None = None,
               expire_after: _Time | None = None) -> None:
        """Appends `bytes` to the value of `key`, without reading the value.

        `expire_after` applies only if the key is missing.
        """
    def batch(self) -> Batch:
        """Returns an empty `Batch`, which collects writes and applies all or none of them."""
    def snapshot(self) -> Snapshot:
        """Returns a `Snapshot`, whose reads all see the present state of the database."""
    def transaction(self) -> Transaction:
        """Begins a `Transaction`. Its commit raises `firn.Conflict` if data that it read has
        changed. To retry automatically, use `transact`."""
    def transact[Result](self, body: Callable[[Transaction], Result], *,
                         durability: _Durability | None = None) -> Result:
        """Calls `body` with a transaction, commits the transaction, and returns the result of
        `body`. If `body` raises, nothing is written.

        After a conflict, `transact` calls `body` again. If a cluster has lost the transaction's
        snapshot, it also calls `body` again, whichever `Exception` the last call raised. After a
        few conflicts, other writers wait if they write keys that `body` has read. If `transact` is
        still retrying after 32 conflicts, it issues one `RuntimeWarning`.

        With a mirror, the first call of `body` may read stale data. Then `transact` calls it again,
        whether it has returned, discarded the transaction or raised an `Exception`. If the cluster
        cannot tell, `transact` raises that error, with the exception of `body` as its cause.

        The transaction ends with the call, so return values rather than a generator that reads them
        later. `transact` raises `TypeError` and writes nothing if `body` is defined with `async` or
        `yield`. The same happens if `body` returns the result of such a function while anything
        still refers to the transaction.

        With gevent, `body` may yield to other greenlets, but avoid that. `transact` cannot make the
        other greenlets of its thread wait, so it retries until none of them changes what `body` has
        read.
        """
    def settle(self, write_id: str) -> typing.Literal["applied", "never applied", "forgotten"]:
        """Finds out whether a write that raised `firn.UnknownOutcome` was applied. If the write has
        not been applied yet, it never will be.

        Pass the exception's `write_id`. Repeat the write, or `batch.commit()`, only if the answer
        is `"never applied"`. The answer `"forgotten"` means that only a read can tell. Any process
        of the same user may ask, repeatedly. If the cluster cannot decide yet, `settle` raises
        `firn.UnknownOutcome` again.

        A read through the `Database` that sent the write is safe without `settle`. A read through
        another `Database` or process can miss a write that is applied afterwards.
        """
    def bulk_load(self) -> BulkLoad:
        """Returns a `BulkLoad`, which writes keys in ascending order directly to tables. A cluster
        does not support bulk loads."""
    def changes_since(self, sequence: int = 0, *, prefix: _Text | None = None,
                      wait: _Time | None = None) -> ChangeStream:
        """Returns a stream of the writes after `sequence`, which you take from a `Snapshot`, from
        the last `Change` that you handled, or from `ChangeStream.sequence`.

        The database needs the option `change_retention`. Reading the stream raises `firn.NotFound`
        if some of the changes are no longer retained. If the database's URL names a keyspace, the
        stream has only the changes of that keyspace.

        With `prefix`, the stream has only the keys with that prefix, in this handle's own keyspace.
        A deleted range is cut to the prefix, and a user needs read access only to these keys. With
        only `wait`, the handle of a keyspace has the changes of that keyspace, and the database's
        handle has those of all keyspaces. With neither, both have those of all keyspaces.

        With `wait`, each step waits that long for a change before the iteration stops. `math.inf`
        waits without a limit. On a cluster, a step waits longer while the stream moves to another
        member. If it finds none within the URL's timeout and five seconds, it raises
        `firn.StoreUnavailable`, and the next step tries again.
        """
    def keyspace(self, name: str, *, compression: _Compression | None = ...,
                 expire_after: _Time | None = ...) -> Database:
        """Returns the keyspace with this name, which is a separate set of keys. A missing keyspace
        is created.

        `compression` overrides the database's option for this keyspace. `expire_after` is the
        default lifetime of the keys that are written later, or 0 for none. Both options are stored
        with the keyspace.
        """
    def keyspaces(self) -> list[str]:
        """Returns the names of all keyspaces.

        Bytes of a name that are not UTF-8 appear as in `os.fsdecode`, and the other calls accept a
        name in that form.
        """
    def drop_keyspace(self, name: str) -> None:
        """Deletes a keyspace with all its keys. The handles of that keyspace then raise
        `firn.NotFound`."""
    def flush(self) -> None:
        """Writes the data that is buffered in memory to a table, and waits until that is done."""
    def sync(self) -> None:
        """Makes every acknowledged write survive a power loss."""
    def compact_range(self, lower: _Text = "", upper: _Text | None = None) -> None:
        """Frees the space of deleted and overwritten data in a range of keys, by default in all
        keys. It may take minutes.

        The call flushes, and compacts the tables that overlap the range. It then rewrites each blob
        file of those tables that has a dead value or an old codec.
        """
    def checkpoint(self, directory: _Path) -> None:
        """Creates a consistent copy of the database in `directory`, which must be a new path on the
        same file system. The copy is cheap, because it hard-links the tables.

        Any number of processes can open a checkpoint with `read_only=True`, each with its own cache
        and memory budget. To publish data to the workers of a web server, let them open a symbolic
        link to a checkpoint. For each new version, point the link to a new checkpoint and reload
        the workers. Delete the old checkpoint after the old workers have exited.
        """
    def backup(self, folder: _Path) -> str:
        """Adds a backup to `folder`, and returns the backup's directory for `firn.restore`. The
        backup shares unchanged tables with the earlier backups in the folder."""
    def verify(self) -> int:
        """Checks every checksum of the database's tables, and returns the number of bytes that it
        read. It raises `firn.Corruption` if it finds damage."""
    def set_scrub(self, *, bytes_per_second: int = ..., pause: _Time = ...) -> None:
        """Starts or changes the scrub, which is a search for damaged data in the background.

        `bytes_per_second` limits its reads, and 0 stops the scrub. `pause` is the time between two
        passes.
        """
    def scrub_status(self) -> ScrubStatus:
        """Returns the progress of the search that `set_scrub` starts, and the first known
        damage."""
    def catch_up(self, timeout: _Time = 30) -> None:
        """Waits until a database from `firn.open_reader` or `firn.open_archive_reader` has caught
        up with its writer.

        A reader of a directory then sees every write that was acknowledged before this call. The
        call raises `firn.Busy` if the writer outpaces the reader until the timeout.
        """
    def reader_status(self) -> ReaderStatus:
        """Returns how far a database from `firn.open_reader` or `firn.open_archive_reader` lags
        behind its writer."""
    def mirror_status(self) -> MirrorStatus | None:
        """Returns the state of the mirror that a URL such as `"firn://db1/prices?mirror=1s"` asks
        for, or `None` without a mirror. It never waits for the cluster.

        If the mirror sends its reads to the cluster, the next read issues a `RuntimeWarning`, once
        for each cause.
        """
    def sync_archive(self, timeout: _Time = 60) -> None:
        """Waits until a restore from the archive would have every acknowledged write. It raises
        `firn.StoreUnavailable` after the timeout."""
    def archive_status(self) -> ArchiveStatus:
        """Returns how far the archive lags behind the database, and why archiving fails, if it
        does."""
    def estimate(self, lower: _Text = "", upper: _Text | None = None) -> dict[str, int]:
        """Estimates the size of a range without reading its data, and returns a dict with `bytes`
        and `entries`. Overwritten and deleted keys count until a compaction drops them."""
    def levels(self) -> list[LevelInfo]:
        """Returns the levels of the LSM tree, each with its tables."""
    def blob_files(self) -> list[BlobFileInfo]:
        """Returns the files that hold large values, oldest first."""
    def statistics(self) -> Statistics:
        """Returns the engine's counters, which start at zero when the database is opened."""
    def set_options(self, *, memory_budget_bytes: int = ..., memtable_bytes: int = ...,
                    durability: _Durability = ..., auto_compaction: bool = ...,
                    compact_when_idle: bool = ...,
                    background_bytes_per_second: int = ...) -> None:
        """Changes these options of `firn.open` while the database is open. The change applies to
        all keyspaces."""

class Snapshot(Reader):
    """A read-only view of a database and its keyspaces, as they were at one moment.

    Close a snapshot soon, because it keeps old values on the disk.
    """
    @property
    def sequence(self) -> int:
        """The number of the last write that this snapshot sees. Pass it to `Database.changes_since`
        to get the later writes."""
    def keyspace(self, keyspace: Database) -> Snapshot:
        """Returns a view of this snapshot that reads from `keyspace`.

        You can use the view in a `with` block. Inside another block of the same snapshot, only the
        outer block closes the snapshot. On its own, the view's block closes the whole snapshot.
        """
    def close(self) -> None:
        """Releases the snapshot. The end of a `with` block does the same."""
    def __enter__(self) -> Snapshot: ...
    def __exit__(self, *exception: object) -> None: ...

class Batch:
    """Writes that are applied atomically when the batch's `with` block ends. If the block raises,
    nothing is written. Of nested blocks, only the outer one commits."""
    def __setitem__(self, key: _Text, value: _Text) -> None: ...
    def __delitem__(self, key: _Text) -> None: ...
    def __len__(self) -> int: ...
    def put(self, key: _Text, value: _Text, *, expire_after: _Time | None = None) -> None:
        """Adds a write of `value` under `key`, as `batch[key] = value` does. `expire_after` counts
        from the commit."""
    def delete(self, key: _Text) -> None:
        """Adds a delete of `key`, as `del batch[key]` does."""
    def delete_range(self, lower: _Text, upper: _Text | None) -> None:
        """Adds a delete of the keys from `lower` up to, but excluding, `upper`. With `upper=None`,
        it deletes through the last key."""
    def add(self, key: _Text, number: int, *, expire_after: _Time | None = None) -> None:
        """Makes the commit add `number` to the value of `key`, or fail as `Database.add` does.
        `expire_after` counts from the commit, and applies only if the key is missing."""
    def append(self, key: _Text, bytes: _Text, *, expire_after: _Time | None = None) -> None:
        """Makes the commit append `bytes` to the value of `key`. `expire_after` counts from the
        commit, and applies only if the key is missing."""
    def keyspace(self, keyspace: Database) -> Batch:
        """Returns a view of this batch that writes to `keyspace`.

        You can write `with batch.keyspace(users) as view:`. Inside another block of the same batch,
        only the outer block commits. On its own, the view's block commits the whole batch.

        An exception in an inner block, or the view's `discard`, undoes only the writes of that
        block. If the batch was used meanwhile by another thread, task or generator, or by the
        consumer of a generator that yields in that block, the end of the outer block raises
        `firn.Closed` and writes nothing.
        """
    def commit(self, *, durability: _Durability | None = None) -> None:
        """Applies the writes atomically, and empties the batch.

        If `commit` raises, call it again to retry, or call `discard`. Both also work after the
        batch's block has ended. Until then, adding to the batch or ending its block normally raises
        `firn.InvalidArgument`.
        """
    def discard(self) -> None:
        """Empties the batch without writing anything."""
    def _leave(self, has_raised: bool, /) -> bool: ...
    def _take_for_commit(self) -> _Operations: ...
    def _keep_failed(self, operations: _Operations, /) -> None: ...
    def __enter__(self) -> Batch: ...
    def __exit__(self, type: type[BaseException] | None, exception: BaseException | None,
                 traceback: types.TracebackType | None) -> None: ...

class BulkLoad:
    """Writes keys in ascending order directly to tables. All keys become visible together when the
    load's `with` block ends without an exception."""
    def __setitem__(self, key: _Text, value: _Text) -> None: ...
    def put(self, key: _Text, value: _Text, *, expire_after: _Time | None = None) -> None:
        """Adds an entry, whose key must sort after the previous one. `expire_after` counts from
        this call."""
    def finish(self) -> None:
        """Makes all keys of the load visible atomically. The load ends even if this call fails, so
        a second call raises `firn.Closed`."""
    def discard(self) -> None:
        """Ends the load without making any of its keys visible."""
    def __enter__(self) -> BulkLoad: ...
    def __exit__(self, type: type[BaseException] | None, exception: BaseException | None,
                 traceback: types.TracebackType | None) -> None: ...

class ChangeStream(Iterator[Change]):
    """An iterator over writes, which `Database.changes_since` returns.

    The iteration stops once it has caught up, and its `wait` has passed without a change. Iterate
    over the same stream again to get newer changes.

    A wait releases the GIL, but blocks the other greenlets of its thread. Ctrl-C interrupts it, and
    the stream can then continue. Closing the database ends it with `firn.Closed`. In a forked child,
    a stream with a `wait` raises `firn.Closed`, so start a new one at its `sequence`.
    """
    @property
    def sequence(self) -> int:
        """The stream has yielded all its changes up to this sequence. Pass it to
        `Database.changes_since` to resume, also after a close.

        It also advances with writes to other keys. So store it from time to time, or
        else a quiet stream cannot resume once its last change is older than the retention.
        """
    def close(self) -> None:
        """Releases the stream. A step that waits in another thread raises `firn.Closed`, and so do
        all later steps. The end of a `with` block does the same."""
    def __iter__(self) -> ChangeStream: ...
    def __next__(self) -> Change: ...
    def __enter__(self) -> ChangeStream: ...
    def __exit__(self, *exception: object) -> None: ...

class Transaction(Reader):
    """A group of reads and writes that commits only if no other writer has changed the data that it
    read.

    A transaction sees one state of the database, plus its own writes. It commits when its `with`
    block ends, and writes nothing if the block raises. It ends with its block, or with the function
    of `Database.transact`, so a generator that reads from it later raises `firn.Closed`.
    """
    def __setitem__(self, key: _Text, value: _Text) -> None: ...
    def __delitem__(self, key: _Text) -> None: ...
    def put(self, key: _Text, value: _Text, *, expire_after: _Time | None = None) -> None:
        """Stores `value` under `key` at the commit. `expire_after` counts from the commit."""
    def delete(self, key: _Text) -> None:
        """Deletes `key` at the commit."""
    def delete_range(self, lower: _Text, upper: _Text | None) -> None:
        """Deletes the keys from `lower` up to, but excluding, `upper` at the commit. With
        `upper=None`, it deletes through the last key."""
    def add(self, key: _Text, number: int, *, expire_after: _Time | None = None) -> None:
        """Makes the commit add `number` to the value of `key`, or fail as `Database.add` does. It
        causes no conflict. `expire_after` counts from the commit, and applies only if the key is
        missing."""
    def append(self, key: _Text, bytes: _Text, *, expire_after: _Time | None = None) -> None:
        """Appends `bytes` to the value of `key`. It reads nothing, so it causes no conflict.
        `expire_after` counts from the commit, and applies only if the key is missing."""
    def keyspace(self, keyspace: Database) -> Transaction:
        """Returns a view of this transaction that reads and writes `keyspace`.

        You can write `with transaction.keyspace(users) as view:`. Inside another block of the same
        transaction, or inside `Database.transact`, only the outer one commits. On its own, the
        view's block commits the whole transaction.

        An exception in an inner block discards the whole transaction. If you catch the exception
        and do not call `discard`, the end of the outer block, or `transact`, raises `firn.Closed`.
        """
    def commit(self, *, durability: _Durability | None = None) -> None:
        """Applies the writes atomically. It raises `firn.Conflict`, and writes nothing, if another
        writer has changed data that the transaction read.

        The transaction ends even if the commit fails, so a second commit raises `firn.Closed`.
        """
    def discard(self) -> None:
        """Ends the transaction without writing anything."""
    def __enter__(self) -> Transaction: ...
    def __exit__(self, type: type[BaseException] | None, exception: BaseException | None,
                 traceback: types.TracebackType | None) -> None: ...

def open(directory: _Path, *, create_if_missing: bool = True, error_if_exists: bool = False,
         in_memory: bool = False, read_only: bool = False, memory_budget_bytes: int = ...,
         memtable_bytes: int = ..., durability: _Durability = "disk",
         sync_interval: _Time = 0.1, wal: bool = True,
         wal_append: _WalAppend = "auto",
         compression: _Compression = "dense", block_bytes: int = ..., bloom_bits_per_key: int = 10,
         table_bytes: int = ..., level0_tables_max: int = ..., level0_bytes_max: int = ...,
         level1_bytes_max: int = ..., level_ratio: int = ..., auto_compaction: bool = True,
         compact_when_idle: bool = True, background_bytes_per_second: int = 0,
         change_retention: _Time = 0, keep_changes_for: _Time = 0,
         background_threads: int = 0, archive: _Path | None = None,
         archive_key: bytes | None = None, archive_key_file: _Path | None = None,
         archive_retention: _Time = ..., archive_interval: _Time = 1, local_bytes_max: int = 0,
         archive_backlog_bytes_max: int = ..., archive_close_timeout: _Time = 30,
         archive_take_over: bool = False, resources: Resources | None = None) -> Database:
    """Opens the database in a directory, or the cluster at a URL such as `"firn://db1,db2,db3"`. By
    default, a missing database is created. `"firn://db1,db2,db3/search"` opens the keyspace
    `search`, as a database of its own.

    Only one handle can have a directory open for writing, and a second `open` raises `firn.Busy`.
    Other processes can follow the writer with `firn.open_reader`.

    The manual's reference of options explains the keyword arguments. `keep_changes_for` is an alias
    of `change_retention`. `archive` is a directory, or a URL such as `"s3://bucket/prefix"`, in
    which the database is backed up continuously. To encrypt the archive, pass `archive_key`, which
    is 32 random bytes, or `archive_key_file`.
    """

def open_reader(directory: _Path, *, poll_interval: _Time = 0.002, memory_budget_bytes: int = ...,
                memtable_bytes: int = ...) -> Database:
    """Opens a database for reading while another process may be writing to it, and follows the
    writes.

    Pass the same memory options as the writer uses. With a `poll_interval` of 0, the reader
    advances only when you call `Database.catch_up`. The URL of a cluster gives a read-only database
    that is always current.
    """

def destroy(directory: _Path) -> None:
    """Deletes the database in `directory`, which must not be open."""

def restore(backup: _Path, directory: _Path) -> None:
    """Creates a database in a new `directory` from a backup that `Database.backup` has returned."""

def list_archive(archive: _Path, *, archive_key: bytes | None = None,
                 archive_key_file: _Path | None = None) -> list[ArchiveSpan]:
    """Returns the periods in which every moment can be restored from the archive, oldest first."""

def verify_archive(archive: _Path, *, archive_key: bytes | None = None,
                   archive_key_file: _Path | None = None) -> ArchiveReport:
    """Reads every object of the archive that any restore needs, and checks every checksum. The
    report names each damaged or missing object."""

def rotate_archive_key(archive: _Path, *, archive_key: bytes | None = None,
                       archive_key_file: _Path | None = None, new_key: bytes | None = None,
                       new_key_file: _Path | None = None, keep_old_key: bool = False) -> None:
    """Lets a new key open an encrypted archive, without uploading any data again. The old key is
    revoked unless you pass `keep_old_key=True`."""

def restore_archive(archive: _Path, directory: _Path, *, time: _Moment | None = None,
                    sequence: int | None = None, background_threads: int = 0,
                    archive_key: bytes | None = None,
                    archive_key_file: _Path | None = None) -> ArchivePoint:
    """Creates a database in `directory` from an archive, as it was at a `time` or a `sequence`.
    With neither, it restores the newest state.

    `time` is a `datetime.datetime` or a number of Unix seconds. The result names the state that was
    restored.
    """

def open_archive_at(archive: _Path, scratch_directory: _Path, *, time: _Moment | None = None,
                    sequence: int | None = None, memory_budget_bytes: int = ...,
                    memtable_bytes: int = ..., archive_key: bytes | None = None,
                    archive_key_file: _Path | None = None) -> Database:
    """Opens an archived database read-only, as it was at a `time` or a `sequence`. With neither, it
    opens the newest state.

    The database downloads only what you read. `scratch_directory` must be new or empty. Delete that
    directory after you have closed the database.
    """

def open_archive_reader(archive: _Path, *, cache_directory: _Path | None = None,
                        cache_bytes: int = ..., poll_interval: _Time = 1,
                        memory_budget_bytes: int = ..., memtable_bytes: int = ...,
                        archive_key: bytes | None = None,
                        archive_key_file: _Path | None = None) -> Database:
    """Opens an archived database for reading, on any machine, and follows the writes as they reach
    the archive.

    Without `cache_directory`, the downloaded blocks are cached in memory.
    """

# The rest is for firn.aio. The extension's files async_*.h describe it.
type _Call = int  # The ID of a call that has started.

class _Body: ...

class _Loop:
    def __init__(self, body: contextvars.ContextVar[_Body], directory: _Path, archive: _Path | None,
                 options: dict[str, object], /) -> None: ...
    def run_due(self) -> list[tuple[_Call, typing.Any]]: ...
    def cancel(self, call: _Call, /) -> None: ...
    def descriptor(self) -> int: ...
    def is_idle(self) -> bool: ...
    def is_cluster(self) -> bool: ...
    def location(self) -> bytes: ...
    def check_process(self) -> None: ...
    def is_inherited(self) -> bool: ...
    def check_location(self) -> _Call: ...
    def open(self) -> _Call: ...
    def close(self) -> _Call | None: ...
    def stop(self) -> None: ...

class _Operations:
    @staticmethod
    def put(key: _Text, value: _Text, /) -> _Operations: ...
    @staticmethod
    def add(key: _Text, number: int, /) -> _Operations: ...
    @staticmethod
    def append(key: _Text, bytes: _Text, /) -> _Operations: ...
    @staticmethod
    def delete(key: _Text, /) -> _Operations: ...
    @staticmethod
    def delete_range(lower: _Text, upper: _Text | None, /) -> _Operations: ...
    @staticmethod
    def update(database: Database, entries: object, /, **named: _Text) -> _Operations: ...
    def copy(self) -> _Operations: ...

class _Feed:
    def fetch(self) -> _Call: ...

class _ChangeFeed:
    def fetch(self) -> _Call: ...
    def end_wait(self) -> None: ...
    def close(self) -> None: ...
    def wait_seconds(self) -> float: ...

class _Source:
    def __init__(self, loop: _Loop, keyspace: Database, /) -> None: ...
    def get(self, key: _Text, /) -> _Call: ...
    def contains(self, key: _Text, /) -> _Call: ...
    def multi_get(self, keys: Iterable[_Text], /) -> _Call: ...
    def count(self, lower: _Text | None, upper: _Text | None, prefix: _Text | None, /) -> _Call: ...
    def scan(self, lower: _Text | None, upper: _Text | None, prefix: _Text | None, reverse: bool,
             needs_values: bool, /) -> _Feed: ...
    def get_at_once(self, key: _Text, /) -> bytes | None | typing.Literal[False]: ...
    def has_mirror(self) -> bool: ...
    def warn_of_mirror(self) -> None: ...
    def snapshot(self) -> _Snapshot: ...
    def transaction(self) -> _Transaction: ...
    def write(self, operations: _Operations, durability: _Durability | None,
              expire_after: _Time | None, /) -> _Call: ...
    def increment(self, key: _Text, number: int, durability: _Durability | None,
                  expire_after: _Time | None, /) -> _Call: ...
    def pop(self, key: _Text, /) -> _Call: ...
    def setdefault(self, key: _Text, default: _Text, /) -> _Call: ...
    def keyspace(self, parent: Database, name: str, options: Mapping[str, object], /) -> _Call: ...
    def is_open(self) -> bool: ...
    def close_keyspace(self) -> _Call: ...
    def keyspaces(self) -> _Call: ...
    def drop_keyspace(self, name: str, /) -> _Call: ...
    def settle(self, write_id: str, /) -> _Call: ...
    def estimate(self, lower: _Text, upper: _Text | None, /) -> _Call: ...
    def sync(self) -> _Call: ...
    def changes_since(self, sequence: int, prefix: _Text | None, wait: _Time | None,
                      /) -> _ChangeFeed: ...

class _Snapshot(_Source):
    def open(self) -> _Call: ...
    def view(self, keyspace: _Source, /) -> _Snapshot: ...
    def sequence(self) -> int: ...
    def close(self) -> None: ...
    def enter(self) -> None: ...
    def exit(self) -> None: ...

class _Transaction(_Source):
    def open(self) -> _Call: ...
    def view(self, keyspace: _Source, /) -> _Transaction: ...
    def collect(self, operations: _Operations, expire_after: _Time | None, /) -> None: ...
    def commit(self, durability: _Durability | None, /) -> _Call: ...
    def discard(self) -> None: ...
    def enter(self) -> None: ...
    def exit(self, has_raised: bool, /) -> bool: ...
    def has_ended(self) -> bool: ...
    def has_begun_commit(self) -> bool: ...
    def is_refused(self) -> bool: ...

class _Attempts:
    def __init__(self, database: _Source, durability: _Durability | None, /) -> None: ...
    def body(self) -> _Body: ...
    def needs_turn(self) -> bool: ...
    def await_turn(self) -> _Call: ...
    def begin(self) -> _Transaction: ...
    def commit(self) -> _Call: ...
    def is_tentative(self) -> bool: ...
    def may_rerun(self) -> bool: ...
    def fail(self) -> _Call: ...
    def end(self) -> None: ...
