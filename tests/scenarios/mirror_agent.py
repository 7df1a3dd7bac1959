# SPDX-License-Identifier: Apache-2.0
"""The agent for C++ as a process with a mirror, which a test can inspect, pause and fork."""
import contextlib
import os
import pathlib
import signal
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from agent import Agent
from waiting import until


class MirrorStatus(NamedTuple):
    state: str
    sequence: int
    memory_bytes: int
    local_reads: int
    remote_reads: int
    copies: int
    error: str


class MirrorAgent(Agent):
    def __init__(self, wrapper: Sequence[str] = ()) -> None:
        super().__init__("cpp", [*wrapper, os.environ["FIRN_CPP_AGENT"]])
        self._resumes_at_request = False

    def send(self, *words: object) -> None:
        super().send(*words)
        if self._resumes_at_request:
            self._resumes_at_request = False
            self._process.send_signal(signal.SIGCONT)

    def count_keys(self, lower: str = "", upper: str | None = None) -> int:
        return int(self._access("count_keys", lower, upper, "forward")[0])

    def status(self) -> MirrorStatus:
        state, *numbers, error = self.call("mirror_status")
        return MirrorStatus._make([state, *map(int, numbers), error])

    def warnings(self) -> list[str]:
        """Returns all since the open."""
        return self.call("mirror_warnings")

    def await_state(self, state: str, copies: int = 0) -> MirrorStatus:
        """Also waits until the mirror has made at least that many copies."""
        def reached() -> MirrorStatus | None:
            status = self.status()
            return status if status.state == state and status.copies >= copies else None

        status: MirrorStatus = until(reached, lambda: f"{state}: {self.status()}")
        return status

    @contextlib.contextmanager
    def reading_locally(self) -> Iterator[None]:
        before = self.status()
        yield
        after = self.status()
        assert after.remote_reads == before.remote_reads and after.local_reads > before.local_reads

    def resident_bytes(self) -> int:
        pages = pathlib.Path(f"/proc/{self._process.pid}/statm").read_text("ascii").split()[1]
        return int(pages) * os.sysconf("SC_PAGE_SIZE")

    def _pause(self) -> None:
        self._process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self._process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def pause_until_request(self) -> None:
        """The next request then races with the thread that brings the mirror up to date."""
        self._pause()
        self._resumes_at_request = True

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        self._pause()
        try:
            yield
        finally:
            self._process.send_signal(signal.SIGCONT)

    @contextlib.contextmanager
    def forked(self) -> Iterator[None]:
        """A child serves the block's requests. It then destroys what it has inherited."""
        self.call("fork")
        yield
        assert self.call("exit") == ["0"]
