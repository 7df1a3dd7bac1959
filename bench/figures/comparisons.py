# SPDX-License-Identifier: Apache-2.0
"""Chooses the rows of the tables that compare Firn with something else, and computes their ratios."""
import dataclasses
import functools
import operator
import statistics
from collections.abc import Sequence

from .origins import mark_of
from .record_sets import LARGE_SETS, SETS, SMALL_SETS
from .results import FiguresError, Results

RIVAL_NAMES = {"rocksdb": "RocksDB", "lmdb": "LMDB", "etcd": "etcd", "kubernetes": "Kubernetes",
               "valkey": "Valkey", "postgres": "PostgreSQL", "redis": "Redis", "previous": "Firn"}
CLEAR_WIN_FROM = 1.1  # A smaller gain is within what runs vary.
WATCHERS = 10_000  # Of bench/requests/load.go.
SPACE, LOAD_CPU = "load and compaction: space / data", "load and compaction: CPU us"
CACHED_ROWS = {"cached: get": "get, hot: us", "cached: scan": "scan, hot: us",
               **{f"cached: YCSB {name}": f"YCSB {name}, hot: us" for name in "ABE"}}
RECORD_ROWS = {"space": SPACE, "load: time": "load: us", "load: bytes written": "load: written / data",
               "load and compaction: CPU": LOAD_CPU, **CACHED_ROWS,
               "cached: p99.9 of YCSB A": "YCSB A, hot: p99.9",
               "cached: p99.9 of YCSB F": "YCSB F, hot: p99.9",
               "small budget: get": "get, 5x: us", "small budget: scan": "scan, 5x: us",
               "small budget: get from the disk": "get, disk: us",
               "small budget: YCSB A": "YCSB A, 5x: us",
               "small budget: p99.9 of YCSB A": "YCSB A, 5x: p99.9"}


def spread(values: Sequence[float]) -> float | None:
    """Returns the range as a share of the median, if there are runs to compare."""
    middle = statistics.median(values)
    return (max(values) - min(values)) / middle if len(values) > 1 and middle else None


@dataclasses.dataclass(frozen=True)
class Pair:
    """The runs of Firn and of its rival."""
    firn: list[float]
    rival: list[float]
    is_rate: bool = False  # Higher is better.
    is_paired: bool = False  # Runs with the same index covered the same stretch of time.

    @property
    def ratio(self) -> float:
        dividends, divisors = (self.firn, self.rival) if self.is_rate else (self.rival, self.firn)
        if self.is_paired:
            return statistics.median(map(operator.truediv, dividends, divisors))
        return statistics.median(dividends) / statistics.median(divisors)

    @property
    def wins_every_run(self) -> bool:
        """Whether Firn's worst run is better than the rival's best."""
        lower, higher = (self.rival, self.firn) if self.is_rate else (self.firn, self.rival)
        return max(lower) < min(higher)

    @property
    def is_clear_win(self) -> bool:
        return self.ratio >= CLEAR_WIN_FROM and self.wins_every_run


@dataclasses.dataclass(frozen=True)
class Row:
    label: str
    pairs: dict[str, Pair]  # By record set. Other rows have one, without a name.
    mark: str = ""  # Of a kept part.

    def __post_init__(self) -> None:
        for pair in self.pairs.values():
            if min(statistics.median(pair.firn), statistics.median(pair.rival)) <= 0:
                raise FiguresError(f"'{self.label}' measured nothing: {pair}")

    @property
    def ratio(self) -> float:
        return statistics.geometric_mean(pair.ratio for pair in self.pairs.values())

    @property
    def spread(self) -> float | None:
        spreads = [spread(runs) for pair in self.pairs.values() for runs in (pair.firn, pair.rival)]
        return max((each for each in spreads if each is not None), default=None)


@dataclasses.dataclass(frozen=True)
class Table:
    section: str  # Its heading on the page.
    rival: str
    rows: list[Row]

    @property
    def sets(self) -> list[str]:
        return list(dict.fromkeys(name for row in self.rows for name in row.pairs if name))

    def row(self, label: str) -> Row:
        return {row.label: row for row in self.rows}[label]


def rival(results: Results, name: str) -> str:
    """Returns the name with the version that ran."""
    version = next(result.rivals[name] for result in results.values() if name in result.rivals)
    return f"{RIVAL_NAMES[name]} {version}"


def large_size(results: Results) -> str:
    return f"{results['large-records'].sizes['megabytes'] / 1000:.2g} GB"


def record_rows(results: Results, part: str, engine: str, figures: dict[str, str],
                firn: str = "firn") -> list[Row]:
    def pair(systems: dict[str, list[float]]) -> Pair:
        rivals = systems[engine], systems.get(f"{engine}-blob", systems[engine])
        return Pair(systems[firn], min(rivals, key=statistics.median))

    sets = {"large-records": LARGE_SETS, "small-records": SMALL_SETS}.get(part, SETS)
    return [Row(label, {name: pair(results[part].runs[name][figure]) for name in sets},
                mark_of(results, part))
            for label, figure in figures.items()]


def record_tables(results: Results) -> dict[str, Table]:
    rows = functools.partial(record_rows, results)
    large, rocksdb = large_size(results), rival(results, "rocksdb")
    return {
        "lz4": Table("Real records", f"{rocksdb} with LZ4", rows(
            "records", "lz4", RECORD_ROWS,
        ) + rows("large-records", "lz4", {
            f"{large}: load time": "load: us", f"{large}: bytes written": "load: written / data",
            f"{large}: get": "get, 5x: us", f"{large}: get, two threads": "get, 5x, 2 threads: us",
            f"{large}: get from the disk": "get, disk: us"})),
        "zstd": Table("Real records", f"{rocksdb} with Zstd dictionaries", rows(
            "dictionaries", "zdict", {"space": SPACE, "load and compaction: CPU": LOAD_CPU,
                                      "small budget: get": "get, 5x: us"},
        ) + rows("dictionaries", "zdict", {"space, Firn with Zstd": SPACE}, "firn-zstd")),
        "lmdb": Table("Real records", rival(results, "lmdb"), rows("records", "lmdb", {
            "space": SPACE, "load: time": "load: us", "load and compaction: CPU": LOAD_CPU,
            **CACHED_ROWS})),
    }


def small_record_tables(results: Results) -> dict[str, Table]:
    rows = functools.partial(record_rows, results, "small-records")
    rocksdb = rival(results, "rocksdb")
    return {
        "small-lz4": Table("Small records", f"{rocksdb} with LZ4", rows("lz4", {
            "space": SPACE, "load: time": "load: us", "load: bytes written": "load: written / data",
            "load and compaction: CPU": LOAD_CPU,
            "cached: get": "get, hot: us", "cached: scan": "scan, hot: us",
            "small budget: get": "get, 5x: us",
            "small budget: seek and read 10 records": "seek+10, 5x: us",
            "small budget: scan": "scan, 5x: us", "small budget: YCSB A": "YCSB A, 5x: us"})),
        "small-zstd": Table("Small records", f"{rocksdb} with Zstd dictionaries", rows("zdict", {
            "space": SPACE, "load and compaction: CPU": LOAD_CPU,
            "small budget: get": "get, 5x: us"})),
    }


class RowMaker:
    """Makes rows from the runs of one part."""

    def __init__(self, results: Results, part: str, other: str, firn: str = "firn") -> None:
        self._runs, self._other, self._firn = results[part].runs, other, firn
        self._mark = mark_of(results, part)

    def __call__(self, label: str, name: str, figure: str, scale: float = 1) -> Row:
        firn, other = ([value * scale for value in self._runs[name][figure][system]]
                       for system in (self._firn, self._other))
        return Row(label, {"": Pair(firn, other, is_rate=label.endswith("a second"))}, self._mark)


def engine_table(results: Results, other: str = "rocksdb") -> Table:
    row, time = RowMaker(results, "engine", other), "us_per_op"
    return Table("The engine", rival(results, other), [
        row("put, keys in order, µs", "fillseq", time),
        row("put, keys at random, µs", "fillrandom", time),
        row("slowest random put, ms", "fillrandom", "max_us", 1e-3),
        row("peak RSS under random puts, MiB", "fillrandom", "rss_peak_mib"),
        row("overwrite with its compactions, µs", "overwrite settled", time),
        row("write amplification of overwrites", "overwrite settled", "write_amplification"),
        row("put, synced to disk, µs", "fillsync", time),
        row("put of 100 KB with its flushes, µs", "fill100K settled", time),
        row("slowest put of 100 KB, ms", "fill100K", "max_us", 1e-3),
        row("get after the writes, µs", "readrandom", time),
        row("get after a full compaction, µs", "readrandom compacted", time),
        row("get of a missing key, µs", "readmissing", time),
        row("seek after a full compaction, µs", "seekrandom compacted", time),
        row("scan after a full compaction, ns an entry", "readseq compacted", time, 1000),
        row("open after kill -9, ms", "open after kill -9", "open_ms"),
        row("space amplification right after overwrites", "overwrite", "space_amplification"),
        row("space amplification with a long-lived iterator", "long cursor under writes",
            "space_amplification"),
        row("random deletes: MiB written", "deleterandom settled", "written_mib")])


def load_table(results: Results) -> Table:
    puts, batches = (RowMaker(results, "load", f"RocksDB, {way}", "`firn load`")
                     for way in ("puts", "batches of 1,000"))
    return Table("Loading a file", rival(results, "rocksdb"), [
        puts("seconds, beside single puts", "load", "seconds"),
        batches("seconds, beside batches of 1,000", "load", "seconds"),
        batches("CPU seconds, beside those batches", "load", "cpu_seconds"),
        batches("peak RSS beside those batches, MiB", "load", "rss_peak_mib")])


def archive_table(results: Results) -> Table:
    def row(label: str, bucket: str, figure: str) -> Row:
        runs = results["archive"].runs
        return Row(label, {"": Pair(runs[bucket][figure]["firn"],
                                    runs["no archive"][figure]["firn"])}, mark_of(results, "archive"))

    return Table("The archive", "Firn without an archive", [
        row("put at full speed, µs", "discarding bucket", "put_us"),
        row("put at full speed, MinIO on the same cores, µs", "MinIO", "put_us"),
        row("CPU time of a put on all threads, µs", "discarding bucket", "put_cpu_us"),
        row("get, µs", "discarding bucket", "get_us")])


def node_table(results: Results, other: str = "etcd") -> Table:
    row = RowMaker(results, "node", other)
    rows = []
    for client in ("clientv3", "h2load"):
        for kind in ("get", "put"):
            name = f"{client}-{kind}"
            rows += [row(f"{client}: {kind}s a second", name, "requests_per_second"),
                     row(f"{client}: p99 of a {kind}, ms", name, "p99_ms"),
                     row(f"{client}: server CPU for a {kind}, µs", name, "server_cpu_us")]
    return Table("One node", rival(results, other), [*rows, row(
        f"{WATCHERS:,} watchers of one key: events a second", "clientv3-watch",
        "requests_per_second", WATCHERS)])


def cluster_table(results: Results, other: str = "etcd") -> Table:
    row = RowMaker(results, "cluster", other)
    rows = []
    for kind in ("get", "put"):
        rows += [row(f"{count:,} in flight: {kind}s a second", f"{kind} {count}",
                     "operations_per_second") for count in (1, 64, 1000)]
        rows += [row(f"64 in flight: p99 of a {kind}, ms", f"{kind} 64", "p99_us", 1e-3),
                 row(f"64 in flight: CPU of all nodes for a {kind}, µs", f"{kind} 64",
                     "server_cpu_us_per_op")]
    return Table("A cluster", rival(results, other), [
        *rows, row("64 in flight: peak RSS of a node under puts, MiB", "put 64", "resident_peak_mib"),
        row("failover after kill -9 of the leader, ms", "failover", "unavailable_ms"),
        row("restart of a node after kill -9, ms", "restart", "restart_ms")])


def pods_table(results: Results, other: str = "etcd") -> Table:
    row, rate = RowMaker(results, "pods", other), results["pods"].sizes["rate"]
    return Table("Many pods", rival(results, other), [
        row(label, "fast disk", figure) for label, figure in {
            "peak RSS, MiB": "peak RSS, MiB", "disk, MB": "on disk, MB",
            "peak: updates a second": "updates a second",
            "peak: events a second": "events a second",
            "peak: CPU for an update and its event, µs": "CPU for an update and its event, µs",
            f"at {rate:,} a second: completed updates a second": "paced: updates a second",
            f"at {rate:,} a second: p99 of an update, ms": "paced: update latency p99, ms",
            f"at {rate:,} a second: p99 of the watch lag, ms": "paced: watch lag p99, ms",
            "restart after kill -9, s": "restart after kill -9, s",
            "first page of a list after that restart, ms": "first page, first time, ms",
            "first page of a later list, ms": "first page, median of 5, ms"}.items()])


def kubernetes_table(results: Results) -> Table:
    row = RowMaker(results, "kubernetes", "etcd")
    return Table("Kubernetes", rival(results, "etcd"), [
        row(label, "control plane", figure) for label, figure in {
            "until all pods run, s": "all Running (s)", "p99 of an update, ms": "update p99 (ms)",
            "p99 of a create, ms": "create p99 (ms)", "CPU of the store, s": "store CPU (s)",
            "peak RSS of the store, MiB": "store peak RSS (MiB)",
            "disk, MiB": "store disk (MiB)"}.items()])


def performance_tables(results: Results) -> dict[str, Table]:
    """In the order of the page."""
    return record_tables(results) | small_record_tables(results) | {
        "engine": engine_table(results), "load": load_table(results),
        "archive": archive_table(results), "node": node_table(results),
        "cluster": cluster_table(results), "pods": pods_table(results),
        "kubernetes": kubernetes_table(results)}
