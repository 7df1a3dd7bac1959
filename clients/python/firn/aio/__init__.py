# SPDX-License-Identifier: Apache-2.0
"""A database for asyncio, in a directory or on a cluster.

    async with firn.aio.open("my.db") as database:  # Or a cluster: "firn://db1,db2,db3".
        await database.put("user:1", "Alice")
        assert await database.get("user:1") == b"Alice"

Each method has the arguments, errors and warnings of the blocking method with the same name.
"""
from firn.aio._atomic import Batch, Transaction
from firn.aio._changes import ChangeStream
from firn.aio._database import Database, open
from firn.aio._feeds import Scan
from firn.aio._reader import Reader, Snapshot

__all__ = ["Batch", "ChangeStream", "Database", "Reader", "Scan", "Snapshot", "Transaction", "open"]
