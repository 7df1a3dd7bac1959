# SPDX-License-Identifier: Apache-2.0
"""The background event loop on which the synchronous clients of a process run. Thread-safe."""
import asyncio
import os
import threading
import typing
from collections.abc import Coroutine

_Result = typing.TypeVar("_Result")


class LoopThread:
    """Starts with its first coroutine, and lasts as long as the process."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._loop: asyncio.AbstractEventLoop | None = None
        self._thread: threading.Thread | None = None

    def run(self, coroutine: Coroutine[typing.Any, typing.Any, _Result]) -> _Result:
        """Blocks until the coroutine has ended. Ctrl-C cancels it."""
        if threading.current_thread() is self._thread:
            coroutine.close()
            raise RuntimeError("a firn.SyncClient was called while another call read its "
                               "arguments: pass them as lists")
        with self._lock:
            if self._loop is None:
                self._loop = asyncio.new_event_loop()
                self._thread = threading.Thread(target=self._loop.run_forever, name="firn",
                                                daemon=True)
                self._thread.start()
        future = asyncio.run_coroutine_threadsafe(coroutine, self._loop)
        try:
            return future.result()
        finally:
            future.cancel()


# A forked child keeps those of its ancestors, because closing a loop would affect theirs too.
_THREADS = [LoopThread()]
os.register_at_fork(after_in_child=lambda: _THREADS.append(LoopThread()))


def of_this_process() -> LoopThread:
    return _THREADS[-1]
