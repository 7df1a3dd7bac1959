# SPDX-License-Identifier: Apache-2.0
"""A lock with a fencing token. It is a recipe to copy; see docs/data/recipes.md.

    with Lock(db, "report", owner="host-1") as lock:
        def publish(transaction):
            lock.check(transaction)
            transaction["report"] = "…"
        db.transact(publish)

A lock has two keys. One names the holder, and expires unless the holder renews it. The other has
the latest token, and is permanent even in a keyspace that has a lifetime.
clients/go/recipes/lock.go uses the same keys and values.
"""
import contextlib
import json
import logging
import math
import secrets
import threading
import time
import typing
from collections.abc import Iterator

import firn

FREE_WAIT_SECONDS = 60  # A key can return without a change, if the cluster's clock is corrected.
log = logging.getLogger(__name__)


class LockLost(Exception):
    """The lock has been released, or has had another holder since."""


class Holder(typing.NamedTuple):
    owner: str
    token: int
    lifetime_ms: int
    id: str  # Is random, so that a holder recognizes its own write after an unknown outcome.


class Lock:
    """Waits for the lock, and renews it in the background. `lost` is set once it may have expired."""

    def __init__(self, db: firn.Database, name: str, owner: str, lifetime: float = 15) -> None:
        if lifetime < 0.001:
            raise ValueError("the lifetime of a lock must be at least a millisecond")
        self._db, self._name, self._lifetime = db, name, lifetime
        self._holder = Holder(owner, 0, int(lifetime * 1000), secrets.token_hex(16))
        self.lost = threading.Event()
        for holder in watch_holder(db, name):
            if holder is None and self._try_acquire():
                break
        threading.Thread(target=self._keep_renewing, daemon=True).start()

    @property
    def token(self) -> int:
        """Is higher than that of every earlier holder."""
        return self._holder.token

    def check(self, transaction: firn.Transaction) -> None:
        """Lets the transaction commit only before the release, and before the next holder."""
        if int(transaction.get(token_key(self._name), b"0")) != self.token:
            raise LockLost(f"token {self.token} of the lock {self._name!r} is no longer the latest")

    def release(self) -> None:
        """After an outage, the lock is left to expire."""
        def body(transaction: firn.Transaction) -> None:
            if int(transaction.get(token_key(self._name), b"0")) == self.token:
                transaction.delete(holder_key(self._name))
                transaction.add(token_key(self._name), 1)
        self.lost.set()
        with surviving_outages(self._name):
            self._db.transact(body)

    def __enter__(self) -> Lock:
        return self

    def __exit__(self, *exception: object) -> None:
        self.release()

    def _try_acquire(self) -> bool:
        def body(transaction: firn.Transaction) -> bool:
            if (holder := read_holder(transaction, self._name)) is None:
                token = int(transaction.get(token_key(self._name), b"0")) + 1
                transaction.put(token_key(self._name), str(token), expire_after=math.inf)
                self._holder = self._holder._replace(token=token)
                self._store(transaction)
                return True
            if holder.id == self._holder.id:
                self._holder = holder
            return self._renew(transaction)

        while True:
            # The lifetime counts from the commit, so it cannot end before a lifetime from now.
            self._renewed = time.monotonic()
            with surviving_outages(self._name):
                # A token must survive a power loss, whatever the database's own durability is.
                return self._db.transact(body, durability="disk")

    def _renew(self, transaction: firn.Transaction) -> bool:
        if is_held := read_holder(transaction, self._name) == self._holder:
            self._store(transaction)
        return is_held

    def _store(self, transaction: firn.Transaction) -> None:
        transaction.put(holder_key(self._name), json.dumps(self._holder._asdict()),
                        expire_after=self._lifetime)

    def _keep_renewing(self) -> None:
        try:
            while not self.lost.wait(self._renewed + self._lifetime / 3 - time.monotonic()):
                start = time.monotonic()
                if (left := self._renewed + self._lifetime - start) <= 0:
                    return
                alarm = threading.Timer(left, self.lost.set)  # A renewal can outlast the lock.
                alarm.start()
                try:
                    with surviving_outages(self._name):
                        if not self._db.transact(self._renew):
                            return
                        self._renewed = start
                finally:
                    alarm.cancel()
        except firn.Closed:
            pass
        finally:
            self.lost.set()


@contextlib.contextmanager
def surviving_outages(name: str) -> Iterator[None]:
    try:
        yield
    except (firn.Unavailable, firn.UnknownOutcome, firn.SnapshotLost) as error:
        log.warning("lock %r: %s", name, error)


def holder_key(name: str) -> bytes:
    return firn.tuple_key("lock", name, "holder")


def token_key(name: str) -> bytes:
    return firn.tuple_key("lock", name, "token")


def parse_holder(value: bytes | None) -> Holder | None:
    return Holder(**json.loads(value)) if value else None


def read_holder(reader: firn.Reader, name: str) -> Holder | None:
    return parse_holder(reader.get(holder_key(name)))


def watch_holder(db: firn.Database, name: str) -> Iterator[Holder | None]:
    """Yields the holder, and again whenever it may have changed. None means that the lock is free."""
    while True:
        with surviving_outages(name):
            with db.snapshot() as snapshot:
                holder, sequence = read_holder(snapshot, name), snapshot.sequence
            yield holder
            # No change reports an expiry. But a holder that writes nothing for a whole lifetime has
            # expired, whatever this machine's time of day is.
            quiet = 1.1 * holder.lifetime_ms / 1000 if holder else FREE_WAIT_SECONDS
            try:
                with db.changes_since(sequence, prefix=holder_key(name), wait=quiet) as changes:
                    for change in changes:
                        if parse_holder(change.value) != holder:  # Otherwise it is a renewal.
                            break
            except firn.NotFound as error:  # The changes are not kept.
                log.warning("lock %r: %s", name, error)
                time.sleep(1)
