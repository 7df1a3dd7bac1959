# SPDX-License-Identifier: Apache-2.0
"""The figures of reads from a mirror. They are not linearizable, so they have tables of their own."""
from . import markdown
from .comparisons import Row, Table, rival
from .origins import mark_of
from .results import Results
from .rivals import RATE, ZONE_LABELS, pair_of

LONE_GET = "gets a second from C++, beside one get at a time"
PIPELINED_GET = "gets a second from C++, beside 64 gets in flight"
# By rival, then by row of bench/rivals. Redis serves redis-py's client-side cache.
READS = {"valkey": {"mirror-get": LONE_GET, "mirror-get-pipelined": PIPELINED_GET},
         "redis": {"mirror-python-get": "gets a second from Python, beside a client-side cache",
                   "mirror-python-mixed": "calls a second from Python, with 1% of puts"}}
# Each has a label, a row and a figure.
COSTS = [("scans of 20 records a second", "mirror-scan", RATE),
         ("median lag behind another handle's put, µs", "mirror-lag", "p50_us"),
         ("p99 of that lag, µs", "mirror-lag", "p99_us"),
         ("memory for a record of 116 incompressible bytes, bytes", "mirror-get", "bytes_per_record")]
FOLLOWERS = (0, 1, 16)
IN_ZONES = ("get-zones", "scan-zones", "transfer-zones", "five-reads-zones")


def mirror_tables(results: Results) -> dict[str, Table]:
    """Returns a table for each rival, or none if the results have no mirrors."""
    runs = results["rivals"].runs
    return {f"mirror-{system}": Table("A mirror", rival(results, system), [
        Row(label, {"": pair_of(runs[name][RATE], system)}, mark_of(results, "rivals"))
        for name, label in labels.items()]) for system, labels in READS.items() if "mirror-get" in runs}


def mirror_block(results: Results) -> str:
    """Lacks its last table if the benchmark could not create zones."""
    runs, mark = results["rivals"].runs, mark_of(results, "rivals")

    def median(name: str, figure: str = RATE) -> str:
        return markdown.median(runs[name][figure]["firn"])

    def round_trips(name: str) -> str:
        return f"{min(runs[name]['round_trips']['firn']):.1f}"

    if not (compared := mirror_tables(results)):
        return ""
    tables = [
        *map(markdown.side_by_side, compared.values()),
        markdown.table([f"one mirror{mark}", "Firn"], ([label, median(*row)] for label, *row in COSTS)),
        markdown.table([f"mirrors that follow{mark}", *map(str, FOLLOWERS)], (
            [label, *(median(f"put-{count}-mirrors", figure) for count in FOLLOWERS)]
            for label, figure in (("lone puts a second", RATE),
                                  ("CPU of all nodes for a put, µs", "server_cpu_us"))))]
    if "mirror-get-zones" in runs:
        tables.append(markdown.table([f"between zones{mark}", "without a mirror", "with a mirror"], [
            *([f"round trips for {ZONE_LABELS[name]}", round_trips(name), round_trips(f"mirror-{name}")]
              for name in IN_ZONES),
            *([f"quadstore's {kind}s a second, with round trips of 1 ms", median(f"quadstore-{kind}"),
               median(f"mirror-quadstore-{kind}")] for kind in ("get", "put"))]))
    return "\n\n".join(tables)
