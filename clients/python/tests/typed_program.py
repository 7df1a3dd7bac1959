# SPDX-License-Identifier: Apache-2.0
"""A user's program, which types_test.py type-checks and never runs. In strict mode an ignore
comment is an error unless the line has the named mistake, so each one asserts a refusal."""
import asyncio
from collections.abc import Mapping, MutableMapping
from typing import Literal, assert_type

import firn
from firn.v1 import kv_pb2


def embedded(names: dict[str, str]) -> None:
    with firn.open("my.db", compression="zstd") as database:
        database.update(names)
        database.update({"text": b"bytes", b"bytes": "text"})
        assert_type(database.get("key"), bytes | None)
        assert_type(list(database.items(prefix="user:")), list[tuple[bytes, bytes]])
        assert_type(database.statistics()["writes"], int)
        assert_type(database.levels()[0]["tables"][0]["min_key"], bytes)

        database.put("key", 7)  # type: ignore[arg-type]
        database.set_options(wal=False)  # type: ignore[call-arg]
    firn.open("my.db", compression="snappy")  # type: ignore[arg-type]
    with firn.open_reader("my.db", poll_interval=0.1) as reader:
        reader.catch_up(timeout=1)
        assert_type(reader.reader_status()["error"], str | None)
    firn.open("my.db", poll_interval=0.1)  # type: ignore[call-arg]
    with firn.open("my.db", archive="s3://bucket/app", local_bytes_max=1 << 30) as archived:
        assert_type(archived.archive_status()["lag"], float)
    oldest = firn.list_archive("s3://bucket/app")[0]["first"]["time"]
    assert_type(firn.restore_archive("s3://bucket/app", "old.db", time=oldest)["sequence"], int)
    firn.open_archive_at("s3://bucket/app", "scratch", time="noon")  # type: ignore[arg-type]
    firn.opne("my.db")  # type: ignore[attr-defined]


def mappings(database: firn.Database) -> tuple[MutableMapping[bytes, bytes], Mapping[bytes, bytes]]:
    assert_type(database.transact(lambda t: t.multi_get(["a"]), durability="disk"), list[bytes | None])
    assert_type(database.increment("visits"), int)
    assert_type(database.scan().expires, float | None)
    assert_type(database.snapshot().sequence, int)
    return database, database.snapshot()


async def asynchronous(names: dict[str, str]) -> None:
    async def visit(transaction: firn.aio.Transaction) -> int:
        transaction["visits"] = await transaction.get("visits", b"") + b"|"
        return await transaction.count()

    async with firn.aio.open("my.db", compression="zstd") as database:
        await database.update(names)
        assert_type(await asyncio.create_task(database.get("key")), bytes | None)
        assert_type(await database.transact(visit), int)
        assert_type([entry async for entry in database.scan(prefix="user:")], list[tuple[bytes, bytes]])
        assert_type((await database.snapshot()).sequence, int)
        assert_type(await database.backup(folder="backups"), str)
        async with database.transaction() as transaction:
            assert_type(transaction, firn.aio.Transaction)

        database.put("key", "value")  # type: ignore[unused-coroutine]
        database["key"]  # type: ignore[index]
        await database.set_options(wal=False)  # type: ignore[call-arg]
        await database.transact(lambda transaction: 7)  # type: ignore[arg-type,return-value]
    await firn.aio.open("my.db", compression="snappy")  # type: ignore[arg-type]


async def cluster() -> None:
    async with await firn.find_leader(["db1:7101"], tls=firn.Tls(), timeout=5) as client:
        assert_type(await client.Put(key="key", value=b"value", timeout=1), kv_pb2.PutResponse)
        assert_type((await client.Get(key="key")).value, bytes)
        assert_type((await client.GetStatus(endpoint="db2:7101")).version, str)
        await client.BatchWrite(operations=[("put", "a", "1"), ("delete", "b")])
        async for entry in client.scan(prefix="user:", reverse=True):
            assert_type(entry.key, bytes)

        await client.Put(key="key", value=7)  # type: ignore[arg-type]
        await client.Put(key="key")  # type: ignore[call-arg]
        await client.Get(key="key", timeuot=1)  # type: ignore[call-arg]
        await client.BatchWrite(operations=[("add", "a", "1")])  # type: ignore[list-item]
    firn.Client("db1:7101", tls="ca.pem")  # type: ignore[arg-type]


def blocking() -> None:
    with firn.SyncClient(["db1:7101"], timeout=5).follow_leader() as client:
        assert_type(client.Put(key="key", value=b"value", timeout=1), kv_pb2.PutResponse)
        assert_type(client.multi_get(["a", b"b"], stale_ms=0), list[bytes | None])
        assert_type(client.estimate(prefix="user:").keys, int)
        assert_type(client.delete_range("a", None).revision, int)
        assert_type(next(client.scan(prefix="user:")).key, bytes)
        assert_type(next(client.Backup()), bytes)
        assert_type(client.settle(firn.UnknownOutcome().write_id),
                    Literal["applied", "never applied", "forgotten"])

        client.Put(key="key", value=7)  # type: ignore[arg-type]
        client.Put(key="key")  # type: ignore[call-arg]
        client.Get(key="key", timeuot=1)  # type: ignore[call-arg]
