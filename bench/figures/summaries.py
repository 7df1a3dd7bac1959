# SPDX-License-Identifier: Apache-2.0
"""The generated blocks of the performance page and the README: the figures that people decide by."""
import dataclasses
import statistics

from . import markdown, mirrors, releases, rivals
from .comparisons import CLEAR_WIN_FROM, Table
from .markdown import median, number, ratio
from .origins import current, machine_of, mark_of, release_of
from .results import Results

Tables = dict[str, Table]
GENERATED_SET = "kubernetes"  # It compresses far better than the public sets.


@dataclasses.dataclass(frozen=True)
class Figure:
    """A row of the full tables, in words that need no legend."""
    text: str
    table: str
    label: str
    cost: str = ""  # What the row measures, unless it is a speed.


# Each is shown only while Firn loses it.
LOSSES = [
    Figure("loading and compacting real records", "lz4", "load and compaction: CPU", "CPU time"),
    Figure("puts of 100 KB", "engine", "put of 100 KB with its flushes, µs"),
    Figure("the slowest put of 100 KB", "engine", "slowest put of 100 KB, ms"),
    Figure("overwrites", "engine", "write amplification of overwrites", "bytes written"),
    Figure("random deletes", "engine", "random deletes: MiB written", "bytes written"),
    Figure("loading and compacting real records", "lmdb", "load and compaction: CPU", "CPU time"),
    Figure("short scans among inserts", "lmdb", "cached: YCSB E"),
    Figure("restart after kill -9", "cluster", "restart of a node after kill -9, ms"),
    Figure("gets from Firn's library on 64 threads", "three-nodes-valkey",
           "gets, with Firn's library on 64 threads"),
    Figure("puts from Firn's library on 64 threads", "three-nodes-valkey",
           "puts, with Firn's library on 64 threads"),
    Figure("puts on a single node, one at a time", "setups-valkey", "one node: puts, one at a time"),
    Figure("gets on 64 connections with TLS", "setups-valkey", "TLS: gets on 64 connections"),
    Figure("gets on three nodes, one at a time", "three-nodes-postgres", "gets, one at a time"),
]


def in_words(value: float, cost: str = "") -> str:
    if not cost:
        return f"{ratio(value)}× as fast"
    if value < 1 / CLEAR_WIN_FROM:
        return f"{ratio(1 / value)}× the {cost}"
    return f"{1 / value:.0%} of the {cost}"


def public_space(table: Table) -> str:
    row = table.row("space")
    return in_words(statistics.geometric_mean(
        pair.ratio for name, pair in row.pairs.items() if name != GENERATED_SET), "space") + row.mark


def line(tables: Tables, figure: Figure) -> list[str]:
    row = tables[figure.table].row(figure.label)
    return [figure.text, tables[figure.table].rival, in_words(row.ratio, figure.cost) + row.mark]


def embedded(tables: Tables) -> str:
    compared = [tables[name] for name in ("lz4", "zstd", "lmdb")]

    def speeds(label: str) -> list[str]:
        return [next((in_words(row.ratio) + row.mark for row in table.rows if row.label == label), "")
                for table in compared]

    return markdown.table(["Firn beside", *(table.rival for table in compared)], [
        ["on disk, compacted", *map(public_space, compared)],
        ["loading unsynced, before compaction", *speeds("load: time")],
        ["cached gets", *speeds("cached: get")],
        ["cached scans", *speeds("cached: scan")],
        ["gets, with memory for a fifth of the data", *speeds("small budget: get")]])


def beside_etcd(results: Results, tables: Tables) -> str:
    pods = f"{results['pods'].sizes['pods']:,} pods"
    pairs = {text + mark_of(results, name): tables[name].row(label).pairs[""] for text, name, label in (
        ("puts a second", "cluster", "64 in flight: puts a second"),
        ("gets a second", "cluster", "64 in flight: gets a second"),
        ("p99 of a put, ms", "cluster", "64 in flight: p99 of a put, ms"),
        ("failover after kill -9, ms", "cluster", "failover after kill -9 of the leader, ms"),
        (f"{pods}: peak RSS, MiB", "pods", "peak RSS, MiB"),
        (f"{pods}: disk, MB", "pods", "disk, MB"))}
    return markdown.table(["measured", "Firn", tables["cluster"].rival], (
        [text, median(pair.firn), median(pair.rival)] for text, pair in pairs.items()))


def beside_valkey_and_postgres(tables: Tables) -> str:
    valkey, postgres = tables["three-nodes-valkey"], tables["three-nodes-postgres"]
    labels = rivals.SECTIONS["three-nodes"].labels

    def rates(label: str) -> list[str]:
        first, second = (table.row(label).pairs[""] for table in (valkey, postgres))
        return [label + valkey.row(label).mark, median(first.firn), median(first.rival),
                median(second.rival)]

    return markdown.table(["records a second", "Firn", valkey.rival, postgres.rival], (
        rates(labels[name]) for name in ("put", "put-connections", "put-threads",
                                         "get", "get-connections", "get-lease")))


def round_trips(results: Results, tables: Tables) -> str:
    """Returns the paragraph that follows the rates, if the results have its figures."""
    runs, sentences = results["rivals"].runs, []
    if "mirror-valkey" in tables:
        lone, pipelined = map(tables["mirror-valkey"].row, (mirrors.LONE_GET, mirrors.PIPELINED_GET))
        sentences.append(
            "A get from a [mirror](data/mirror.md) takes no round trip, but may miss the last second of "
            f"other programs' writes.\nIt is {in_words(lone.ratio)} as a lone get from Valkey, "
            f"and {in_words(pipelined.ratio)} as Valkey with 64 gets in flight")
    if "get-zones" in runs:
        get, put = (min(runs[f"{kind}-zones"]["round_trips"]["firn"]) for kind in ("get", "put"))
        sentences.append(f"From a follower's zone, a get without a mirror takes {get:.1f} round trips "
                         f"between zones, and a put {put:.1f}")
    paragraph = "\n".join(f"{sentence}{mark_of(results, 'rivals')}." for sentence in sentences)
    return paragraph and f"\n\n{paragraph}"


def archive(results: Results, tables: Tables) -> str:
    put = tables["archive"].row("put at full speed, µs").pairs[""]
    lost = max(max(figures["lost_s"]["firn"]) for name, figures in results["archive"].runs.items()
               if name.startswith("destroyed at "))
    gigabytes = f"{results['archive'].sizes['gigabytes']:g}"
    cold = results["archive"].runs[f"{gigabytes}GB, a tenth local"]
    sentences = [
        f"At full speed, an unsynced put takes {median(put.firn)} µs with an archive, and "
        f"{median(put.rival)} µs without one",
        f"A destroyed machine lost at most its last {number(lost)} s of writes",
        f"A get of cold data takes {number(statistics.median(cold['cold_get_us']['firn']) / 1000)} ms "
        f"from a bucket with a latency of {results['archive'].sizes['delay']} ms"]
    if (joined := f"{gigabytes}GB, new member") in results["archive"].runs:
        sentences.append(f"A new member joins a cluster with {gigabytes} GB of data in "
                         f"{median(results['archive'].runs[joined]['votes_s']['firn'])} s, if the local "
                         "limit is a quarter of that")
    return "\n".join(f"{sentence}{mark_of(results, 'archive')}." for sentence in sentences)


def losses(tables: Tables) -> str:
    """Adds the worst row beside each other system, so that the choice of rows hides no loss."""
    def shown_ratio(figure: Figure) -> float:
        return float(ratio(tables[figure.table].row(figure.label).ratio))

    every_row = [Figure(f"{table.section}, {row.label}", name, row.label)
                 for name, table in tables.items() if name != "archive" for row in table.rows]
    worst: dict[str, Figure] = {}
    for figure in sorted([*LOSSES, *every_row], key=shown_ratio):  # A tie goes to LOSSES.
        worst.setdefault(tables[figure.table].rival.split()[0], figure)
    return markdown.table(["measured", "beside", "Firn"], (
        line(tables, figure) for figure in dict.fromkeys([*LOSSES, *worst.values()])
        if shown_ratio(figure) < 1), 2)


def machine(results: Results, path_to_root: str = "") -> str:
    return (f"{release_of(current(results), path_to_root)} at its default options, on "
            f"{machine_of(current(results))}.\nUnsynced writes have the durability `process`.")


def performance_blocks(results: Results, tables: Tables) -> dict[str, str]:
    previous = ""
    if releases.compared_parts(results):
        anchor = releases.HEADING.lower().replace(" ", "-")
        previous = ("\nThe full results show [what has changed since the previous release]"
                    f"(../bench/results.md#{anchor}).")
    return {"conditions": f"The figures are for {machine(results, '../')}{previous}",
            "embedded": embedded(tables), "etcd": beside_etcd(results, tables),
            "rivals": beside_valkey_and_postgres(tables) + round_trips(results, tables),
            "archive": archive(results, tables), "losses": losses(tables)}


def readme_blocks(results: Results, tables: Tables) -> dict[str, str]:
    pods, labels = results["pods"].sizes["pods"], rivals.SECTIONS["three-nodes"].labels
    lines = [line(tables, figure) for figure in (
        Figure("synced puts, one at a time", "engine", "put, synced to disk, µs"),
        Figure("cached gets of real records", "lz4", "cached: get"),
        Figure("loading real records unsynced, before their compaction", "lz4", "load: time"))]
    lines.append(["public data sets on disk, compacted", tables["lz4"].rival,
                  public_space(tables["lz4"])])
    lines += (line(tables, figure) for figure in (
        Figure("synced puts on three nodes, 64 in flight", "cluster", "64 in flight: puts a second"),
        Figure(f"one member with {pods:,} pods", "pods", "peak RSS, MiB", "peak RSS"),
        Figure("synced puts on three nodes, from Firn's library on 64 threads",
               "three-nodes-valkey", labels["put-threads"]),
        Figure("gets on three nodes, one at a time", "three-nodes-valkey", labels["get"])))
    if "mirror-valkey" in tables:
        lines.append(line(tables, Figure("gets from a mirror, one at a time, up to a second old",
                                         "mirror-valkey", mirrors.LONE_GET)))
    return {"headline": markdown.table(["measured", "beside", "Firn"], lines, 2) +
                        f"\n\n{machine(results)}"}
