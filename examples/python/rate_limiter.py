# SPDX-License-Identifier: Apache-2.0
"""A rate limiter that any number of processes share. It is a recipe to copy; see docs/data/recipes.md.

    if not allow(db, "login:ann", limit=5, window=60):
        …  # Refuse the request.

The first request creates a counter, which expires when its window ends. So only the database's
clock counts, and an idle name takes no space. clients/go/recipes/limiter.go uses the same counters.
"""
import firn


def allow(db: firn.Database, name: str, limit: int, window: float) -> bool:
    """Admits `limit` requests in each window of that many seconds. A refusal writes nothing.

    After an error, refuse the request. It may have been counted, which is the safe side."""
    if window < 0.001:
        raise ValueError("the window of a rate limit must be at least a millisecond")
    key = firn.tuple_key("rate", name)

    def body(transaction: firn.Transaction) -> bool:
        if is_allowed := int(transaction.get(key, b"0")) < limit:
            transaction.add(key, 1, expire_after=window)  # Unlike a put, this keeps the expiry.
        return is_allowed
    return db.transact(body)
