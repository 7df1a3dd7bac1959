# SPDX-License-Identifier: Apache-2.0
"""A leader election. It is a recipe to copy, with fenced_lock.py; see docs/data/recipes.md.

    def work(term):
        while not term.lost.wait(60):
            …  # Call term.check in each transaction.

    lead(db, "scheduler", "host-1:8000", work)

The leader is the holder of the lock with the election's name, and the lock's token numbers its
term. clients/go/recipes/election.go takes part in the same elections.
"""
import contextlib
import itertools
from collections.abc import Callable, Iterator

import firn
from fenced_lock import Holder, Lock, LockLost, watch_holder


def lead(db: firn.Database, name: str, candidate: str, work: Callable[[Lock], None],
         lifetime: float = 15) -> None:
    """Calls `work` whenever this candidate is elected. `work` must return once its term is lost, and
    the candidate then runs again. If `work` returns earlier, the candidate resigns."""
    while True:
        with Lock(db, name, candidate, lifetime) as term, contextlib.suppress(LockLost):
            work(term)
            if not term.lost.is_set():
                return


def leaders(db: firn.Database, name: str) -> Iterator[Holder | None]:
    """Yields the leader, and then each new one. None means that there is no leader."""
    return (leader for leader, _ in itertools.groupby(watch_holder(db, name)))
