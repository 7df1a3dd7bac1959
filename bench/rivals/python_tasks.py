# SPDX-License-Identifier: Apache-2.0
"""Gets from concurrent asyncio tasks, through one handle of `firn.aio` or `redis.asyncio`, depending
on the address. Checks every value. runs.py describes the arguments, input and output."""
import asyncio
import importlib
import json
import random
import sys
import time
from collections.abc import Awaitable, Callable

VALUE_BYTES = 100

Get = Callable[[bytes], Awaitable[object]]


async def serve_runs(get: Get, rows: dict[bytes, bytes], tasks: int) -> None:
    keys = list(rows)

    async def run_task(end: float) -> int:
        count = 0
        while not count or time.perf_counter() < end:
            if await get(key := random.choice(keys)) != rows[key]:
                raise RuntimeError(f"the get of {key!r} returned a wrong value")
            count += 1
        return count

    for seconds, *_ in map(str.split, sys.stdin):  # No task runs while this blocks.
        start = time.perf_counter()
        counts = await asyncio.gather(*(run_task(start + float(seconds)) for _ in range(tasks)))
        print(json.dumps({"seconds": time.perf_counter() - start, "attempts": sum(counts),
                          "operations": counts}), flush=True)


async def main() -> None:
    address, keys, tasks = sys.argv[1:]
    rows = {b"a%015d" % number: random.randbytes(VALUE_BYTES) for number in range(int(keys))}
    if address.startswith("redis"):
        async with importlib.import_module("redis.asyncio").from_url(address) as client:
            await client.mset(rows)
            await serve_runs(client.get, rows, int(tasks))
    else:
        async with await importlib.import_module("firn.aio").open(address) as database:
            await database.update(rows)
            await serve_runs(database.get, rows, int(tasks))


if __name__ == "__main__":
    asyncio.run(main())
