# SPDX-License-Identifier: Apache-2.0
"""Drives a client program, and measures its slices.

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
from collections.abc import Sequence

from clusters import Cluster
from latencies import Histogram, pooled_latencies
from usage import await_idle, cpu_nanoseconds, system_calls_per_operation

TIMEOUT_SECONDS = 120
VERIFY_TIMEOUT_SECONDS = 900
# Ctrl-C also reaches the clients, and those in Python would print a traceback. `close` ends them.
IGNORE_CTRL_C = ("env", "--ignore-signal=INT")

Figures = dict[str, float]
Runs = dict[str, list[Figures]]  # By system.


@dataclasses.dataclass(frozen=True)
class Report:
    seconds: float
    attempts: int
    operations: list[int]  # By client.
    histogram: Histogram  # Optional.
    cpu_seconds: tuple[float, float] | None = None  # Of the client and of the servers, if measured.
    own_figures: Figures = dataclasses.field(default_factory=dict)  # A run has the slices' means.

    @staticmethod
    def sum_of(slices: Sequence[Report]) -> Report:
        cpu = [each.cpu_seconds for each in slices if each.cpu_seconds]
        return Report(sum(each.seconds for each in slices), sum(each.attempts for each in slices),
                      list(map(sum, zip(*(each.operations for each in slices)))),
                      [bucket for each in slices for bucket in each.histogram],
                      (sum(client for client, _ in cpu), sum(servers for _, servers in cpu)),
                      {name: statistics.mean(each.own_figures[name] for each in slices)
                       for name in slices[0].own_figures})

    @property
    def total(self) -> int:
        return sum(self.operations)

    def figures(self) -> Figures:
        if not self.total:
            raise SystemExit("a run completed no operation: raise --seconds")
        return {"operations_per_second": self.total / self.seconds,
                "attempts_per_operation": self.attempts / self.total,
                "slowest_share": min(self.operations) / statistics.mean(self.operations),
                **{name: seconds * 1e6 / self.total for name, seconds
                   in zip(("client_cpu_us", "server_cpu_us"), self.cpu_seconds or ())},
                **(pooled_latencies([self.histogram]) if self.histogram else {}),
                **self.own_figures}


class ClientProgram:
    def __init__(self, command: list[str], cluster: Cluster) -> None:
        self._name, self._cluster = " ".join(command), cluster
        self._process = subprocess.Popen([*IGNORE_CTRL_C, *command], stdin=subprocess.PIPE,
                                         stdout=subprocess.PIPE, bufsize=0)
        self._reports = io.BufferedReader(typing.cast(io.RawIOBase, self._process.stdout))
        self._seconds = 0.0

    def run_slice(self, seconds: float, request: str, writes: bool, is_last: bool) -> Report:
        """Awaits the background work of writes and of a whole run, and reports the CPU times."""
        pid = self._process.pid
        before = cpu_nanoseconds(self._pids())
        self.start_run(seconds, request)
        report = self.await_report()
        idling_seconds = self.await_idle(has_next_slice=not is_last) if writes or is_last else 0
        cpu = cpu_nanoseconds(self._pids()) - before
        return dataclasses.replace(report, cpu_seconds=(
            cpu[pid] / 1e9, max((cpu.total() - cpu[pid]) / 1e9 - idling_seconds, 0)))

    def count_system_calls(self, seconds: float, request: str) -> Figures:
        def run() -> int:
            self.start_run(seconds, request)
            return self.await_report().total

        calls = system_calls_per_operation(self._cluster.pids(), run)
        self.await_idle()
        return {"system_calls": calls} if calls else {}

    def await_idle(self, has_next_slice: bool = False) -> float:
        return await_idle(self._pids(), lambda: self._cluster.seconds_until_work(has_next_slice))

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
        return Report(fields["seconds"], fields["attempts"], fields["operations"],
                      fields.get("histogram", []), own_figures=fields.get("figures", {}))

    def verify(self) -> None:
        self._process.communicate(timeout=VERIFY_TIMEOUT_SECONDS)
        if self._process.returncode:
            raise SystemExit(f"{self._name} failed its verification")
        self._cluster.verify()

    def close(self) -> None:
        with self._process:
            self._process.kill()

    def _pids(self) -> list[int]:
        return [self._process.pid, *self._cluster.pids()]
