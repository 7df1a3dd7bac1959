# SPDX-License-Identifier: Apache-2.0
"""Batches, transactions, and the loop of `Database.transact`."""
# pylint: disable=protected-access,redefined-builtin
import contextlib
import contextvars
import gc
import inspect
import types
from collections.abc import Awaitable, Callable

from firn import _engine, errors
from firn._arguments import _Durability, _Time
from firn._engine import _Operations
from firn.aio._driver import Driver
from firn.aio._reader import Reader, check_keyspace
from firn.aio._refusals import PICKLE, WITH, refuses
from firn.views import Text

lazy from firn.aio._database import Database  # It imports this module.

# The native loop reads it for each call, so that a body never waits for its own hold.
RUNNING_BODY: contextvars.ContextVar[_engine._Body] = contextvars.ContextVar("firn.aio body")


@refuses(enter=WITH, exit=WITH, reduce=PICKLE)
class Batch:
    """Writes that are applied atomically when the batch's `async with` block ends. If the block
    raises, nothing is written.

    It behaves like `firn.Batch`. Only `commit` needs `await`.
    """

    def __init__(self, writer: Database, batch: _engine.Batch) -> None:
        self._writer = writer
        self._batch = batch

    def __setitem__(self, key: Text, value: Text) -> None:
        self._batch[key] = value

    def __delitem__(self, key: Text) -> None:
        del self._batch[key]

    def __len__(self) -> int:
        return len(self._batch)

    def put(self, key: Text, value: Text, *, expire_after: _Time | None = None) -> None:
        """Adds a write of `value` under `key`. `expire_after` counts from the commit."""
        self._batch.put(key, value, expire_after=expire_after)

    def delete(self, key: Text) -> None:
        """Adds a delete of `key`."""
        self._batch.delete(key)

    def delete_range(self, lower: Text, upper: Text | None) -> None:
        """Adds a delete of the keys from `lower` up to, but excluding, `upper`."""
        self._batch.delete_range(lower, upper)

    def add(self, key: Text, number: int, *, expire_after: _Time | None = None) -> None:
        """Makes the commit add `number` to the value of `key`."""
        self._batch.add(key, number, expire_after=expire_after)

    def append(self, key: Text, bytes: Text, *, expire_after: _Time | None = None) -> None:
        """Makes the commit append `bytes` to the value of `key`."""
        self._batch.append(key, bytes, expire_after=expire_after)

    def keyspace(self, keyspace: Database) -> Batch:
        """Returns a view of this batch that writes to `keyspace`."""
        check_keyspace(keyspace)
        return Batch(self._writer, self._batch.keyspace(keyspace._blocking))

    async def commit(self, *, durability: _Durability | None = None) -> None:
        """Applies the writes atomically, and empties the batch.

        If `commit` raises or is cancelled, the batch keeps the writes until you call `commit` again
        or `discard`. A cancelled commit may have been applied, so read before you repeat it.
        """
        operations = self._batch._take_for_commit()
        try:
            await self._writer._write(operations.copy(), durability)
        except BaseException:
            self._batch._keep_failed(operations)
            raise

    def discard(self) -> None:
        """Empties the batch without writing anything."""
        self._batch.discard()

    async def __aenter__(self) -> Batch:
        self._batch.__enter__()
        return self

    async def __aexit__(self, kind: type[BaseException] | None, exception: BaseException | None,
                        traceback: types.TracebackType | None) -> None:
        if self._batch._leave(kind is not None):
            await self.commit()


class Transaction(Reader):
    """A group of reads and writes that commits only if no other writer has changed the data that it
    read.

    It behaves like `firn.Transaction`. Its reads and `commit` need `await`. Its writes do not,
    because it only collects them. All calls take effect in the order in which they start. On a
    cluster, the gets of one `asyncio.gather` share a round trip.

    A scan sees the writes from before its creation. So do `keys`, `values` and `items`, which are
    scans here, and not live views. Finish a scan before the transaction ends, because it then
    raises `firn.Closed` instead of fetching more entries.
    """
    _source: _engine._Transaction

    def __setitem__(self, key: Text, value: Text) -> None:
        self.put(key, value)

    def __delitem__(self, key: Text) -> None:
        self.delete(key)

    def put(self, key: Text, value: Text, *, expire_after: _Time | None = None) -> None:
        """Stores `value` under `key` at the commit. `expire_after` counts from the commit."""
        self._source.collect(_Operations.put(key, value), expire_after)

    def delete(self, key: Text) -> None:
        """Deletes `key` at the commit."""
        self._source.collect(_Operations.delete(key), None)

    def delete_range(self, lower: Text, upper: Text | None) -> None:
        """Deletes the keys from `lower` up to, but excluding, `upper` at the commit."""
        self._source.collect(_Operations.delete_range(lower, upper), None)

    def add(self, key: Text, number: int, *, expire_after: _Time | None = None) -> None:
        """Adds `number` to the value of `key`. The commit checks the value, so it causes no
        conflict."""
        self._source.collect(_Operations.add(key, number), expire_after)

    def append(self, key: Text, bytes: Text, *, expire_after: _Time | None = None) -> None:
        """Appends `bytes` to the value of `key`. It reads nothing, so it causes no conflict."""
        self._source.collect(_Operations.append(key, bytes), expire_after)

    def keyspace(self, keyspace: Database) -> Transaction:
        """Returns a view of this transaction that reads and writes `keyspace`."""
        check_keyspace(keyspace)
        return Transaction(self._owner, self._driver, self._source.view(keyspace._source))

    async def commit(self, *, durability: _Durability | None = None) -> None:
        """Applies the writes atomically. It raises `firn.Conflict`, and writes nothing, if another
        writer has changed data that the transaction read. The transaction ends in any case."""
        await self._driver.write(self._source.commit, durability)

    def discard(self) -> None:
        """Ends the transaction without writing anything."""
        self._source.discard()

    async def __aenter__(self) -> Transaction:
        self._source.enter()
        return self

    async def __aexit__(self, kind: type[BaseException] | None, exception: BaseException | None,
                        traceback: types.TracebackType | None) -> None:
        if self._source.exit(kind is not None):
            await self.commit()


def _check_body_has_run(result: object) -> None:
    """A body may return other work, such as a message to send after the commit."""
    if not (inspect.iscoroutine(result) or inspect.isasyncgen(result)):
        return
    variables = gc.get_referents(result)
    variables += gc.get_referents(*(each for each in variables if isinstance(each, types.CellType)))
    if any(isinstance(each, Transaction) for each in variables):
        if inspect.iscoroutine(result):
            result.close()  # Python would also warn that it was never awaited.
        raise TypeError(
            f"the function of transact has returned a '{type(result).__name__}' object instead of "
            "doing its work, so nothing was written: await that work before the function returns")


async def _run_body[Result](body: Callable[[Transaction], Awaitable[Result]],
                            transaction: Transaction, running: _engine._Body
                            ) -> tuple[Result, bool]:
    """Returns the body's result, and whether to commit. The transaction ends for the program."""
    transaction._source.enter()  # The body is the outer block.
    token = RUNNING_BODY.set(running)
    try:
        work = body(transaction)
        if not inspect.isawaitable(work):
            raise TypeError(
                f"the function of transact has returned a '{type(work).__name__}' object, so "
                "nothing was written: define it with async def, and without yield")
        result = await work
        if not transaction._source.has_ended():
            _check_body_has_run(result)
        return result, transaction._source.exit(False)
    finally:
        transaction.discard()
        with contextlib.suppress(ValueError):  # The garbage collector runs in another context.
            RUNNING_BODY.reset(token)


async def _has_read_stale_data(driver: Driver, attempts: _engine._Attempts,
                               transaction: Transaction) -> bool:
    """Ends an attempt on a mirror that `transact` does not commit."""
    if transaction._source.has_begun_commit():
        return transaction._source.is_refused()
    return bool(await driver.call(attempts.fail))


async def transact[Result](database: Database, body: Callable[[Transaction], Awaitable[Result]],
                           durability: _Durability | None) -> Result:
    """The native attempts decide when the body runs again, and which keys it then holds."""
    driver = database._driver
    driver.check_usable()
    database._source.warn_of_mirror()
    attempts = _engine._Attempts(database._source, durability)
    try:
        while True:
            if attempts.needs_turn():
                await driver.call(attempts.await_turn)
            transaction = Transaction(database._owner, driver, attempts.begin())
            try:
                result, needs_commit = await _run_body(body, transaction, attempts.body())
            except Exception as error:  # pylint: disable=broad-except
                if attempts.is_tentative():
                    try:
                        if await _has_read_stale_data(driver, attempts, transaction):
                            continue
                    except errors.DatabaseError as failure:
                        raise failure from error
                    raise
                with contextlib.suppress(errors.Closed):
                    if attempts.may_rerun() and await driver.call(attempts.fail):
                        continue
                raise
            if needs_commit:
                runs_again = await driver.write(attempts.commit)
            else:
                runs_again = (attempts.is_tentative()
                              and await _has_read_stale_data(driver, attempts, transaction))
            if not runs_again:
                return result
    finally:
        attempts.end()
