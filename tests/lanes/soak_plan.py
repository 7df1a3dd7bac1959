#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Chooses the soak's next lane, and describes the lanes that are left."""

import argparse
import dataclasses
import math

import inputs
import records


@dataclasses.dataclass(frozen=True)
class Lane:
    name: str
    digest: str
    minutes: int  # For each open-ended test. 0 if it has none.
    last: records.Record

    def expected_seconds(self) -> int:
        """0 for a lane that has never run: it gets a try, and the deadline shows what it needs."""
        if self.last.outcome == "unknown":
            return 0
        # Without a margin, a lane that has used up one soak could use up every later one.
        margin = self.last.seconds // 4 if self.last.outcome == "stopped" else 0
        return self.last.seconds + margin + 60 * (self.minutes - self.last.minutes)


def due(lanes: list[Lane]) -> list[Lane]:
    """The stalest first. A failure counts as a run, so that it cannot keep the others waiting."""
    return sorted((lane for lane in lanes if not lane.last.proves(lane.digest, lane.minutes)),
                  key=lambda lane: lane.last.credible_end())


def next_lane(lanes: list[Lane], seconds_left: int) -> Lane | None:
    """A lane that is passed over stays the stalest, so the next soak has all its time for it."""
    return next((lane for lane in due(lanes) if max(lane.expected_seconds(), 0) < seconds_left), None)


def describe(lane: Lane) -> str:
    last, day = lane.last, lane.last.ended[:10]
    if last.outcome == "unknown":
        return "has no recorded run"
    minutes = max(1, math.ceil(lane.expected_seconds() / 60))
    if last.outcome == "stopped":
        return f"ran out of time; needs at least {minutes} min"
    if last.outcome == "failed":
        return f"FAILED on {day}, after {math.ceil(last.seconds / 60)} min"
    if last.outcome == "incomplete":
        return f"skipped tests on {day}; needs about {minutes} min"
    if last.proves(lane.digest):
        return f"passed on {day} with {last.minutes} min instead of {lane.minutes}; needs about {minutes} min"
    return f"passed on {day} with other inputs; needs about {minutes} min"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--next-within", type=int, metavar="SECONDS")
    parser.add_argument("--longer-than", type=int, metavar="SECONDS", help="only names those that are left")
    parser.add_argument("minutes", type=int, help="for each open-ended test")
    parser.add_argument("lanes", nargs="*")
    given = parser.parse_args()
    digests = {name: inputs.digest_of(name) for name in given.lanes}
    lanes = [Lane(name, digest, inputs.minutes_of(name, given.minutes), records.latest(name, digest))
             for name, digest in digests.items()]
    if given.longer_than is not None:
        print(*(lane.name for lane in due(lanes) if lane.expected_seconds() >= given.longer_than))
    elif given.next_within is None:
        for lane in due(lanes):
            print(f"{lane.name:<12}{describe(lane)}")
    elif chosen := next_lane(lanes, given.next_within):
        print(chosen.name)


if __name__ == "__main__":
    main()
