# SPDX-License-Identifier: Apache-2.0
"""Runs the transactions through the library's client, beside the load on etcd's API. Every attempt
and every change goes to the history."""
import collections
import contextlib
import random
import threading
import time
from collections.abc import Iterator

import grpc

import firn
from deployment import SECONDS_MAX, TRANSACTION_USER, Deployment, SecureMember
from firn.v1 import database_pb2
from load import CALL_SECONDS_MAX, RETRY_SECONDS, Load, end_of
from serializability import Attempt, Outcome, Read, TransactionHistory
from transactions import ALL, CONFLICTING, KEYSPACES, WEIGHTS, Body, Recorder, audit, deposit

WORKERS = 6
RATE_SHARE = 0.2  # Transactions for each request to etcd's API.
# The workers share two clients. The first retries through a failover, and the second gives up.
TIMEOUTS = "20s", "500ms"
THINK_SECONDS_MAX, POLL_SECONDS = 0.05, 0.2
# What faults and contention may cause. Any other error fails the run.
TRANSIENT = firn.Conflict, firn.SnapshotLost, firn.StoreUnavailable, firn.UnknownOutcome, firn.Corruption

Client = dict[str, firn.Database]  # Its keyspaces, by name.


def read_member(member: SecureMember, timeout: float) -> list[Read]:
    """Reads all keys from one state of this member. The library would choose a member itself."""
    with member.connect(TRANSACTION_USER, "client") as connection:
        listed = connection.keyspace(database_pb2.KeyspaceRequest(list={}), timeout, wait_for_ready=True)
        ids = {"": {}} | {each.id.name.decode(): each.id for each in listed.keyspaces}
        assert tuple(ids) == KEYSPACES, ids
        response = connection.read(database_pb2.ReadRequest(
            queries=[{"span": {"keyspace": each, "prefix": b""}} for each in ids.values()]), timeout)
    return [Read(name, ALL, end_of(ALL), [(entry.key, entry.value) for entry in result.entries])
            for name, result in zip(ids, response.results, strict=True)]


class TransactionLoad(contextlib.ExitStack):
    """Runs in threads from `start` until it is left. `load.check` raises what they have found."""

    def __init__(self, deployment: Deployment, load: Load) -> None:
        super().__init__()
        self.history = TransactionHistory()
        self.counts: collections.Counter[str] = collections.Counter()
        self.written_bytes = 0
        self._deployment, self._load = deployment, load
        self._clients: list[Client] = []
        self._last_commits = [0] * WORKERS  # The numbers of their attempts.
        self._lock = threading.Lock()  # For the counts.
        self._workers: list[threading.Thread] = []
        self._followers: list[threading.Thread] = []
        self._stops_workers, self._stops_followers = threading.Event(), threading.Event()

    def start(self) -> None:
        with firn.open(self._deployment.database_url("root", f"{SECONDS_MAX}s"),
                       change_retention=SECONDS_MAX) as database:
            for name in filter(None, KEYSPACES):
                database.keyspace(name)
            with database.snapshot() as snapshot:
                sequence = snapshot.sequence
        self._clients = [self._load.until(lambda: self._open(timeout), "a client") for timeout in TIMEOUTS]
        self.callback(self._load.stop, self._followers, self._stops_followers)
        self.callback(self.stop_requests)
        self._load.spawn(self._followers, self._follow, sequence)
        for worker in range(WORKERS):
            self._load.spawn(self._workers, self._work, worker)

    def stop_requests(self) -> None:
        self._load.stop(self._workers, self._stops_workers)

    def await_commits(self, members: list[SecureMember]) -> None:
        """Checks the keys of each member, and waits until each worker has committed a new transaction."""
        last = self._audit(members)
        self._load.until(lambda: min(self._last_commits) > last.number,
                         lambda: f"a commit of each worker after attempt {last.number}: {self._last_commits}")
        self._await_check(last)

    def finish(self) -> None:
        """Call it after `stop_requests`. One more commit makes all earlier attempts checkable."""
        last = self._audit(self._deployment.members)
        self._load.until(lambda: self._run(random.Random(0), 0, deposit) or self._last_commits[0] > last.number,
                         "the last commit")
        self._await_check(last)
        for body in CONFLICTING:
            assert self.counts[body.__name__] and self.counts[f"{body.__name__} Conflict"], self.counts

    def _await_check(self, attempt: Attempt) -> None:
        self._load.until(lambda: attempt.ceiling is not None, "a new commit in the stream of changes")

    def _count(self, what: str) -> None:
        with self._lock:
            self.counts[what] += 1

    @contextlib.contextmanager
    def _tolerating(self, what: str) -> Iterator[None]:
        try:
            yield
        except TRANSIENT as error:
            self._count(f"{what} {type(error).__name__}")

    def _open(self, timeout: str) -> Client | None:
        with self._tolerating("open"):
            database = self.enter_context(firn.open(self._deployment.database_url(TRANSACTION_USER, timeout)))
            return {name: database.keyspace(name) if name else database for name in KEYSPACES}
        return None

    def _audit(self, members: list[SecureMember]) -> Attempt:
        """Returns the read of the last member."""
        def read(member: SecureMember) -> Attempt | None:
            with self.history.reading() as attempt:
                try:
                    attempt.steps += read_member(member, CALL_SECONDS_MAX)
                except grpc.RpcError as error:
                    self._load.tolerate(error)
                    return None
            self._count("read of a member")
            return attempt
        return [self._load.until(lambda: read(each), f"the keys of {each.name}") for each in members][-1]

    def _work(self, rng: random.Random, worker: int) -> None:
        due = time.monotonic()
        while not self._stops_workers.wait(due - time.monotonic()):
            due = max(due, time.monotonic() - 1) + rng.expovariate(self._load.rate * RATE_SHARE / WORKERS)
            self._run(rng, worker, rng.choices(list(WEIGHTS), list(WEIGHTS.values()))[0])

    def _run(self, rng: random.Random, worker: int, body: Body) -> None:
        """Either makes a single attempt, or lets `transact` repeat it and hold back other writers."""
        client, seed = self._clients[worker % len(self._clients)], rng.random()
        attempt, has_run = self.history.begin(), False

        def run_body(transaction: firn.Transaction) -> None:
            nonlocal attempt, has_run
            if has_run:
                self.history.end(attempt, Outcome.NOT_APPLIED)
                attempt = self.history.begin()
                self._count("rerun")
            has_run = True
            recorder = Recorder(transaction, client, attempt,
                                lambda: self._stops_workers.wait(rng.uniform(0, THINK_SECONDS_MAX)))
            body(random.Random(seed), recorder)
            if body is not audit:
                recorder.write_receipt(worker)

        with self._tolerating(body.__name__):
            try:
                if rng.random() < 0.5:
                    client[""].transact(run_body)
                else:
                    with client[""].transaction() as transaction:
                        run_body(transaction)
            except TRANSIENT as error:
                is_unknown = isinstance(error, firn.UnknownOutcome)
                self.history.end(attempt, Outcome.UNKNOWN if is_unknown else Outcome.NOT_APPLIED)
                raise
            self._count(body.__name__)
            if body is audit:
                self.history.end(attempt, Outcome.NOT_APPLIED)
            else:
                self.history.end(attempt, Outcome.COMMITTED)
                self._last_commits[worker] = attempt.number

    def _follow(self, _: random.Random, sequence: int) -> None:
        """After an error, a new stream resumes behind the last change, which may be inside a commit."""
        changes = []
        while not self._stops_followers.wait(RETRY_SECONDS):
            with self._tolerating("changes"):
                stream = self._clients[0][""].changes_since(sequence)
                while not self._stops_followers.wait(POLL_SECONDS):
                    for change in stream:
                        changes.append(change)
                        sequence = change.sequence
                        self.written_bytes += len(change.key) + len(change.value)
                        if change.ends_batch:
                            self.history.streamed(changes)
                            changes = []
