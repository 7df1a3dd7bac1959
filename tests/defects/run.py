#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Shows that the tests find bugs.

Plants all defects (defects.py) in a copy of the tree in build/defects, and builds it once. For each
defect, its GoogleTest cases or some seed must then give the expected violation, and no violation
with the defect off.
"""
import argparse
import concurrent.futures
import contextlib
import functools
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Generator

from defects import ROOT, Defect, StaleDefect, plant, read_defects

COPY = ROOT / "build/defects"
# The copy has the layout of a clone, so that ccache finds the unchanged objects of ./dev test.
BUILD = COPY / "build/program"
# A search stops at its first hit. Some defects are rare, and changes of timing move their seeds.
SEEDS_MAX = {"schedules": 5000, "simulation": 2000, "simulation-with-damage": 2000}


def copy_tree(patched: dict[str, str]) -> None:
    """Writes only the files that differ, so that the next build is incremental."""
    listed = subprocess.run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"],
                            cwd=ROOT, check=True, capture_output=True, text=True).stdout
    copies: set[pathlib.Path] = set()
    for name in filter(lambda name: (ROOT / name).is_file(), listed.split("\0")):
        content = patched[name].encode() if name in patched else (ROOT / name).read_bytes()
        copy = COPY / name
        copies.add(copy)
        if not copy.is_file() or copy.read_bytes() != content:
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_bytes(content)
        shutil.copymode(ROOT / name, copy)
    for path in set(filter(pathlib.Path.is_file, COPY.rglob("*"))) - copies:
        if not path.is_relative_to(BUILD):
            path.unlink()


def build(targets: set[str], jobs: int) -> None:
    subprocess.run(["cmake", "--preset", "dev", "--log-level=WARNING", "-DFIRN_BENCH=OFF",
                    "-DFIRN_INSTALL=OFF"], cwd=COPY, check=True)
    subprocess.run(["cmake", "--build", BUILD, f"-j{jobs}", "--target", *sorted(targets)],
                   env={**os.environ, "CCACHE_BASEDIR": str(COPY)}, check=True)


@functools.cache
def run_gtest(program: pathlib.Path, gtest_filter: str, planted: str) -> tuple[bool, str]:
    """Returns whether the cases pass, and their output."""
    process = subprocess.run([program, f"--gtest_filter={gtest_filter}", "--gtest_fail_fast"],
                             cwd=program.parent, env={**os.environ, "FIRN_DEFECT": planted},
                             stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                             errors="replace")
    return process.returncode == 0, process.stdout


def check_with_gtest(defect: Defect) -> tuple[bool, str]:
    program = BUILD / defect.program
    command = f"{program} --gtest_filter='{defect.gtest_filter}'"
    passes, output = run_gtest(program, defect.gtest_filter, defect.name)
    if passes or not defect.shows_in(output):
        return False, (f"FAILED: FIRN_DEFECT={defect.name} {command} "
                       f'does not fail with "{defect.violation}"')
    passes, _ = run_gtest(program, defect.gtest_filter, "")
    if not passes:
        return False, f"FAILED: {command} also fails without it"
    return True, f"found by {defect.gtest_filter}"


def run_seeds(defect: Defect, seeds: range, planted: str) -> Generator[tuple[int, str], None, None]:
    """Yields each seed with its violations. A defect can also abort the program, which then goes on
    with the next seed."""
    seed = seeds.start
    while seed < seeds.stop:
        with tempfile.TemporaryFile("w+", errors="replace") as errors, subprocess.Popen(
                [BUILD / defect.program, defect.found_by, str(seed), str(seeds.stop - 1)],
                env={**os.environ, "FIRN_DEFECT": planted}, stdout=subprocess.PIPE,
                stderr=errors, text=True, errors="replace") as process:
            try:
                for line in process.stdout or ():
                    yield seed, line.rstrip("\n").partition("\t")[2]
                    seed += 1
            finally:
                process.kill()
            errors.seek(0)
            last_words = " ".join(errors.read().split())
        if seed < seeds.stop:
            yield seed, f"the program aborted: {last_words}"
            seed += 1


def search_seeds(defect: Defect) -> tuple[bool, str]:
    seeds = range(defect.first_seed, defect.first_seed + SEEDS_MAX[defect.found_by])
    with contextlib.closing(run_seeds(defect, seeds, defect.name)) as runs:
        seed = next((seed for seed, violations in runs if defect.shows_in(violations)), None)
    if seed is None:
        return False, (f'FAILED: no seed from {seeds[0]} to {seeds[-1]} gives "{defect.violation}"'
                       f"{defect.invariant and ' and breaks '}{defect.invariant}"
                       f"; see FIRN_DEFECT={defect.name} {BUILD / defect.program} "
                       f"{defect.found_by} FIRST LAST")
    [(_, without)] = run_seeds(defect, range(seed, seed + 1), "")
    if without:
        return False, f"FAILED: seed {seed} of {defect.found_by} also fails without it: {without}"
    return True, f"found by seed {seed}"


def check(defect: Defect) -> tuple[bool, str]:
    """Returns whether the defect is found, and a line for the report."""
    return check_with_gtest(defect) if defect.gtest_filter else search_seeds(defect)


def main() -> int:
    defects = read_defects()
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME",
                        help="a defect such as core/votes_twice, or its folder; by default all")
    names = parser.parse_args().names
    chosen = [] if names else defects
    for name in names:
        matches = [each for each in defects if name in (each.name, os.path.dirname(each.name))]
        if not matches:
            parser.error(f"tests/defects has no defect or folder {name}")
        chosen += matches
    jobs = len(os.sched_getaffinity(0))
    try:
        copy_tree(plant(defects))
        build({defect.program.name for defect in chosen}, jobs)
    except (StaleDefect, subprocess.CalledProcessError) as error:
        print(error, file=sys.stderr)
        return 1
    found = 0
    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        for defect, (is_found, line) in zip(chosen, pool.map(check, chosen)):
            print(f"{defect.name}: {line}", flush=True)
            found += is_found
    print(f"{found} of {len(chosen)} planted defects found")
    return 0 if found == len(chosen) else 1


if __name__ == "__main__":
    sys.exit(main())
