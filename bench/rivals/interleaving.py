# SPDX-License-Identifier: Apache-2.0
"""Measures the rows of comparisons.py. The systems take turns in short slices, while the others are
idle. So the runs of one round cover the same stretch of time, and share the machine's slow spells."""
import argparse
import dataclasses
import subprocess
import sys
from collections.abc import Iterator

from comparisons import ROUND_TRIP_SECONDS, ROWS, THREADS, TRANSFERS, Client, Row, Setup, request
from launcher import Launcher, find_program, rotations
from runs import ClientProgram, Figures, Report, Runs

WARM_UP_SHARE = 1 / 3  # Of a run.
WARM_UP_READS_PER_KEY = 2
WARM_UP_STEP_SECONDS = 0.05


def supports_leases(program: str) -> bool:
    return b"--leader-lease" in subprocess.check_output([find_program(program), "serve", "--help"])


def client_before(client: Client, options: argparse.Namespace) -> Client | None:
    """With --before-clients, the second build runs its own blocking programs, and nothing else."""
    if not options.before_clients:
        return client
    if client.command not in (THREADS.command, TRANSFERS.command):
        return None
    program = find_program(options.before).with_name(client.command[0])
    return dataclasses.replace(client, command=(str(program),), last_arguments=())


def select_rows(options: argparse.Namespace) -> dict[str, Row]:
    """Keeps only the chosen rows and systems. Fails before any run if a client is missing."""
    rows = {}
    for name, row in ((name, row) for name, row in ROWS.items() if name in options.rows):
        clients = row.workload | {"before": client_before(row.workload["firn"], options)}
        workload = {system: client for system in options.systems if (client := clients.get(system))}
        if row.setup.has_lease and "before" in workload and not supports_leases(options.before):
            print(f"{name} skips {options.before}, which has no --leader-lease", file=sys.stderr)
            del workload["before"]
        for client in workload.values():
            find_program(client.command[0])
        if workload:
            rows[name] = dataclasses.replace(row, workload=workload,
                                             seconds=options.seconds or row.seconds,
                                             slices=options.slices or row.slices)
    return rows


def measure_round(row: Row, clients: dict[str, ClientProgram]) -> dict[str, Figures]:
    """Returns one run of each system."""
    seconds = row.seconds / row.slices
    slices: dict[str, list[Report]] = {system: [] for system in clients}
    references: dict[str, list[Report]] = {system: [] for system in clients}
    for system in rotations(clients, row.slices):
        if row.reference:
            references[system].append(
                clients[system].run_slice(seconds, row.reference, writes=False, is_last=False))
        is_last = len(slices[system]) == row.slices - 1
        slices[system].append(clients[system].run_slice(seconds, row.request, row.writes, is_last))
    runs = {system: Report.sum_of(slices[system]).figures() for system in clients}
    for system, run in runs.items():
        if row.reference:
            reference = Report.sum_of(references[system]).figures()
            run["p50_over_reference"] = run["p50_us"] / reference["p50_us"]
        if row.setup.counts_round_trips:  # A busy machine only adds time, so take the fastest call.
            nanoseconds, _ = min(Report.sum_of(slices[system]).histogram)
            run["round_trips"] = nanoseconds / 1e9 / ROUND_TRIP_SECONDS
    return runs


def measure_row(row: Row, clients: dict[str, ClientProgram], rounds: int) -> Runs:
    for client in clients.values():
        client.run_slice(row.seconds * WARM_UP_SHARE, row.request, row.writes, is_last=True)
    measured = [measure_round(row, clients) for _ in range(rounds)]
    runs = {system: [each[system] for each in measured] for system in clients}
    if row.counts_system_calls:  # In a separate run, because counting slows the servers down.
        for system, client in clients.items():
            runs[system][0] |= client.count_system_calls(row.seconds, row.request)
    return runs


def warm_cache(program: ClientProgram, keys: int) -> None:
    """Reads in batches, because lone gets would miss the cache for many runs."""
    records = 0
    while records < WARM_UP_READS_PER_KEY * keys:
        program.start_run(WARM_UP_STEP_SECONDS, request("get", batch=100))
        records += program.await_report().total


def fill_clusters(launcher: Launcher, setup: Setup,
                  rows: list[Row]) -> dict[tuple[str, Client], ClientProgram]:
    programs = {}
    for system in dict.fromkeys(system for row in rows for system in row.workload):
        cluster = launcher.start_cluster(system, setup)
        for row in rows:
            if (client := row.workload.get(system)) and (system, client) not in programs:
                programs[system, client] = program = launcher.start_client(client, cluster)
                program.start_run(0, row.request)
                program.await_report()  # It follows the fill.
        if setup.is_prepared:
            cluster.compact()
    launcher.sync_disk()
    readers = {pair for row in rows if not row.writes for pair in row.workload.items()}
    for system, client in readers if setup.is_prepared else ():
        warm_cache(programs[system, client], launcher.keys_of(client))
    for program in programs.values():
        program.await_idle()
    return programs


def measure_rows(rows: dict[str, Row], options: argparse.Namespace) -> Iterator[tuple[str, Runs]]:
    for setup in dict.fromkeys(row.setup for row in rows.values()):
        # Reads come first, so that they do not depend on how much each system could write.
        names = sorted((name for name in rows if rows[name].setup == setup),
                       key=lambda name: rows[name].writes)
        with Launcher(options) as launcher:
            programs = fill_clusters(launcher, setup, [rows[name] for name in names])
            for name in names:
                clients = {system: programs[system, client]
                           for system, client in rows[name].workload.items()}
                yield name, measure_row(rows[name], clients, options.rounds)
            for program in programs.values():
                program.verify()
