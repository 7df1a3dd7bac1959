# SPDX-License-Identifier: Apache-2.0
"""A database in a directory or on a cluster. Keys and values are bytes, or str as UTF-8, and come
back as bytes."""
import datetime
import os
import types
import typing
from collections.abc import Callable, Iterable, Iterator, Mapping, MutableMapping

from _typeshed import SupportsKeysAndGetItem

from firn.change import Change
from firn.reports import (ArchivePoint, ArchiveReport, ArchiveSpan, ArchiveStatus, BlobFileInfo,
                          LevelInfo, ReaderStatus, ScrubStatus, Statistics)
from firn.views import Items, Keys, Values

_Text = bytes | bytearray | memoryview | str
_Path = str | bytes | os.PathLike[str] | os.PathLike[bytes]
_Time = float | datetime.timedelta
_Moment = float | datetime.datetime  # A number counts seconds since 1970.
_Durability = typing.Literal["process", "disk"]
_WalAppend = typing.Literal["auto", "write", "mapped"]
_Compression = typing.Literal["none", "lz4", "zstd", "dense"]
_Key = typing.TypeVar("_Key", bound=_Text)  # A Mapping is invariant in its keys.
_Yielded = typing.TypeVar("_Yielded")
_Result = typing.TypeVar("_Result")

class Resources:
    """One memory budget and one set of threads for all databases that are opened with it."""
    def __init__(self, memory_budget_bytes: int, background_threads: int = 0) -> None: ...

class Scan(Iterator[_Yielded]):
    """Iterates over the data as of its creation. After an error, each step raises it again."""
    def __iter__(self) -> Scan[_Yielded]: ...
    def __next__(self) -> _Yielded: ...
    @property
    def expires(self) -> float | None:
        """When the last entry that it has yielded expires, in Unix seconds."""

class Reader(Mapping[bytes, bytes]):
    """A read-only mapping. Scans are in bytewise key order."""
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
    def get(self, key: _Text, default: None = None) -> bytes | None: ...
    @typing.overload
    def get(self, key: _Text, default: _Result) -> bytes | _Result: ...
    def multi_get(self, keys: Iterable[_Text]) -> list[bytes | None]:
        """Reads all keys from one state. On a cluster, they share a round trip."""
    def scan(self, lower: _Text | None = None, upper: _Text | None = None, *,
             prefix: _Text | None = None, reverse: bool = False) -> Scan[tuple[bytes, bytes]]: ...
    def items(self, lower: _Text | None = None, upper: _Text | None = None, *,
              prefix: _Text | None = None, reverse: bool = False) -> Items: ...
    def keys(self, lower: _Text | None = None, upper: _Text | None = None, *,
             prefix: _Text | None = None, reverse: bool = False) -> Keys: ...
    def values(self, lower: _Text | None = None, upper: _Text | None = None, *,
               prefix: _Text | None = None, reverse: bool = False) -> Values: ...

class Database(Reader, MutableMapping[bytes, bytes]):
    """A database or one of its keyspaces. Thread-safe."""
    def __setitem__(self, key: _Text, value: _Text) -> None: ...
    def __delitem__(self, key: _Text) -> None: ...
    @typing.overload
    def pop(self, key: _Text) -> bytes: ...
    @typing.overload
    def pop(self, key: _Text, default: _Result) -> bytes | _Result: ...
    def popitem(self) -> tuple[bytes, bytes]:
        """Removes and returns the entry with the smallest key."""
    def setdefault(self, key: _Text, default: _Text = "") -> bytes: ...
    @typing.overload
    def update(self, entries: SupportsKeysAndGetItem[_Text, _Text], /, **named: _Text) -> None:
        """Writes all entries atomically."""
    @typing.overload
    def update(self, entries: SupportsKeysAndGetItem[_Key, _Text], /, **named: _Text) -> None: ...
    @typing.overload
    def update(self, entries: Iterable[tuple[_Text, _Text]] = ..., /, **named: _Text) -> None: ...
    def clear(self) -> None: ...
    def __enter__(self) -> Database: ...
    def __exit__(self, *exception: object) -> None: ...
    def close(self) -> None:
        """Also closes its keyspaces, scans, snapshots and transactions."""
    def put(self, key: _Text, value: _Text, *, durability: _Durability | None = None,
            expire_after: _Time | None = None) -> None: ...
    def delete(self, key: _Text, *, durability: _Durability | None = None) -> None:
        """Deleting a missing key is not an error."""
    def delete_range(self, lower: _Text, upper: _Text | None, *,
                     durability: _Durability | None = None) -> None:
        """Deletes all keys in [lower, upper) at the cost of one write."""
    def add(self, key: _Text, number: int, *, durability: _Durability | None = None,
            expire_after: _Time | None = None) -> None:
        """Adds to a number stored as text, without reading it. A missing key counts as 0.
        Here and in `append`, `expire_after` applies only if the key is missing."""
    def append(self, key: _Text, bytes: _Text, *, durability: _Durability | None = None,
               expire_after: _Time | None = None) -> None: ...
    def batch(self) -> Batch: ...
    def snapshot(self) -> Snapshot: ...
    def transaction(self) -> Transaction: ...
    def transact(self, body: Callable[[Transaction], _Result], *,
                 durability: _Durability | None = None) -> _Result:
        """Calls `body` with a transaction and commits it. Calls it again after a conflict, or if a
        cluster has lost its snapshot. After a few conflicts, other writes to what it has read wait
        for it. The transaction ends with the call, so return values rather than a generator that
        reads them later. Raises TypeError, and writes nothing, if `body` is defined with `async` or
        `yield`, or returns such a function's result that has the transaction."""
    def settle(self, write_id: str) -> typing.Literal["applied", "never applied", "forgotten"]:
        """Decides the write of an UnknownOutcome: if it has not been applied yet, it never will be.
        "forgotten" means that only a read can tell. Any process of the same user may ask,
        repeatedly. Raises Unavailable if the cluster cannot decide yet."""
    def bulk_load(self) -> BulkLoad: ...
    def changes_since(self, sequence: int = 0) -> ChangeStream:
        """Requires the change_retention option. Reading the stream raises NotFound if some of the
        changes are no longer retained."""
    def keyspace(self, name: str, *, compression: _Compression | None = ...,
                 expire_after: _Time | None = ...) -> Database:
        """Returns a separate namespace within this database, creating it if it is missing."""
    def keyspaces(self) -> list[str]:
        """Bytes that are not UTF-8 appear as in os.fsdecode, and the other calls accept that."""
    def drop_keyspace(self, name: str) -> None: ...
    def flush(self) -> None: ...
    def sync(self) -> None: ...
    def compact_range(self, lower: _Text = "", upper: _Text | None = None) -> None:
        """Flushes, and compacts the tables that overlap the range.

        Then rewrites each of their blob files that has a dead value or an old codec."""
    def checkpoint(self, directory: _Path) -> None: ...
    def backup(self, folder: _Path) -> str:
        """Adds a backup that shares tables with earlier ones, and returns its directory."""
    def verify(self) -> int: ...
    def set_scrub(self, *, bytes_per_second: int = ..., pause: _Time = ...) -> None:
        """Starts or changes the background search for damage. A rate of 0 stops it."""
    def scrub_status(self) -> ScrubStatus: ...
    def catch_up(self, timeout: _Time = 30) -> None:
        """In a reader, waits until reads see every write that was acknowledged before this call.
        Raises Busy if the writer outpaces the reader until the timeout."""
    def reader_status(self) -> ReaderStatus: ...
    def sync_archive(self, timeout: _Time = 60) -> None:
        """Waits until a restore from the archive has every acknowledged write. Raises
        StoreUnavailable after the timeout."""
    def archive_status(self) -> ArchiveStatus: ...
    def estimate(self, lower: _Text = "", upper: _Text | None = None) -> dict[str, int]: ...
    def levels(self) -> list[LevelInfo]: ...
    def blob_files(self) -> list[BlobFileInfo]: ...
    def statistics(self) -> Statistics: ...
    def set_options(self, *, memory_budget_bytes: int = ..., memtable_bytes: int = ...,
                    durability: _Durability = ..., auto_compaction: bool = ...,
                    compact_when_idle: bool = ...,
                    background_bytes_per_second: int = ...) -> None: ...

class Snapshot(Reader):
    """A point-in-time view of a database and its keyspaces. Close it soon: it pins old data."""
    @property
    def sequence(self) -> int:
        """Given to `changes_since`, it yields the writes that this snapshot lacks."""
    def keyspace(self, keyspace: Database) -> Snapshot: ...
    def close(self) -> None: ...
    def __enter__(self) -> Snapshot: ...
    def __exit__(self, *exception: object) -> None: ...

class Batch:
    """Writes that are applied atomically when the `with` block exits without an exception."""
    def __setitem__(self, key: _Text, value: _Text) -> None: ...
    def __delitem__(self, key: _Text) -> None: ...
    def __len__(self) -> int: ...
    def put(self, key: _Text, value: _Text, *, expire_after: _Time | None = None) -> None: ...
    def delete(self, key: _Text) -> None: ...
    def delete_range(self, lower: _Text, upper: _Text | None) -> None: ...
    def add(self, key: _Text, number: int, *, expire_after: _Time | None = None) -> None: ...
    def append(self, key: _Text, bytes: _Text, *, expire_after: _Time | None = None) -> None: ...
    def keyspace(self, keyspace: Database) -> Batch:
        """Returns a view of this batch that writes to `keyspace`."""
    def commit(self, *, durability: _Durability | None = None) -> None:
        """Writes and empties the batch. If it raises, call it again to retry, or discard()."""
    def discard(self) -> None: ...
    def __enter__(self) -> Batch: ...
    def __exit__(self, type: type[BaseException] | None, exception: BaseException | None,
                 traceback: types.TracebackType | None) -> None: ...

class BulkLoad:
    """Writes ascending keys directly to tables. They become visible atomically when the `with`
    block exits without an exception."""
    def __setitem__(self, key: _Text, value: _Text) -> None: ...
    def put(self, key: _Text, value: _Text, *, expire_after: _Time | None = None) -> None: ...
    def finish(self) -> None: ...
    def discard(self) -> None: ...
    def __enter__(self) -> BulkLoad: ...
    def __exit__(self, type: type[BaseException] | None, exception: BaseException | None,
                 traceback: types.TracebackType | None) -> None: ...

class ChangeStream(Iterator[Change]):
    """Stops when it has caught up. Iterate again later for newer changes."""
    def __iter__(self) -> ChangeStream: ...
    def __next__(self) -> Change: ...

class Transaction(Reader):
    """An atomic group of reads and writes. Committing raises Conflict if another writer has changed
    data that the transaction read."""
    def __setitem__(self, key: _Text, value: _Text) -> None: ...
    def __delitem__(self, key: _Text) -> None: ...
    def put(self, key: _Text, value: _Text, *, expire_after: _Time | None = None) -> None: ...
    def delete(self, key: _Text) -> None: ...
    def delete_range(self, lower: _Text, upper: _Text | None) -> None: ...
    def add(self, key: _Text, number: int, *, expire_after: _Time | None = None) -> None: ...
    def append(self, key: _Text, bytes: _Text, *, expire_after: _Time | None = None) -> None: ...
    def keyspace(self, keyspace: Database) -> Transaction:
        """Returns a view of this transaction that operates on `keyspace`."""
    def commit(self, *, durability: _Durability | None = None) -> None: ...
    def discard(self) -> None: ...
    def __enter__(self) -> Transaction: ...
    def __exit__(self, type: type[BaseException] | None, exception: BaseException | None,
                 traceback: types.TracebackType | None) -> None: ...

def open(directory: _Path, *, create_if_missing: bool = True, error_if_exists: bool = False,
         in_memory: bool = False, read_only: bool = False, memory_budget_bytes: int = ...,
         memtable_bytes: int = ..., durability: _Durability = "process",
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
    """Opens the database in a directory, by default creating it if it is missing, or the cluster at
    a URL such as "firn://db1,db2,db3".
    `keep_changes_for` is an alias of `change_retention`. `archive` is a directory, or a URL such as
    "s3://bucket/prefix", in which the database is archived continuously. `archive_key`, which is 32
    random bytes, or `archive_key_file` encrypts the archive."""

def open_reader(directory: _Path, *, poll_interval: _Time = 0.002, memory_budget_bytes: int = ...,
                memtable_bytes: int = ...) -> Database:
    """Opens a database that another process may be writing, and follows it. Give it the writer's
    memory options. With a `poll_interval` of 0, only `catch_up` advances it. The URL of a cluster
    gives a read-only database that is always current."""

def destroy(directory: _Path) -> None:
    """Deletes a database, which must not be open."""

def restore(backup: _Path, directory: _Path) -> None:
    """Creates a database from a backup."""

def list_archive(archive: _Path, *, archive_key: bytes | None = None,
                 archive_key_file: _Path | None = None) -> list[ArchiveSpan]:
    """Returns what can be restored, oldest first."""

def verify_archive(archive: _Path, *, archive_key: bytes | None = None,
                   archive_key_file: _Path | None = None) -> ArchiveReport:
    """Reads every object that any restore needs, and checks every checksum."""

def rotate_archive_key(archive: _Path, *, archive_key: bytes | None = None,
                       archive_key_file: _Path | None = None, new_key: bytes | None = None,
                       new_key_file: _Path | None = None, keep_old_key: bool = False) -> None:
    """Lets the new key open the archive, and by default revokes the old one. Uploads no data."""

def restore_archive(archive: _Path, directory: _Path, *, time: _Moment | None = None,
                    sequence: int | None = None, background_threads: int = 0,
                    archive_key: bytes | None = None,
                    archive_key_file: _Path | None = None) -> ArchivePoint:
    """Creates a database as it was at a time or a sequence, by default the newest."""

def open_archive_at(archive: _Path, scratch_directory: _Path, *, time: _Moment | None = None,
                    sequence: int | None = None, memory_budget_bytes: int = ...,
                    memtable_bytes: int = ..., archive_key: bytes | None = None,
                    archive_key_file: _Path | None = None) -> Database:
    """Opens such a state read-only, and downloads only what it reads. Delete `scratch_directory`,
    which must be new or empty, after closing it."""

def open_archive_reader(archive: _Path, *, cache_directory: _Path | None = None,
                        cache_bytes: int = ..., poll_interval: _Time = 1,
                        memory_budget_bytes: int = ..., memtable_bytes: int = ...,
                        archive_key: bytes | None = None,
                        archive_key_file: _Path | None = None) -> Database:
    """Like `open_reader`, but follows the archive, on any machine. Without `cache_directory`, the
    blocks that it downloads are cached in memory."""
