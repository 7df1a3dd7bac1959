# SPDX-License-Identifier: Apache-2.0
"""Drives an agent: a program in agents/ that turns each request into a call of its language's API.

A request and its reply are one line each. A word is "x" and its bytes in hexadecimal, or "-" for
none. Numbers are decimal text, and times are milliseconds. The methods below define the requests.

    request:  COMMAND ARGUMENT...
    reply:    ok RESULT...  |  error CODE MESSAGE WRITE_ID  |  attempt

Reads and writes start with a target (database, batch, transaction or snapshot) and a keyspace.
Each of them opens a new handle of that keyspace and drops it. A request's buffers are overwritten
afterwards. So every scenario also checks that the library keeps neither.

The body of `transact` replies "attempt", and serves requests until "return" or "raise". A request
that fails ends the body with its error, as it would in a program.
"""
import contextlib
import enum
import select
import subprocess
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple

from program import clean_environment
from servers import KILL_WITH_PARENT
from waiting import SECONDS_MAX

EMBEDDING_LANGUAGES = ("cpp", "c", "rust", "python", "node")  # These also open directories.
LANGUAGES = (*EMBEDDING_LANGUAGES, "go")
REPLY_SECONDS_MAX = 2 * SECONDS_MAX


class Code(enum.Enum):
    """An error, as each of LANGUAGES names it."""
    INVALID = ("invalid argument", "1", "InvalidArgument", "InvalidArgument", "FIRN_INVALID_ARGUMENT",
               "ErrInvalid")
    NOT_FOUND = "not found", "2", "NotFound", "NotFound", "FIRN_NOT_FOUND", "ErrNoKeyspace"
    READ_ONLY = "read-only", "8", "ReadOnly", "ReadOnly", "LEVEL_READONLY", "ErrReadOnly"
    UNSUPPORTED = ("unsupported", "9", "Unsupported", "Unsupported", "LEVEL_NOT_SUPPORTED",
                   "ErrUnsupported")
    CONFLICT = "conflict", "11", "Conflict", "Conflict", "FIRN_CONFLICT", "ErrConflict"
    UNAVAILABLE = ("unavailable", "12", "Unavailable", "StoreUnavailable", "FIRN_UNAVAILABLE",
                   "ErrUnavailable")
    UNKNOWN = ("unknown outcome", "13", "UnknownOutcome", "UnknownOutcome", "FIRN_UNKNOWN_OUTCOME",
               "ErrUnknownOutcome")
    SNAPSHOT_LOST = ("snapshot lost", "14", "SnapshotLost", "SnapshotLost", "FIRN_SNAPSHOT_LOST",
                     "ErrSnapshotLost")


class Failure(Exception):
    """The message has all that the language prints for the error."""

    def __init__(self, code: Code | str, message: str, write_id: str | None) -> None:
        super().__init__(code, message)
        self.code, self.message, self.write_id = code, message, write_id


class NewAttempt(Exception):
    """The agent has started the body of `transact`."""


class Change(NamedTuple):
    kind: str
    keyspace: str
    key: str
    value: str | None  # A range delete has its upper bound here.
    ends_batch: bool
    expires: int = 0  # Here and below, 0 is none.
    write_time: int = 0


@contextlib.contextmanager
def fails(code: Code | None = None, text: str = "") -> Iterator[None]:
    try:
        yield
    except Failure as failure:
        if code not in (None, failure.code) or text not in failure.message:
            raise
    else:
        raise AssertionError(f"the call succeeded, but should fail with {code or 'an error'}")


def groups(words: list[Any], size: int) -> list[list[Any]]:
    return [words[at:at + size] for at in range(0, len(words), size)]


class Target:
    """Reads and writes of one keyspace. Each character of a string stands for a byte."""

    def __init__(self, agent: Agent, name: str, keyspace: str = "") -> None:
        self._agent, self._name, self._keyspace = agent, name, keyspace

    def _access(self, command: str, *arguments: object) -> list[Any]:
        return self._agent.call(command, self._name, self._keyspace, *arguments)

    def keyspace(self, name: str) -> Target:
        return Target(self._agent, self._name, name)

    def put(self, key: str, value: str, expire_after: int | None = None) -> None:
        self._access("put", key, value, expire_after)

    def delete(self, key: str) -> None:
        self._access("delete", key)

    def delete_range(self, lower: str, upper: str | None) -> None:
        self._access("delete_range", lower, upper)

    def add(self, key: str, number: int, expire_after: int | None = None) -> None:
        self._access("add", key, number, expire_after)

    def append(self, key: str, value: str, expire_after: int | None = None) -> None:
        self._access("append", key, value, expire_after)

    def get(self, key: str) -> Any:
        return self._access("get", key)[0]

    def multi_get(self, *keys: str) -> list[str | None]:
        return self._access("multi_get", *keys)

    def scan(self, lower: str = "", upper: str | None = None,
             direction: str = "forward") -> list[tuple[str, str]]:
        rows = groups(self._access("scan", lower, upper, direction), 3)
        return [(key, value) for key, value, _ in rows]

    def expiries(self) -> dict[str, int]:
        """A key that does not expire has 0."""
        rows = groups(self._access("scan", "", None, "forward"), 3)
        return {key: int(expires) for key, _, expires in rows}

    def commit(self) -> None:
        self._agent.call("commit", self._name)


class Agent(Target):
    """Holds one database, and at most one batch, transaction and snapshot."""

    def __init__(self, language: str, command: Sequence[str]) -> None:
        super().__init__(self, "database")
        self._codes = {code.value[LANGUAGES.index(language)]: code for code in Code}
        self._process: Any = subprocess.Popen(
            [*KILL_WITH_PARENT, *command], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            env=clean_environment(), text=True)
        self.is_idle = True  # Neither a reply nor the end of a body is outstanding.

    def end(self) -> None:
        """An idle agent must exit cleanly at the end of its input."""
        with self._process:
            try:
                if self.is_idle:
                    self._process.stdin.close()
                    assert self._process.wait(SECONDS_MAX) == 0
            finally:
                self._process.kill()

    def kill(self) -> None:
        self.is_idle = False
        self.end()

    def send(self, *words: object) -> None:
        self.is_idle = False
        print(*("-" if word is None else "x" + str(word).encode("latin-1").hex() for word in words),
              file=self._process.stdin, flush=True)

    def receive(self) -> list[Any]:
        assert select.select([self._process.stdout], [], [], REPLY_SECONDS_MAX)[0], "no reply"
        words: list[Any] = [None if word == "-" else bytes.fromhex(word[1:]).decode("latin-1")
                            for word in self._process.stdout.readline().split()]
        assert words, f"the agent has exited with {self._process.wait(SECONDS_MAX)}"
        if words[0] == "attempt":
            raise NewAttempt()
        self.is_idle = True
        if words[0] == "error":
            raise Failure(self._codes.get(words[1], words[1]), words[2], words[3])
        return words[1:]

    def call(self, *words: object) -> list[Any]:
        self.send(*words)
        return self.receive()

    def open(self, location: str, variant: str = "plain") -> None:
        """Closes the previous database first. The variants are:

        plain, read_only, reader
        changes    retains changes for an hour
        resources  uses shared memory and threads
        callbacks  has a merge operator that keeps the operand, and a filter that drops empty values
        """
        self.call("close")
        self.call("open", location, variant)

    def batch(self) -> Target:
        self.call("begin", "batch")
        return Target(self, "batch")

    def transaction(self) -> Target:
        self.call("begin", "transaction")
        return Target(self, "transaction")

    def snapshot(self) -> Target:
        self.sequence()
        return Target(self, "snapshot")

    def sequence(self) -> int:
        return int(self.call("begin", "snapshot")[0])

    def transact(self, body: Callable[[Target, int], object], ending: str = "return") -> int:
        """Commits with the durability "disk". Passes the number of the attempt, from 1, and returns
        the last. The ending "raise" fails the body with the language's own error, "gave up"."""
        attempt = 0
        while True:
            try:
                if attempt == 0:
                    self.call("transact")
                else:
                    body(Target(self, "transaction"), attempt)
                    self.call(ending)
                return attempt
            except NewAttempt:
                attempt += 1
            except AssertionError:
                self.is_idle = False
                raise

    def start_get(self, key: str) -> None:
        """Does not await the get, and ignores its outcome. Only Python, Node.js and Go have this."""
        self.call("start_get", key)

    def settle(self, write_id: str | None) -> str:
        return str(self.call("settle", write_id)[0])

    def start_counting(self, workers: int) -> None:
        """Concurrent workers increment "counter" by `transact` until it reaches "goal". After each
        commit, a worker adds 1 to "sum" outside the transaction. `receive` awaits their end."""
        self.send("count", workers)

    def start_watching(self, sequence: int, prefix: str) -> None:
        """Waits for the puts to keys with the prefix, until one has an empty value. `receive`
        returns the values before it."""
        self.send("watch", sequence, prefix, SECONDS_MAX * 1000)

    def changes_since(self, sequence: int) -> dict[int, Change]:
        return {int(number): Change(kind, keyspace, key, value, ends == "1", int(expires), int(written))
                for number, kind, keyspace, key, value, ends, expires, written
                in groups(self.call("changes", sequence), 8)}
