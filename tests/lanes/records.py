#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Keeps the result of each lane's last run.

A result goes to build/lanes/results as soon as its lane ends, so it outlives an interrupted run.
Passes are copied to tests/lanes/passed only at the end, because a modified checkout changes the
program's version, which the next lane would build. Those are committed, for clean clones.
"""

import argparse
import dataclasses
import datetime
import json
import os
import pathlib
import sys

import inputs

LOCAL = inputs.ROOT / "build/lanes/results"
COMMITTED = inputs.ROOT / "tests/lanes/passed"
# These make a run leave tests out, or change what they expect.
PARTIAL_RUN = ("PYTEST_", "GTEST_", "GOLDEN_", "FIRN_SAMPLE", "FIRN_SEED", "FIRN_SIMULATION",
               "FIRN_ENDURANCE_", "FIRN_MISFORTUNE_", "FIRN_PARITY_", "FIRN_STREAM_", "FIRN_SUITE_", "FIRN_TWIN_")


def now() -> str:
    return datetime.datetime.now(datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


@dataclasses.dataclass(frozen=True)
class Record:
    outcome: str = "unknown"  # passed, failed, incomplete (it skipped tests), or stopped (out of time)
    digest: str = ""  # Of the inputs.
    ended: str = ""  # The UTC time of the last run that was not stopped.
    seconds: int = 0  # With the builds. If it was stopped, it needs more.
    minutes: int = 0  # For each open-ended test. 0 if the lane has none.

    def proves(self, digest: str, minutes: int = 0) -> bool:
        return (self.outcome == "passed" and digest != "" and self.digest == digest
                and self.minutes >= minutes)

    def credible_end(self) -> str:
        """A time from a clock that was ahead counts as the oldest. It would outrank every later run."""
        return self.ended if self.ended <= now() else ""


def read(path: pathlib.Path) -> Record:
    """A record that is missing or unreadable, as after a merge conflict, proves nothing."""
    try:
        return Record(**json.loads(path.read_text("utf-8")))
    except (OSError, ValueError, TypeError):
        return Record()


def write(path: pathlib.Path, record: Record) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps(dataclasses.asdict(record)) + "\n", "utf-8")


def latest(lane: str, digest: str) -> Record:
    """Prefers a record of these inputs to a later one, which may be from another branch."""
    return max(read(LOCAL / lane), read(COMMITTED / lane),
               key=lambda record: (record.digest == digest, record.credible_end()))


def note(lane: str, outcome: str, digest: str, seconds: int, minutes: int) -> None:
    """`digest` is from the start of the lane."""
    ended = now()
    if outcome == "passed" and (inputs.digest_of(lane) != digest or
                                any(name.startswith(PARTIAL_RUN) for name in os.environ)):
        return
    if outcome == "stopped":
        ended = latest(lane, digest).ended
    write(LOCAL / lane, Record(outcome, digest, ended, seconds, inputs.minutes_of(lane, minutes)))
    if outcome == "failed" and read(COMMITTED / lane).proves(digest):
        (COMMITTED / lane).unlink()
        print(f"dev: deleted tests/lanes/passed/{lane}, because the lane failed with the same "
              "inputs: commit the deletion")


def publish(lanes: list[str]) -> None:
    for lane in lanes:
        record = read(LOCAL / lane)
        if (record.outcome == "passed" and record.proves(inputs.digest_of(lane))
                and not read(COMMITTED / lane).proves(record.digest, record.minutes)):
            write(COMMITTED / lane, record)
            print(f"dev: commit tests/lanes/passed/{lane}, and no clone will repeat the lane {lane} "
                  "until its inputs change")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True)
    noting = commands.add_parser("note")
    for name in ("lane", "outcome", "digest"):
        noting.add_argument(name)
    for name in ("seconds", "minutes"):
        noting.add_argument(name, type=int)
    commands.add_parser("publish").add_argument("lanes", nargs="*")
    commands.add_parser("proves", help="exits with 0 if the committed record does").add_argument("lane")
    given = parser.parse_args()
    if given.command == "proves":
        return 0 if read(COMMITTED / given.lane).proves(inputs.digest_of(given.lane)) else 1
    if given.command == "note":
        note(given.lane, given.outcome, given.digest, given.seconds, given.minutes)
    else:
        publish(given.lanes)
    return 0


if __name__ == "__main__":
    sys.exit(main())
