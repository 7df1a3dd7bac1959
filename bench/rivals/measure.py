# SPDX-License-Identifier: Apache-2.0
"""Compares a Firn cluster with Valkey, PostgreSQL, etcd and a minimal server, with equal durability.
Prints the medians of paired runs as Markdown. bench/README.md has the method."""
import argparse
import contextlib
import io
import json
import os
import pathlib
import sys
import tempfile

from comparisons import GROUPS, LOADS, ROWS, keys_needed
from paths import ROOT, extend_import_path, firn_packages

SERVERS = {"firn": "firn", "valkey": "valkey-server", "postgres": "postgres", "etcd": "etcd",
           "redis": "redis-8-server", "floor": "firn-bench-floor",
           # These two are Valkey too. Each has its own cluster, so that they can share a row.
           "go-redis": "valkey-server", "valkey-go": "valkey-server"}


class Transcript(io.StringIO):
    """Keeps a copy of what it passes on to the standard output."""

    def write(self, text: str) -> int:
        print(text, end="", file=sys.__stdout__, flush=True)
        return super().write(text)


def is_writable_folder(path: pathlib.Path) -> bool:
    return os.path.isdir(path) and os.access(path, os.W_OK | os.X_OK)


def is_writable_file(path: pathlib.Path) -> bool:
    """Creates nothing, so that a failed run leaves no empty report."""
    if os.path.exists(path):
        return not path.is_dir() and os.access(path, os.W_OK)
    return is_writable_folder(path.parent)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", nargs="+", choices=[*GROUPS, *ROWS, *LOADS], metavar="ROW",
                        default=["three-nodes", "one-node", "compacting"],
                        help="rows or groups of rows: %(choices)s")
    parser.add_argument("--systems", nargs="+", choices=SERVERS, default=list(SERVERS))
    parser.add_argument("--seconds", type=float,
                        help="the length of each run, or of each step of a load; depends on the row")
    parser.add_argument("--slices", type=int, help="the slices of each run; depends on the row")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--keys-max", type=int, default=sys.maxsize, metavar="N",
                        help="shrink the data of all rows, for a trial")
    parser.add_argument("--before", metavar="PROGRAM",
                        help="a second build of firn, which takes turns with the other systems")
    parser.add_argument("--before-clients", action="store_true",
                        help="give --before its own blocking clients, and skip it in other rows")
    parser.add_argument("--memory", type=int, default=256, metavar="MIB",
                        help="the memory budget of each Firn node")
    parser.add_argument("--firn-flags", default="", metavar="FLAGS", help="more flags for firn serve")
    parser.add_argument("--nodejs", type=pathlib.Path, default=ROOT / "clients/node",
                        metavar="FOLDER", help="Firn's built package for Node.js")
    parser.add_argument("--build", type=pathlib.Path, default=ROOT / "build/release",
                        help="the build that has Firn, its Python module and the C++ clients")
    parser.add_argument("--rivals", type=pathlib.Path, default=ROOT / "build/rivals",
                        help="has the other programs in bin/, and their libraries in python/ and node/")
    for system, program in SERVERS.items():
        parser.add_argument(f"--{system}", dest=system, default=program, metavar="PROGRAM",
                            help=f"another build of {program}")
    parser.add_argument("--data", type=pathlib.Path, default="/var/tmp",
                        help="a folder on the disk to measure")
    parser.add_argument("--json", type=pathlib.Path, help="also write every run to this file")
    options = parser.parse_args()
    for name in ("seconds", "slices", "rounds", "keys_max", "memory"):
        if (value := getattr(options, name)) is not None and value <= 0:
            parser.error(f"--{name.replace('_', '-')} must be positive")
    if not is_writable_folder(options.data):
        parser.error(f"--data {options.data} is not a writable folder: create it, or choose another")
    if options.json and not is_writable_file(options.json):
        parser.error(f"cannot write --json {options.json}: choose a file in a writable folder")
    if options.before_clients and not options.before:
        parser.error("--before-clients needs --before")
    options.rows = [row for name in options.rows for row in GROUPS.get(name, [name])]
    if options.before:
        options.systems.insert(1, "before")
    needed, row = max((keys_needed(row, options.systems), row) for row in options.rows)
    if options.keys_max < needed:
        parser.error(f"--keys-max must be at least {needed} for the row {row}")
    return options


def configure_paths(options: argparse.Namespace) -> None:
    options.build, options.rivals = options.build.absolute(), options.rivals.absolute()
    extend_import_path(options.build)
    os.environ["FIRN_LEVEL"] = str(options.nodejs.absolute())
    os.environ["NODE_PATH"] = f"{options.rivals}/node/node_modules"
    os.environ["PYTHONPATH"] = os.pathsep.join(
        [*firn_packages(options.build), f"{options.rivals}/python"])
    os.environ["PATH"] = os.pathsep.join(
        [f"{options.build}/bin", f"{options.rivals}/bin", *os.get_exec_path()])
    tempfile.tempdir = os.path.abspath(options.data)


def measure(options: argparse.Namespace) -> dict[str, object]:
    """Prints the tables, and returns every run. Its imports need configure_paths."""
    import tables
    from bench.figures.parts import version_of
    from interleaving import measure_rows, select_rows
    from launcher import find_program
    from loads import measure_load

    rows = select_rows(options)
    builds = [system for system in options.systems if system in ("firn", "before")]
    loads = [name for name in LOADS if name in options.rows and builds]
    if not rows and not loads:
        sys.exit("none of --rows runs on any of --systems")
    systems = [*builds, *(system for row in rows.values() for system in row.workload)]
    programs = {system: find_program(getattr(options, system)) for system in systems}
    versions = {system: version_of(programs[system]) for system in programs if system != "floor"}
    tables.print_conditions(options.data, versions)
    results = {}
    if rows:
        print(f"Figures are medians of paired runs, {options.rounds} for each system.\n\n"
              + tables.DETAILS_HEAD)
    for name, runs in measure_rows(rows, options):
        tables.print_details(name, runs)
        results[name] = runs
    tables.print_summary(results)
    results |= {name: measure_load(name, builds, options) for name in loads}
    return {"versions": versions, "runs": [
        {"name": name, "system": system, "figures": figures}
        for name, runs in results.items() for system in runs for figures in runs[system]]}


def main() -> None:
    options = parse_options()
    configure_paths(options)
    from bench.figures.interrupts import interrupt_on_signals  # Needs configure_paths.
    interrupt_on_signals()
    try:
        with contextlib.redirect_stdout(Transcript()) as transcript:
            report = measure(options)
    except KeyboardInterrupt:
        sys.exit("measure.py: interrupted")
    if options.json:
        options.json.write_text(json.dumps(report | {"markdown": transcript.getvalue()}))


if __name__ == "__main__":
    main()
