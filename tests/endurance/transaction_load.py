# SPDX-License-Identifier: Apache-2.0
"""Runs the transactions and the mirrors' reads through each kind of client, beside the load on etcd's
API. Every attempt and every change goes to the history."""
import collections
import contextlib
import dataclasses
import random
import threading
import time
from collections.abc import Iterator

import grpc

import firn
from clients import KINDS, TRANSIENT, Client, PythonClient, new_client
from deployment import SECONDS_MAX, TRANSACTION_USER, Deployment, SecureMember
from firn.v1 import database_pb2
from load import CALL_SECONDS_MAX, RETRY_SECONDS, Load, end_of
from serializability import Attempt, Freshness, Outcome, Read, TransactionHistory
from transactions import (ALL, CONFLICTING, DEFAULT, KEYSPACES, WEIGHTS, Body, Recorder, Views, audit, deposit,
                          look_up, tally)

# For each request to etcd's API: the transactions of one worker, and the reads of one mirror's reader.
WORKER_SHARE, READER_SHARE = 1 / 30, 1 / 10
THINK_SECONDS_MAX, POLL_SECONDS = 0.05, 0.2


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


@dataclasses.dataclass
class Worker:
    number: int
    client: Client
    last_commit: int = 0  # The number of its attempt.


class TransactionLoad(contextlib.ExitStack):
    """Runs in threads from `start` until it is left. `load.check` raises what they have found."""

    def __init__(self, deployment: Deployment, load: Load) -> None:
        super().__init__()
        self.history = TransactionHistory()
        self.clients: list[Client] = []
        self.written_bytes = 0
        self._deployment, self._load = deployment, load
        self._workers: list[Worker] = []
        self._is_rush = self._lacks_balancer = False
        self._requesters: list[threading.Thread] = []
        self._followers: list[threading.Thread] = []
        self._stops_requests, self._stops_followers = threading.Event(), threading.Event()

    def start(self) -> None:
        with firn.open(f"{self._deployment.database_url('root')}&timeout={SECONDS_MAX}",
                       change_retention=SECONDS_MAX) as database:
            for name in filter(None, KEYSPACES):
                database.keyspace(name)
            with database.snapshot() as snapshot:
                sequence = snapshot.sequence
        for kind in KINDS:
            client = self.enter_context(new_client(kind))
            url = kind.url(self._deployment)
            self._load.until(lambda: client.try_open(url), f"the open of {kind.name}")
            self.clients.append(client)
            for _ in range(kind.workers):
                self._workers.append(Worker(len(self._workers), client))
        self.callback(self._load.stop, self._followers, self._stops_followers)
        self.callback(self.stop_requests)
        self._load.spawn(self._followers, self._follow, self.clients[0], sequence)
        for worker in self._workers:
            self._load.spawn(self._requesters, self._work, worker)
        for client in self._mirrored():
            self._load.spawn(self._requesters, self._read, client)

    def stop_requests(self) -> None:
        self._load.stop(self._requesters, self._stops_requests)

    def await_progress(self, members: list[SecureMember]) -> None:
        """Checks the keys of each member. Waits until each worker has committed a new transaction, and
        each mirror has served a new read."""
        def can_work(client: Client) -> bool:
            return not (self._lacks_balancer and client.kind.is_balanced)
        last = self._audit(members)
        self._await_commits([each for each in self._workers if can_work(each.client)], last)
        for client in filter(can_work, self._mirrored()):
            before = client.mirror_status()["local_reads"]
            self._load.until(lambda: client.has_read_locally(last.number, before),
                             lambda: f"a local read of {client.kind.name}: {client.mirror_status()}")
        self._await_check(last)

    @contextlib.contextmanager
    def rush(self) -> Iterator[None]:
        """The workers behind the balancer add without a pause, so that a kill hits writes in flight."""
        self._is_rush = True
        self._await_commits(self._balanced_workers(), self._now())
        yield
        self._is_rush = False

    @contextlib.contextmanager
    def without_balancer(self) -> Iterator[None]:
        """The block lasts until the mirrors behind the balancer have exceeded their lag. No client may
        have found a way around it."""
        self._lacks_balancer, began = True, self._now()
        yield
        for client in self._mirrored():
            if client.kind.is_balanced:
                self._load.until(lambda: client.mirror_status()["state"] != "current",
                                 f"{client.kind.name} to fall behind")
        for worker in self._balanced_workers():
            assert worker.last_commit < began.number, f"{worker.client.kind.name} has bypassed the balancer"
        self._lacks_balancer = False

    def finish(self) -> None:
        """Call it after `stop_requests`. One more commit makes all earlier attempts checkable."""
        last, worker = self._audit(self._deployment.members), self._workers[0]
        self._load.until(lambda: self._run(random.Random(0), worker, deposit) or worker.last_commit > last.number,
                         "the last commit")
        self._await_check(last)
        for client in self.clients:
            client.check_has_worked()
        counts = sum((client.counts for client in self.clients), collections.Counter())
        for body in CONFLICTING:
            assert counts[f"{body.__name__} Conflict"], counts

    def _mirrored(self) -> list[PythonClient]:
        return [client for client in self.clients if client.mirror]

    def _balanced_workers(self) -> list[Worker]:
        return [worker for worker in self._workers if worker.client.kind.is_balanced]

    def _now(self) -> Attempt:
        """Attempts that begin later have higher numbers."""
        with self.history.reading() as attempt:
            return attempt

    def _await_commits(self, workers: list[Worker], after: Attempt) -> None:
        def idle() -> list[str]:
            return [each.client.kind.name for each in workers if each.last_commit < after.number]
        self._load.until(lambda: not idle(), lambda: f"a commit after attempt {after.number} of {idle()}")

    def _await_check(self, attempt: Attempt) -> None:
        self._load.until(lambda: attempt.ceiling is not None, "a new commit in the stream of changes")

    def _audit(self, members: list[SecureMember]) -> Attempt:
        """Returns the read of the last member."""
        def read(member: SecureMember) -> Attempt | None:
            with self.history.reading() as attempt:
                try:
                    attempt.steps += read_member(member, CALL_SECONDS_MAX)
                except grpc.RpcError as error:
                    self._load.tolerate(error)
                    return None
            return attempt
        return [self._load.until(lambda: read(each), f"the keys of {each.name}") for each in members][-1]

    def _turns(self, rng: random.Random, share: float) -> Iterator[None]:
        due = time.monotonic()
        while not self._stops_requests.wait(due - time.monotonic()):
            due = max(due, time.monotonic() - 1) + rng.expovariate(self._load.rate * share)
            yield

    def _work(self, rng: random.Random, worker: Worker) -> None:
        for _ in self._turns(rng, WORKER_SHARE):
            self._run(rng, worker, rng.choices(list(WEIGHTS), list(WEIGHTS.values()))[0])
            while self._is_rush and worker.client.kind.is_balanced and not self._stops_requests.is_set():
                self._run(rng, worker, tally)

    def _read(self, rng: random.Random, client: PythonClient) -> None:
        for _ in self._turns(rng, READER_SHARE):
            self._look_up(rng, client)

    def _look_up(self, rng: random.Random, client: PythonClient) -> None:
        with self.history.reading(client.mirror) as attempt, client.tolerating(look_up.__name__):
            look_up(rng, Recorder(client.keyspaces, attempt, lambda: None), client.kind.keyspace)
            client.count(look_up.__name__)
            client.last_read = attempt.number

    def _run(self, rng: random.Random, worker: Worker, body: Body) -> None:
        """Either makes a single attempt, or lets `transact` repeat it and hold back other writers.
        A handle with a mirror then reads at once, when the mirror is most likely to lack the write."""
        client, seed = worker.client, rng.random()
        run = client.run_plainly if body is tally else rng.choice([client.run_once, client.transact])
        attempt, has_run = self.history.begin(client.mirror), False
        freshness = Freshness.TENTATIVE if client.mirror and run == client.transact else Freshness.CURRENT

        def run_body(views: Views) -> None:
            nonlocal attempt, has_run, freshness
            if has_run:
                self.history.end(attempt, Outcome.NOT_APPLIED, freshness)
                attempt, freshness = self.history.begin(client.mirror), Freshness.CURRENT
                client.count("rerun")
            has_run = True
            recorder = Recorder(views, attempt,
                                lambda: self._stops_requests.wait(rng.uniform(0, THINK_SECONDS_MAX)))
            body(random.Random(seed), recorder)
            if body not in (audit, tally):
                recorder.write_receipt(worker.number)

        with client.tolerating(body.__name__):
            try:
                run(run_body)
            except TRANSIENT as error:
                is_unknown = isinstance(error, firn.UnknownOutcome)
                self.history.end(attempt, Outcome.UNKNOWN if is_unknown else Outcome.NOT_APPLIED, freshness)
                raise
            client.count(body.__name__)
            if body is audit:
                self.history.end(attempt, Outcome.NOT_APPLIED)
            else:
                self.history.end(attempt, Outcome.COMMITTED)
                worker.last_commit = attempt.number
        if client.mirror:
            self._look_up(rng, client)

    def _follow(self, _: random.Random, client: PythonClient, sequence: int) -> None:
        """After an error, a new stream resumes behind the last change, which may be inside a commit."""
        changes = []
        while not self._stops_followers.wait(RETRY_SECONDS):
            with client.tolerating("changes"):
                stream = client.keyspaces[DEFAULT].changes_since(sequence)
                while not self._stops_followers.wait(POLL_SECONDS):
                    for change in stream:
                        changes.append(change)
                        sequence = change.sequence
                        self.written_bytes += len(change.key) + len(change.value)
                        if change.ends_batch:
                            self.history.streamed(changes)
                            changes = []
