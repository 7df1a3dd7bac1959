# SPDX-License-Identifier: Apache-2.0
"""Loads JSON documents into a new Firn cluster, and measures what its background work does to other
requests. The rivals have no compactions to compare with."""
import argparse
import dataclasses
import time
from collections.abc import Iterator

from bench.figures.rivals import RATE
from clusters import FirnCluster
from comparisons import ASYNC, CONCURRENCY, LOAD_BATCH, LOAD_CONNECTIONS, Setup, request
from latencies import Histogram, pooled_latencies
from launcher import Launcher, rotations
from runs import Figures, Runs
from tables import NAMES, cell, medians, print_table
from usage import ThreadMeter

KEY_BYTES = 16
LOAD = request("load", LOAD_CONNECTIONS, batch=LOAD_BATCH)
COUNTERS = {"compactions": "firn_engine_compactions_total",
            "compacted_bytes": "firn_engine_compaction_read_bytes_total",
            "stall_seconds": "firn_engine_write_delay_seconds_total"}

COMPACTING_RECORDS = 1_500_000
COMPACTING_DOCUMENT_BYTES = 100
COMPACTING_ROUNDS_MAX = 3
COMPACTING_CORES_MIN = 0.02
STEPS_AT_REST = 5
IDLE_STEPS_MAX = 30  # A node may wait for seconds before it compacts.
COMPACTING_STEPS_MAX = 400

SUSTAINED_DOCUMENT_BYTES = 400
MEMORY_BUDGETS_LOADED = 10
THREADS_SHOWN = 9


class DocumentLoad:
    """Runs firn-bench-async in steps, and adds the nodes' figures to those of each step."""

    def __init__(self, launcher: Launcher, system: str, records: int, document_bytes: int) -> None:
        cluster = launcher.start_cluster(system, Setup())
        assert isinstance(cluster, FirnCluster)
        client = dataclasses.replace(ASYNC, keys=records, last_arguments=(str(document_bytes),))
        self.cluster, self.client = cluster, launcher.start_client(client, cluster)
        self.records, self.loaded = launcher.keys_of(client), 0
        self._threads, self._counters = ThreadMeter(), dict.fromkeys(COUNTERS, 0.0)
        self.last_histogram: Histogram = []
        launcher.sync_disk()
        self.step(0, request("put"))  # Waits until the client has made its documents.

    def step(self, seconds: float, what: str) -> Figures:
        self.client.start_run(seconds, what)
        report = self.client.await_report()
        self.last_histogram = report.histogram
        return report.figures() | self._sample_nodes()

    def load(self, step_seconds: float) -> Iterator[Figures]:
        self.client.start_run(step_seconds, LOAD)
        while self.loaded < self.records:
            report = self.client.await_report()
            self.loaded += report.total
            if self.loaded < self.records:  # The load continues while the nodes are sampled.
                self.client.start_run(step_seconds, LOAD)
            yield report.figures() | self._sample_nodes()

    def _sample_nodes(self) -> Figures:
        threads = self._threads.sample(server.pid for server in self.cluster.servers)
        nodes = self.cluster.metrics()
        before, self._counters = self._counters, {
            figure: sum(node[metric] for node in nodes) for figure, metric in COUNTERS.items()}
        return {**threads, **{name: self._counters[name] - before[name] for name in COUNTERS},
                **{state: sum(mean for name, mean in threads.items() if name.startswith(state))
                   for state in ("running", "queued")},
                "compacting": sum(threads.get(f"running {name}", 0) for name in ("compact", "overdue")),
                "pending": sum(node["firn_engine_compactions_pending"] for node in nodes),
                "level0": max(node['firn_engine_level_tables{level="0"}'] for node in nodes)}


def puts_beside_compactions(load: DocumentLoad, seconds: float) -> Figures:
    def is_compacting(step: Figures) -> bool:
        return step["compacting"] >= COMPACTING_CORES_MIN

    at_rest, while_compacting = [], []
    for _ in range(STEPS_AT_REST):
        load.step(seconds, request("put"))
        at_rest.append(load.last_histogram)
    list(load.load(seconds))
    for _ in range(IDLE_STEPS_MAX):  # Puts would keep the nodes from starting at rest.
        if is_compacting(load.step(seconds, request("get"))):
            break
    steps: list[Figures] = []
    idle_steps = 0
    for _ in range(COMPACTING_STEPS_MAX):
        steps.append(load.step(seconds, request("put")))
        if is_compacting(steps[-1]):
            while_compacting.append(load.last_histogram)
        totals = {name: sum(step[name] for step in steps) for name in COUNTERS}
        idle_steps = 0 if is_compacting(steps[-1]) else idle_steps + 1
        has_finished = idle_steps and totals["compacted_bytes"] and not steps[-1]["pending"]
        if has_finished or idle_steps == IDLE_STEPS_MAX:
            break
    load.client.verify()
    figures = {f"rest_{name}": value for name, value in pooled_latencies(at_rest).items()}
    figures |= {"compactions": totals["compactions"], "compacted_mb": totals["compacted_bytes"] / 1e6}
    if totals["compacted_bytes"] and (busy := list(filter(is_compacting, steps))):
        figures |= pooled_latencies(while_compacting)
        figures |= {"p99_ratio": figures["p99_us"] / figures["rest_p99_us"],
                    "worst_p99_us": max(step["p99_us"] for step in busy),
                    "seconds": len(busy) * seconds, "compacting": medians(busy)["compacting"]}
    return figures


def summarize_rounds(rounds: list[Figures]) -> Figures:
    figures = medians(rounds)
    return figures | {name: max(run.get(name, 0) for run in rounds)
                      for name in figures.keys() & {"worst_p99_us", "max_us"}}


def print_columns(title: str, columns: dict[str, str], lines: list[tuple[str, Figures]]) -> None:
    print_table([title, *columns.values()],
                [[label, *map(cell, map(figures.get, columns))] for label, figures in lines])


def measure_compacting(systems: list[str], options: argparse.Namespace) -> Runs:
    runs: Runs = {system: [] for system in systems}
    for system in rotations(systems, min(options.rounds, COMPACTING_ROUNDS_MAX)):
        with Launcher(options) as launcher:
            load = DocumentLoad(launcher, system, COMPACTING_RECORDS, COMPACTING_DOCUMENT_BYTES)
            runs[system].append(puts_beside_compactions(load, options.seconds or 0.5))
    print_columns("`compacting`", {
        "rest_p99_us": "p99 at rest, µs", "p99_us": "p99 while compacting, µs", "p99_ratio": "ratio",
        "compactions": "compactions", "compacted_mb": "MB that they read",
        "seconds": "their seconds", "compacting": "their cores", "rest_p50_us": "p50 at rest, µs",
        "p50_us": "p50 while compacting, µs", "worst_p99_us": "p99 of the worst step, µs",
        "max_us": "slowest put, µs"},
        [(NAMES[system], summarize_rounds(runs[system])) for system in systems])
    for system in systems:
        if missing := sum("p99_ratio" not in run for run in runs[system]):
            print(f"\n{NAMES[system]} did not compact during the puts of {missing} of its runs.")
    return runs


def sustain(load: DocumentLoad, seconds: float, adds_member: bool) -> list[tuple[str, Figures]]:
    """Returns the steps, each with a label."""
    start, cluster = time.monotonic(), load.cluster
    steps = []

    def record(label: str, figures: Figures) -> None:
        member = f"; {cluster.describe_new_member()}" if cluster.has_new_member else ""
        steps.append((f"{time.monotonic() - start:.0f} s: {label}{member}", figures))

    for figures in load.load(seconds):
        record(f"{load.loaded * (KEY_BYTES + SUSTAINED_DOCUMENT_BYTES) / 1e6:,.0f} MB", figures)
        if adds_member and not cluster.has_new_member and load.loaded >= load.records / 2:
            cluster.launch_node()
    record("lone gets", load.step(seconds / 2, request("get")))
    record(f"gets on {CONCURRENCY} connections", load.step(seconds / 2, request("get", CONCURRENCY)))
    return steps


def print_steps(title: str, steps: list[tuple[str, Figures]]) -> None:
    print_columns(title, {
        RATE: "records a second", "p50_us": "get p50, µs", "p99_us": "get p99, µs",
        "max_us": "slowest get, µs", "level0": "level 0, tables", "stall_seconds": "stalls, s",
        "running": "threads running", "queued": "threads queued"}, steps)
    peaks = {name.removeprefix("running "): max(figures.get(name, 0) for _, figures in steps)
             for _, step in steps for name in step if name.startswith("running ")}
    names = sorted(peaks, key=lambda name: -peaks[name])[:THREADS_SHOWN]
    for state in ("running", "queued"):
        print_table([f"threads {state}", *names], [
            [label.split(":")[0], *(f"{figures.get(f'{state} {name}', 0):.2f}" for name in names)]
            for label, figures in steps])


def measure_load(name: str, systems: list[str], options: argparse.Namespace) -> Runs:
    """Prints the tables of one of LOADS. The steps of a sustained load count as its runs."""
    if name == "compacting":
        return measure_compacting(systems, options)
    runs = {}
    records = (MEMORY_BUDGETS_LOADED * options.memory << 20) // (KEY_BYTES + SUSTAINED_DOCUMENT_BYTES)
    for system in systems:
        with Launcher(options) as launcher:
            load = DocumentLoad(launcher, system, records, SUSTAINED_DOCUMENT_BYTES)
            steps = sustain(load, options.seconds or 10, adds_member=name == "joining")
            print_steps(f"`{name}`, {NAMES[system]}", steps)
            load.client.verify()
        runs[system] = [figures for _, figures in steps]
    return runs
