# SPDX-License-Identifier: Apache-2.0
"""A rate limiter that any number of processes share. It is a recipe to copy; see docs/data/recipes.md.

    if not allow(db, "login:ann", limit=5, window=60):
        …  # Refuse the request.

The first request creates a counter, which expires when its window ends: later increments keep the
expiry. So only the database's clock counts, and an idle name takes no space.
clients/go/recipes/limiter.go uses the same counters.
"""
import firn


def allow(db: firn.Database, name: str, limit: int, window: float) -> bool:
    """Admits the first `limit` requests in each window of that many seconds.

    After an error, refuse the request. It may have been counted, which is the safe side."""
    return db.increment(counter_key(name), expire_after=checked(window)) <= limit


async def allow_async(db: firn.aio.Database, name: str, limit: int, window: float) -> bool:
    """Is `allow` for a database from `firn.aio.open`."""
    return await db.increment(counter_key(name), expire_after=checked(window)) <= limit


def counter_key(name: str) -> bytes:
    return firn.tuple_key("rate", name)


def checked(window: float) -> float:
    if window < 0.001:
        raise ValueError("the window of a rate limit must be at least a millisecond")
    return window
