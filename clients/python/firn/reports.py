# SPDX-License-Identifier: Apache-2.0
"""The dicts in which a Database describes itself. The C++ headers explain their fields."""
import datetime
import typing


class TableInfo(typing.TypedDict):
    name: str
    size_bytes: int
    entries: int
    min_key: bytes
    max_key: bytes


class LevelInfo(typing.TypedDict):
    level: int
    tables: list[TableInfo]
    total_bytes: int
    max_bytes: int
    sorted: bool


class BlobFileInfo(typing.TypedDict):
    name: str
    size_bytes: int
    garbage_bytes: int


class ScrubStatus(typing.TypedDict):
    passes: int
    bytes_read: int
    damage: str | None  # The first known damage.


class ReaderStatus(typing.TypedDict):
    sequence: int  # The last write that reads see.
    lag: float  # Reads see every write that was acknowledged at least this many seconds ago.
    error: str | None  # Why the reader does not follow the writer.


class ArchiveStatus(typing.TypedDict):
    lag: float  # The age in seconds of the oldest write that a restore would miss.
    archived_sequence: int
    error: str | None  # Why archiving is failing.
    is_stopped: bool  # Another writer has taken the archive over.
    gaps: int
    backlog_bytes: int
    local_bytes: int
    cold_bytes: int
    read_requests: int
    write_requests: int
    bytes_downloaded: int
    bytes_uploaded: int


class ArchivePoint(typing.TypedDict):
    time: datetime.datetime  # In UTC.
    sequence: int


class ArchiveSpan(typing.TypedDict):
    """A period in which every moment can be restored."""
    first: ArchivePoint
    last: ArchivePoint
    cause: str  # Why it does not continue the previous one.


class ArchiveReport(typing.TypedDict):
    objects: int
    bytes: int
    damage: list[str]  # One for each damaged or missing object.


class Statistics(typing.TypedDict):
    """The delays are in seconds."""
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
