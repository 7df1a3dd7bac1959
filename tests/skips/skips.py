#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Lists the tests that were skipped, with their reasons, and fails if one was not expected.

CTest shows nothing of a test that passes, but logs all that it prints. Each LOG is such a log,
named for its lane. GoogleTest, pytest and TAP report skips in their own ways; a script
prints TAP's "# SKIP reason". If a runner counts more skips than it names, the rest are listed
without a reason, so a change of its format cannot hide one.
"""

import argparse
import fnmatch
import pathlib
import re
import sys
from collections.abc import Iterator

EXPECTED = pathlib.Path(__file__).with_name("expected.txt")
NO_REASON = "no reason given"
START_OF_TEST = re.compile(r"(?m)^\d+/\d+ Test: (.*)$")
# For each runner: a skip, which may stand for `count` cases, and the totals in its summary.
RUNNERS = (
    (r": Skipped\n(?:(?!\[  SKIPPED \])(?P<reason>.*)\n)?(?:(?!\[ RUN ).*\n)*?"
     r"\[  SKIPPED \] (?P<case>[^\s,]+).* \(\d+ ms\)$",
     r"^\[  SKIPPED \] (\d+) tests?, listed below"),
    (r"^SKIPPED \[(?P<count>\d+)\] (?P<case>\S+?)(?::\d+)?: (?P<reason>.*)",
     r"\b(\d+) (?:skipped|xfailed)\b(?=.* in [\d.]+s\b)"),
    (r"^(?:ok \d+ (?P<case>.*?) ?)?# SKIP\b ?(?P<reason>.*)", r"^# skip +(\d+)$"),
)
DISABLED = re.compile(r"YOU HAVE (\d+) DISABLED TEST")
NOTHING_RAN = re.compile(r"(?m)^(\[=+\] 0 tests from 0 test suites ran|1\.\.0$)")


def skips_in_output(output: str) -> Iterator[tuple[str, str]]:
    """Yields the case and the reason of each skip in what one CTest test printed."""
    skipped = 0
    for skip_pattern, total_pattern in RUNNERS:
        named = 0
        for skip in re.finditer(skip_pattern, output, re.MULTILINE):
            named += int(skip.groupdict().get("count", 1))
            yield skip["case"] or "", skip["reason"] or NO_REASON
        total = sum(map(int, re.findall(total_pattern, output, re.MULTILINE)))
        if total > named:
            yield f"({total - named} unnamed)", NO_REASON
        skipped += max(named, total)
    for count in DISABLED.findall(output):
        yield f"({count} unnamed)", "disabled"
    if not skipped and NOTHING_RAN.search(output):
        yield "", "it ran no case"


def skips_in_log(log: pathlib.Path) -> Iterator[str]:
    """Yields "LANE TEST [CASE]: REASON" for each skip."""
    parts = START_OF_TEST.split(log.read_text(encoding="utf-8", errors="replace"))
    for test, output in zip(["dev", *parts[1::2]], parts[::2]):  # ./dev writes above the tests.
        for case, reason in skips_in_output(output):
            yield f"{' '.join(filter(None, (log.stem, test, case)))}: {reason}"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("logs", metavar="LOG", type=pathlib.Path, nargs="+")
    parser.add_argument("--expected", type=pathlib.Path, default=EXPECTED)
    options = parser.parse_args()
    patterns = [line for line in options.expected.read_text(encoding="utf-8").splitlines()
                if line and not line.startswith("#")]
    skips = sorted({skip for log in options.logs for skip in skips_in_log(log)})
    unexpected = [skip for skip in skips
                  if not any(fnmatch.fnmatchcase(skip, pattern) for pattern in patterns)]
    for skip in skips:
        if skip not in unexpected:
            print(f"expected    {skip}")
    for skip in unexpected:
        print(f"UNEXPECTED  {skip}")
    if not skips:
        print("none")
    return 1 if unexpected else 0


if __name__ == "__main__":
    sys.exit(main())
