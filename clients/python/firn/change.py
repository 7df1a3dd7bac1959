# SPDX-License-Identifier: Apache-2.0
"""The records that Database.changes_since yields."""
import typing


class _Fields(typing.NamedTuple):
    sequence: int
    kind: typing.Literal["put", "delete", "delete_range", "merge", "add", "append"]
    key: bytes  # For delete_range, the inclusive lower bound.
    value: bytes  # The value of a put, or the operand of a merge, add (as text) or append.
    upper: bytes | None  # For delete_range, the upper bound; None if unbounded.
    expires: float | None  # In Unix seconds. A merge, add or append sets it only for a missing key.
    keyspace: str  # Empty for the database itself.
    ends_batch: bool


class Change(_Fields):
    """One write. `ends_batch` marks the last write of an atomic batch.

    A merge, add or append also has `write_time`, in Unix seconds. A key that expires at or before
    that time counts as missing. It is no item of the tuple, because programs unpack that."""
    write_time: float | None = None

    def _replace(self, **fields: typing.Any) -> "Change":
        changed = Change(*super()._replace(**fields))
        changed.write_time = self.write_time
        return changed
