# SPDX-License-Identifier: Apache-2.0
"""Draws the chart: bars of ratios, on a logarithmic axis.

It writes the SVG itself, so that a test can compare the file with the results on any system."""
import dataclasses
import math
import re
from xml.sax.saxutils import escape

from .comparisons import Row, Table
from .markdown import ratio
from .origins import footnotes
from .results import Results

CHART_TEXT = "Ratios of Firn to RocksDB, LMDB, etcd, Valkey and PostgreSQL"
# The rows of each group, by table. A group also shows its worst row.
GROUPS = [
    ("Real records", {"lz4": ["space", "load: time", "cached: get", "cached: scan", "cached: YCSB A",
                              "small budget: get", "small budget: get from the disk",
                              "small budget: p99.9 of YCSB A", "load: bytes written"]}),
    ("Real records", {"zstd": ["space", "small budget: get"]}),
    ("Real records", {"lmdb": ["space", "cached: get", "cached: YCSB B"]}),
    ("Small records", {"small-lz4": ["space", "cached: get", "small budget: get"]}),
    ("The server", {"node": ["clientv3: gets a second", "clientv3: puts a second"],
                    "cluster": ["64 in flight: puts a second"],
                    "pods": ["peak: updates a second", "peak RSS, MiB", "disk, MB"],
                    "kubernetes": ["p99 of an update, ms"]}),
    *(("Three nodes", {f"three-nodes-{name}": ["puts on 64 connections", "gets on 64 connections"]})
      for name in ("valkey", "postgres")),
]
UNIT = re.compile(r", (µs|ms|s|MB|MiB)$")
WIDTH, LINE, TOP = 820, 18, 44
LABELS_END, AXIS_START, AXIS_END, VALUES_END = 410, 425, 755, 808
# The chart has a background of its own, because a page's theme need not be the system's.
STYLE = """
text{font:12px sans-serif;fill:#1f2328} .title{font-weight:bold} .note{fill:#59636e}
.page{fill:#fff} .grid{stroke:#d1d9e0} .equal{stroke:#1f2328} circle{fill:#1f2328}
.better{fill:#6cb0f5} .worse{fill:#f0a050}
@media (prefers-color-scheme:dark){text,circle{fill:#f0f6fc} .note{fill:#9198a1}
.page{fill:#0d1117} .grid{stroke:#3d444d} .equal{stroke:#f0f6fc}
.better{fill:#2470c8} .worse{fill:#b8620a}}
"""


def choose_rows(chosen: dict[str, list[str]], tables: dict[str, Table]) -> list[Row]:
    pairs = [(name, tables[name].row(label)) for name, labels in chosen.items() for label in labels]
    worst = min(((name, row) for name in chosen for row in tables[name].rows),
                key=lambda pair: pair[1].ratio)
    return [row if len(chosen) == 1 else dataclasses.replace(
                row, label=f"{tables[name].section}, {UNIT.sub('', row.label)}")
            for name, row in (pairs if worst in pairs else [*pairs, worst])]


def text(x: float, y: float, content: str, anchor: str, kind: str = "") -> str:
    style = f' class="{kind}"' if kind else ""
    return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}"{style}>{escape(content)}</text>'


class Axis:
    """Spans all ratios, so that none is cut off."""

    def __init__(self, ratios: list[float]) -> None:
        self._low = math.floor(math.log2(min(*ratios, 0.5)))
        self._high = math.ceil(math.log2(max(*ratios, 2)))

    def x(self, value: float) -> float:
        share = (math.log2(value) - self._low) / (self._high - self._low)
        return round(AXIS_START + share * (AXIS_END - AXIS_START), 1)

    def grid(self, bottom: int) -> list[str]:
        shapes = []
        for power in range(self._low, self._high + 1):
            x, label = self.x(2.0**power), f"{2**power}" if power >= 0 else f"1/{2**-power}"
            shapes += [f'<path class="{"grid" if power else "equal"}" d="M{x} {TOP}V{bottom}"/>',
                       text(x, TOP - 6, label, "middle", "note")]
        return shapes

    def bar(self, row: Row, y: int) -> list[str]:
        start, end = sorted((self.x(1), self.x(row.ratio)))
        return [text(LABELS_END, y + 4, row.label + row.mark, "end"),
                f'<rect class="{"better" if row.ratio >= 1 else "worse"}" x="{start}" y="{y - 6}" '
                f'width="{end - start:.1f}" height="12"/>',
                *(f'<circle cx="{self.x(pair.ratio)}" cy="{y}" r="2"/>'
                  for name, pair in row.pairs.items() if name),
                text(VALUES_END, y + 4, f"{ratio(row.ratio)}×", "end")]


def draw_chart(results: Results, tables: dict[str, Table]) -> str:
    groups = {f"{title}, beside {tables[next(iter(chosen))].rival}": choose_rows(chosen, tables)
              for title, chosen in GROUPS}
    axis = Axis([pair.ratio for rows in groups.values() for row in rows
                 for pair in row.pairs.values()])
    shapes, y = [], TOP - LINE // 2
    for title, rows in groups.items():
        y += LINE + 4
        shapes.append(text(12, y + 4, title, "start", "title"))
        for row in rows:
            y += LINE
            shapes += axis.bar(row, y)
    bottom = y + LINE // 2
    marks = "".join(row.mark for rows in groups.values() for row in rows)
    notes = ["A dot is one set of records, and its bar is their geometric mean. "
             "Each group includes its worst row.", *footnotes(results, marks, is_for_users=True)]
    height = bottom + 12 + LINE * len(notes)
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" '
        f'viewBox="0 0 {WIDTH} {height}" role="img">',
        f"<title>{CHART_TEXT}</title>", f"<style>{STYLE}</style>",
        f'<rect class="page" width="{WIDTH}" height="{height}" rx="6"/>',
        text(axis.x(1) - 8, 18, "← Firn is worse", "end"),
        text(axis.x(1) + 8, 18, "Firn is better →", "start"),
        *axis.grid(bottom), *shapes,
        *(text(12, bottom + 2 + LINE * line, note, "start", "note")
          for line, note in enumerate(notes, 1)),
        "</svg>", ""])
