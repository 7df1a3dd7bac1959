# SPDX-License-Identifier: Apache-2.0
"""What processes use, as the kernel counts it: CPU time, waits for a core and system calls."""
import collections
import contextlib
import math
import os
import pathlib
import shutil
import signal
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterable

IDLE_CORES_MAX = 0.15
SETTLE_POLL_SECONDS = 0.05
SETTLE_SECONDS_MAX = 30


def cpu_nanoseconds(pids: Iterable[int]) -> collections.Counter[int]:
    times = collections.Counter[int]()
    for pid in pids:
        with contextlib.suppress(OSError):  # The process has exited.
            times[pid] = time.clock_gettime_ns(~pid << 3 | 2)  # Linux's clock_getcpuclockid.
    return times


def poll_cpu_seconds(pids: list[int]) -> float:
    before = cpu_nanoseconds(pids)
    time.sleep(SETTLE_POLL_SECONDS)
    return (cpu_nanoseconds(pids) - before).total() / 1e9


def await_idle(pids: list[int], seconds_until_work: Callable[[], float]) -> float:
    """Lets background work end, so that it counts for this system and does not slow the next.
    Returns the CPU seconds that this took without such work, as for heartbeats and metrics."""
    deadline = time.monotonic() + SETTLE_SECONDS_MAX
    idle_max = IDLE_CORES_MAX * SETTLE_POLL_SECONDS
    polls: list[float] = []
    asking_seconds = 0.0
    while time.monotonic() < deadline:
        polls.append(poll_cpu_seconds(pids))
        if polls[-1] < idle_max:
            before, seconds = cpu_nanoseconds(pids), seconds_until_work()
            asking_seconds += (cpu_nanoseconds(pids) - before).total() / 1e9
            if not seconds:
                idle_polls = [cpu for cpu in polls if cpu < idle_max]
                return asking_seconds + len(idle_polls) * statistics.median_low(idle_polls or [0])
            polls += [poll_cpu_seconds(pids) for _ in range(math.ceil(seconds / SETTLE_POLL_SECONDS))]
    sys.exit(f"the processes {pids} are still busy after {SETTLE_SECONDS_MAX} s, and would disturb "
             "the next run: lower --seconds")


class ThreadMeter:
    """A thread that exits between two samples is missing from the second."""

    def __init__(self) -> None:
        self._time = time.monotonic_ns()
        self._totals: dict[tuple[str, str], int] = {}

    def sample(self, pids: Iterable[int]) -> dict[str, float]:
        """Returns the mean number of threads that were `running NAME` or `queued NAME` for a core,
        since the last sample."""
        before, self._time = self._time, time.monotonic_ns()
        means = collections.defaultdict[str, float](float)
        for task in (task for pid in pids for task in pathlib.Path(f"/proc/{pid}/task").iterdir()):
            with contextlib.suppress(OSError):
                name = (task / "comm").read_text().strip().removeprefix("firn-")
                totals = map(int, (task / "schedstat").read_text().split())
                for state, total in zip(("running", "queued"), totals):
                    spent = total - self._totals.get((task.name, state), 0)
                    means[f"{state} {name}"] += spent / (self._time - before)
                    self._totals[task.name, state] = total
        return means


def system_calls_per_operation(pids: list[int], run: Callable[[], int]) -> float | None:
    """`run` returns its number of operations. The result is None if perf cannot count."""
    if not shutil.which("perf"):
        return None
    event = "raw_syscalls:sys_enter"
    with subprocess.Popen(["perf", "stat", "-x,", "--delay=-1", "--control=fd:0,1", "-e", event,
                           "-p", ",".join(map(str, pids))], env={**os.environ, "LC_ALL": "C"},
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          bufsize=0) as perf:
        assert perf.stdin and perf.stdout and perf.stderr
        try:
            with contextlib.suppress(BrokenPipeError):
                perf.stdin.write(b"enable\n")
            if not perf.stdout.readline().startswith(b"ack"):
                return None
            operations = run()
        finally:
            perf.send_signal(signal.SIGINT)
        lines = [line.split(",") for line in perf.stderr.read().decode().splitlines()]
    return next((int(cells[0]) / operations for cells in lines
                 if event in cells and cells[0].isdigit()), None)
