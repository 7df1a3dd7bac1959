# SPDX-License-Identifier: Apache-2.0
"""The table that compares this tree with the previous release, which ran in the same rounds."""
from collections.abc import Callable

from . import markdown, rivals
from .comparisons import (CLEAR_WIN_FROM, RECORD_ROWS, Row, Table, cluster_table, engine_table,
                          node_table, pods_table, record_rows)
from .results import Results

HEADING = "Beside the previous release"
CAPTION = """\
{release} took turns with the other systems, with its own server and library. The table has the main
rows, and every other row of their sections that got worse by a factor of {factor} or more. Here only such
a ratio is bold. Real records have only the mean of their ratios. Other cells are empty if that
release's library lacks the calls of the row. The library's ratios are medians of the rounds' ratios."""
PREVIOUS = "previous"  # The system in the runs.
# By section: the rows behind the performance page and the README. Any other shows only as a loss.
SHOWN = {
    "Real records": ("space", "load: time", "load and compaction: CPU", "cached: get", "cached: scan",
                     "cached: YCSB E", "small budget: get"),
    "The engine": ("write amplification of overwrites", "put of 100 KB with its flushes, µs",
                   "slowest put of 100 KB, ms", "random deletes: MiB written"),
    "One node": ("clientv3: gets a second", "clientv3: puts a second"),
    "A cluster": ("64 in flight: gets a second", "64 in flight: puts a second",
                  "64 in flight: p99 of a put, ms", "failover after kill -9 of the leader, ms",
                  "restart of a node after kill -9, ms"),
    "Many pods": ("peak RSS, MiB", "disk, MB", "peak: updates a second")}
# Of bench/rivals. The previous release has an empty cell where its library cannot run the row.
LIBRARY_ROWS = ("put", "put-connections", "put-threads", "get", "get-connections", "get-threads",
                "get-lease", "put-1-node", "get-1-node")


def compared_parts(results: Results) -> list[str]:
    """Leaves out the kept parts, which did not measure this tree."""
    return [name for name, result in results.items() if PREVIOUS in result.rivals and not result.is_kept]


def records_table(results: Results, other: str) -> Table:
    return Table("Real records", other, record_rows(results, "records", other, RECORD_ROWS))


TABLES: dict[str, Callable[[Results, str], Table]] = {  # By part.
    "records": records_table, "engine": engine_table, "node": node_table, "cluster": cluster_table,
    "pods": pods_table}


def is_loss(row: Row) -> bool:
    return row.ratio <= 1 / CLEAR_WIN_FROM


def line(section: str, row: Row) -> list[str]:
    """A mean over sets of records has only its ratio."""
    pair, ratio = row.pairs.get(""), markdown.ratio(row.ratio)
    return [section, row.label, *(map(markdown.median, (pair.firn, pair.rival)) if pair else ("", "")),
            f"**{ratio}**" if is_loss(row) else ratio, markdown.percent(row.spread)]


def library_lines(results: Results) -> list[list[str]]:
    labels = rivals.SECTIONS["three-nodes"].labels | rivals.SECTIONS["setups"].labels
    section, lines = "Firn's library, records a second", []
    for name in LIBRARY_ROWS:
        runs = results["rivals"].runs[name][rivals.RATE]
        if PREVIOUS in runs:
            lines.append(line(section, Row(labels[name], {"": rivals.pair_of(runs, PREVIOUS)})))
        else:
            lines.append([section, labels[name], markdown.median(runs["firn"]), "", "", ""])
    return lines


def beside_previous(results: Results) -> str:
    """Stays out of the summaries, which are about rivals."""
    if not (parts := compared_parts(results)):
        return ""
    tables = (make(results, PREVIOUS) for part, make in TABLES.items() if part in parts)
    lines = [line(table.section, row) for table in tables for row in table.rows
             if row.label in SHOWN[table.section] or is_loss(row)]
    lines += library_lines(results) if "rivals" in parts else []
    release = f"Firn {results[parts[0]].rivals[PREVIOUS]}"
    caption = CAPTION.format(release=release, factor=CLEAR_WIN_FROM)
    return "\n\n".join([f"## {HEADING}", caption, markdown.table(
        ["section", "measured", "Firn", release, "ratio", "spread"], lines, 2)])
