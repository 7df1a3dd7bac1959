# SPDX-License-Identifier: Apache-2.0
"""Usage: plot.py REPORT.json REPORT.html

Renders a report of `firn bench --json` as a self-contained HTML page. `--html` runs this script."""
import html
import io
import json
import pathlib
import statistics
import sys
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import matplotlib
from matplotlib.figure import Figure

Run = dict[str, Any]
HEAD = """<!doctype html><html lang="en"><meta charset="utf-8"><title>firn bench</title><style>
body{font:13px sans-serif;margin:2em} svg{display:block;max-width:100%} tr:first-child{color:#666}
td{padding:2px 7px;border-bottom:1px solid #ddd}</style><h1>firn bench</h1>
<p>Values are medians. The ratio is the better of RocksDB and LevelDB divided by Firn.</p>"""
SECTION = "{family}, {set}, threads {threads}".format_map
COLORS = {"firn": "C0", "rocksdb": "C3", "rocksdb-blob": "C4", "leveldb": "C1", "lmdb": "C2"}
COLUMNS = ["p50_us", "p99_us", "p999_us", "max_us", "cpu_us_per_op", "write_amplification",
           "space_amplification", "rss_peak_mib", "device_reads_per_op", "read_bytes_per_op",
           "raw_sync_p50_us"]


def group(runs: Iterable[Run], key: str | Callable[[Run], Any]) -> dict[Any, list[Run]]:
    groups = defaultdict(list)
    for run in runs:
        groups[run[key] if isinstance(key, str) else key(run)].append(run)
    return groups


def median(runs: list[Run], metric: str) -> float | None:
    values = [run["figures"][metric] for run in runs if metric in run["figures"]]
    return statistics.median(values) if values else None


def table(lines: Iterable[Iterable[object]]) -> str:
    def cell(value: object) -> str:
        if isinstance(value, float):
            value = f"{value:.0f}" if value >= 100 else f"{value:.3g}"
        return "<td>" + html.escape(str(value or ""))
    return "<table>" + "\n".join("<tr>" + "".join(map(cell, line)) for line in lines) + "</table>"


def svg(axes: Any, **settings: Any) -> str:
    axes.set(**settings)
    axes.legend(loc="upper left", bbox_to_anchor=(1, 1))
    axes.figure.savefig(out := io.StringIO(), format="svg", bbox_inches="tight")
    return "<svg" + out.getvalue().partition("<svg")[2]


def bars(runs: list[Run], metric: str, scale: str) -> str:
    runs = [run for run in runs if run["figures"].get(metric)]
    if not runs:
        return ""
    rows, engines = list(group(runs, "row")), group(runs, "engine")
    axes = Figure(figsize=(9, 0.5 + len(rows) * (len(engines) + 1) / 8)).subplots()
    height = 0.8 / len(engines)
    for i, (engine, own) in enumerate(engines.items()):
        values = {rows.index(row) - 0.4 + (i + 0.5) * height:
                  statistics.median(run["figures"][metric] for run in repeats)
                  for row, repeats in group(own, "row").items()}
        axes.bar_label(axes.barh(list(values), list(values.values()), height, label=engine,
                                 color=COLORS[engine]), fmt=" %.3g", fontsize=7)
    axes.set_yticks(range(len(rows)), rows)
    return svg(axes, title=metric, xscale=scale, ylim=(len(rows) - 0.5, -0.5))


def curves(runs: list[Run], points: Callable[[list[Run]], Any], **settings: str) -> str:
    axes = Figure(figsize=(9, 3)).subplots()
    for engine, own in group(runs, "engine").items():
        axes.plot(*zip(*sorted(points(own))), ".-", label=engine, color=COLORS[engine])
    return svg(axes, **settings)


def latency_by_second(runs: list[Run]) -> list[tuple[int, float]]:
    return list(enumerate(second["max_us"] for second in runs[0]["seconds"]))


def cost_by_size(runs: list[Run]) -> list[tuple[int, float | None]]:
    return [(int(name.split("x")[0]), median(repeats, runs[0]["main_figure"]))
            for name, repeats in group(runs, "set").items()]


def page(report: dict[str, Any]) -> Iterator[str]:
    yield HEAD + table([("setting", "value"), *report["facts"].items()])
    for title, runs in group(report["runs"], SECTION).items():
        yield f"<h2>{html.escape(title)}</h2>" + bars(runs, "ops_per_second", "log")
        yield from (bars(runs, f"{kind}_amplification", "linear") for kind in ("write", "space"))
        if timed := [run for run in runs if run.get("seconds")]:
            yield curves(timed, latency_by_second, title=timed[0]["row"], xlabel="second",
                         ylabel="maximum latency (us)", yscale="log")
        repeats = group(runs, lambda run: (run["row"], run["engine"]))
        yield table([["row", "engine", "metric", "median", "min", "max", "ratio", *COLUMNS], *(
            [row["row"], engine, row["main_figure"], spread["median"], spread["min"], spread["max"],
             row.get("ratio") if engine == "firn" else None,
             *(median(repeats[row["row"], engine], metric) for metric in COLUMNS)]
            for row in report["rows"] if SECTION(row) == title
            for engine, spread in row["engines"].items())])
    growth = "Growth: {row}, {family}, {0[1]} bytes, threads {threads}".format
    for title, runs in group(report["runs"], lambda r: growth(r["set"].split("x"), **r)).items():
        if len(group(runs, "set")) > 1:
            yield curves(runs, cost_by_size, title=title, xlabel="entries", xscale="log",
                         ylabel=runs[0]["main_figure"])


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    matplotlib.rcParams["svg.fonttype"] = "none"
    source, target = map(pathlib.Path, sys.argv[1:])
    target.write_text("\n".join(page(json.loads(source.read_bytes()))), encoding="utf-8")
