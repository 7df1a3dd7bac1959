# SPDX-License-Identifier: Apache-2.0
"""The steps of a release are listed before they run, so that each can show how far the release is."""
import dataclasses
import time
from collections.abc import Callable

from components import Contents
from steps import say


@dataclasses.dataclass(frozen=True)
class Fetch:
    """Downloads and checks inputs."""

    title: str
    action: Callable[[], object]


@dataclasses.dataclass(frozen=True)
class Build:
    """If its action adds files to the release, it returns their contents."""

    title: str
    action: Callable[[], Contents | None]


Step = Fetch | Build


def execute(steps: list[Step]) -> Contents:
    """Runs steps with the same title once. Fetches come first, so that a bad input fails early."""
    ordered = sorted({step.title: step for step in steps}.values(),
                     key=lambda step: isinstance(step, Build))
    contents: Contents = {}
    start = time.monotonic()
    for number, step in enumerate(ordered, 1):
        minutes = int(time.monotonic() - start) // 60
        say(f"step {number} of {len(ordered)}, after {minutes} min: {step.title}")
        if isinstance(step, Build):
            contents |= step.action() or {}
        else:
            step.action()
    return contents
