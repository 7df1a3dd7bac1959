# SPDX-License-Identifier: Apache-2.0
"""The kinds of clients that run the transactions, behind one interface: Python's `firn.open` with or
without a mirror, and the Go client in the scenarios' agent. Each counts what it has done."""
import collections
import contextlib
import threading
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple

import firn
from agent import Agent, Code, Failure, Target
from agent_commands import command_of
from deployment import TRANSACTION_USER, Deployment
from load import end_of
from serializability import Mirror
from transactions import ACCOUNTS, DEFAULT, KEYSPACES, ROOMS, WEIGHTS, Views, audit, look_up

# What faults and contention may cause. Any other error fails the run.
TRANSIENT = firn.Conflict, firn.SnapshotLost, firn.StoreUnavailable, firn.UnknownOutcome, firn.Corruption
GO_ERRORS = {Code.CONFLICT: firn.Conflict, Code.SNAPSHOT_LOST: firn.SnapshotLost,
             Code.UNAVAILABLE: firn.StoreUnavailable, Code.UNKNOWN: firn.UnknownOutcome}


class Kind(NamedTuple):
    name: str
    workers: int  # Threads that share the handle. Go's agent serves only one.
    timeout: str = "20s"  # This one retries through a failover. Shorter ones leave unknown outcomes.
    is_balanced: bool = False
    is_go: bool = False
    lag: float = 0  # Of its mirror, in seconds.
    keyspace: str = DEFAULT  # A handle of another keyspace can only read.

    def url(self, deployment: Deployment) -> str:
        url = deployment.balancer_url() if self.is_balanced else deployment.database_url(TRANSACTION_USER)
        parameters = {"timeout": self.timeout, "mirror": self.lag, "keyspace": self.keyspace}
        return url + "".join(f"&{name}={value}" for name, value in parameters.items() if value)


KINDS = (
    Kind("Python", 3),
    Kind("impatient Python", 3, "500ms"),
    Kind("impatient Python behind HAProxy", 1, "2s", is_balanced=True),
    Kind("impatient Go", 1, "500ms", is_go=True),
    # Few kills fall between a commit and its response, so there are as many of these as members.
    *(Kind(f"Go {number} behind HAProxy", 1, is_balanced=True, is_go=True) for number in (1, 2, 3)),
    Kind("mirror", 1, lag=1),
    # With a long lag, only the handle's own calls keep it from going back.
    Kind("mirror behind HAProxy", 1, is_balanced=True, lag=10),
    # No transaction catches these up, so only their lag keeps them fresh.
    Kind("read-only mirror", 0, lag=0.5, keyspace=ACCOUNTS),
    Kind("read-only mirror behind HAProxy", 0, is_balanced=True, lag=1, keyspace=ROOMS),
)


class Client(contextlib.ExitStack):
    """A subclass has `open`, and three ways to run a function of views: `run_plainly` outside any
    transaction, `run_once` in one, and `transact`."""

    def __init__(self, kind: Kind) -> None:
        super().__init__()
        self.kind = kind
        self.mirror = Mirror(kind.lag) if kind.lag else None
        self.counts: collections.Counter[str] = collections.Counter()
        self._lock = threading.Lock()  # For the counts.

    def count(self, what: str) -> None:
        with self._lock:
            self.counts[what] += 1

    @contextlib.contextmanager
    def tolerating(self, what: str) -> Iterator[None]:
        try:
            yield
        except TRANSIENT as error:
            self.count(f"{what} {type(error).__name__}")

    def try_open(self, url: str) -> bool:
        with self.tolerating("open"):
            self.open(url)
            return True
        return False

    def report(self) -> dict[str, int]:
        with self._lock:
            return dict(self.counts)

    def totals(self) -> dict[str, int]:
        """Has only what this kind of client must have done."""
        commits = sum(self.counts[body.__name__] for body in WEIGHTS if body is not audit)
        return {"commits": commits} if self.kind.workers else {}

    def check_has_worked(self) -> None:
        bodies = {body.__name__: self.counts[body.__name__] for body in WEIGHTS if self.kind.workers}
        missing = [what for what, count in (bodies | self.totals()).items() if not count]
        assert not missing, f"{self.kind.name} has no {', '.join(missing)}"


class PythonClient(Client):
    def __init__(self, kind: Kind) -> None:
        super().__init__(kind)
        self.keyspaces: dict[str, firn.Database] = {}
        self.last_read = 0  # The number of a plain read that has succeeded.

    def open(self, url: str) -> None:
        database = self.enter_context(firn.open(url))
        self.keyspaces = {self.kind.keyspace: database}
        if self.kind.workers:
            self.keyspaces |= {name: database.keyspace(name) for name in filter(None, KEYSPACES)}

    def run_plainly(self, body: Callable[[Views], None]) -> None:
        body(self.keyspaces)

    def run_once(self, body: Callable[[Views], None]) -> None:
        with self.keyspaces[DEFAULT].transaction() as transaction:
            body(self._views_of(transaction))

    def transact(self, body: Callable[[Views], None]) -> None:
        self.keyspaces[DEFAULT].transact(lambda transaction: body(self._views_of(transaction)))

    def mirror_status(self) -> Any:
        return self.keyspaces[self.kind.keyspace].mirror_status()

    def has_read_locally(self, after_attempt: int, local_reads_before: int) -> bool:
        status = self.mirror_status()
        return (self.last_read > after_attempt and status["state"] == "current"
                and status["local_reads"] > local_reads_before)

    def report(self) -> dict[str, int]:
        return super().report() | ({"copies": self.mirror_status()["copies"]} if self.mirror else {})

    def totals(self) -> dict[str, int]:
        if not self.mirror:
            return super().totals()
        status = self.mirror_status()
        return super().totals() | {"plain reads": self.counts[look_up.__name__],
                                   "reads from the mirror": status["local_reads"]}

    def _views_of(self, transaction: firn.Transaction) -> Views:
        return {name: transaction.keyspace(each) for name, each in self.keyspaces.items()}


def _text(data: bytes) -> str:
    return data.decode("latin-1")


def _data(text: str | None) -> bytes | None:
    return None if text is None else text.encode("latin-1")


class GoView:
    """Gives a target of the agent the methods of a firn.Transaction."""

    def __init__(self, target: Target) -> None:
        self._target = target

    def get(self, key: bytes) -> bytes | None:
        return _data(self._target.get(_text(key)))

    def multi_get(self, keys: Sequence[bytes]) -> list[bytes | None]:
        return list(map(_data, self._target.multi_get(*map(_text, keys))))

    def scan(self, prefix: bytes, reverse: bool) -> list[tuple[bytes | None, bytes | None]]:
        rows = self._target.scan(_text(prefix), _text(end_of(prefix)), "reverse" if reverse else "forward")
        return [(_data(key), _data(value)) for key, value in rows]

    def put(self, key: bytes, value: bytes) -> None:
        self._target.put(_text(key), _text(value))

    def add(self, key: bytes, number: int) -> None:
        self._target.add(_text(key), number)

    def delete(self, key: bytes) -> None:
        self._target.delete(_text(key))

    def delete_range(self, lower: bytes, upper: bytes) -> None:
        self._target.delete_range(_text(lower), _text(upper))


@contextlib.contextmanager
def go_errors() -> Iterator[None]:
    """Raises the transient ones as Python's client does. The agent has no name for ErrServer."""
    try:
        yield
    except Failure as failure:
        if failure.code in GO_ERRORS:
            raise GO_ERRORS[failure.code](failure.message) from failure
        if not failure.code and "firn: server failure" in failure.message and "malformed" not in failure.message:
            raise firn.Corruption(failure.message) from failure
        raise


class GoClient(Client):
    """Its process runs under the race detector, and must exit cleanly."""

    def __init__(self, kind: Kind) -> None:
        super().__init__(kind)
        self._agent = Agent("go", command_of("go"))
        self.callback(self._agent.end)

    @go_errors()
    def open(self, url: str) -> None:
        self._agent.open(url)

    @go_errors()
    def run_plainly(self, body: Callable[[Views], None]) -> None:
        body(self._views_of(self._agent))

    @go_errors()
    def run_once(self, body: Callable[[Views], None]) -> None:
        transaction = self._agent.transaction()
        try:
            body(self._views_of(transaction))
        except Failure:
            with contextlib.suppress(Failure):  # The agent rolls back only when it begins another.
                self._agent.transaction().commit()
            raise
        transaction.commit()

    @go_errors()
    def transact(self, body: Callable[[Views], None]) -> None:
        self._agent.transact(lambda transaction, _: body(self._views_of(transaction)))

    @staticmethod
    def _views_of(target: Target) -> Views:
        return {name: GoView(target.keyspace(name)) for name in KEYSPACES}


def new_client(kind: Kind) -> Client:
    return GoClient(kind) if kind.is_go else PythonClient(kind)
