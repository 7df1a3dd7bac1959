# SPDX-License-Identifier: Apache-2.0
"""Checks a history of transactions for strict serializability while it is recorded.

The stream of changes makes a search unnecessary. It gives the order of all commits, and each commit
writes its attempt's number to a receipt. The model repeats that attempt on the state before the
commit, and must get the same reads and the same result. A state's *position* counts its commits.

Real-time order needs no clock. Before the model applies a commit, it checks all attempts that had
ended when that one began. An acknowledged one must have been applied. Any other must have read one
state that is not older than its *floor*, the newest state that any client had seen when it began.

A handle with a mirror has the same rules for its transactions. Its other reads have a lower floor
(docs/data/mirror.md, "What reads see"), and only that floor needs a clock."""
import array
import bisect
import collections
import contextlib
import dataclasses
import enum
import math
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

from firn import Change
from linearizability import fingerprint_of, locked, require

STATES_KEPT = 10_000  # Far more than commit during one attempt.
RECEIPT = b"/receipts/"  # The prefix of their keys.

State = dict[tuple[str, bytes], bytes]  # By keyspace and key.
Outcome = enum.Enum("Outcome", "COMMITTED NOT_APPLIED UNKNOWN")


class Freshness(enum.Enum):
    """Which states the reads of an attempt may be from, if it does not commit."""
    CURRENT = "no state before one that any client has seen"
    MIRRORED = "no state before one that its handle has seen, or that any client saw a lag ago"
    # The first run of `transact`, unless the cluster has confirmed its reads.
    TENTATIVE = "no state before one that any client saw a lag ago"


@dataclasses.dataclass(eq=False)
class Mirror:
    """A handle that has one."""
    lag: float
    floor: int = 0  # The newest state that the handle has read or written, as of the last checked event.


class Read(NamedTuple):
    """A get is the range of one key."""
    keyspace: str
    lower: bytes
    upper: bytes
    rows: list[tuple[bytes, bytes]]


class Write(NamedTuple):
    """Its fields are those of a Change."""
    keyspace: str
    kind: str
    key: bytes
    value: bytes = b""
    upper: bytes | None = None


@dataclasses.dataclass(eq=False)
class Attempt:
    """One run of a transaction. Its client appends each step before it commits."""
    number: int
    floor: int
    mirror: Mirror | None = None
    lag_floor: int = 0  # The newest state that any client had seen a lag before it began.
    handle_floor: int = 0  # Its mirror's floor when it began.
    freshness: Freshness = Freshness.CURRENT
    steps: list[Read | Write] = dataclasses.field(default_factory=list)
    outcome: Outcome | None = None
    position: int | None = None  # Of the state that its commit has made.
    ceiling: int | None = None  # The newest state that it may have read. Set once it is checked.


class Event(NamedTuple):
    """The beginning or the end of an attempt."""
    attempts: int  # How many had begun by then.
    time: float
    check: Callable[[Attempt, float], None]
    attempt: Attempt


def _rows_of(state: State, keyspace: str, lower: bytes, upper: bytes | None) -> list[tuple[bytes, bytes]]:
    return sorted((key, value) for (name, key), value in state.items()
                  if name == keyspace and lower <= key and (upper is None or key < upper))


def _replay(before: State, steps: Iterable[Read | Write | Change]) -> State | None:
    """Returns the state after the steps, or None if a read has another result."""
    state = dict(before)
    for step in steps:
        if isinstance(step, Read):
            if step.rows != _rows_of(state, step.keyspace, step.lower, step.upper):
                return None
        elif step.kind == "put":
            state[step.keyspace, step.key] = step.value
        elif step.kind == "add":
            total = int(state.get((step.keyspace, step.key), 0)) + int(step.value)
            state[step.keyspace, step.key] = b"%d" % total
        elif step.kind == "delete":
            state.pop((step.keyspace, step.key), None)
        else:
            require(step.kind == "delete_range", "change that no client makes", step)
            for key, _ in _rows_of(state, step.keyspace, step.key, step.upper):
                del state[step.keyspace, key]
    return state


class TransactionHistory:
    """Thread-safe. Any method raises Anomaly for what it has made checkable. An attempt is replayed at
    most once for each commit that overlaps it or its lag. Memory grows by 24 bytes a commit, and with the
    attempts of unknown outcome."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self.position = 0  # Of the model.
        self._clock = clock
        self._lock = threading.Lock()
        self._states: dict[int, State] = {0: {}}  # These three are by position.
        self._sequences = array.array("Q", [0])
        self._fingerprints = array.array("Q", [0])
        self._attempts = 0
        self._may_commit: dict[int, Attempt] = {}  # By number.
        self._events: collections.deque[Event] = collections.deque()  # Unchecked, in real-time order.
        # By position, when a client had seen that state or a later one. As of the last checked event.
        self._seen_at = array.array("d", [-math.inf])

    @locked
    def begin(self, mirror: Mirror | None = None) -> Attempt:
        """Call it before the attempt takes its snapshot."""
        self._attempts += 1
        attempt = self._may_commit[self._attempts] = Attempt(self._attempts, self.position, mirror)
        self._events.append(Event(self._attempts, self._clock(), self._set_floors, attempt))
        return attempt

    @locked
    def end(self, attempt: Attempt, outcome: Outcome, freshness: Freshness = Freshness.CURRENT) -> None:
        """If the outcome is unknown, the attempt may commit once, at any later time."""
        attempt.outcome, attempt.freshness = outcome, freshness
        if outcome is Outcome.NOT_APPLIED:
            require(self._may_commit.pop(attempt.number, None), "refused commit was applied", attempt)
        self._events.append(Event(self._attempts, self._clock(), self._check_ended, attempt))

    @contextlib.contextmanager
    def reading(self, mirror: Mirror | None = None) -> Iterator[Attempt]:
        """An attempt that writes nothing. Its floor and ceiling bound the state during the block.
        With a mirror, it is one plain read of that handle."""
        attempt = self.begin(mirror)
        yield attempt
        self.end(attempt, Outcome.NOT_APPLIED, Freshness.MIRRORED if mirror else Freshness.CURRENT)

    @locked
    def streamed(self, changes: list[Change]) -> None:
        """Extends the model by all changes of the next commit."""
        require(changes[0].sequence > self._sequences[-1], "repeated or reordered change", changes)
        numbers = [int(change.value) for change in changes if change.key.startswith(RECEIPT)]
        require(len(numbers) == 1, "partial or altered commit", changes)
        require(numbers[0] in self._may_commit, "commit was applied twice, or after its refusal", changes)
        attempt = self._may_commit.pop(numbers[0])
        while self._events and self._events[0].attempts < attempt.number:
            event = self._events.popleft()
            event.check(event.attempt, event.time)
        before = self._states[self.position]
        after = _replay(before, attempt.steps)
        require(after is not None, "commit despite a conflict", attempt, before)
        require(after == _replay(before, changes), "partial or altered commit", attempt, changes)
        attempt.position = self.position = self.position + 1
        self._states[self.position] = after
        self._states.pop(self.position - STATES_KEPT, None)
        self._sequences.append(changes[-1].sequence)
        self._fingerprints.append(self._fingerprints[-1] ^ fingerprint_of(before.items() ^ after.items()))

    @locked
    def sequence_at(self, position: int) -> int:
        return self._sequences[position]

    @locked
    def restored(self, state: State, sequence: int, position_min: int, position_max: int) -> None:
        """A restore has reported `sequence`, and had to choose a state within these bounds."""
        position = bisect.bisect_right(self._sequences, sequence) - 1
        require(position_min <= position <= position_max, "restore of another moment's transactions",
                sequence, position, position_min, position_max)
        require(fingerprint_of(state.items()) == self._fingerprints[position],
                "wrong restore of transactions", sequence, position, state)

    def _note_seen(self, position: int, now: float) -> None:
        self._seen_at.extend([now] * (position + 1 - len(self._seen_at)))

    def _set_floors(self, attempt: Attempt, now: float) -> None:
        self._note_seen(attempt.floor, now)  # So far, it is what the stream had shown.
        attempt.floor = len(self._seen_at) - 1
        if attempt.mirror:
            attempt.lag_floor = bisect.bisect_left(self._seen_at, now - attempt.mirror.lag) - 1
            attempt.handle_floor = attempt.mirror.floor

    def _check_ended(self, attempt: Attempt, now: float) -> None:
        if attempt.outcome is Outcome.COMMITTED:
            seen = attempt.position
            require(seen, "commit was lost, or ordered after a later one", attempt)
        else:
            floor = {Freshness.CURRENT: attempt.floor, Freshness.TENTATIVE: attempt.lag_floor,
                     Freshness.MIRRORED: max(attempt.lag_floor, attempt.handle_floor)}[attempt.freshness]
            require(floor in self._states, "too late to be checked", attempt, self.position)
            # The oldest state that fits demands the least of later attempts.
            seen = next((at for at in range(floor, self.position + 1)
                         if _replay(self._states[at], attempt.steps) is not None), None)
            require(seen is not None, "stale or inconsistent reads", attempt, self._states[floor])
        self._note_seen(seen, now)
        # An attempt that has failed before its first read has shown its handle nothing.
        if attempt.mirror and (attempt.outcome is Outcome.COMMITTED
                               or any(isinstance(step, Read) for step in attempt.steps)):
            attempt.mirror.floor = max(attempt.mirror.floor, seen)
        attempt.ceiling = self.position
