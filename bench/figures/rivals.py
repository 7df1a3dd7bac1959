# SPDX-License-Identifier: Apache-2.0
"""Chooses the rows of the tables that compare a cluster with Valkey and PostgreSQL."""
import dataclasses

from . import markdown
from .comparisons import RIVAL_NAMES, Pair, Row, Table, rival
from .origins import mark_of
from .results import Results

RATE = "operations_per_second"
RIVALS = ("valkey", "postgres", "etcd")
VALKEY_IN_GO = ("go-redis", "valkey-go")  # The pages show the faster one as Valkey.
SYSTEM_NAMES = {"firn": "Firn", **{name: RIVAL_NAMES[name] for name in RIVALS}, "floor": "the floor"}

RunsByRow = dict[str, dict[str, list[float]]]  # Then by system. Not every system runs every row.


@dataclasses.dataclass(frozen=True)
class Section:
    heading: str
    unit: str
    labels: dict[str, str]  # By row of bench/rivals.


def basic_labels(kind: str) -> dict[str, str]:
    return {kind: f"{kind}s, one at a time", f"{kind}-connections": f"{kind}s on 64 connections"}


def operation_labels(kind: str) -> dict[str, str]:
    return basic_labels(kind) | {f"{kind}-pipelined": f"{kind}s, 64 in flight on one connection",
                                 f"{kind}-threads": f"{kind}s, with Firn's library on 64 threads",
                                 f"{kind}-batches": f"{kind}s in batches of 100"}


BASIC_LABELS = basic_labels("put") | basic_labels("get")
SECTIONS = {
    "three-nodes": Section("Three nodes", "records", {
        **operation_labels("put"), "put-512": "puts, 512 in flight on one connection",
        "python-puts": "puts from Python, one at a time",
        **operation_labels("get"), "get-lease": "gets with a leader lease, one at a time",
        "scan": "a scan of all keys"}),
    "setups": Section("Other cluster sizes and TLS", "records", {
        f"{name}-{suffix}": f"{setup}: {label}"
        for suffix, setup in {"1-node": "one node", "5-nodes": "five nodes", "tls": "TLS"}.items()
        for name, label in BASIC_LABELS.items()}),
    "libraries": Section("Client libraries", "operations", {
        "python-gets": "gets from Python",
        "python-gets-tuned": "gets from Python, with redis-py tuned",
        "get-asyncio": "gets from 64 asyncio tasks",
        "get-promises": "gets from 64 promises in Node.js",
        "put-promises": "puts from 64 promises in Node.js",
        "transfers": "transfers among 10,000 accounts",
        "transfers-in-flight": "transfers, with Firn's library on one thread",
        "hot-transfers": "transfers among ten accounts",
        "go-gets": "gets from 64 goroutines",
        "go-puts": "puts from 64 goroutines",
        "go-puts-grouped": "puts from 64 goroutines, with a group commit added for Valkey",
        "go-transfers": "transfers from 64 goroutines"}),
}
ZONE_LABELS = {
    "get-zones": "a get", "scan-zones": "a scan of 1,000 rows", "put-zones": "a put",
    "transfer-zones": "a transfer", "five-reads-zones": "five reads in turn and a write",
    "open-get-zones": "open, get and close, from a fourth zone",
    "open-put-zones": "open, put and close, from a fourth zone"}


def rates_of(results: Results, section: Section) -> RunsByRow:
    runs = results["rivals"].runs
    return {name: with_faster_library(runs[name][RATE]) for name in section.labels}


def with_faster_library(runs: dict[str, list[float]]) -> dict[str, list[float]]:
    pairs = {library: pair_of(runs, library) for library in VALKEY_IN_GO if library in runs}
    return runs | {"valkey": runs[min(pairs, key=lambda name: pairs[name].ratio)]} if pairs else runs


def pair_of(runs: dict[str, list[float]], system: str) -> Pair:
    return Pair(runs["firn"], runs[system], is_rate=True, is_paired=True)


def rival_tables(results: Results) -> dict[str, Table]:
    """Returns a table for each section and rival, such as `three-nodes-valkey`."""
    tables = {}
    for block, section in SECTIONS.items():
        for system in RIVALS:
            rows = [Row(section.labels[name], {"": pair_of(runs, system)},
                        mark_of(results, "rivals"))
                    for name, runs in rates_of(results, section).items() if system in runs]
            if rows:
                tables[f"{block}-{system}"] = Table(section.heading, rival(results, system), rows)
    return tables


def systems_in(rows: RunsByRow) -> dict[str, str]:
    return {system: name for system, name in SYSTEM_NAMES.items()
            if any(system in runs for runs in rows.values())}


def median_cells(rows: RunsByRow, name: str) -> list[str]:
    return [markdown.median(rows[name][system]) if system in rows[name] else ""
            for system in systems_in(rows)]


def rates_table(results: Results, section: Section) -> str:
    rates, lines = rates_of(results, section), []
    for name, runs in rates.items():
        pairs = [pair_of(runs, system) for system in RIVALS if system in runs]
        row = Row(section.labels[name], {"": min(pairs, key=lambda pair: pair.ratio)})
        lines.append([row.label, f"`{name}`", *median_cells(rates, name),
                      markdown.lowest_ratio(*pairs), markdown.percent(row.spread)])
    return markdown.table([f"{section.unit} a second{mark_of(results, 'rivals')}", "row",
                           *systems_in(rates).values(), "ratio", "spread"], lines, 2)


def round_trips_table(results: Results) -> str:
    """Is empty if the benchmark could not create zones."""
    runs = results["rivals"].runs
    counts = {label: runs[name]["round_trips"] for name, label in ZONE_LABELS.items() if name in runs}
    title = f"round trips between zones{mark_of(results, 'rivals')}"
    return markdown.table([title, *systems_in(counts).values()], (
        [label, *(f"{min(counts[label][system]):.1f}" for system in systems_in(counts))]
        for label in counts)) if counts else ""


def costs_table(results: Results) -> str:
    """Has no system calls if perf could not count them."""
    runs = results["rivals"].runs
    costs = {label: runs[name][figure] for label, name, figure in (
        ("system calls of all nodes for a lone put", "put", "system_calls"),
        ("system calls of all nodes for a lone get", "get", "system_calls"),
        ("system calls of all nodes for a lone get with a lease", "get-lease", "system_calls"),
        ("CPU of all nodes for a get in `get-pipelined`, µs", "get-pipelined", "server_cpu_us"),
        ("CPU of the client for a get in `get-threads`, µs", "get-threads", "client_cpu_us"),
        ("latency of a lone get after a burst, relative to any other", "get-after-burst",
         "p50_over_reference")) if figure != "system_calls" or figure in runs[name]}
    return markdown.table([f"cost{mark_of(results, 'rivals')}", *systems_in(costs).values()],
                          ([label, *median_cells(costs, label)] for label in costs))
