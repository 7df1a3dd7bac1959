# SPDX-License-Identifier: Apache-2.0
"""Gets one at a time, through `firn.open` or redis-py, depending on the URL. Checks every value.
runs.py describes the arguments, input and output."""
import importlib
import itertools
import json
import random
import sys
import time
from collections.abc import Callable

Get = Callable[[bytes], object]


def fill_firn(url: str, rows: dict[bytes, bytes]) -> Get:
    import firn
    database = firn.open(url)
    with database.batch() as batch:
        for key, value in rows.items():
            batch.put(key, value)
    return database.get


def fill_valkey(url: str, rows: dict[bytes, bytes], is_tuned: bool) -> Get:
    redis = importlib.import_module("redis")  # Only install.sh provides it.
    if not redis.utils.HIREDIS_AVAILABLE:
        sys.exit("redis-py would parse replies in Python: install hiredis")
    # The default connection pool and timeout both slow each call down.
    tuning = {"single_connection_client": True, "socket_timeout": None} if is_tuned else {}
    client = redis.Redis.from_url(url, **tuning)
    client.mset(rows)
    return client.get


def run_and_report(get: Get, rows: dict[bytes, bytes], seconds: float) -> None:
    count, start = 0, time.perf_counter()
    for key, value in itertools.cycle(rows.items()):
        if get(key) != value:
            sys.exit(f"the get of {key!r} returned a wrong value")
        count += 1
        if (elapsed := time.perf_counter() - start) >= seconds:
            break
    print(json.dumps({"seconds": elapsed, "attempts": count, "operations": [count]}), flush=True)


def main() -> None:
    *flags, url, keys, clients = sys.argv[1:]
    if clients != "1":
        sys.exit("this workload has only one client")
    generator = random.Random(0)
    rows = {generator.randbytes(8).hex().encode(): generator.randbytes(100)
            for _ in range(int(keys))}
    get = (fill_firn(url, rows) if url.startswith("firn")
           else fill_valkey(url, rows, is_tuned="--tuned" in flags))
    for line in sys.stdin:
        run_and_report(get, rows, float(line))


if __name__ == "__main__":
    main()
