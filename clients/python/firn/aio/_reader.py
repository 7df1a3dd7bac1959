# SPDX-License-Identifier: Apache-2.0
"""The reads of a database, a snapshot and a transaction."""
# pylint: disable=protected-access
import operator
import typing
from collections.abc import Iterable

from firn import _engine
from firn.aio._driver import Driver
from firn.aio._feeds import Scan
from firn.aio._refusals import FOR, PICKLE, WITH, refuses
from firn.views import Text

lazy from firn.aio._database import Database  # It imports this module.

_ENTRY, _KEY, _VALUE = operator.itemgetter(0, 1), operator.itemgetter(0), operator.itemgetter(1)


@refuses(getitem="cannot wait in [key]: await its get(key)",
         contains="cannot wait in 'in': await its contains(key)",
         len="cannot wait in len(): await its count()",
         iter=FOR, reversed=FOR + " with keys(reverse=True)", enter=WITH, exit=WITH, reduce=PICKLE)
class Reader:
    """The reads that `Database`, `Snapshot` and `Transaction` have in common.

    Python's operators cannot wait, so a reader is no mapping. Use `get`, `contains` and `count`
    instead of `reader[key]`, `key in reader` and `len(reader)`. A reader is always true, and
    `async for` yields its keys.
    """

    def __init__(self, owner: object, driver: Driver, source: _engine._Source) -> None:
        self._owner = owner  # It keeps the database open.
        self._driver = driver
        self._source = source
        self._gets_from_mirror = False

    def __bool__(self) -> bool:
        return True

    def __aiter__(self) -> Scan[bytes]:
        return self.keys()

    @typing.overload
    async def get(self, key: Text, default: None = None) -> bytes | None: ...

    @typing.overload
    async def get[Default](self, key: Text, default: Default) -> bytes | Default: ...

    async def get(self, key: Text, default: object = None) -> object:
        """Returns the value of `key`, or `default` if the key is missing.

        On a cluster, the gets that tasks start in the same turn of the event loop share a round
        trip. A get that a mirror answers lets other tasks run only about once a millisecond.
        """
        value: bytes | None | bool = False
        if self._gets_from_mirror:
            self._driver.check_usable()
            if self._driver.turn_budget.admits_call():
                value = self._source.get_at_once(key)
        if value is False:
            value = await self._driver.call(self._source.get, key)
        return default if value is None else value

    async def multi_get(self, keys: Iterable[Text]) -> list[bytes | None]:
        """Returns the value of each key, or `None` for a missing key. All values come from one
        state of the database."""
        values: list[bytes | None] = await self._driver.call(self._source.multi_get, keys)
        return values

    async def contains(self, key: Text) -> bool:
        """Returns whether `key` exists, without reading a large value."""
        return bool(await self._driver.call(self._source.contains, key))

    async def count(self, lower: Text | None = None, upper: Text | None = None, *,
                    prefix: Text | None = None) -> int:
        """Counts the keys with a scan that reads no large value. The arguments select a range, as
        in `scan`."""
        return int(await self._driver.call(self._source.count, lower, upper, prefix))

    def scan(self, lower: Text | None = None, upper: Text | None = None, *,
             prefix: Text | None = None, reverse: bool = False) -> Scan[tuple[bytes, bytes]]:
        """Returns the `(key, value)` pairs of a range for `async for`, in bytewise key order.

        The range includes `lower` and excludes `upper`. With a `prefix`, bounds must start with it.
        """
        return Scan(self._owner, self._driver,
                    self._source.scan(lower, upper, prefix, reverse, True), _ENTRY)

    def items(self, lower: Text | None = None, upper: Text | None = None, *,
              prefix: Text | None = None, reverse: bool = False) -> Scan[tuple[bytes, bytes]]:
        """The same as `scan`."""
        return self.scan(lower, upper, prefix=prefix, reverse=reverse)

    def keys(self, lower: Text | None = None, upper: Text | None = None, *,
             prefix: Text | None = None, reverse: bool = False) -> Scan[bytes]:
        """Like `scan`, but yields only the keys, and reads no large value."""
        return Scan(self._owner, self._driver,
                    self._source.scan(lower, upper, prefix, reverse, False), _KEY)

    def values(self, lower: Text | None = None, upper: Text | None = None, *,
               prefix: Text | None = None, reverse: bool = False) -> Scan[bytes]:
        """Like `scan`, but yields only the values."""
        return Scan(self._owner, self._driver,
                    self._source.scan(lower, upper, prefix, reverse, True), _VALUE)


def check_keyspace(keyspace: Database) -> None:
    """A program may pass a name, a blocking database, or a coroutine that it has not awaited."""
    if not isinstance(keyspace, Reader) or not hasattr(keyspace, "_blocking"):
        raise TypeError("pass the result of 'await database.keyspace(name)', not a "
                        f"'{type(keyspace).__name__}' object")


class Snapshot(Reader):
    """A read-only view of a database and its keyspaces, as they were at one moment.

    Close a snapshot soon, because it keeps old values on the disk.
    """
    _source: _engine._Snapshot

    @property
    def sequence(self) -> int:
        """The number of the last write that this snapshot sees. Pass it to `Database.changes_since`
        to get the later writes."""
        return self._source.sequence()

    def keyspace(self, keyspace: Database) -> Snapshot:
        """Returns a view of this snapshot that reads from `keyspace`."""
        check_keyspace(keyspace)
        return Snapshot(self._owner, self._driver, self._source.view(keyspace._source))

    async def close(self) -> None:
        """Releases the snapshot. The end of an `async with` block does the same."""
        self._source.close()

    async def __aenter__(self) -> Snapshot:
        self._source.enter()
        return self

    async def __aexit__(self, *exception: object) -> None:
        self._source.exit()
