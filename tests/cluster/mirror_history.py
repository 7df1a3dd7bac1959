# SPDX-License-Identifier: Apache-2.0
"""Runs processes with and without mirrors, and checks what they have seen.

Each commit appends its ID to the key "log", so the order of all commits is known at the end, and
also which of those with an unknown outcome were applied. That spares the search of
tests/serializability, whose model has neither a lag nor handles."""
import collections
import dataclasses
import itertools
import math
import random
import threading
import time
from collections.abc import Sequence

from agent import Code, Failure, Target
from mirror_agent import MirrorAgent

KEYS = ["m/a", "m/b", "m/c", "m/d", "m/e", "x/a", "x/b"]
PREFIX = "m/"
State = dict[str, str]


@dataclasses.dataclass
class Operation:
    handle: int
    kind: str
    lag: float  # For how long it may miss the writes of other handles.
    start: float
    end: float = math.inf  # It has none if its outcome is unknown.
    reads: list[tuple[list[str], State]] = dataclasses.field(default_factory=list)  # Keys and rows.
    writes: list[tuple[str, str, str]] = dataclasses.field(default_factory=list)
    commit_id: str = ""

    def has_read(self, state: State) -> bool:
        return all(rows == {key: state[key] for key in keys if key in state}
                   for keys, rows in self.reads)


def replay(first: State, commits: Sequence[Operation]) -> list[State]:
    states = [first]
    for commit in commits:
        states.append(state := dict(states[-1]))
        for kind, key, value in commit.writes:
            if kind == "delete":
                state.pop(key, None)
            else:
                state[key] = value if kind == "put" else str(int(state.get(key, 0)) + int(value))
    return states


def find_violation(history: Sequence[Operation], first: State, log: Sequence[str]) -> str:
    """Gives each operation the earliest state that the rules allow: not before that of its handle's
    last operation, nor before that of any operation that had ended a lag before its start."""
    by_id = {each.commit_id: each for each in history if each.commit_id}
    places = {commit_id: place for place, commit_id in enumerate(log, 1)}
    if len(places) != len(log) or not places.keys() <= by_id.keys():
        return "a commit was applied twice, or although it has failed"
    commits = [by_id[commit_id] for commit_id in log]
    states = replay(first, commits)
    ended: list[tuple[float, int]] = []
    own: dict[int, int] = collections.defaultdict(int)
    for each in sorted(history, key=lambda operation: operation.start):
        earliest = max([own[each.handle],
                        *(place for end, place in ended if end < each.start - each.lag)])
        if each.commit_id:
            place = places.get(each.commit_id, 0)
            if not place and each.end == math.inf:
                continue
            if place <= earliest or not each.has_read(states[place - 1]):
                return f"this commit is lost, out of order or has read a stale state: {each}"
        else:
            place = next((at for at in range(earliest, len(states)) if each.has_read(states[at])), -1)
            if place < 0 or (place > 0 and commits[place - 1].start > each.end):
                return f"no state since commit {earliest} has what this has read: {each}"
        own[each.handle] = place
        ended.append((each.end, place))
    return ""


class Client:
    """Runs random operations on one handle."""

    def __init__(self, number: int, agent: MirrorAgent, lag: float, seed: float) -> None:
        self.agent = agent
        self.history: list[Operation] = []
        self._number, self._lag = number, lag
        self._random = random.Random(seed)
        self._ids = itertools.count(number * 10**6)

    def run(self, has_enough: threading.Event) -> None:
        kinds = ["read"] * 4 + ["write", "snapshot", "transaction", "transact", "read-only transact",
                                "failing transact"]
        while not has_enough.wait(self._random.random() / 100):  # The others get ahead meanwhile.
            kind = self._random.choice(kinds)
            if kind == "read" and 0 < self._lag < 1 and self._random.randrange(25) == 0:
                self.agent.pause_until_request()
                has_enough.wait(1.5 * self._lag)
            operation = Operation(self._number, kind, self._lag * (kind == "read"), time.monotonic())
            try:
                self._perform(operation)
                operation.end = time.monotonic()
            except Failure as failure:
                if failure.code in (Code.CONFLICT, Code.UNAVAILABLE, Code.SNAPSHOT_LOST):
                    continue
                if failure.code != Code.UNKNOWN:
                    raise
            self.history.append(operation)

    def _perform(self, operation: Operation) -> None:
        def body(target: Target, _: int = 0) -> None:
            operation.reads = [self._read(target) for _ in range(self._random.randint(1, 3))]
            if operation.kind in ("transaction", "transact"):
                self._write(target, operation)

        match operation.kind:
            case "read":
                operation.reads = [self._read(self.agent)]
            case "write":
                self._write(batch := self.agent.batch(), operation)
                batch.commit()
            case "snapshot":
                body(self.agent.snapshot())
            case "transaction":
                body(transaction := self.agent.transaction())
                transaction.commit()
            case "failing transact":
                try:
                    self.agent.transact(body, "raise")
                except Failure as failure:
                    if failure.message != "gave up":
                        raise
            case _:
                self.agent.transact(body)

    def _read(self, target: Target) -> tuple[list[str], State]:
        keys = KEYS if self._random.randrange(4) == 0 else [key for key in KEYS if key < "n"]
        if self._random.randrange(2):
            return keys, dict(target.scan(keys[0], keys[-1] + "\0"))
        keys = self._random.sample(keys, self._random.randint(1, 2))
        values = target.multi_get(*keys) if keys[1:] else [target.get(keys[0])]
        return keys, {key: value for key, value in zip(keys, values) if value is not None}

    def _write(self, target: Target, operation: Operation) -> None:
        number = operation.commit_id = str(next(self._ids))
        operation.writes = [(self._random.choice(["put", "put", "add", "delete"]), key, number)
                            for key in self._random.sample(KEYS, 2)]
        for kind, key, value in operation.writes:
            getattr(target, kind)(key, *[value] * (kind != "delete"))
        target.append("log", f"{number} ")
