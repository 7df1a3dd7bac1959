# SPDX-License-Identifier: Apache-2.0
"""The records that Database.changes_since yields."""
import typing


class Change(typing.NamedTuple):
    """One write. `ends_batch` marks the last write of an atomic batch."""
    sequence: int
    kind: typing.Literal["put", "delete", "delete_range", "merge", "add", "append"]
    key: bytes  # For delete_range, the inclusive lower bound.
    value: bytes  # The value of a put, or the operand of a merge, add (as text) or append.
    upper: bytes | None  # For delete_range, the upper bound; None if unbounded.
    expires: float | None  # For put, the expiry in Unix seconds.
    keyspace: str  # Empty for the database itself.
    ends_batch: bool
