# SPDX-License-Identifier: Apache-2.0
"""How a call waits: by suspending its task, or by blocking its thread.

The client's logic is written once, as coroutines. With ThreadWaits and a blocking transport they
never suspend, so firn.SyncClient runs them without an event loop. They must therefore await nothing
but a Waits, a transport and each other."""
import asyncio
import collections
import contextlib
import functools
import os
import sys
import threading
import typing
from collections.abc import Awaitable, Callable, Coroutine, Iterable

# Further attempts queue here. Queuing in the transport would use up their timeouts and cause
# retries, although the nodes are not the bottleneck.
ATTEMPTS_AT_ONCE_MAX = 1_000

type _Work[Result] = Callable[[], Coroutine[typing.Any, typing.Any, Result]]


class Waits(typing.Protocol):
    is_closed: bool

    def enter(self) -> None:
        """Starts a call. Raises RuntimeError if the client cannot be used from here."""

    def close(self) -> None:
        """Ends every pause."""

    async def pause(self, seconds: float) -> None: ...

    async def until(self, holds: Callable[[], bool], timeout: float) -> bool:
        """Evaluates `holds` now and after each `notify`, never concurrently with another predicate
        or change. Returns False on timeout."""

    def notify(self, change: Callable[[], object]) -> None:
        """Applies a change that `until` may be waiting for."""

    async def exclusively[Result](self, key: str, work: Callable[[], Awaitable[Result]],
                                  timeout: float) -> Result | None:
        """Runs one `work` at a time for each key. Returns None if the wait times out."""

    async def share[Result](self, key: str, work: _Work[Result], timeout: float) -> Result | None:
        """Starts `work` unless one is running for this key, and waits for the result or exception of
        the one that runs. That continues if its waiters leave. Returns None on timeout."""

    async def join_shared(self) -> None:
        """Waits for the shared work of a closed client, if an event loop could end beneath it."""

    async def run_all(self, works: Iterable[Callable[[], Awaitable[object]]]) -> None:
        """Runs them, concurrently where that needs no thread. Raises the first exception, once none
        is running."""

    async def acquire_slot(self, timeout: float) -> bool:
        """Admits an attempt. Returns False on timeout."""

    def release_slot(self) -> None: ...

    async def run_blocking(self, work: Callable[[], object]) -> None:
        """Runs file I/O without stalling other calls."""


class LoopWaits:
    """For the tasks of one event loop at a time."""

    def __init__(self, sleep: Callable[[float], Awaitable[None]]) -> None:
        self.is_closed = False
        self._sleep = sleep
        self._loop: asyncio.AbstractEventLoop | None = None
        self._process = 0  # The one that runs the loop.
        self._reset()

    def _reset(self) -> None:
        """These bind to the first loop that waits for them."""
        self._locks = collections.defaultdict[str, asyncio.Lock](asyncio.Lock)
        self._shared: dict[str, asyncio.Task[typing.Any]] = {}
        self._closed = asyncio.Event()
        self._changed = asyncio.Event()
        self._slots = asyncio.Semaphore(ATTEMPTS_AT_ONCE_MAX)

    def enter(self) -> None:
        """Moves to the running event loop if the last one is closed, as after asyncio.run."""
        loop = asyncio.get_running_loop()
        if self._loop is loop:
            return
        if self._loop is not None:
            if self._process != os.getpid():  # Both would use the same request ids.
                raise RuntimeError("this firn.Client was used before a fork: create it in the "
                                   "child, or use firn.SyncClient")
            if not self._loop.is_closed():
                raise RuntimeError("this firn.Client belongs to another event loop: create one for "
                                   "each loop, or share a firn.SyncClient between threads")
            self._reset()
        self._loop, self._process = loop, os.getpid()

    def close(self) -> None:
        self.is_closed = True
        self._closed.set()

    async def pause(self, seconds: float) -> None:
        tasks = [asyncio.ensure_future(self._sleep(seconds)),
                 asyncio.ensure_future(self._closed.wait())]
        try:
            await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for task in tasks:
                task.cancel()

    async def until(self, holds: Callable[[], bool], timeout: float) -> bool:
        if holds():
            return True
        try:
            async with asyncio.timeout(timeout):
                while not holds():
                    self._changed.clear()
                    await self._changed.wait()
        except TimeoutError:
            return False
        return True

    def notify(self, change: Callable[[], object]) -> None:
        change()
        self._changed.set()

    async def exclusively[Result](self, key: str, work: Callable[[], Awaitable[Result]],
                                  timeout: float) -> Result | None:
        lock = self._locks[key]
        try:
            async with asyncio.timeout(timeout):
                await lock.acquire()
        except TimeoutError:
            return None
        try:
            return await work()
        finally:
            lock.release()

    async def share[Result](self, key: str, work: _Work[Result], timeout: float) -> Result | None:
        task: asyncio.Task[Result] | None = self._shared.get(key)
        if task is None or task.done():
            task = self._shared[key] = asyncio.create_task(work())
            # asyncio would log an exception that has no waiter left.
            task.add_done_callback(lambda done: done.cancelled() or done.exception())
        await asyncio.wait([task], timeout=timeout)
        return task.result() if task.done() and not task.cancelled() else None

    async def join_shared(self) -> None:
        if self._shared and self._loop is asyncio.get_running_loop():
            await asyncio.wait(self._shared.values())

    async def run_all(self, works: Iterable[Callable[[], Awaitable[object]]]) -> None:
        for outcome in await asyncio.gather(*(work() for work in works), return_exceptions=True):
            if isinstance(outcome, BaseException):
                raise outcome

    async def acquire_slot(self, timeout: float) -> bool:
        try:  # Without a timeout, wait_for starts no task.
            return await asyncio.wait_for(self._slots.acquire(),
                                          timeout if self._slots.locked() else None)
        except TimeoutError:
            return False

    def release_slot(self) -> None:
        self._slots.release()

    async def run_blocking(self, work: Callable[[], object]) -> None:
        await asyncio.to_thread(work)


class _SharedWork(threading.Thread):
    def __init__(self, work: _Work[object], waits: Waits) -> None:
        super().__init__(name="firn", daemon=True)
        self._work, self._waits = work, waits
        self.end: Exception | None = None  # StopIteration holds a result.

    def run(self) -> None:
        try:
            self._work().send(None)
        except Exception as end:  # pylint: disable=broad-except
            self._waits.notify(functools.partial(setattr, self, "end", end))

    def try_start(self) -> bool:
        """Python may start no thread during its exit."""
        with contextlib.suppress(RuntimeError):
            if not sys.is_finalizing():
                self.start()
                return True
        return False


class ThreadWaits:
    """For any number of threads. The locks are reentrant, because a signal handler may use the
    client in the middle of a call."""

    def __init__(self) -> None:
        self.is_closed = False
        self._locks: dict[str, threading.RLock] = {}
        self._shared: dict[str, _SharedWork] = {}
        # Entered directly: Ctrl-C inside Condition.__enter__ would leave it locked.
        self._lock = threading.RLock()
        self._changed = threading.Condition(self._lock)

    def enter(self) -> None:
        pass

    def close(self) -> None:
        with self._lock:
            self.is_closed = True
            self._changed.notify_all()

    async def pause(self, seconds: float) -> None:
        await self.until(lambda: self.is_closed, seconds)

    async def until(self, holds: Callable[[], bool], timeout: float) -> bool:
        with self._lock:
            return self._changed.wait_for(holds, min(timeout, threading.TIMEOUT_MAX))

    def notify(self, change: Callable[[], object]) -> None:
        with self._lock:
            change()
            self._changed.notify_all()

    async def exclusively[Result](self, key: str, work: Callable[[], Awaitable[Result]],
                                  timeout: float) -> Result | None:
        lock = self._locks.setdefault(key, threading.RLock())
        try:  # Ctrl-C may arrive before the result of `acquire` is stored.
            is_held = lock.acquire(timeout=min(max(timeout, 0), threading.TIMEOUT_MAX))
            return await work() if is_held else None
        finally:
            try:
                lock.release()
            except RuntimeError:  # Another thread holds it.
                pass

    async def share[Result](self, key: str, work: _Work[Result], timeout: float) -> Result | None:
        with self._lock:
            last = self._shared.get(key)
            is_running = last is not None and last.end is None and last.is_alive()
            shared = self._shared[key] = last if last and is_running else _SharedWork(work, self)
            is_running = is_running or shared.try_start()
        if not is_running:
            return await work()
        await self.until(lambda: shared.end is not None, timeout)
        if isinstance(shared.end, StopIteration):
            return typing.cast(Result, shared.end.value)
        if shared.end is not None:
            raise shared.end
        return None

    async def join_shared(self) -> None:
        pass

    async def run_all(self, works: Iterable[Callable[[], Awaitable[object]]]) -> None:
        for work in works:
            await work()

    async def acquire_slot(self, timeout: float) -> bool:
        return True  # The number of threads limits the attempts.

    def release_slot(self) -> None:
        pass

    async def run_blocking(self, work: Callable[[], object]) -> None:
        work()
