# SPDX-License-Identifier: Apache-2.0
"""The dicts in which a Database describes itself. The C++ headers explain their fields."""
import datetime
import typing


class TableInfo(typing.TypedDict):
    """One table file in a `LevelInfo`. Its `entries` include old versions and tombstones."""
    name: str
    size_bytes: int
    entries: int
    min_key: bytes
    max_key: bytes


class LevelInfo(typing.TypedDict):
    """One level of the LSM tree, as `Database.levels` returns it.

    The level is compacted once its `total_bytes` exceed `max_bytes`. `sorted` is true if its tables
    do not overlap.
    """
    level: int
    tables: list[TableInfo]
    total_bytes: int
    max_bytes: int
    sorted: bool


class BlobFileInfo(typing.TypedDict):
    """One file of large values, as `Database.blob_files` returns it. `garbage_bytes` estimates the
    part that no table refers to."""
    name: str
    size_bytes: int
    garbage_bytes: int


class ScrubStatus(typing.TypedDict):
    """The result of `Database.scrub_status`. `passes` counts the completed passes, and `damage`
    describes the first known damage."""
    passes: int
    bytes_read: int
    damage: str | None


class ReaderStatus(typing.TypedDict):
    """The result of `Database.reader_status`.

    - `sequence` is the last write that reads see.
    - `lag` is in seconds. Reads see every write that was acknowledged at least this long ago.
    - `error` says why the reader does not follow the writer, or is `None`.
    """
    sequence: int
    lag: float
    error: str | None


class MirrorStatus(typing.TypedDict):
    """The result of `Database.mirror_status`.

    - `state` is `"current"` while reads run in this process. They go to the cluster while the
      mirror is `"copying"` the keys, is `"behind"` its lag, or has `"stopped"` and will try again.
    - `sequence` is the last write that the copy has.
    - `lag` is in seconds. The copy has every write that was acknowledged at least this long ago.
    - `local_reads` and `remote_reads` count each get, multi-get, count and page of a scan.
    - `copies` counts how often the mirror has copied all keys.
    - `error` is the last failure of a mirror that is not current, or `None`.
    """
    state: typing.Literal["copying", "current", "behind", "stopped"]
    sequence: int
    lag: float
    memory_bytes: int
    local_reads: int
    remote_reads: int
    copies: int
    error: str | None


class ArchiveStatus(typing.TypedDict):
    """The result of `Database.archive_status`. The requests and transfers count from the opening of
    the database.

    - `lag` is the age in seconds of the oldest write that a restore would miss.
    - `archived_sequence` is the write up to which a restore has all writes.
    - `error` says why archiving is failing, or is `None`.
    - `is_stopped` is true if another writer has taken the archive over.
    - `gaps` counts the gaps that failures have left in the history since the database was opened.
    - `backlog_bytes` is the size of the writes that wait for their upload.
    - `local_bytes` is the size of the database's directory. Without a local limit, it counts only
      the tables.
    - `cold_bytes` is the size of the tables that are only in the archive.
    """
    lag: float
    archived_sequence: int
    error: str | None
    is_stopped: bool
    gaps: int
    backlog_bytes: int
    local_bytes: int
    cold_bytes: int
    read_requests: int
    write_requests: int
    bytes_downloaded: int
    bytes_uploaded: int


class ArchivePoint(typing.TypedDict):
    """One state of an archived database, with its `time` in UTC and its `sequence`."""
    time: datetime.datetime
    sequence: int


class ArchiveSpan(typing.TypedDict):
    """A period in which every moment can be restored, as `firn.list_archive` returns it. `cause`
    says why the period does not continue the previous one."""
    first: ArchivePoint
    last: ArchivePoint
    cause: str


class ArchiveReport(typing.TypedDict):
    """The result of `firn.verify_archive`. `objects` and `bytes` count what was checked, and
    `damage` has one text for each damaged or missing object."""
    objects: int
    bytes: int
    damage: list[str]


class Statistics(typing.TypedDict):
    """The result of `Database.statistics`. The delays are in seconds, and the C++ header
    `firn/statistics.h` explains each counter."""
    writes: int
    user_bytes: int
    wal_bytes: int
    wal_syncs: int
    memtable_bytes: int
    write_delays: int
    flushes: int
    flush_bytes_written: int
    compactions: int
    compactions_pending: int
    compaction_bytes_read: int
    compaction_bytes_written: int
    compaction_entries_dropped: int
    gets: int
    gets_found: int
    memtable_hits: int
    filter_checks: int
    filter_useful: int
    filter_false_positives: int
    blocks_consulted: int
    cache_hits: int
    cache_misses: int
    cache_bytes: int
    table_bytes_read: int
    damaged_tables: int
    tables_to_delete: int
    delay_memtables: float
    delay_level0: float
    delay_debt: float
