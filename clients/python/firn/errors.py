# SPDX-License-Identifier: Apache-2.0
"""Exceptions raised by a Database, in a directory or on a cluster."""
from firn import failures
from firn.failures import FirnError


class DatabaseError(FirnError):
    """The base class of the errors that a `Database` raises. The message says what failed and
    where."""


class InvalidArgument(DatabaseError, ValueError):
    """The call can never succeed with these arguments. Fix them."""


class NotFound(DatabaseError):
    """The file, directory or keyspace does not exist. Check the name."""


class AlreadyExists(DatabaseError):
    """A database or file already exists at that path. Choose another."""


class Busy(DatabaseError):
    """Another handle, in this process or another, has the database open. Close that handle first,
    or use `firn.open_reader`."""


class Corruption(DatabaseError):
    """A checksum or structure is invalid. Other data stays readable.

    To recover the database, follow docs/library/repair.md.
    """


class IoError(DatabaseError):
    """A system call failed. The database may be read-only until it is reopened."""


class NoSpace(DatabaseError):
    """Out of disk space or file descriptors. Free some and retry; there is no need to reopen."""


class ReadOnly(DatabaseError):
    """The database was opened read-only, or became read-only after a failure. Reopen it."""


class Unsupported(DatabaseError):
    """The call is not supported on a cluster, or the file or option needs another version or a
    missing system feature."""


class Closed(DatabaseError):
    """The database or a dependent object was closed, or was inherited across a fork."""


class Conflict(DatabaseError):
    """Another writer changed data that the transaction read. Retry the transaction."""


class StoreUnavailable(DatabaseError, failures.Unavailable):
    """The cluster or the archive's store is failing. Retry later; there is no need to reopen."""


class UnknownOutcome(DatabaseError, failures.UnknownOutcome):
    """A cluster may or may not apply the write. Before you repeat it, pass `write_id` to
    Database.settle, or read through the same Database. A read through another, or in another
    process, can miss a write that is applied afterwards.

    firn.UnknownOutcome is the base class, which Client raises too."""


class SnapshotLost(DatabaseError):
    """The member that held the snapshot of a read has failed, or has dropped the snapshot. Start
    the scan, snapshot or transaction again."""
