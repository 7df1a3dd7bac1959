# SPDX-License-Identifier: Apache-2.0
"""One engine through its Python package, for measure.py.

usage: python_job.py (firn | slatedb) JOB DIRECTORY ENDPOINT PREFIX ENTRIES

`load` writes until the bucket has everything. `read` starts on an empty directory. Of its
variants, `read-without-disk` turns SlateDB's cache on disk off, as it is by default, and
`read-without-compaction` keeps Firn's compactions out of the count of requests."""
import asyncio
import importlib
import json
import os
import random
import sys
import time
import urllib.request
from collections.abc import Awaitable, Callable
from typing import Any

ENGINE, JOB, DIRECTORY, ENDPOINT, PREFIX = sys.argv[1:6]
ENTRIES = int(sys.argv[6])
CACHE_BYTES = 16 * ENTRIES  # In memory, and as much on disk: each a seventh of the data.
BATCH_ENTRIES = 1000
Entries = list[tuple[bytes, bytes]]


def key_of(number: int) -> bytes:
    return b"%016d" % number


class Firn:
    def __init__(self) -> None:
        self.database: Any = None

    async def open(self) -> None:
        limits = {} if JOB == "load" else {"memory_budget_bytes": CACHE_BYTES,
                                           "local_bytes_max": CACHE_BYTES,
                                           "auto_compaction": JOB == "read"}
        self.database = importlib.import_module("firn").open(
            DIRECTORY, archive=f"s3://bucket/{PREFIX}?endpoint={ENDPOINT}",
            durability="process", **limits)  # SlateDB's puts wait for nothing either.

    async def put(self, entries: Entries) -> None:
        for key, value in entries:
            self.database.put(key, value)

    async def write(self, entries: Entries) -> None:
        with self.database.batch() as batch:
            for key, value in entries:
                batch.put(key, value)

    async def sync(self) -> None:
        self.database.sync_archive()

    async def get(self, keys: list[bytes]) -> None:
        for key in keys:
            assert self.database.get(key)

    async def scan(self, count: int) -> int:
        return sum(1 for _ in self.database.scan(key_of(0), key_of(count)))

    async def close(self) -> None:
        if JOB == "load":
            self.database.flush()
        self.database.close()


class SlateDb:
    def __init__(self) -> None:
        self.api = importlib.import_module("slatedb.uniffi")
        self.database: Any = None

    async def open(self) -> None:
        api = self.api
        store = api.ObjectStoreBuilder(api.ObjectStoreType.S3)
        for name, value in {"bucket": "bucket", "endpoint": ENDPOINT, "allow_http": "true",
                            "access_key_id": os.environ["AWS_ACCESS_KEY_ID"],
                            "secret_access_key": os.environ["AWS_SECRET_ACCESS_KEY"]}.items():
            store.with_config(name, value)
        builder = api.DbBuilder(PREFIX, store.build())
        if JOB != "load":
            cache = api.FoyerCacheOptions(max_capacity=CACHE_BYTES, shards=1)
            builder.with_db_cache(api.DbCache.new_foyer_cache(cache), 0)
        if JOB == "read":
            settings = api.Settings.default()
            settings.set("object_store_cache_options.root_folder", json.dumps(DIRECTORY))
            settings.set("object_store_cache_options.max_cache_size_bytes", str(CACHE_BYTES))
            builder.with_settings(settings)
        self.database = await builder.build()

    async def put(self, entries: Entries) -> None:
        for key, value in entries:
            await self.database.put(key, value)

    async def write(self, entries: Entries) -> None:
        batch = self.api.WriteBatch()
        for key, value in entries:
            batch.put(key, value)
        await self.database.write(batch)

    async def sync(self) -> None:
        await self.database.flush()

    async def get(self, keys: list[bytes]) -> None:
        for key in keys:
            assert await self.database.get(key)

    async def scan(self, count: int) -> int:
        entries = await self.database.scan_with_options(
            self.api.KeyRange(start=key_of(0), start_inclusive=True, end=key_of(count),
                              end_inclusive=False),
            self.api.ScanOptions(durability_filter=self.api.DurabilityLevel.MEMORY, dirty=False,
                                 read_ahead_bytes=1 << 20, cache_blocks=True, max_fetch_tasks=4))
        seen = 0
        while batch := await entries.next_batch(BATCH_ENTRIES):
            seen += len(batch)
        return seen

    async def close(self) -> None:
        if JOB == "load":
            await self.database.flush_with_options(
                self.api.FlushOptions(flush_type=self.api.FlushType.MEM_TABLE))
        await self.database.shutdown()


def table_reads() -> int:
    """Leaves out the requests with which SlateDB polls its manifest."""
    with urllib.request.urlopen(f"{ENDPOINT}/counts") as answer:
        counts: dict[str, int] = json.load(answer)
    return sum(counts.get(f"{method} {folder}", 0)
               for method in ("GET", "HEAD") for folder in ("tables", "compacted"))


async def measure(name: str, count: int, run: Callable[[], Awaitable[object]]) -> None:
    reads, start = table_reads(), time.perf_counter()
    await run()
    print(f"{name}_us", (time.perf_counter() - start) * 1e6 / count)
    if JOB != "load":
        print(f"{name}_requests", (table_reads() - reads) / count)


async def load(engine: Firn | SlateDb, generator: random.Random) -> None:
    entries = [(key_of(number), generator.randbytes(100)) for number in range(ENTRIES)]
    generator.shuffle(entries)
    singles, batched = entries[:ENTRIES // 50], entries[ENTRIES // 50:]

    async def in_batches() -> None:
        for start in range(0, len(batched), BATCH_ENTRIES):
            await engine.write(batched[start:start + BATCH_ENTRIES])
        await engine.sync()

    async def each_durable() -> None:
        for entry in singles[:20]:
            await engine.put([entry])
            await engine.sync()

    await measure("put", len(singles), lambda: engine.put(singles))
    await measure("put_into_bucket", 20, each_durable)
    await measure("batched_load", len(batched), in_batches)


async def read(engine: Firn | SlateDb, generator: random.Random) -> None:
    async def scan(count: int) -> None:
        assert await engine.scan(count) == count

    first, cold = ([key_of(generator.randrange(ENTRIES)) for _ in range(count)]
                   for count in (30, 100))
    await engine.get(first)  # Loads filters and indexes.
    await measure("cold_get", len(cold), lambda: engine.get(cold))
    await engine.get(cold)
    await measure("hot_get", 100 * len(cold), lambda: engine.get(100 * cold))
    await measure("cold_scan", ENTRIES // 4, lambda: scan(ENTRIES // 4))
    await scan(ENTRIES // 50)
    await measure("hot_scan", ENTRIES // 50, lambda: scan(ENTRIES // 50))


async def main() -> None:
    engine: Firn | SlateDb = Firn() if ENGINE == "firn" else SlateDb()
    await measure("open", 1, engine.open)
    await (load if JOB == "load" else read)(engine, random.Random(JOB == "load"))
    await engine.close()


if __name__ == "__main__":
    asyncio.run(main())
