# SPDX-License-Identifier: Apache-2.0
"""The parts of the measurement: which benchmark each runs, and at which sizes."""
import collections
import dataclasses
import os
import pathlib
import re
import subprocess
from collections.abc import Callable, Iterable
from typing import Any

from . import previous
from .record_sets import LARGE_SETS, SETS, SMALL_SETS, provide_sets
from .results import FiguresError, Runs, Sizes
from .runner import Runner, installed, script

# How the versions of the rivals must begin. Debian's RocksDB and etcd are years older.
REQUIRED_VERSIONS = {"rocksdb": "11.", "etcd": "3.7."}
DEFAULT_MEMORY_MIB = 256  # Of firn serve. The benchmarks have defaults of their own.
DEFAULT_TICK_MS = 50


@dataclasses.dataclass
class Measured:
    versions: dict[str, str]
    runs: list[dict[str, Any]]  # Each has a name, a system and figures.
    markdown: str = ""  # Of a part that makes its own tables.

    def grouped_runs(self) -> Runs:
        grouped: Runs = {}
        for run in self.runs:
            for figure, value in run["figures"].items():
                systems = grouped.setdefault(run["name"], {}).setdefault(figure, {})
                systems.setdefault(run["system"], []).append(float(f"{value:.4g}"))
        return grouped

    def checked_rivals(self, firn_version: str) -> dict[str, str]:
        rivals = dict(self.versions)
        if (firn := rivals.pop("firn", firn_version)) != firn_version:
            raise FiguresError(f"the benchmark ran Firn {firn} instead of {firn_version}")
        for name, start in REQUIRED_VERSIONS.items():
            if not rivals.get(name, start).startswith(start):
                raise FiguresError(f"the benchmark ran {name} {rivals[name]} instead of {start}x")
        return rivals


def version_of(program: pathlib.Path) -> str:
    said = subprocess.check_output([program, "--version"], text=True)
    if not (found := re.search(r"\d+\.\d+(\.\d+)?|RELEASE\.\S+|DEVELOPMENT\.\S+", said)):
        raise FiguresError(f"{program} --version names no version: {said}")
    return found[0]


def flags(sizes: Sizes, without: Iterable[str] = ()) -> list[str]:
    return [word for name, value in sizes.items() if name not in without
            for word in (f"--{name}", str(value))]


def versions_in(report: Any, *names: str) -> dict[str, str]:
    if missing := [name for name in names if name not in report["versions"]]:
        raise FiguresError(f"the benchmark was built without {' and '.join(missing)}")
    return {name: report["versions"][name] for name in names}


def with_previous(measured: Measured) -> Measured:
    return dataclasses.replace(measured, versions=measured.versions | {"previous": previous.RELEASE})


def run_records(runner: Runner, sizes: Sizes, sets: Iterable[str], engines: str,
                rows: Iterable[str]) -> Measured:
    folder = provide_sets(runner, sizes["set-megabytes-max"], sizes["set-pods"])
    report = runner.report(
        runner.programs / "firn-bench-records", folder, "--sets", ",".join(sets),
        "--engines", engines, "--rows", "|".join(rows), "--data", runner.data,
        *runner.previous_flags(), *flags(sizes, without=FULL_SETS))
    return Measured(versions_in(report, "firn", "rocksdb", "lmdb"), report["runs"])


def records(runner: Runner, sizes: Sizes) -> Measured:
    return with_previous(run_records(runner, sizes, SETS, "firn,previous,lz4,lz4-blob,lmdb", [
        "get, hot", "scan, hot", *(f"YCSB {workload}, hot$" for workload in "ABFE"),
        "get, 5x$", "scan, 5x", "get, disk", "YCSB A, 5x"]))


def dictionaries(runner: Runner, sizes: Sizes) -> Measured:
    return run_records(runner, sizes, SETS, "firn,firn-zstd,zdict,zdict-blob", ["get, 5x$"])


def large_records(runner: Runner, sizes: Sizes) -> Measured:
    return run_records(runner, sizes, LARGE_SETS, "firn,lz4,lz4-blob", ["get, 5x", "get, disk"])


def small_records(runner: Runner, sizes: Sizes) -> Measured:
    return run_records(runner, sizes, SMALL_SETS, "firn,lz4,zdict", [
        "get, hot$", "scan", "get, 5x$", "seek+10, 5x", "YCSB A, 5x"])


def engine(runner: Runner, sizes: Sizes) -> Measured:
    # The page does not show the row that --minutes is for.
    report = runner.report(runner.programs / "firn-bench", "--engines", "firn,previous,rocksdb",
                           "--family", "sync,classic,daily,open", "--minutes", 0.01,
                           "--data", runner.data, *runner.previous_flags(), *flags(sizes))
    return with_previous(Measured(versions_in(report, "firn", "rocksdb"), [
        {"name": run["row"], "system": run["engine"], "figures": run["figures"]}
        for run in report["runs"]]))


def load(runner: Runner, sizes: Sizes) -> Measured:
    report = runner.report(*script("load/measure.py"), runner.programs, "--folder", runner.data,
                           *flags(sizes))
    return Measured(versions_in(report, "rocksdb"), report["runs"])


def archive(runner: Runner, sizes: Sizes) -> Measured:
    versions = {"minio": version_of(installed("minio"))}
    return Measured(versions, runner.report(
        *script("archive/measure.py"), runner.programs / "firn-bench-archive",
        "--steps", "rates", "loss", "fill", "cold", "empty", "transfers", "join",
        *flags(sizes))["runs"])


def node(runner: Runner, sizes: Sizes) -> Measured:
    etcd = runner.build_etcd()
    return with_previous(Measured({"etcd": version_of(etcd)}, runner.report(
        *script("requests/measure.py"), runner.programs / "firn", runner.link_previous_firn(),
        "--folder", etcd.parent,
        "--loads", "clientv3-get", "clientv3-put", "clientv3-watch", "h2load-get", "h2load-put",
        *flags(sizes))["runs"]))


def cluster(runner: Runner, sizes: Sizes) -> Measured:
    report = runner.report(
        runner.programs / "firn-bench-cluster", "--nodes", 3, "--api", "etcd",
        "--etcd", runner.build_etcd(), "--workload", "get,put,failover,restart",
        "--in-flight", "1,64,1000", "--tick", DEFAULT_TICK_MS, "--previous", runner.previous_firn.parent,
        "--memory", f"{DEFAULT_MEMORY_MIB}MiB", "--data", runner.data, *flags(sizes))
    for run in report["runs"]:
        run["figures"]["failed"] = sum(run["errors"].values()) + run["figures"].get("missing", 0)
    return with_previous(Measured(versions_in(report, "firn", "etcd"), report["runs"]))


def pods(runner: Runner, sizes: Sizes) -> Measured:
    etcd, program = runner.build_etcd(), runner.build_pods()
    durations = ("duration", "compact-every", "quiet")
    # All builds of Firn in one folder would share a store.
    turns = {runner.data: (runner.programs / "firn", etcd),
             runner.data / "previous": (runner.link_previous_firn(),)}
    runs = []
    for folder, servers in [*turns.items()] * int(sizes["runs"]):  # The first runs fill the stores.
        runs += runner.report(
            program, "--steps", "update,restart,list,compact", "--data", folder,
            "--memory", f"{DEFAULT_MEMORY_MIB}MiB", *flags(sizes, without=("runs", *durations)),
            *(f"--{name}={sizes[name]}s" for name in durations), last=servers)["runs"]
    for run in runs:
        if run["figures"]["paced: events that never arrived"]:
            raise FiguresError(f"{run['system']}'s watcher did not catch up, so its lag is unknown")
    return with_previous(Measured({"etcd": version_of(etcd)}, runs))


def kubernetes(runner: Runner, sizes: Sizes) -> Measured:
    etcd, server = runner.build_etcd(), installed("kube-apiserver")
    return Measured({"etcd": version_of(etcd), "kubernetes": version_of(server)}, runner.report(
        *script("kubernetes/measure.py"), runner.programs / "firn", etcd, server.parent,
        "--folder", runner.data, *flags(sizes))["runs"])


def run_rivals(runner: Runner, sizes: Sizes, *words: object) -> Measured:
    report = runner.report(*script("rivals/measure.py"), "--build", runner.programs.parent,
                           "--data", runner.data, *words, *flags(sizes))
    return Measured(report["versions"], report["runs"], report["markdown"])


def rivals(runner: Runner, sizes: Sizes) -> Measured:
    needs_root = ["zones", "mirror-zones", "quadstore"] if os.geteuid() == 0 else []
    words = ("--rivals", runner.install_rivals(), "--nodejs", runner.nodejs_package, "--rows")
    first = run_rivals(runner, sizes, *words, "three-nodes", "one-node",
                       "--before", runner.previous_firn, "--before-clients")
    rest = run_rivals(runner, sizes, *words, "five-nodes", "tls", "libraries", "nodejs", "go", "mirror",
                      *needs_root)
    runs = [run | {"system": "previous"} if run["system"] == "before" else run for run in first.runs]
    return with_previous(Measured(rest.versions, runs + rest.runs))


def sustained(runner: Runner, sizes: Sizes) -> Measured:
    return run_rivals(runner, sizes, "--rows", "compacting", "sustained", "joining")


@dataclasses.dataclass(frozen=True)
class Part:
    measure: Callable[[Runner, Sizes], Measured]
    minutes: int  # Roughly, on two cores.
    gigabytes: int  # Of disk.
    full: Sizes  # Mostly flags of the benchmark.
    trial: Sizes  # What a trial replaces.
    build_previous: Callable[[Runner], None] | None = None  # A shallow clone lacks that release.

    def sizes(self, is_trial: bool) -> Sizes:
        return self.full | self.trial if is_trial else self.full


FULL_SETS: Sizes = {"set-megabytes-max": 200, "set-pods": 450}
TRIAL_SETS: Sizes = {"set-megabytes-max": 1, "set-pods": 9, "repeats": 1, "effort": 0}
TRIAL_RIVALS: Sizes = {"rounds": 1, "slices": 1, "seconds": 0.05, "keys-max": 5000}
PARTS = {
    "records": Part(records, 14, 3, FULL_SETS | {"repeats": 3, "effort": 4}, TRIAL_SETS,
                    Runner.build_previous_engine),
    "dictionaries": Part(dictionaries, 4, 3, FULL_SETS | {"repeats": 3, "effort": 4}, TRIAL_SETS),
    "large-records": Part(large_records, 11, 8,
                          FULL_SETS | {"repeats": 1, "effort": 16, "megabytes": 1340},
                          TRIAL_SETS | {"megabytes": 3}),
    "small-records": Part(small_records, 20, 3, FULL_SETS | {"repeats": 3, "effort": 4},
                          TRIAL_SETS),
    "engine": Part(engine, 15, 4,
                   {"repeats": 3, "entries": 2_000_000, "reads": 300_000, "syncs": 1000,
                    "memtable-mib": 64, "cache-mib": 2048},
                   {"repeats": 1, "entries": 5000, "reads": 300, "syncs": 10, "memtable-mib": 1},
                   Runner.build_previous_engine),
    "load": Part(load, 2, 4, {"runs": 3, "input": 640, "row-bytes": 1000, "memory": 64},
                 {"runs": 2, "input": 2}),
    "archive": Part(archive, 7, 14,
                    {"repeats": 3, "delay": 20, "entries": 4_000_000, "gigabytes": 1,
                     "megabytes": 300},
                    {"repeats": 1, "delay": 1, "entries": 20_000, "gigabytes": 0.02,
                     "megabytes": 8}),
    "node": Part(node, 3, 2, {"rounds": 3, "seconds": 3}, {"rounds": 1, "seconds": 1},
                 Runner.build_previous_server),
    "cluster": Part(cluster, 4, 4,
                    {"repeats": 3, "rounds": 2, "keys": 10_000, "seconds": 2, "warm-up": 0.5},
                    {"repeats": 1, "rounds": 1, "keys": 200, "seconds": 0.5, "warm-up": 0.1},
                    Runner.build_previous_server),
    "pods": Part(pods, 11, 14,
                 {"runs": 3, "pods": 200_000, "in-flight": 256, "rate": 2000, "garbage": 1000,
                  "duration": 15, "compact-every": 10, "quiet": 2},
                 {"runs": 2, "pods": 600, "in-flight": 8, "rate": 100, "garbage": 50,
                  "duration": 0.5, "compact-every": 0.2, "quiet": 0.3},
                 Runner.build_previous_server),
    "kubernetes": Part(kubernetes, 4, 2, {"runs": 3, "nodes": 1000, "pods": 3000},
                       {"runs": 1, "nodes": 5, "pods": 10}),
    "rivals": Part(rivals, 32, 8, {"rounds": 5}, TRIAL_RIVALS, Runner.build_previous_server),
}
# These run only if they are named, and no page is rendered from them.
EXTRA_PARTS = {"sustained": Part(sustained, 8, 14, {"memory": DEFAULT_MEMORY_MIB}, TRIAL_RIVALS)}
ALL_PARTS = collections.ChainMap(EXTRA_PARTS, PARTS)
