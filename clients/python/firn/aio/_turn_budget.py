# SPDX-License-Identifier: Apache-2.0
"""Limits the calls that end without a wait, so that they cannot starve the event loop."""
import asyncio
import time

SECONDS_MAX = 0.001
CALLS_MAX = 1000  # A test may have frozen the clock.


class TurnBudget:
    """All tasks share it. It is renewed in each turn of the event loop."""

    def __init__(self, event_loop: asyncio.AbstractEventLoop) -> None:
        self._event_loop = event_loop
        self._calls = 0
        self._ends_at = 0.0

    def admits_call(self) -> bool:
        self._calls += 1
        if self._calls == 1:
            self._ends_at = time.monotonic() + SECONDS_MAX
            self._event_loop.call_soon(self._renew)
        return self._calls <= CALLS_MAX and time.monotonic() < self._ends_at

    def _renew(self) -> None:
        self._calls = 0
