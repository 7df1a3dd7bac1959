# SPDX-License-Identifier: Apache-2.0
"""Change streams, which fetch many changes with one native call."""
import asyncio
import collections
from collections.abc import AsyncIterator

from firn import _engine, errors
from firn.aio._driver import Driver
from firn.aio._refusals import FOR, PICKLE, WITH, refuses
from firn.change import Change


class _Prefetcher:
    """The state of a stream. A cancelled call refers to it until that call has ended, so it must
    not keep the database open."""

    def __init__(self, driver: Driver, feed: _engine._ChangeFeed, sequence: int) -> None:
        self.sequence = sequence
        self.fetched: collections.deque[Change] = collections.deque()
        self._fetched_sequence = sequence  # The resume point once `fetched` is empty.
        self._driver = driver
        self._feed = feed
        self._calls: set[int] = set()  # Those that a task may be waiting for.
        self._is_closed = False

    def take(self) -> Change:
        change = self.fetched.popleft()
        self.sequence = change.sequence if self.fetched else self._fetched_sequence
        return change

    async def refill(self) -> bool:
        """Returns false if the stream's wait has passed without a change."""
        wait = self._feed.wait_seconds()
        has_expired = wait == 0
        call = 0

        def expire() -> None:
            nonlocal has_expired
            has_expired = True
            self._feed.end_wait()

        def start() -> int:
            nonlocal call
            call = self._feed.fetch()
            self._calls.add(call)
            if has_expired:
                self._feed.end_wait()
            return call

        timer = None if has_expired else asyncio.get_running_loop().call_later(wait, expire)
        try:
            while not self.fetched:
                if self._is_closed:
                    raise errors.Closed("the change stream was closed")
                try:
                    batch = await self._driver.fetch(start, self._receive)
                finally:
                    self._calls.discard(call)
                # The timer of another task also ends this one's call.
                if batch is not None and batch[2] and has_expired and not self._is_closed:
                    break
        finally:
            if timer is not None:
                timer.cancel()
        return bool(self.fetched)

    def close(self) -> None:
        if self._calls and not self._driver.is_closing():
            self._driver.check_usable()
            self._driver.interrupt(self._calls)
        self._is_closed = True
        self.fetched.clear()
        self._feed.close()

    def _receive(self, batch: tuple[list[Change], int, bool]) -> None:
        if self._is_closed:
            return
        changes, self._fetched_sequence, _ = batch
        self.fetched.extend(changes)
        if changes:  # The calls behind this one, also behind a cancelled one, would wait for more.
            self._driver.interrupt(self._calls)
        elif not self.fetched:
            self.sequence = self._fetched_sequence


@refuses(iter=FOR, reduce=PICKLE, enter=WITH, exit=WITH)
class ChangeStream(AsyncIterator[Change]):
    """An asynchronous iterator over writes, which `Database.changes_since` returns.

    The iteration stops once it has caught up, and its `wait` has passed without a change. Iterate
    over the same stream again to get newer changes. A wait occupies no thread, and a cancelled step
    loses no change.
    """

    def __init__(self, owner: object, driver: Driver, feed: _engine._ChangeFeed,
                 sequence: int) -> None:
        self._owner = owner  # It keeps the database open.
        self._prefetcher = _Prefetcher(driver, feed, sequence)

    @property
    def sequence(self) -> int:
        """The stream has yielded all its changes up to this sequence. See
        `firn.ChangeStream.sequence`."""
        return self._prefetcher.sequence

    def __aiter__(self) -> ChangeStream:
        return self

    async def __anext__(self) -> Change:
        if not self._prefetcher.fetched and not await self._prefetcher.refill():
            raise StopAsyncIteration
        return self._prefetcher.take()

    async def aclose(self) -> None:
        """Releases the stream. A step that waits in another task raises `firn.Closed`, and so do
        all later steps. The end of an `async with` block does the same."""
        self._prefetcher.close()

    async def __aenter__(self) -> ChangeStream:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.aclose()
