# SPDX-License-Identifier: Apache-2.0
"""The transactions of the run, on a bounded set of keys. A Recorder notes each of their steps."""
import random
from collections.abc import Callable
from typing import Any

from load import end_of, new_value
from serializability import RECEIPT, Attempt, Read, Write

KEYSPACES = DEFAULT, ACCOUNTS, ROOMS = "", "accounts", "rooms"
ALL = b"/"  # The prefix of every key.
ACCOUNT_COUNT, BUSY_ACCOUNT_COUNT = 40, 3  # A scan of all needs a second page.
ROOM_COUNT, BOOKINGS_MAX = 2, 4

Views = dict[str, Any]  # By keyspace. Each has the reads and writes of a firn.Transaction.


class Recorder:
    def __init__(self, views: Views, attempt: Attempt, think: Callable[[], object]) -> None:
        self.think = think  # Gives other transactions the time to interfere.
        self._views = views
        self._number, self._steps = attempt.number, attempt.steps

    def get(self, keyspace: str, *keys: bytes) -> list[bytes | None]:
        view = self._views[keyspace]
        values = view.multi_get(keys) if len(keys) > 1 else [view.get(keys[0])]
        for key, value in zip(keys, values, strict=True):
            self._steps.append(Read(keyspace, key, key + b"\0", [] if value is None else [(key, value)]))
        return values

    def scan(self, keyspace: str, prefix: bytes, reverse: bool = False) -> list[bytes]:
        rows = list(self._views[keyspace].scan(prefix=prefix, reverse=reverse))
        self._steps.append(Read(keyspace, prefix, end_of(prefix), rows[::-1] if reverse else rows))
        return [key for key, _ in rows]

    def put(self, keyspace: str, key: bytes, value: bytes) -> None:
        self._views[keyspace].put(key, value)
        self._steps.append(Write(keyspace, "put", key, value))

    def add(self, keyspace: str, key: bytes, number: int) -> None:
        self._steps.append(Write(keyspace, "add", key, b"%d" % number))  # First, as a plain add commits.
        self._views[keyspace].add(key, number)

    def delete(self, keyspace: str, key: bytes) -> None:
        self._views[keyspace].delete(key)
        self._steps.append(Write(keyspace, "delete", key))

    def delete_prefix(self, keyspace: str, prefix: bytes) -> None:
        self._views[keyspace].delete_range(prefix, end_of(prefix))
        self._steps.append(Write(keyspace, "delete_range", prefix, upper=end_of(prefix)))

    def write_receipt(self, worker: int) -> None:
        """The counter is never overwritten, so a lost or doubled commit shows in every later state."""
        self.put(DEFAULT, RECEIPT + b"%d" % worker, b"%d" % self._number)
        self.add(DEFAULT, b"/commits", 1)

    def add_receipt(self) -> None:
        """A single write that is both a receipt and such a counter."""
        self.add(DEFAULT, RECEIPT + b"sum", self._number)


def _account(rng: random.Random) -> bytes:
    return b"/%02d" % rng.randrange(BUSY_ACCOUNT_COUNT if rng.random() < 0.7 else ACCOUNT_COUNT)


def transfer(rng: random.Random, transaction: Recorder) -> None:
    """Invites a lost update. Sometimes it reads its own add."""
    source, target, amount = _account(rng), _account(rng), rng.randrange(1, 1000)
    balance, = transaction.get(ACCOUNTS, source)
    transaction.think()
    transaction.put(ACCOUNTS, source, b"%d" % (int(balance or 0) - amount))
    transaction.add(ACCOUNTS, target, amount)
    if rng.random() < 0.3:
        transaction.get(ACCOUNTS, target)


def deposit(rng: random.Random, transaction: Recorder) -> None:
    """Reads nothing, so only its request ID keeps a resent commit from applying twice."""
    transaction.add(ACCOUNTS, _account(rng), rng.randrange(1, 1000))


def change_shift(rng: random.Random, transaction: Recorder) -> None:
    """Invites write skew: one of two people may leave only while the other is on call."""
    own, other = rng.sample([b"/on-call/ann", b"/on-call/bob"], 2)
    are_both_on_call = all(transaction.get(DEFAULT, own, other))
    transaction.think()
    if are_both_on_call:
        transaction.delete(DEFAULT, own)
    else:
        transaction.put(DEFAULT, own, rng.randbytes(8))


def book(rng: random.Random, transaction: Recorder) -> None:
    """Invites a phantom: it adds a new key to a range unless that is full."""
    room = b"/%d/" % rng.randrange(ROOM_COUNT)
    bookings = transaction.scan(ROOMS, room, reverse=rng.random() < 0.5)
    transaction.think()
    if len(bookings) < BOOKINGS_MAX:
        transaction.put(ROOMS, room + b"%016x" % rng.getrandbits(64), new_value(rng, rng.randrange(200, 6_000)))
        transaction.add(ACCOUNTS, _account(rng), -rng.randrange(1, 1000))
    elif rng.random() < 0.8:
        transaction.delete(ROOMS, bookings[0])
    else:
        transaction.delete_prefix(ROOMS, room)


def audit(rng: random.Random, transaction: Recorder) -> None:
    """Reads everything in several requests, and is the only one that writes nothing."""
    for keyspace in rng.sample(KEYSPACES, len(KEYSPACES)):
        transaction.scan(keyspace, ALL)
        transaction.think()


def tally(_: random.Random, handle: Recorder) -> None:
    """Is a plain add outside any transaction, which the client resends in its own way."""
    handle.add_receipt()


def look_up(rng: random.Random, handle: Recorder, keyspace: str) -> None:
    """Is one plain read. Nearly every commit changes the default keyspace."""
    if keyspace == ROOMS or rng.random() < 0.5:
        handle.scan(keyspace, ALL, reverse=rng.random() < 0.5)
    else:
        keys = [b"/commits", RECEIPT + b"sum"] if keyspace == DEFAULT else [_account(rng), _account(rng)]
        handle.get(keyspace, *rng.sample(keys, rng.randint(1, 2)))


Body = Callable[[random.Random, Recorder], None]
WEIGHTS: dict[Body, int] = {transfer: 25, deposit: 20, change_shift: 20, book: 25, audit: 10, tally: 15}
CONFLICTING = transfer, change_shift, book
