# SPDX-License-Identifier: Apache-2.0
"""Scans, which fetch many entries with one native call."""
import collections
import copy
from collections.abc import AsyncIterator, Callable

from firn import _engine, errors
from firn.aio._driver import Driver
from firn.aio._refusals import FOR, PICKLE, refuses

type _Row = tuple[bytes, bytes, float | None]


@refuses(iter=FOR, reduce=PICKLE)
class Scan[Yielded](AsyncIterator[Yielded]):
    """An asynchronous iterator over one state of the data.

    In a directory, it is the state at the creation of the scan. On a cluster, it is the state at
    the first step. A cancelled step loses no entry. After an error, each further step raises that
    error again.
    """

    def __init__(self, owner: object, driver: Driver, feed: _engine._Feed,
                 pick: Callable[[_Row], Yielded]) -> None:
        self._owner = owner  # It keeps the database open.
        self._driver = driver
        self._feed: _engine._Feed | None = feed
        self._fetched: collections.deque[_Row] = collections.deque()
        self._pick = pick
        self._expires: float | None = None
        self._error: errors.DatabaseError | None = None

    @property
    def expires(self) -> float | None:
        """When the entry that the scan yielded last expires, in Unix seconds. It is `None` if that
        entry never expires."""
        return self._expires

    def __aiter__(self) -> Scan[Yielded]:
        return self

    async def __anext__(self) -> Yielded:
        if not self._fetched:
            await self._refill()
        row = self._fetched.popleft()
        self._expires = row[2]
        return self._pick(row)

    async def _refill(self) -> None:
        if self._error is not None:  # A retry must not take a failed scan for a complete one.
            raise copy.copy(self._error)
        try:
            if await self._fetch():
                return
        except errors.DatabaseError as error:
            self._error, self._feed = copy.copy(error), None  # The copy refers to no frame.
            raise
        self._feed = None  # It pins old data.
        raise StopAsyncIteration

    async def _fetch(self) -> bool:
        """Returns false at the end. Other tasks may take the entries of this one's call."""
        while not self._fetched and self._feed is not None:
            if not await self._driver.fetch(self._feed.fetch, self._fetched.extend):
                break
        return bool(self._fetched)
