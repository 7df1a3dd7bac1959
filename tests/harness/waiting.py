# SPDX-License-Identifier: Apache-2.0
"""How a test waits: it polls a condition, and fails after a timeout."""
import asyncio
import inspect
import time
from collections.abc import Callable, Sequence
from typing import Any, Protocol

SECONDS_MAX = 60
LONG_SECONDS_MAX = 600  # Only catches a hang, before CTest ends the test without a report.
POLL_SECONDS = 0.02

Description = str | Callable[[], str]


class Logged(Protocol):
    def log(self) -> str: ...


class _Deadline:
    def __init__(self, seconds: float, what: Description, servers: Sequence[Logged]) -> None:
        self._seconds, self._what, self._servers = seconds, what, servers
        self._end = time.monotonic() + seconds

    def check(self) -> None:
        if time.monotonic() >= self._end:
            what = self._what() if callable(self._what) else self._what
            raise AssertionError("\n".join([f"timed out after {self._seconds} s: {what}",
                                            *(server.log() for server in self._servers)]))


def until(holds: Callable[[], Any], what: Description, *servers: Logged,
          seconds: float = SECONDS_MAX, interval: float = POLL_SECONDS) -> Any:
    """Returns the first true result of `holds`. A timeout reports `what` and the servers' logs."""
    deadline = _Deadline(seconds, what, servers)
    while not (result := holds()):
        deadline.check()
        time.sleep(interval)
    assert not inspect.isawaitable(result), "a coroutine is always true: use until_async"
    return result


async def until_async(holds: Callable[[], Any], what: Description, *servers: Logged,
                      seconds: float = SECONDS_MAX, interval: float = POLL_SECONDS) -> Any:
    """`until` for an event loop, whose other tasks keep running. `holds` may be async."""
    deadline = _Deadline(seconds, what, servers)
    while True:
        result = holds()
        if inspect.isawaitable(result):
            result = await result
        if result:
            return result
        deadline.check()
        await asyncio.sleep(interval)
