# SPDX-License-Identifier: Apache-2.0
"""The records that Database.changes_since yields."""
import typing


class _Fields(typing.NamedTuple):
    sequence: int
    kind: typing.Literal["put", "delete", "delete_range", "merge", "add", "append"]
    key: bytes
    value: bytes
    upper: bytes | None
    expires: float | None
    keyspace: str
    ends_batch: bool


class Change(_Fields):
    """One write, as `Database.changes_since` yields it. It is a named tuple with these fields:

    - `sequence` is the write's number. Pass it to `changes_since` to resume after this write.
    - `kind` is `"put"`, `"delete"`, `"delete_range"`, `"merge"`, `"add"` or `"append"`.
    - `key` is the key, or the inclusive lower bound of a range delete.
    - `value` is the value of a put, or the operand of a merge, an add (as text) or an append.
    - `upper` is the exclusive upper bound of a range delete, or `None` if the range has none.
    - `expires` is when the key expires, in Unix seconds, or `None`. A merge, add or append sets the
      expiry only of a key that was missing.
    - `keyspace` is the keyspace's name, which is empty for the default keyspace.
    - `ends_batch` is true for the last write of an atomic batch.
    """
    write_time: float | None = None
    """When a merge, add or append was written, in Unix seconds. A key that expires at or before
    that time counts as missing. This attribute is not an item of the tuple."""

    def _replace(self, **fields: typing.Any) -> Change:
        changed = Change(*super()._replace(**fields))
        changed.write_time = self.write_time
        return changed
