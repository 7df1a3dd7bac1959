# SPDX-License-Identifier: Apache-2.0
"""Gets or puts one at a time, through `firn.open`, redis-py or psycopg, depending on the address.
A mixed run makes one put for every 99 gets. Checks every value. runs.py describes the arguments,
input and output."""
import importlib
import itertools
import json
import random
import sys
import time
from collections.abc import Callable
from typing import NamedTuple

VALUE_BYTES = 100


class Store(NamedTuple):
    get: Callable[[bytes], object]
    put: Callable[[bytes, bytes], object]


def fill_firn(url: str, rows: dict[bytes, bytes]) -> Store:
    import firn
    database = firn.open(url)
    with database.batch() as batch:
        for key, value in rows.items():
            batch.put(key, value)
    return Store(database.get, database.put)


def fill_valkey(url: str, rows: dict[bytes, bytes], is_tuned: bool, is_cached: bool) -> Store:
    redis = importlib.import_module("redis")  # Only install.sh provides it.
    if not redis.utils.HIREDIS_AVAILABLE:
        sys.exit("redis-py would parse replies in Python: install hiredis")
    # The default connection pool and timeout both slow each call down.
    tuning: dict[str, object] = (
        {"single_connection_client": True, "socket_timeout": None} if is_tuned else {})
    if is_cached:
        cache = importlib.import_module("redis.cache").CacheConfig(max_size=2 * len(rows))
        tuning |= {"protocol": 3, "cache_config": cache}
    client = redis.Redis.from_url(url, **tuning)
    client.mset(rows)
    replicas = (client.info("replication")["connected_slaves"] + 1) // 2
    for key in rows if is_cached else ():
        client.get(key)
    pipeline = client.pipeline(transaction=False)

    def put_and_wait(key: bytes, value: bytes) -> None:
        if pipeline.set(key, value).wait(replicas, 0).execute()[1] < replicas:
            sys.exit("too few replicas acknowledged a write")

    return Store(client.get, put_and_wait if replicas else client.set)


def fill_postgres(address: str, rows: dict[bytes, bytes]) -> Store:
    psycopg = importlib.import_module("psycopg")
    cursor = psycopg.connect(address, autocommit=True, prepare_threshold=0).cursor(binary=True)
    cursor.execute("INSERT INTO kv SELECT * FROM unnest(%s::bytea[], %s::bytea[])",
                   (list(rows), list(rows.values())))
    upsert = "INSERT INTO kv VALUES (%s, %s) ON CONFLICT (k) DO UPDATE SET v = excluded.v"
    return Store(lambda key: cursor.execute("SELECT v FROM kv WHERE k = %s", (key,)).fetchone()[0],
                 lambda key, value: cursor.execute(upsert, (key, value)))


def run_and_report(store: Store, rows: dict[bytes, bytes], seconds: float, operation: str) -> None:
    get, put = store
    period = {"put": 1, "mixed": 100}.get(operation)
    count, start = 0, time.perf_counter()
    for key in itertools.cycle(rows):
        if period and count % period == period - 1:
            rows[key] = random.randbytes(VALUE_BYTES)
            put(key, rows[key])
        elif get(key) != rows[key]:
            sys.exit(f"the get of {key!r} returned a wrong value")
        count += 1
        if (elapsed := time.perf_counter() - start) >= seconds:
            break
    print(json.dumps({"seconds": elapsed, "attempts": count, "operations": [count]}), flush=True)


def main() -> None:
    address, keys, clients, *flags = sys.argv[1:]
    if clients != "1":
        sys.exit("this workload has only one client")
    random.seed(0)
    initial = {random.randbytes(8).hex().encode(): random.randbytes(VALUE_BYTES)
               for _ in range(int(keys))}
    rows = dict(initial)
    if address.startswith("redis"):
        store = fill_valkey(address, rows, "--tuned" in flags, "--cached" in flags)
    else:
        store = (fill_firn if address.startswith("firn") else fill_postgres)(address, rows)
    for seconds, operation, *_ in map(str.split, sys.stdin):
        run_and_report(store, rows, float(seconds), operation)
    for key, value in rows.items() - initial.items():
        if store.get(key) != value:
            sys.exit(f"the last put of {key!r} is lost")


if __name__ == "__main__":
    main()
