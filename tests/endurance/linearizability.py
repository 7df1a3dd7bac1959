# SPDX-License-Identifier: Apache-2.0
"""Checks a history of etcd's API for linearizability while it is recorded.

Revisions make a search unnecessary. The watch stream gives the order of all changes, and builds the
model. Each response names its revision, and is compared with the model once that has reached it.
Real-time order needs no clock: a request's *floor* is the highest revision that any client had seen
when it began. A read must be at or above its floor, and a write above it."""
import array
import collections
import dataclasses
import hashlib
import heapq
import itertools
import threading
import time

REVISIONS_KEPT = 50_000  # Far more than a response or a watcher can be late.
FIRST_REVISION = 1  # Of an empty store.

Row = collections.namedtuple("Row", "key create_revision mod_revision version lease digest")
# `before` is None for a creation, and `after` for a delete.
Change = collections.namedtuple("Change", "key before after")


class Anomaly(AssertionError):
    pass


def digest_of(value):
    return int.from_bytes(hashlib.sha1(value).digest()[:8])


def fingerprint_of(rows):
    """Is independent of the order, so a change updates it in constant time."""
    fingerprint = 0
    for row in filter(None, rows):
        fingerprint ^= digest_of(repr(row).encode())
    return fingerprint


def mod_revision_of(row):
    return row.mod_revision if row else 0


@dataclasses.dataclass(eq=False)
class Write:
    """A transaction that compares the key's mod revision. A delete has no digest."""
    key: bytes
    expected: int
    digest: int | None
    lease: int
    floor: int
    moments_before: int
    revision: int = 0  # Of the change that it may have made.
    rivals: set | None = None  # All writes that may have made that change. Deletes look alike.

    @property
    def signature(self):
        return self.key, self.expected, self.digest, self.lease


@dataclasses.dataclass
class Watcher:
    name: str
    prefix: bytes
    revision: int = FIRST_REVISION  # Of its last event.


@dataclasses.dataclass
class Moment:
    """The state at a time has all writes that were seen before it, and none that began later."""
    time: str
    revision_min: int
    revision_max: int | None = None


def locked(method):
    def call(self, *arguments, **options):
        with self._lock:
            return method(self, *arguments, **options)
    return call


def require(holds, anomaly, *evidence):
    if not holds:
        raise Anomaly(f"{anomaly}: " + ", ".join(map(repr, evidence)))


class History:
    """Thread-safe. Any method raises Anomaly for what it has made checkable, which may be an earlier
    response. Memory grows by eight bytes a revision, and with the writes of unknown outcome."""

    def __init__(self, prefix, clock=time.monotonic):
        """All keys have the prefix."""
        self.revision = FIRST_REVISION  # Of the model.
        self.floor = FIRST_REVISION  # Read it before a request is sent.
        self._prefix, self._clock = prefix, clock
        self._lock = threading.Lock()
        self._rows = {}
        self._changes = {}  # By revision.
        self._fingerprints = array.array("Q", [0] * (FIRST_REVISION + 1))  # By revision.
        self._open_writes = collections.defaultdict(set)  # By signature.
        self._expiries = {}  # The earliest time at which each lease may expire.
        self._moments = []
        self._deferred = []  # A heap of checks that wait for the model.
        self._order = itertools.count()

    @locked
    def begin_write(self, key, expected, digest=None, lease=0):
        """Unless its outcome is reported, the write may take effect once, at any later time."""
        write = Write(key, expected, digest, lease, self.floor, len(self._moments))
        self._open_writes[write.signature].add(write)
        return write

    @locked
    def succeeded(self, write, revision):
        require(revision > write.floor, "write ordered before an earlier response", revision, write)
        for moment in reversed(self._moments[:write.moments_before]):
            if moment.revision_max is not None and moment.revision_max < revision:
                break
            moment.revision_max = revision - 1

        def check():
            require(write.revision == revision, "lost write", write, self._changes_at(revision))
            require(write in write.rivals, "two writes succeeded with one change", write)
            write.rivals.intersection_update({write})
        self._check_at(revision, check)

    @locked
    def conflicted(self, write, revision, row):
        """The comparison has failed, and the transaction has read `row` instead."""
        require(mod_revision_of(row) != write.expected, "true comparison failed", write, row)
        self._withdraw(write)
        self._read(write.floor, revision, write.key, row)

    @locked
    def refused(self, write):
        """The error promises that the write had no effect."""
        self._withdraw(write)

    @locked
    def begin_grant(self, lease, seconds):
        self._expiries[lease] = self._clock() + seconds

    @locked
    def read(self, floor, revision, key, row):
        self._read(floor, revision, key, row)

    @locked
    def listed(self, floor, revision, start, end, limit, rows, count, has_more):
        """One page. If the request has named the revision, that is also its floor."""
        require(revision >= floor, "stale list", revision, floor)

        def check():
            state = self._rows | self._overwritten_since(revision)
            wanted = sorted(row for key, row in state.items() if row and start <= key < end)
            require(rows == wanted[:limit], "wrong page", revision, start,
                    sorted(set(rows) ^ set(wanted[:limit]))[:4])
            require((count, has_more) == (len(wanted), len(wanted) > limit), "wrong count",
                    revision, start, count, has_more, len(wanted))
        self._check_at(revision, check)

    @locked
    def watched(self, watcher, revision, changes):
        """All events of one revision. The first watcher of all keys to report it extends the model."""
        previous, watcher.revision = watcher.revision, revision
        require(revision > previous, "repeated or reordered event", watcher, previous)
        if watcher.prefix == self._prefix:
            require(revision == previous + 1, "missing event", watcher, previous)
            if revision > self.revision:
                self._extend(changes)

        def check():
            missed = self._first_event(watcher.prefix, previous + 1, revision)
            require(not missed, "missing event", watcher.name, missed)
            wanted = self._changes_at(revision, watcher.prefix)
            require(changes == wanted, "wrong events", watcher.name, revision, changes, wanted)
        self._check_at(revision, check)

    @locked
    def has_seen(self, watcher, revision):
        """Whether the watcher has all its events up to the revision."""
        return self.revision >= revision and not self._first_event(
            watcher.prefix, watcher.revision + 1, revision + 1)

    @locked
    def leased_keys(self):
        return sum(row.lease != 0 for row in self._rows.values())

    def moment(self, read_time):
        floor, now = self.floor, read_time()
        with self._lock:
            self._moments.append(Moment(now, floor))
            return self._moments[-1]

    @locked
    def restored(self, rows, revision, revision_min, revision_max):
        """A restore has reported `revision`, and had to choose one within these bounds."""
        require(revision_min <= revision <= min(revision_max, self.revision),
                "restore of another moment", revision, revision_min, revision_max)
        fingerprint = fingerprint_of(rows)
        if fingerprint != self._fingerprints[revision]:
            equal = [at for at, each in enumerate(self._fingerprints) if each == fingerprint]
            raise Anomaly(f"wrong restore of revision {revision}: it equals revisions {equal}")

    @locked
    def finish(self):
        """Call once the watchers have reached the store's last revision."""
        require(self.floor == self.revision, "lost revisions", self.floor, self.revision)

    def _check_at(self, revision, check):
        self.floor = max(self.floor, revision)
        heapq.heappush(self._deferred, (revision, next(self._order), check))
        while self._deferred and self._deferred[0][0] <= self.revision:
            heapq.heappop(self._deferred)[2]()

    def _read(self, floor, revision, key, row):
        require(revision >= floor, "stale read", key, revision, floor)

        def check():
            wanted = self._overwritten_since(revision).get(key, self._rows.get(key))
            require(row == wanted, "wrong read", revision, row, wanted)
        self._check_at(revision, check)

    def _withdraw(self, write):
        if write.rivals is not None:
            write.rivals.discard(write)
            require(write.rivals, "failed write took effect", write)
        else:
            self._open_writes[write.signature].discard(write)
            if not self._open_writes[write.signature]:
                del self._open_writes[write.signature]

    def _changes_at(self, revision, prefix=b""):
        require(revision in self._changes, "too late to be checked", revision, self.revision)
        return [change for change in self._changes[revision] if change.key.startswith(prefix)]

    def _first_event(self, prefix, start, end):
        return next((at for at in range(start, end) if self._changes_at(at, prefix)), None)

    def _overwritten_since(self, revision):
        """Returns what the keys that have changed since then were at the revision."""
        return {change.key: change.before for at in range(self.revision, revision, -1)
                for change in self._changes_at(at)}

    def _extend(self, changes):
        self.revision += 1
        self._changes[self.revision] = changes
        self._changes.pop(self.revision - REVISIONS_KEPT, None)
        self._fingerprints.append(self._fingerprints[-1] ^ fingerprint_of(
            row for change in changes for row in (change.before, change.after)))
        for key, before, after in changes:
            require(before == self._rows.get(key), "wrong previous value", self.revision, before,
                    self._rows.get(key))
            if after:
                wanted = after._replace(
                    create_revision=before.create_revision if before else self.revision,
                    mod_revision=self.revision, version=before.version + 1 if before else 1)
                require(after == wanted, "wrong revision or version", after, wanted)
                self._rows[key] = after
            else:
                require(self._rows.pop(key, None), "delete of an absent key", self.revision, key)
        if all(not after and before.lease for _, before, after in changes):
            self._explain_expiry({change.before.lease for change in changes})
        else:
            require(len(changes) == 1, "several writes in one revision", self.revision, changes)
            self._explain_write(*changes[0])

    def _explain_expiry(self, leases):
        """No client deletes a key that has a lease, or revokes one."""
        for lease in leases:
            require(lease in self._expiries, "lease expired twice", self.revision, lease)
            require(self._clock() >= self._expiries.pop(lease), "lease expired early", lease)
        left = [row for row in self._rows.values() if row.lease in leases]
        require(not left, "keys outlived their lease", self.revision, left)

    def _explain_write(self, key, before, after):
        """A matching signature proves that the write's comparison held."""
        signature = key, mod_revision_of(before), after and after.digest, after.lease if after else 0
        writes = self._open_writes.pop(signature, set())
        rivals = {write for write in writes if write.floor < self.revision}
        require(rivals, "change that no write explains", self.revision, before, after)
        for write in rivals:
            write.revision, write.rivals = self.revision, rivals
