# SPDX-License-Identifier: Apache-2.0
"""Drives a client program, and measures its runs.

A client program takes the arguments ADDRESS KEYS CLIENTS, fills the store and connects. Each line
of its input is a number of seconds. It runs for that long, and then prints a line of JSON with the
elapsed `seconds`, the total `attempts`, and a list of each client's `operations`. At the end of its
input it verifies the store. After any error or wrong answer, its exit code is not zero."""
import collections
import contextlib
import dataclasses
import json
import select
import statistics
import subprocess
import time
from collections.abc import Callable, Iterable

TIMEOUT_SECONDS = 120
IDLE_CORES_MAX = 0.15
SETTLE_POLL_SECONDS = 0.05
SETTLE_POLLS_MAX = 40


@dataclasses.dataclass(frozen=True)
class Run:
    operations_per_second: float
    attempts_per_operation: float
    slowest_share: float  # The slowest client's operations, divided by the mean of all clients.
    client_cpu_us: float  # For each operation.
    server_cpu_us: float


def cpu_nanoseconds(pids: Iterable[int]) -> collections.Counter[int]:
    times = collections.Counter[int]()
    for pid in pids:
        with contextlib.suppress(OSError):  # The process has exited.
            times[pid] = time.clock_gettime_ns(~pid << 3 | 2)  # Linux's clock_getcpuclockid.
    return times


def await_idle(pids: list[int]) -> None:
    """Lets background work end, so that it counts for this system and does not slow the next."""
    for _ in range(SETTLE_POLLS_MAX):
        before = cpu_nanoseconds(pids)
        time.sleep(SETTLE_POLL_SECONDS)
        if (cpu_nanoseconds(pids) - before).total() / 1e9 < IDLE_CORES_MAX * SETTLE_POLL_SECONDS:
            return


class ClientProgram:
    def __init__(self, command: list[str], server_pids: Callable[[], list[int]]) -> None:
        self._name, self._server_pids = " ".join(command), server_pids
        self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                         bufsize=0)

    def run(self, seconds: float) -> Run:
        pid = self._process.pid
        before = cpu_nanoseconds([pid, *self._server_pids()])
        report = json.loads(self._request_run(seconds))
        pids = [pid, *self._server_pids()]
        await_idle(pids)
        cpu = cpu_nanoseconds(pids) - before
        counts = report["operations"]
        if not (total := sum(counts)):
            raise SystemExit(f"{self._name} completed no operation: raise --seconds")
        return Run(total / report["seconds"], report["attempts"] / total,
                   min(counts) / statistics.mean(counts),
                   cpu[pid] / 1000 / total, (cpu.total() - cpu[pid]) / 1000 / total)

    def _request_run(self, seconds: float) -> bytes:
        assert self._process.stdin and self._process.stdout
        with contextlib.suppress(BrokenPipeError):  # Reported below.
            self._process.stdin.write(f"{seconds}\n".encode())
        if not select.select([self._process.stdout], [], [], seconds + TIMEOUT_SECONDS)[0]:
            raise SystemExit(f"{self._name} is {TIMEOUT_SECONDS} s late with its report")
        if not (line := self._process.stdout.readline()):
            raise SystemExit(f"{self._name} exited with {self._process.wait()}")
        return line

    def verify(self) -> None:
        self._process.communicate(timeout=TIMEOUT_SECONDS)
        if self._process.returncode:
            raise SystemExit(f"{self._name} failed its verification")

    def close(self) -> None:
        with self._process:
            self._process.kill()
