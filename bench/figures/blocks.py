# SPDX-License-Identifier: Apache-2.0
"""The generated blocks of bench/results.md: the full tables, with sentences that state their sizes."""
import statistics
from collections.abc import Sequence

from . import markdown, rivals
from .comparisons import SPACE, Table, large_size, rival
from .markdown import median, number, percent, side_by_side
from .mirrors import mirror_block
from .origins import current, machine_of, mark_of, release_of
from .parts import DEFAULT_MEMORY_MIB, DEFAULT_TICK_MS
from .record_sets import SETS, SMALL_SETS
from .releases import beside_previous
from .results import Result, Results

PAIRED_RATIOS = ("\nA ratio is the median of the rounds' ratios, so it can differ from the ratio of "
                 "the medians beside it.")
ZONES = """### Round trips

Each of three nodes has its own zone, and the client shares one with a follower. A count is the time of the fastest call, divided by
the round trip between zones."""


def runs_of(count: float) -> str:
    return "one run" if count == 1 else f"medians of {count} interleaved runs"


def conditions(results: Results) -> str:
    latest, has_kept = current(results), any(result.is_kept for result in results.values())
    which = "Figures without a footnote" if has_kept else "All figures"
    syncs = results["engine"].runs["fillsync over a raw loop"]["raw_sync_p50_us"]["firn"]
    return (f"{which} are for the release build of {release_of(latest, '../')}, on "
            f"{machine_of(latest)},\n{latest.machine['system']} and {latest.machine['file_system']}. "
            f"The disk syncs 4 KiB in {median(syncs)} µs{mark_of(results, 'engine')}.")


def describe_sets(results: Results, part: str, names: Sequence[str]) -> tuple[str, str]:
    """Returns a caption, and a table of Firn's own figures."""
    def of_sets(figure: str) -> list[float]:
        return [statistics.median(results[part].runs[name][figure]["firn"]) for name in names]

    data = of_sets("data bytes")
    caption = (f"Figures are {runs_of(results[part].sizes['repeats'])}. The *small budget* is a "
               f"fifth of the data: {min(data) / 5e6:.0f} to {max(data) / 5e6:.0f} MB.")
    return caption, markdown.table([f"set{mark_of(results, part)}", *names], [
        ["mean record, bytes", *map(number, of_sets("record bytes"))],
        ["data, MB", *(number(size / 1e6) for size in data)],
        ["on Firn's disk", *map(percent, of_sets(SPACE))],
        ["Firn's cached get, µs", *map(number, of_sets("get, hot: us"))],
        ["Firn's put during the load, µs", *map(number, of_sets("load: us"))]])


def records(results: Results, tables: dict[str, Table]) -> str:
    caption, sets = describe_sets(results, "records", SETS)
    return "\n\n".join([
        f"{caption}\nThe rows with "
        f"{large_size(results)} are {runs_of(results['large-records'].sizes['repeats'])} on copies "
        "of a set, again with a fifth of that as the budget.",
        sets, *(markdown.ratios_by_set(tables[name]) for name in ("lz4", "zstd", "lmdb"))])


def small_records(results: Results, tables: dict[str, Table]) -> str:
    return "\n\n".join([
        *describe_sets(results, "small-records", SMALL_SETS),
        *(markdown.ratios_by_set(tables[name]) for name in ("small-lz4", "small-zstd"))])


def archive_blocks(results: Results, compared: Table) -> dict[str, str]:
    def values(name: str, figure: str) -> list[float]:
        return results["archive"].runs[name][figure]["firn"]

    sizes, mark = results["archive"].sizes, mark_of(results, "archive")
    loss = markdown.table([f"puts a second{mark}", "least lost, s", "most lost, s"], (
        [label, *(number(pick(values(f"destroyed at {rate} puts/s", "lost_s")))
                  for pick in (min, max))]
        for rate, label in (("10000", "10,000"), ("500000", "500,000"), ("peak", "at full speed"))))
    cold, empty = (f"{sizes['gigabytes']:g}GB, {row}" for row in ("a tenth local", "empty machine"))
    joined = f"{sizes['gigabytes']:g}GB, new member"
    joins = [("join of a cluster whose local limit is a quarter of the data, s", joined, "votes_s")]
    return {
        "archive":
            f"The proxy adds {sizes['delay']} ms to each request. Figures are "
            f"{runs_of(sizes['repeats'])}, with {sizes['entries']:,} random keys.\n\n"
            f"{side_by_side(compared)}\n\nA destroyed machine loses its last writes:\n\n{loss}",
        "cold": markdown.table([f"{sizes['gigabytes']:g} GB of data{mark}", "Firn"], (
            [label, median(values(name, figure))] for label, name, figure in (
                ("random get, µs", cold, "cold_get_us"),
                ("requests for a random get, mean", cold, "cold_get_requests"),
                ("requests for a random get, maximum", cold, "cold_get_requests_max"),
                ("requests for a repeated get", cold, "hot_get_requests"),
                ("requests for a missing key", cold, "miss_requests"),
                ("peak RSS after a scan, MiB", cold, "rss_peak_mib"),
                ("open and first get on an empty machine, s", empty, "first_get_s"),
                ("requests for that open", empty, "requests"),
                ("downloads for that open, MB", empty, "downloaded_mb"),
                *(joins if joined in results["archive"].runs else [])))),
        "transfers": markdown.table(
            [f"{sizes['megabytes']} MB of data{mark}", "uploaded", "downloaded",
             "peak size of the tables", "local peak, GB"],
            ([label, *(median(values(f"{sizes['megabytes']}MB, {name}", figure))
                       for figure in ("uploaded_each", "downloaded_each", "tables_peak_each",
                                      "local_peak_gb"))]
             for label, name in (("no local limit", "all local"),
                                 ("a quarter of the data as the limit", "a quarter local"))))}


def failed_requests(result: Result) -> str:
    return "".join(f"\nIn `{name}`, {sum(counts):,.0f} requests to {system} failed."
                   for name, figures in result.runs.items()
                   for system, counts in figures["failed"].items() if any(counts))


def captions(results: Results) -> dict[str, str]:
    engine, load, node, cluster, pods, kubernetes = (
        results[name].sizes for name in ("engine", "load", "node", "cluster", "pods", "kubernetes"))
    return {
        "engine": f"There are {engine['entries']:,} keys, and the open replays "
                  f"{engine['memtable-mib']} MiB of log. Figures are {runs_of(engine['repeats'])}; "
                  "the synced put has more runs.",
        "load": f"The file has {load['input']} MiB in rows of {load['row-bytes']:,} bytes, and the "
                f"memory budget is {load['memory']} MiB. Figures are {runs_of(load['runs'])}.",
        "node": f"Figures are {runs_of(node['rounds'])} of {node['seconds']} s.",
        "cluster": f"There are {cluster['keys']:,} keys. Both servers use Firn's default heartbeat "
                   f"of {DEFAULT_TICK_MS} ms. Figures are {runs_of(cluster['repeats'])} of "
                   f"{cluster['seconds']} s; failover and restart have more runs."
                   f"{failed_requests(results['cluster'])}",
        "pods": f"Both servers hold {pods['pods']:,} pods, and Firn has its default budget of "
                f"{DEFAULT_MEMORY_MIB} MiB. The peak is the rate of {pods['in-flight']} writers.\n"
                f"Each load runs for {pods['duration']} s, with a Compact every "
                f"{pods['compact-every']} s. Figures are {runs_of(pods['runs'])}.",
        "kubernetes": f"{rival(results, 'kubernetes')} registers {kubernetes['nodes']:,} nodes and "
                      f"starts {kubernetes['pods']:,} pods. "
                      f"Figures are {runs_of(kubernetes['runs'])}."}


def cluster_blocks(results: Results) -> dict[str, str]:
    result = results["rivals"]
    valkey, postgres, etcd = (rival(results, name) for name in rivals.RIVALS)
    round_trips = rivals.round_trips_table(results)
    return {
        "rivals": f"Firn runs beside {valkey}, {postgres} and {etcd}. Figures are "
                  f"{runs_of(result.sizes['rounds'])}.\n"
                  "All nodes and the client share the cores and one disk: "
                  f"{result.machine['file_system']}, {result.machine['journal']}.{PAIRED_RATIOS}",
        "round-trips": f"{ZONES}\n\n{round_trips}" if round_trips else "",
        **{name: rivals.rates_table(results, section) for name, section in rivals.SECTIONS.items()},
        "costs": rivals.costs_table(results), "mirror": mirror_block(results)}


def result_blocks(results: Results, tables: dict[str, Table]) -> dict[str, str]:
    return {"conditions": conditions(results), "records": records(results, tables),
            "small-records": small_records(results, tables), "previous": beside_previous(results),
            **archive_blocks(results, tables["archive"]),
            **{name: f"{caption}\n\n{side_by_side(tables[name])}"
               for name, caption in captions(results).items()},
            **cluster_blocks(results)}
