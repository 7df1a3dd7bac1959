# SPDX-License-Identifier: Apache-2.0
"""Drives a client program, and measures its runs.

A client program takes the arguments ADDRESS KEYS CLIENTS, fills the store and connects. Each line
of its input is a number of seconds, followed by the row's request, if any: OPERATION CONNECTIONS
DEPTH BATCH. It runs for that long, and then prints a Report as a line of JSON. At the end of its
input it verifies the store. After any error or wrong answer, its exit code is not zero."""
import contextlib
import dataclasses
import io
import json
import select
import statistics
import subprocess
import typing

from clusters import Cluster
from latencies import Histogram
from usage import await_idle, cpu_nanoseconds, system_calls_per_operation

TIMEOUT_SECONDS = 120
VERIFY_TIMEOUT_SECONDS = 900

Figures = dict[str, float]
Runs = dict[str, list[Figures]]  # By system.


@dataclasses.dataclass(frozen=True)
class Report:
    seconds: float
    attempts: int
    operations: list[int]  # By client.
    histogram: Histogram  # Optional.
    latencies: Figures  # All other fields, such as p99_us.

    @property
    def total(self) -> int:
        return sum(self.operations)

    def figures(self) -> Figures:
        if not self.total:
            raise SystemExit("a run completed no operation: raise --seconds")
        return {"operations_per_second": self.total / self.seconds,
                "attempts_per_operation": self.attempts / self.total,
                "slowest_share": min(self.operations) / statistics.mean(self.operations),
                **self.latencies}


class ClientProgram:
    def __init__(self, command: list[str], cluster: Cluster) -> None:
        self._name, self._cluster = " ".join(command), cluster
        self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                         bufsize=0)
        self._reports = io.BufferedReader(typing.cast(io.RawIOBase, self._process.stdout))
        self._seconds = 0.0

    def run(self, seconds: float, request: str) -> Figures:
        """Adds the CPU time for each operation to the report's figures."""
        pid = self._process.pid
        before = cpu_nanoseconds(self._pids())
        self.start_run(seconds, request)
        report = self.await_report()
        idling_seconds = self.await_idle()
        cpu = cpu_nanoseconds(self._pids()) - before
        server_cpu = cpu.total() - cpu[pid] - idling_seconds * 1e9
        return report.figures() | {"client_cpu_us": cpu[pid] / 1000 / report.total,
                                   "server_cpu_us": server_cpu / 1000 / report.total}

    def count_system_calls(self, seconds: float, request: str) -> Figures:
        def run() -> int:
            self.start_run(seconds, request)
            return self.await_report().total

        calls = system_calls_per_operation(self._cluster.pids(), run)
        self.await_idle()
        return {"system_calls": calls} if calls else {}

    def await_idle(self) -> float:
        return await_idle(self._pids(), self._cluster.seconds_until_work)

    def start_run(self, seconds: float, request: str) -> None:
        assert self._process.stdin
        self._seconds = seconds
        with contextlib.suppress(BrokenPipeError):  # await_report reports it.
            self._process.stdin.write(f"{seconds} {request}".rstrip().encode() + b"\n")

    def await_report(self) -> Report:
        if not select.select([self._reports], [], [], self._seconds + TIMEOUT_SECONDS)[0]:
            raise SystemExit(f"{self._name} is {TIMEOUT_SECONDS} s late with its report")
        if not (line := self._reports.readline()):
            raise SystemExit(f"{self._name} exited with {self._process.wait()}")
        fields = json.loads(line)
        return Report(fields.pop("seconds"), fields.pop("attempts"), fields.pop("operations"),
                      fields.pop("histogram", []), fields)

    def verify(self) -> None:
        self._process.communicate(timeout=VERIFY_TIMEOUT_SECONDS)
        if self._process.returncode:
            raise SystemExit(f"{self._name} failed its verification")

    def close(self) -> None:
        with self._process:
            self._process.kill()

    def _pids(self) -> list[int]:
        return [self._process.pid, *self._cluster.pids()]
