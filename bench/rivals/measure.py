# SPDX-License-Identifier: Apache-2.0
"""Compares a Firn cluster with Valkey, PostgreSQL and etcd, through each system's own client and with
equal durability. Prints the medians of interleaved runs. bench/README.md has the method."""
import argparse
import contextlib
import dataclasses
import json
import os
import pathlib
import shutil
import statistics
import subprocess
import sys
import tempfile

from comparisons import ROWS, Row
from runs import ClientProgram, Run

ROOT = pathlib.Path(__file__).resolve().parents[2]
SERVERS = {"firn": "firn", "valkey": "valkey-server", "postgres": "postgres", "etcd": "etcd"}
WARM_UP_SECONDS_MAX = 1
TABLE_HEAD = ("| row | system | operations/s (range) | Firn / rival | attempts | slowest client "
              "| client CPU, µs | server CPU, µs |\n|---|---" + "|--:" * 6 + "|")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=list(ROWS))
    parser.add_argument("--systems", nargs="+", choices=SERVERS, default=list(SERVERS))
    parser.add_argument("--seconds", type=float, default=3, help="the length of each run")
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--build", type=pathlib.Path, default=ROOT / "build/release",
                        help="the build that has Firn, its Python module and the C++ clients")
    parser.add_argument("--rivals", type=pathlib.Path, default=ROOT / "build/rivals",
                        help="has the other programs in bin/, and redis-py in python/")
    for system, program in SERVERS.items():
        parser.add_argument(f"--{system}", default=program, metavar="PROGRAM",
                            help=f"another build of {program}")
    parser.add_argument("--data", default="/var/tmp", help="a folder on the disk to measure")
    parser.add_argument("--json", type=pathlib.Path, help="also write every run to this file")
    options = parser.parse_args()
    if options.seconds <= 0 or options.rounds <= 0:
        parser.error("--seconds and --rounds must be positive")
    return options


def configure_paths(options: argparse.Namespace) -> None:
    packages = [str(ROOT / "clients/python"), f"{options.build}/proto/python"]
    sys.path[:0] = [str(ROOT / "tests/harness"), *packages]
    os.environ["PYTHONPATH"] = os.pathsep.join([*packages, f"{options.rivals}/python"])
    os.environ["PATH"] = os.pathsep.join(
        [f"{options.build}/bin", f"{options.rivals}/bin", *os.get_exec_path()])
    tempfile.tempdir = os.path.abspath(options.data)


def find_program(name: str) -> pathlib.Path:
    if not (path := shutil.which(name)):
        sys.exit(f"cannot find {name}: bench/README.md says how to build or install it")
    return pathlib.Path(path).absolute()


def select_rows(options: argparse.Namespace) -> dict[str, Row]:
    """Keeps only the chosen systems. Fails before any run if a client is missing."""
    rows = {}
    for name in options.rows:
        workload = {system: [str(find_program(program)), *words]
                    for system, (program, *words) in ROWS[name].workload.items()
                    if system in options.systems}
        if workload:
            rows[name] = dataclasses.replace(ROWS[name], workload=workload)
    if not rows:
        sys.exit("none of --rows runs on any of --systems")
    return rows


def measure(row: Row, servers: dict[str, pathlib.Path],
            options: argparse.Namespace) -> dict[str, list[Run]]:
    from clusters import CLUSTERS  # Needs configure_paths.
    with contextlib.ExitStack() as stack:
        clients = {}
        for system, command in row.workload.items():
            cluster = stack.enter_context(CLUSTERS[system](servers[system]))
            arguments = [cluster.start(row.nodes), str(row.keys), str(row.clients)]
            clients[system] = client = ClientProgram(command + arguments, cluster.pids)
            stack.callback(client.close)
            client.run(min(options.seconds, WARM_UP_SECONDS_MAX))
        subprocess.run(["sync", "--file-system", options.data], check=True)
        order = list(clients)
        runs: dict[str, list[Run]] = {system: [] for system in order}
        for _ in range(options.rounds):
            for system in order:
                runs[system].append(clients[system].run(options.seconds))
            order.append(order.pop(0))
        for client in clients.values():
            client.verify()
    return runs


def print_row(name: str, runs: dict[str, list[Run]]) -> None:
    medians = {system: Run(*map(statistics.median, zip(*map(dataclasses.astuple, runs[system]))))
               for system in runs}
    for system, median in medians.items():
        rate, ratio = median.operations_per_second, ""
        if system != "firn" and "firn" in medians:
            ratio = f"{medians['firn'].operations_per_second / rate:.2f}"
        rates = [run.operations_per_second for run in runs[system]]
        print(f"| {name} | {system} | {rate:,.0f} ({min(rates):,.0f} to {max(rates):,.0f}) "
              f"| {ratio} | {median.attempts_per_operation:.2f} "
              f"| {min(run.slowest_share for run in runs[system]):.0%} "
              f"| {median.client_cpu_us:,.1f} | {median.server_cpu_us:,.1f} |", flush=True)


def main() -> None:
    options = parse_options()
    configure_paths(options)
    rows = select_rows(options)
    servers = {system: find_program(getattr(options, system))
               for row in rows.values() for system in row.workload}
    versions = {system: subprocess.check_output([program, "--version"], text=True).splitlines()[0]
                for system, program in servers.items()}
    print(*versions.values(), f"load average {os.getloadavg()[0]:.1f}", "", TABLE_HEAD, sep="\n",
          flush=True)
    report: list[dict[str, object]] = []
    for name, row in rows.items():
        runs = measure(row, servers, options)
        print_row(name, runs)
        report += ({"name": name, "system": system, "figures": dataclasses.asdict(run)}
                   for system in runs for run in runs[system])
    if options.json:
        options.json.write_text(json.dumps({"versions": versions, "runs": report}))


if __name__ == "__main__":
    main()
