# SPDX-License-Identifier: Apache-2.0
"""The requests of kube-apiserver, at a steady rate and on a bounded set of objects. Every response
goes to the history."""
import collections
import contextlib
import itertools
import random
import threading
import time

import grpc

from deployment import PREFIX, SECONDS_MAX
from etcd import kv_pb2, rpc_pb2
from linearizability import Anomaly, Change, Row, Watcher, digest_of, mod_revision_of
from waiting import until
from wire import message_of

PODS, NODE_LEASES, EVENTS = PREFIX + b"pods/", PREFIX + b"leases/", PREFIX + b"events/"
POD_COUNT, NODE_COUNT = 400, 100
PLAINTEXT = b"metadata.annotations"  # In every value.
WORKERS = 12
CALL_SECONDS_MAX = 5
RETRY_SECONDS = 0.2
EVENT_TTL, LEASE_REUSE_SECONDS = 30, 5
COMPACTION_SECONDS, LIST_SECONDS, PAGE_ROWS = 10, 3, 100
REQUIRE_LEADER = [("hasleader", "true")]
CODES = grpc.StatusCode
# What faults may cause. Any other error fails the run.
TRANSIENT = (CODES.UNAVAILABLE, CODES.DEADLINE_EXCEEDED, CODES.DATA_LOSS)
NO_EFFECT = ("there is no connection available", "requested lease not found")
COMPACTED = "required revision has been compacted"


def end_of(prefix):
    return prefix[:-1] + bytes([prefix[-1] + 1])


def row_of(kv):
    return Row(kv.key, kv.create_revision, kv.mod_revision, kv.version, kv.lease, digest_of(kv.value))


def only_row(response):
    assert len(response.kvs) <= 1, response
    return row_of(response.kvs[0]) if response.kvs else None


def change_of(event):
    return Change(event.kv.key, row_of(event.prev_kv) if event.HasField("prev_kv") else None,
                  row_of(event.kv) if event.type == kv_pb2.Event.PUT else None)


def new_value(rng, size):
    """Is unique, and compresses about as well as a pod."""
    field = (b'{"name":"%016x","uid":"%032x","valueFrom":{"fieldRef":{"apiVersion":"v1","fieldPath":"'
             + PLAINTEXT + b'"}},"f:resources":{"f:limits":{"f:cpu":{},"f:memory":{}}},"port":%d},')
    return b"".join(field % (rng.getrandbits(64), rng.getrandbits(128), rng.getrandbits(16))
                    for _ in range(size // 200))


class Load(contextlib.ExitStack):
    """Runs in threads from `start` until it is left. `check` raises what they have found."""

    def __init__(self, members, history, seed, rate):
        super().__init__()
        self.rate = rate  # Of gets and transactions, per second.
        self.counts = collections.Counter()
        self.errors = collections.Counter()
        self.writes = collections.Counter()  # Acknowledged, by member.
        self.written_bytes = 0
        self._members, self._history, self._seed = members, history, seed
        self._connections = {member: self.enter_context(member.connect()) for member in members}
        self._pods = [(0, 0)] * POD_COUNT  # The generation in its name, and its last known revision.
        self._node_leases = [0] * NODE_COUNT
        self._event_lease = (0, 0)  # Its ID, and the end of its reuse.
        self._last_key = PODS
        self._compacted = 0  # Or about to be.
        self._numbers = itertools.count(1)
        self._lock = threading.Lock()  # For the counters.
        self._watchers, self._streams = [], {}
        self._requesters, self._watching = [], []
        self._stops_requests, self._stops_watches = threading.Event(), threading.Event()
        self._failures = []

    def start(self):
        self.callback(self._stop_watches)
        self.callback(self.stop_requests)
        for member in self._members:
            self.spawn(self._watching, self._watch, Watcher(member.name, PREFIX), member)
        for prefix in PODS, NODE_LEASES, EVENTS:
            self.spawn(self._watching, self._watch, Watcher(prefix.decode(), prefix), None)
        for work in [self._compact, self._list] + [self._work] * WORKERS:
            self.spawn(self._requesters, work)

    def check(self):
        if self._failures:
            raise self._failures[0]

    def until(self, holds, what, interval=0.2):
        return until(lambda: self.check() or holds(), what, seconds=SECONDS_MAX, interval=interval)

    def await_writes(self, count, members):
        """Waits for so many more acknowledged writes, and for one through each of the members."""
        before = self.writes.copy()
        while (done := (self.writes.copy() - before).total()) < count:
            self.until(lambda: (self.writes.copy() - before).total() > done, "a write")
        self.until(lambda: all(self.writes[each.name] > before[each.name] for each in members),
                   "a write through each member")

    def await_watchers(self):
        revision = self._history.floor
        self.until(lambda: all(self._history.has_seen(each, revision) for each in self._watchers),
                   lambda: f"revision {revision} in {self._watchers}")

    def stop_requests(self):
        self.stop(self._requesters, self._stops_requests)

    def list_all(self, connection, prefix, timeout):
        """Reads pages at the revision of the first. Returns that revision."""
        start, revision = prefix, 0
        while True:
            floor = revision or self._history.floor
            page = connection.range(rpc_pb2.RangeRequest(
                key=start, range_end=end_of(prefix), limit=PAGE_ROWS, revision=revision), timeout)
            revision = revision or page.header.revision
            self._history.listed(floor, revision, start, end_of(prefix), PAGE_ROWS,
                                 list(map(row_of, page.kvs)), page.count, page.more)
            self._count("list pages")
            if not page.more:
                return revision
            start = page.kvs[-1].key + b"\0"

    def spawn(self, threads, work, *arguments):
        rng = random.Random(f"{self._seed} {next(self._numbers)}")

        def run():
            try:
                work(rng, *arguments)
            except BaseException as failure:
                self._failures.append(failure)
        threads.append(threading.Thread(target=run, daemon=True))
        threads[-1].start()

    @staticmethod
    def stop(threads, event):
        event.set()
        for thread in threads:
            thread.join()

    def tolerate(self, error, *texts):
        if error.code() not in TRANSIENT and not any(text in error.details() for text in texts):
            raise error
        with self._lock:
            self.errors[f"{error.code().name}: {error.details().split(';')[0][:60]}"] += 1

    def _stop_watches(self):
        self._stops_watches.set()
        for thread in self._watching:
            while thread.is_alive():
                for stream in list(self._streams.values()):
                    stream.cancel()
                thread.join(RETRY_SECONDS)

    def _count(self, what, count=1):
        with self._lock:
            self.counts[what] += count

    def _work(self, rng):
        """Stays with a member for a while, so that one that hangs does not stop all workers."""
        operations = {self._write_pod: 30, self._renew_node_lease: 25, self._create_event: 10,
                      self._get: 35}
        member, due = rng.choice(self._members), time.monotonic()
        while not self._stops_requests.wait(due - time.monotonic()):
            due = max(due, time.monotonic() - 1) + rng.expovariate(self.rate / WORKERS)
            try:
                rng.choices(list(operations), operations.values())[0](rng, member)
            except grpc.RpcError as error:
                self.tolerate(error, *NO_EFFECT)
                member, due = rng.choice(self._members), time.monotonic() + RETRY_SECONDS
            if rng.random() < 0.05:
                member = rng.choice(self._members)

    def _write(self, member, key, expected, value=None, lease=0):
        """Puts the value or deletes the key. Returns the key's mod revision afterwards."""
        change = ({"request_put": {"key": key, "value": value, "lease": lease}} if value
                  else {"request_delete_range": {"key": key}})
        request = message_of("TxnRequest", {
            "compare": [{"key": key, "target": rpc_pb2.Compare.MOD, "mod_revision": expected}],
            "success": [change], "failure": [{"request_range": {"key": key}}]})
        write = self._history.begin_write(key, expected, value and digest_of(value), lease)
        try:
            response = self._connections[member].txn(request, CALL_SECONDS_MAX)
        except grpc.RpcError as error:
            if any(text in error.details() for text in NO_EFFECT):
                self._history.refused(write)
            else:
                self._count("writes of unknown outcome")
            raise
        if not response.succeeded:
            row = only_row(response.responses[0].response_range)
            self._history.conflicted(write, response.header.revision, row)
            self._count("conflicts")
            return mod_revision_of(row)
        self._history.succeeded(write, response.header.revision)
        self._count("deletes" if not value else "updates" if expected else "creates")
        with self._lock:
            self.writes[member.name] += 1
            self.written_bytes += len(key) + len(value or b"")
        self._last_key = key
        return response.header.revision if value else 0

    def _write_pod(self, rng, member):
        """A deleted pod's successor has a new name, so tombstones accumulate unless they are dropped."""
        index = rng.randrange(POD_COUNT)
        generation, expected = self._pods[index]
        is_delete = expected and rng.random() < 0.15
        value = None if is_delete else new_value(rng, rng.randrange(2_000, 12_000))
        revision = self._write(member, self._pod_key(index, generation), expected, value)
        if self._pods[index][0] == generation:
            self._pods[index] = generation + (revision == 0), revision

    @staticmethod
    def _pod_key(index, generation):
        return PODS + b"namespace-%02d/pod-%03d-%d" % (index % 20, index, generation)

    def _renew_node_lease(self, rng, member):
        """A third of the renewals compete for one key, as in a leader election."""
        index = 0 if rng.random() < 1 / 3 else rng.randrange(NODE_COUNT)
        self._node_leases[index] = self._write(member, NODE_LEASES + b"node-%03d" % index,
                                               self._node_leases[index], new_value(rng, 400))

    def _create_event(self, rng, member):
        lease, reused_until = self._event_lease
        if time.monotonic() >= reused_until:
            lease, reused_until = next(self._numbers), time.monotonic() + LEASE_REUSE_SECONDS
            self._history.begin_grant(lease, EVENT_TTL)
            self._connections[member].grant(rpc_pb2.LeaseGrantRequest(ID=lease, TTL=EVENT_TTL),
                                            CALL_SECONDS_MAX)
            self._event_lease = lease, reused_until
            self._count("leases")
        self._write(member, EVENTS + b"event-%d" % next(self._numbers), 0, new_value(rng, 600), lease)

    def _get(self, rng, member):
        index = rng.randrange(POD_COUNT)
        key = rng.choice([self._last_key, self._pod_key(index, self._pods[index][0])])
        floor = self._history.floor
        response = self._connections[member].range(rpc_pb2.RangeRequest(key=key), CALL_SECONDS_MAX)
        self._history.read(floor, response.header.revision, key, only_row(response))
        self._count("gets")

    def _list(self, rng):
        """Each list has a new connection, which the member must release."""
        while not self._stops_requests.wait(LIST_SECONDS):
            floor = self._history.floor
            try:
                with rng.choice(self._members).connect() as connection:
                    self.list_all(connection, rng.choice([PODS, NODE_LEASES, EVENTS]), CALL_SECONDS_MAX)
            except grpc.RpcError as error:
                self.tolerate(error, *([COMPACTED] if self._compacted > floor else []))

    def _compact(self, rng):
        """Compacts to the revision of the previous round, but spares what a watcher still needs.
        Only root may compact."""
        revision = 0
        while not self._stops_requests.wait(COMPACTION_SECONDS):
            revision = min(revision, *(watcher.revision for watcher in self._watchers))
            if revision > self._compacted:
                self._compacted = revision
                try:
                    with rng.choice(self._members).connect("root") as connection:
                        connection.compact(rpc_pb2.CompactionRequest(revision=revision), CALL_SECONDS_MAX)
                    self._count("compactions")
                except grpc.RpcError as error:
                    self.tolerate(error)
            revision = self._history.floor

    def _watch(self, rng, watcher, member):
        """A watcher with a member never leaves it and has no timeout, so a stalled watch shows. The
        others move every few seconds."""
        self._watchers.append(watcher)
        while not self._stops_watches.is_set():
            request = message_of("WatchRequest", {"create_request": {
                "key": watcher.prefix, "range_end": end_of(watcher.prefix), "prev_kv": True,
                "start_revision": watcher.revision + 1}})
            # grpcio reconnects only while some call waits for the channel.
            stream = self._connections[member or rng.choice(self._members)].watch(
                iter([request]), None if member else rng.uniform(2, 20), REQUIRE_LEADER,
                wait_for_ready=bool(member))
            self._streams[watcher.name] = stream
            try:
                for response in stream:
                    if response.canceled:
                        raise Anomaly(f"{watcher} was canceled: {response}")
                    for revision, events in itertools.groupby(
                            response.events, lambda event: event.kv.mod_revision):
                        self._history.watched(watcher, revision, list(map(change_of, events)))
                    self._count("watch events", len(response.events))
            except grpc.RpcError as error:
                if error.code() != CODES.DEADLINE_EXCEEDED and not self._stops_watches.is_set():
                    self.tolerate(error)
            self._stops_watches.wait(RETRY_SECONDS)
