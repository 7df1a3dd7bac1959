# SPDX-License-Identifier: Apache-2.0
"""Prints the results as Markdown."""
import os
import pathlib
import statistics
from collections.abc import Sequence

from bench.figures.conditions import describe_machine
from bench.figures.markdown import number, table
from bench.figures.rivals import RATE, RIVALS, SYSTEM_NAMES, VALKEY_IN_GO
from comparisons import ROWS
from runs import Figures, Runs

NAMES = {"firn": "Firn", "before": "Firn before", **SYSTEM_NAMES, "redis": "Redis",
         **{library: f"Valkey with {library}" for library in VALKEY_IN_GO}}
ALL_RIVALS = (*RIVALS, "redis", *VALKEY_IN_GO)
DETAILS_HEAD = table(["row", "system", "operations/s (range)", "Firn / rival (range)",
                      "attempts", "slowest client", "client CPU, µs", "server CPU, µs", "p50, µs",
                      "p99, µs"], [], text_columns=2)


def print_conditions(folder: pathlib.Path, versions: dict[str, str]) -> None:
    machine = describe_machine(folder)
    print(f"All nodes and the client share {machine['cores']} cores ({machine['cpu']}), and one "
          f"disk: {machine['file_system']}, {machine['journal']}.\n"
          + "".join(dict.fromkeys(  # A version is the server's, whichever library it runs with.
              f"{NAMES['valkey' if system in VALKEY_IN_GO else system]} is {version}. "
              for system, version in versions.items()))
          + f"The load average was {os.getloadavg()[0]:.1f} at the start.")


def medians(runs: Sequence[Figures]) -> Figures:
    return {name: statistics.median(run[name] for run in runs if name in run)
            for name in set().union(*runs)}


def cell(value: float | None) -> str:
    return "" if value is None else number(value)


def paired_ratios(runs: Runs, system: str, other: str) -> list[float]:
    """Divides the rates within each round. Is empty unless both systems ran."""
    return [own[RATE] / others[RATE] for own, others in zip(runs.get(system, []), runs.get(other, []))]


def print_table(head: Sequence[str], lines: Sequence[Sequence[str]]) -> None:
    if lines:
        print("\n" + table(head, lines))


def print_details(name: str, runs: Runs) -> None:
    """Prints the lines of one row below DETAILS_HEAD."""
    for system, own in runs.items():
        median, rates = medians(own), [run[RATE] for run in own]
        ratios = [] if system == "firn" else paired_ratios(runs, "firn", system)
        print(f"| {name} | {system} | {median[RATE]:,.0f} ({min(rates):,.0f} to {max(rates):,.0f})",
              f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"
              if ratios else "",
              f"{median['attempts_per_operation']:.2f}",
              f"{min(run['slowest_share'] for run in own):.0%}",
              *(cell(median.get(figure))
                for figure in ("client_cpu_us", "server_cpu_us", "p50_us", "p99_us")),
              sep=" | ", end=" |\n")


def print_summary(results: dict[str, Runs]) -> None:
    systems = [system for system in NAMES if any(system in runs for runs in results.values())]
    names = [NAMES[system] for system in systems]
    compared = [system for system in systems if system not in ALL_RIVALS]

    def values(name: str, figure: str) -> dict[str, float | None]:
        return {system: medians(results[name].get(system, [])).get(figure) for system in systems}

    def line(name: str, figure: str) -> list[str]:
        return [f"`{name}`", *map(cell, values(name, figure).values())]

    def over_best_rival(name: str, system: str) -> str:
        ratios = [statistics.median(each) for rival in ALL_RIVALS
                  if (each := paired_ratios(results[name], system, rival))]
        return f"{min(ratios):.2f}" if ratios else ""

    def fewest_round_trips(name: str, system: str) -> str:
        counts = [run["round_trips"] for run in results[name].get(system, [])]
        return f"{min(counts):.1f}" if counts else ""

    in_zones = [name for name in results if ROWS[name].setup.counts_round_trips]
    print_table(["records a second", *names, *(f"{NAMES[s]} / best rival" for s in compared)],
                [line(name, RATE) + [over_best_rival(name, system) for system in compared]
                 for name in results if not ROWS[name].reference and name not in in_zones])
    print_table(["round trips between zones", *names],
                [[f"`{name}`", *(fewest_round_trips(name, system) for system in systems)]
                 for name in in_zones])
    print_table(["median latency, in lone gets", *names],
                [line(name, "p50_over_reference") for name in results if ROWS[name].reference])
    print_table(["mirrors", "local reads", "bytes for each record"],
                [[f"`{name}`", f"{own['local_share']:.1%}", cell(own["bytes_per_record"])]
                 for name, runs in results.items()
                 if "local_share" in (own := medians(runs.get("firn", [])))])
    counted = [name for name in results if ROWS[name].counts_system_calls]
    print_table(["system calls of all nodes", *names],
                [line(name, "system_calls") for name in counted])
    if any("system_calls" not in medians(own) for name in counted for own in results[name].values()):
        print("\nperf could not count system calls. It needs the package linux-perf, and root.")
