# SPDX-License-Identifier: Apache-2.0
"""The table and the JSON of `firn bench cluster`. They are released, so they only grow at the end."""
import argparse
import json
import math
import pathlib
import statistics
import sys
from typing import Any

from bench.figures.conditions import describe_machine
from tables import medians

# By heading: the figure and its scale.
COLUMNS = {
    "op/s": ("operations_per_second", 1), "keys/s": ("keys_per_second", 1),
    "events/s": ("events_per_second", 1), "p50 ms": ("p50_us", 1e-3), "p99 ms": ("p99_us", 1e-3),
    "p99.9 ms": ("p999_us", 1e-3), "max ms": ("max_us", 1e-3),
    "cpu us/op": ("server_cpu_us_per_op", 1), "busiest": ("busiest_node_cpu_us_per_op", 1),
    "client": ("client_cpu_us_per_op", 1), "RSS MiB": ("resident_peak_mib", 1),
    "B/op": ("written_bytes_per_op", 1), "sync us": ("sync_p50_us", 1),
    "outage ms": ("unavailable_ms", 1), "restart ms": ("restart_ms", 1)}
WITH_RANGE = ("op/s", "outage ms", "restart ms")
REPORTED_OPTIONS = """nodes api workloads in_flight watchers connections threads keys distribution
    key_bytes value_bytes batch seconds warm_up_seconds operations repeats rounds rate target tick_ms
    memory server_arguments""".split()


def log(*words: object) -> None:
    print(*words, sep="  ", file=sys.stderr, flush=True)


def rounded(value: float) -> str:
    """Has three significant digits, and no exponent."""
    return f"{value:.{min(max(2 - math.floor(math.log10(value)), 0), 4) if value > 0 else 0}f}"


def compact_json(value: object) -> str:
    return json.dumps(value, separators=(",", ":"))


class Report:
    def __init__(self, folder: pathlib.Path) -> None:
        machine = describe_machine(folder)
        self.machine, self.file_system = "{cores} x {cpu}".format(**machine), machine["file_system"]
        self.versions: dict[str, str] = {}  # Firn comes before etcd.
        self._runs: list[dict[str, Any]] = []
        self._errors = ""

    def add(self, system: str, repeat: int, name: str, figures: dict[str, float],
            errors: dict[str, int]) -> None:
        self._runs.append({"system": system, "repeat": repeat, "name": name, "figures": figures,
                           "errors": errors})
        line = [f"{system} {repeat} {name}:", *(
            f"{heading} {rounded(figures[figure] * scale)}"
            for heading, (figure, scale) in COLUMNS.items() if figure in figures)]
        if errors or figures.get("missing"):
            line.append(f"errors {compact_json(errors)}, missing keys {figures['missing']:.0f}")
            self._errors += f"{line[0]} {line[-1]}\n"
        log(*line)

    def table(self) -> str:
        """Omits empty columns."""
        has_ratio = self.versions.keys() >= {"firn", "etcd"}
        systems = [*self.versions, "ratio"] if has_ratio else self.versions
        rows = [(name, system) for name in self._names() for system in systems]
        columns = [["row", *(name for name, _ in rows)], ["system", *(system for _, system in rows)],
                   *([heading, *(self._cell(*row, heading) for row in rows)] for heading in COLUMNS)]
        first, *others = (column for column in columns if set(column[1:]) != {"-"})
        lines = zip([cell.ljust(max(map(len, first))) for cell in first],
                    *([cell.rjust(max(map(len, column))) for cell in column] for column in others))
        return "".join("  ".join(line) + "\n" for line in lines) + self._errors if rows else ""

    def as_json(self, options: argparse.Namespace) -> str:
        return json.dumps({
            "machine": self.machine, "file_system": self.file_system, "versions": self.versions,
            "options": {name: getattr(options, name) for name in REPORTED_OPTIONS},
            "seed": options.seed, "runs": self._runs,
            "medians": [{"system": system, "name": name, "figures": medians(self._of(name, system))}
                        for name in self._names() for system in self.versions]},
            indent=2, sort_keys=True) + "\n"

    def _names(self) -> list[str]:
        return list(dict.fromkeys(run["name"] for run in self._runs))

    def _of(self, name: str, system: str) -> list[dict[str, float]]:
        return [run["figures"] for run in self._runs if (run["name"], run["system"]) == (name, system)]

    def _cell(self, name: str, system: str, heading: str) -> str:
        figure, scale = COLUMNS[heading]
        if system == "ratio":
            firn, etcd = (medians(self._of(name, each)).get(figure) for each in ("firn", "etcd"))
            return rounded(firn / etcd) if firn is not None and etcd else "-"
        if not (values := [run[figure] * scale for run in self._of(name, system) if figure in run]):
            return "-"
        has_range = heading in WITH_RANGE and len(values) > 1
        return rounded(statistics.median(values)) + (
            f" ({rounded(min(values))}-{rounded(max(values))})" if has_range else "")
