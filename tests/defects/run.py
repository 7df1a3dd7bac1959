#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Shows that the random schedules and the simulation find bugs.

Plants all defects (defects.py) in a copy of the tree in build/defects, and builds it once. For each
defect, some seed must then give the expected violation, and no violation with the defect off.
"""
import argparse
import concurrent.futures
import contextlib
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Generator

from defects import RECORD_INVARIANTS, ROOT, Defect, StaleDefect, plant, read_defects

COPY = ROOT / "build/defects/source"
BUILD = ROOT / "build/defects/build"
PROGRAM = BUILD / "tests/defects/run_seeds"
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
        path.unlink()


def build(jobs: int) -> None:
    subprocess.run(["cmake", "--preset", "dev", "-B", BUILD, "--log-level=WARNING",
                    "-DFIRN_BENCH=OFF", "-DFIRN_INSTALL=OFF"], cwd=COPY, check=True)
    subprocess.run(["cmake", "--build", BUILD, "--target", PROGRAM.name, f"-j{jobs}"], check=True)


def run_seeds(check: str, seeds: range, planted: str) -> Generator[tuple[int, str], None, None]:
    """Yields each seed with its violations. A defect can also abort the program, which then goes on
    with the next seed."""
    seed = seeds.start
    while seed < seeds.stop:
        with tempfile.TemporaryFile("w+", errors="replace") as errors, subprocess.Popen(
                [PROGRAM, check, str(seed), str(seeds.stop - 1)], text=True, errors="replace",
                env={**os.environ, "FIRN_DEFECT": planted}, stdout=subprocess.PIPE,
                stderr=errors) as process:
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


def search(defect: Defect) -> tuple[bool, str]:
    """Returns whether the defect is found, and a line for the report."""
    seeds = range(defect.first_seed, defect.first_seed + SEEDS_MAX[defect.found_by])
    with contextlib.closing(run_seeds(defect.found_by, seeds, defect.name)) as runs:
        seed = next((seed for seed, violations in runs if defect.shows_in(violations)), None)
    if seed is None:
        return False, (f'FAILED: no seed from {seeds[0]} to {seeds[-1]} gives "{defect.violation}"'
                       f"{defect.invariant and ' and breaks '}{defect.invariant}"
                       f"; see FIRN_DEFECT={defect.name} {PROGRAM} {defect.found_by} FIRST LAST")
    [(_, without)] = run_seeds(defect.found_by, range(seed, seed + 1), "")
    if without:
        return False, f"FAILED: seed {seed} of {defect.found_by} also fails without it: {without}"
    return True, f"found by seed {seed}"


def main() -> int:
    defects = read_defects()
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME",
                        help="a defect, such as core/votes_twice; by default all")
    names = parser.parse_args().names
    if unknown := set(names) - {defect.name for defect in defects}:
        parser.error(f"there is no tests/defects/{min(unknown)}.toml")
    jobs = len(os.sched_getaffinity(0))
    try:
        copy_tree(plant([*defects, RECORD_INVARIANTS]))
        build(jobs)
    except (StaleDefect, subprocess.CalledProcessError) as error:
        print(error, file=sys.stderr)
        return 1
    chosen = [defect for defect in defects if not names or defect.name in names]
    found = 0
    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        for defect, (is_found, line) in zip(chosen, pool.map(search, chosen)):
            print(f"{defect.name}: {line}", flush=True)
            found += is_found
    print(f"{found} of {len(chosen)} planted defects found")
    return 0 if found == len(chosen) else 1


if __name__ == "__main__":
    sys.exit(main())
