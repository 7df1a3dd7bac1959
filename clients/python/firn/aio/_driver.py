# SPDX-License-Identifier: Apache-2.0
"""Connects the native calls of one database to asyncio, and closes that database.

The event loop owns the driver, through the callback that watches its descriptor. The driver refers
to no handle, so a handle can be dropped. A close needs no task, so nothing can cancel it. If the
event loop ends first, the native loop finishes the close when it is destroyed, or when the directory
is opened again.
"""
import asyncio
import contextlib
import threading
import weakref
from collections.abc import Awaitable, Callable, Iterable
from typing import Any

from firn import _engine, errors
from firn.aio._turn_budget import TurnBudget

# A close gives up on a cluster's writes once none has succeeded for this many seconds.
CLOSE_PATIENCE = 0.5

# The drivers whose handles were dropped. A finalizer may add one at any time.
_dropped: set[weakref.ref[Driver]] = set()


def _closed() -> errors.Closed:
    return errors.Closed("the database was closed")


def _dropped_at(location: bytes) -> list[Driver]:
    drivers = (reference() for reference in _dropped.copy())
    return [each for each in drivers if each is not None and each.native.location() == location]


def finish_dropped(location: bytes) -> None:
    """firn.open calls this. It blocks for the closes whose event loops have stopped."""
    for driver in _dropped_at(location):
        driver.drop()


class Driver:
    def __init__(self, native: _engine._Loop) -> None:
        self.native = native
        self._event_loop = asyncio.get_running_loop()
        self.turn_budget = TurnBudget(self._event_loop)
        self._move_lock = threading.Lock()
        self._waiting: dict[int, asyncio.Future[Any]] = {}
        self._receivers: dict[int, Callable[[Any], None]] = {}
        self._writes: set[int] = set()  # Even those that no task waits for.
        self._is_closing = False
        self._patience: asyncio.TimerHandle | None = None
        self._has_given_up = False
        self._close_call: int | None = None
        self._close_error: BaseException | None = None
        self._closers: list[asyncio.Future[BaseException | None]] = []
        self._is_closed = False
        self._event_loop.add_reader(native.descriptor(), self._run_due)

    async def call[**Arguments](self, start: Callable[Arguments, int],
                                *arguments: Arguments.args, **named: Arguments.kwargs) -> Any:
        """Starts a native call, and returns its outcome. A close cancels it."""
        if self._is_closing or asyncio.get_running_loop() is not self._event_loop:
            self._admit()
        call = start(*arguments, **named)
        future = self._waiting[call] = self._event_loop.create_future()
        try:
            return await future
        except BaseException:
            del future  # It would keep this frame in a cycle with the exception.
            if self._waiting.pop(call, None) is not None:
                self.native.cancel(call)
            raise

    def write[**Arguments](self, start: Callable[Arguments, int], *arguments: Arguments.args,
                           **named: Arguments.kwargs) -> Awaitable[Any]:
        """Like `call`, but a close waits for it."""
        def start_write() -> int:
            call = start(*arguments, **named)
            self._writes.add(call)
            return call
        return self.call(start_write)

    def fetch(self, start: Callable[[], int], receive: Callable[[Any], None]) -> Awaitable[Any]:
        """Like `call`, but `receive` also gets the result, even if the task is cancelled. It must
        refer to no handle."""
        def start_fetch() -> int:
            call = start()
            self._receivers[call] = receive
            return call
        return self.call(start_fetch)

    def interrupt(self, calls: Iterable[int]) -> None:
        """Cancels these calls. Their tasks get `None` at once."""
        for call in calls:
            if (future := self._waiting.pop(call, None)) is not None:
                self.native.cancel(call)
                if not future.done():
                    future.set_result(None)

    def is_closing(self) -> bool:
        return self._is_closing or self.native.is_inherited()

    def check_usable(self) -> None:
        if self._is_closing or asyncio.get_running_loop() is not self._event_loop:
            self._admit()

    async def close(self) -> None:
        """The tasks that were created before this call can still start their calls."""
        if self._is_closed or self.native.is_inherited():
            return
        self._follow_running_loop()
        closer = self._event_loop.create_future()
        self._closers.append(closer)
        self._event_loop.call_soon(self._begin_close)
        if error := await closer:
            raise error

    def drop(self) -> None:
        """Closes the database without waiting, if the event loop runs. Any thread may call this."""
        if self._is_closed or self.native.is_inherited():
            return
        if self._event_loop.is_running():
            with contextlib.suppress(RuntimeError):  # It has just been closed.
                self._event_loop.call_soon_threadsafe(self._begin_close)
                _dropped.add(weakref.ref(self, _dropped.discard))
                return
        self._stop()

    async def await_dropped(self) -> None:
        """Waits until the handles that were dropped have released this driver's directory."""
        for driver in _dropped_at(self.native.location()):
            # The RuntimeError is for a driver whose event loop runs in another thread.
            with contextlib.suppress(errors.DatabaseError, RuntimeError):
                await driver.close()

    def _admit(self) -> None:
        self.native.check_process()
        if self._is_closing:
            raise _closed()
        self._follow_running_loop()

    def _follow_running_loop(self) -> None:
        running = asyncio.get_running_loop()
        with self._move_lock:
            last = self._event_loop
            if running is last:
                return
            has_waiters = not all(each.done() for each in (*self._waiting.values(), *self._closers))
            if last.is_running() or (has_waiters and not last.is_closed()):
                raise RuntimeError(
                    "another event loop is using this database: pass the call to that loop with "
                    "asyncio.run_coroutine_threadsafe, or use firn.open, which is thread-safe")
            self._unwatch()
            for call in self._waiting.keys() - self._writes:  # Their tasks can never continue.
                self.native.cancel(call)
            self._waiting.clear()
            self._closers.clear()
            running.add_reader(self.native.descriptor(), self._run_due)
            self._event_loop = running
            self.turn_budget = TurnBudget(running)

    def _unwatch(self) -> None:
        if not self._event_loop.is_closed():
            self._event_loop.remove_reader(self.native.descriptor())

    def _run_due(self) -> None:
        waiting, writes, receivers = self._waiting, self._writes, self._receivers
        has_written = False
        for call, outcome in self.native.run_due():
            has_failed = isinstance(outcome, BaseException)
            if call in writes:
                writes.remove(call)
                has_written = has_written or not has_failed
                if self._has_given_up and isinstance(outcome, errors.StoreUnavailable):
                    outcome = _closed()
            if receivers and (receive := receivers.pop(call, None)) is not None and not has_failed:
                receive(outcome)
            future = waiting.pop(call, None)
            if future is None or future.done():
                if call == self._close_call:
                    self._close_error = outcome
            elif has_failed:
                future.set_exception(outcome)
            else:
                future.set_result(outcome)
        if self._is_closing:
            if has_written:
                self._renew_patience()
            self._continue_close()

    def _begin_close(self) -> None:
        self._is_closing = True
        if not self._is_closed:
            self._end_calls(self._waiting.keys() - self._writes)
            self._renew_patience()
            self._continue_close()

    def _end_calls(self, calls: Iterable[int]) -> None:
        for call in calls:
            future = self._waiting.pop(call)
            self.native.cancel(call)
            if not future.done():
                future.set_exception(_closed())

    def _renew_patience(self) -> None:
        if self._patience is not None:
            self._patience.cancel()
        if self._writes and self.native.is_cluster():
            self._patience = self._event_loop.call_later(CLOSE_PATIENCE, self._give_up)

    def _give_up(self) -> None:
        """Each write still ends with its true outcome, which is unknown if it was sent."""
        self._has_given_up = True
        for call in self._writes:
            self.native.cancel(call)

    def _continue_close(self) -> None:
        if self._writes and not self.native.is_idle():  # Ctrl-C may have made _run_due miss one.
            return
        self._end_calls(list(self._waiting))
        if self._close_call is None:  # An open that was cancelled may succeed later.
            self._close_call = self.native.close()
            if self._close_call is not None:
                self._run_due()  # The event loop may stop before its next turn.
                return
        if self.native.is_idle():
            self._stop()

    def _stop(self) -> None:
        self._is_closing = self._is_closed = True
        self._unwatch()
        if self._patience is not None:
            self._patience.cancel()
        self.native.stop()
        error, self._close_error = self._close_error, None
        for closer in self._closers:
            if not closer.done() and not self._event_loop.is_closed():
                closer.set_result(error)
                error = None
        self._closers.clear()
