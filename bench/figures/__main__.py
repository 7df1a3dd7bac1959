# SPDX-License-Identifier: Apache-2.0
"""Measures the figures of bench/results.md, the performance page and the README, and writes them.

Without a PART, it measures those that have no results for these sources on this machine, so it
resumes after an interruption. The pages are written once all parts have such results, except
those of --keep. The part sustained runs only if it is named, and writes a file of tables."""
import argparse
import contextlib
import dataclasses
import pathlib
import sys
import time
from collections.abc import Sequence

from . import conditions
from .interrupts import interrupt_on_signals
from .pages import render
from .parts import ALL_PARTS, PARTS, version_of
from .results import RESULTS, FiguresError, Result, Results, read_results, write_results
from .runner import ROOT, TOOLS, Runner


class Measurement:
    """A trial has its own folder, which also stands in for the repository's root."""

    def __init__(self, trial: pathlib.Path | None, programs: pathlib.Path | None,
                 kept: Sequence[str] = ()) -> None:
        self._is_trial, self._builds = trial is not None, programs is None
        self._root = trial or ROOT
        self._runner = Runner(programs or ROOT / ("build/trial/bin" if trial else "build/release/bin"),
                              trial or TOOLS)
        self._runner.folder.mkdir(parents=True, exist_ok=True)
        if not trial:
            conditions.require_committed_product(ROOT)
        self._commit = conditions.git(ROOT, "rev-parse", "--short=12", "HEAD")
        self._sources = conditions.product_digest(ROOT)
        self._machine = conditions.describe_machine(self._runner.folder)
        # Parts collect outside the repository, so that its results are always one set.
        self._progress = self._runner.folder / "progress.json"
        self._published = read_results(self._root / RESULTS)
        saved = [*self._published.items(), *read_results(self._progress).items()]
        self._results: Results = {name: self._last_of(name, saved) for name in kept}
        self._results |= {name: dataclasses.replace(result, is_kept=False)
                          for name, result in saved if self._is_current(name, result)}

    def _last_of(self, name: str, saved: list[tuple[str, Result]]) -> Result:
        result = dict(saved).get(name)
        if not result or result.sizes != PARTS[name].sizes(self._is_trial):
            raise FiguresError(f"cannot keep {name}, which has no results at today's sizes: measure it")
        return dataclasses.replace(result, is_kept=True)

    def _is_current(self, name: str, result: Result) -> bool:
        return name in ALL_PARTS and (result.sources, result.machine, result.sizes) == (
            self._sources, self._machine, ALL_PARTS[name].sizes(self._is_trial))

    def missing(self) -> list[str]:
        return [name for name in PARTS if name not in self._results]

    def measure(self, names: Sequence[str]) -> list[str]:
        """Returns the parts that failed. A failure does not stop the others."""
        self._runner.clear_data()
        if not self._is_trial:
            conditions.require_disk(self._runner.folder, max(ALL_PARTS[n].gigabytes for n in names))
        if self._builds:  # The machine may still be busy.
            print(f"building; the output of all programs is in {self._runner.folder}/log", flush=True)
            self._runner.build_firn("dev" if self._is_trial else "release")
        for build in dict.fromkeys(ALL_PARTS[name].build_previous for name in names):
            if build and not self._is_trial:
                build(self._runner)
        failed = []
        for name in names:
            if not self._is_trial:
                conditions.require_quiet_machine()
            print(name if self._is_trial else f"{name}: about {ALL_PARTS[name].minutes} minutes",
                  flush=True)
            try:
                self._results[name] = self._measure_part(name)
                write_results(self._progress, read_results(self._progress) | {name: self._results[name]})
            except FiguresError as error:
                print(f"{name}: {error}", file=sys.stderr, flush=True)
                failed.append(name)
            finally:
                self._runner.clear_data()
        return failed

    def _measure_part(self, name: str) -> Result:
        start, sizes = time.monotonic(), ALL_PARTS[name].sizes(self._is_trial)
        version = version_of(self._runner.programs / "firn")
        with contextlib.nullcontext() if self._is_trial else conditions.undisturbed():
            measured = ALL_PARTS[name].measure(self._runner, sizes)
        rivals = measured.checked_rivals(version)
        if measured.markdown:
            (path := self._runner.folder / f"{name}.md").write_text(measured.markdown, "utf-8")
            print("wrote", path, flush=True)
        return Result(version, self._commit, self._sources, self._machine, rivals, sizes,
                      round(time.monotonic() - start), measured.grouped_runs())

    def write_pages(self) -> None:
        results = {name: self._results[name] for name in PARTS}
        if all(result.is_kept for result in results.values()):
            if not self._published:
                raise FiguresError(f"--keep names every part, and {RESULTS} has none: measure one")
            results = self._published  # Nothing is new, so the pages are only rendered again.
        files = render(self._root, results)
        for path in (self._root / RESULTS, *files):
            path.parent.mkdir(parents=True, exist_ok=True)
        write_results(self._root / RESULTS, results)
        for path, content in files.items():
            path.write_text(content, "utf-8")
        print("wrote", self._root / RESULTS, *files, sep="\n  ")


def run(parts: Sequence[str], measurement: Measurement) -> None:
    names = parts or measurement.missing()
    if names and (failed := measurement.measure(names)):
        raise FiguresError(f"these parts failed, and the others are saved: {' '.join(failed)}")
    if missing := measurement.missing():
        print(f"the pages are not written until these parts are measured: {' '.join(missing)}")
    else:
        measurement.write_pages()


def parse_arguments() -> argparse.Namespace:
    def path(text: str) -> pathlib.Path:
        return pathlib.Path(text).resolve()

    parser = argparse.ArgumentParser("./dev figures", description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="PART", help=", ".join(ALL_PARTS))
    parser.add_argument("--keep", nargs="+", default=[], choices=PARTS, metavar="PART",
                        help="show the last results of these parts, marked with their origin")
    parser.add_argument("--trial", type=path, metavar="FOLDER",
                        help="run at tiny sizes on any machine, and write only to this folder")
    parser.add_argument("--programs", type=path, metavar="FOLDER",
                        help="give a trial these programs instead of building them")
    options = parser.parse_args()
    if unknown := [name for name in options.parts if name not in ALL_PARTS]:
        parser.error(f"unknown part '{unknown[0]}': use {', '.join(ALL_PARTS)}")
    if options.programs and not options.trial:
        parser.error("--programs needs --trial: the page shows only the release build")
    if options.trial == TOOLS or options.trial and (options.trial / ".git").exists():
        parser.error("--trial needs a folder of its own")
    return options


def main() -> None:
    options = parse_arguments()
    interrupt_on_signals()
    try:
        run(options.parts, Measurement(options.trial, options.programs, options.keep))
    except (FiguresError, OSError) as error:
        sys.exit(f"figures: {error}")
    except KeyboardInterrupt:
        sys.exit("figures: interrupted; without a PART, it resumes")


if __name__ == "__main__":
    main()
