# SPDX-License-Identifier: Apache-2.0
"""Times the everyday steps of an application, one at a time, through `firn.open` or psycopg. Each
system takes the fewest round trips that its library allows. Each write stores a new value, and a
last scan verifies all keys. runs.py describes the arguments, input and output."""
import importlib
import itertools
import json
import sys
import time
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

FIRST_VALUE = b"v" * 100
# The keys that each step reads and writes. No two steps write the same key, so a later row cannot
# hide a lost write.
NONE = slice(0)
KEYS = {"get": (slice(1), NONE), "scan": (slice(None), NONE), "put": (NONE, slice(1)),
        "transfer": (slice(1, 3), slice(1, 3)), "five-reads": (slice(5), slice(3, 4)),
        "open-get": (slice(1), NONE), "open-put": (NONE, slice(4, 5))}

Keys = list[bytes]
Records = dict[bytes, bytes]
Values = Sequence[object] | None
Step = Callable[[Keys, Records], Values]  # Reads the keys, writes the records, returns what it read.


def firn_steps(url: str, keys: Keys) -> dict[str, Step]:
    import firn
    database = firn.open(url)
    database.update(dict.fromkeys(keys, FIRST_VALUE))

    def get(handle: Any, reads: Keys, _: Records) -> Values:
        return [handle.get(key) for key in reads]

    def put(handle: Any, _: Keys, writes: Records) -> None:
        for key, value in writes.items():
            handle.put(key, value)

    def in_transaction(read: Callable[[Any, Keys, Records], Values], reads: Keys,
                       writes: Records) -> Any:
        def body(transaction: Any) -> Values:
            values = read(transaction, reads, writes)
            put(transaction, reads, writes)
            return values
        return database.transact(body)

    def multi_get(handle: Any, reads: Keys, _: Records) -> Values:
        return list(handle.multi_get(reads))

    def in_new_handle(step: Callable[[Any, Keys, Records], Values], reads: Keys,
                      writes: Records) -> Values:
        with firn.open(url) as handle:
            return step(handle, reads, writes)

    return {"get": partial(get, database),
            "scan": lambda *_: [value for _, value in database.scan()],
            "put": partial(put, database),
            "transfer": partial(in_transaction, multi_get),
            "five-reads": partial(in_transaction, get),
            "open-get": partial(in_new_handle, get),
            "open-put": partial(in_new_handle, put)}


def postgres_steps(address: str, keys: Keys) -> dict[str, Step]:
    psycopg = importlib.import_module("psycopg")  # Only install.sh provides it.

    def connect() -> Any:
        return psycopg.connect(address, autocommit=True, prepare_threshold=None)

    def run(link: Any, *round_trips: str) -> Values:
        """Each round trip has statements without parameters, which can travel together."""
        cursors = [link.execute(statements) for statements in round_trips]
        return [row[-1] for cursor in cursors for _ in cursor.results() if cursor.description
                for row in cursor.fetchall()]

    def gets(reads: Keys) -> str:
        return "".join(f"SELECT v FROM kv WHERE k = '{key.decode()}';" for key in reads)

    def puts(writes: Records) -> str:
        return "".join(f"UPDATE kv SET v = '{value.decode()}' WHERE k = '{key.decode()}';"
                       for key, value in writes.items())

    def in_new_connection(statement: str) -> Values:
        with connect() as link:
            return run(link, statement)

    kept = connect()
    kept.execute("INSERT INTO kv SELECT unnest(%s::bytea[]), %s ON CONFLICT DO NOTHING",
                 (keys, FIRST_VALUE))
    begin = "BEGIN ISOLATION LEVEL SERIALIZABLE;"
    return {"get": lambda reads, _: run(kept, gets(reads)),
            "scan": lambda *_: run(kept, "SELECT k, v FROM kv ORDER BY k"),
            "put": lambda _, writes: run(kept, puts(writes)),
            "transfer": lambda reads, writes: run(kept, begin + gets(reads), puts(writes) + "COMMIT"),
            "five-reads": lambda reads, writes: run(
                kept, begin + gets(reads[:1]), *(gets([key]) for key in reads[1:]),
                puts(writes) + "COMMIT"),
            "open-get": lambda reads, _: in_new_connection(gets(reads)),
            "open-put": lambda _, writes: in_new_connection(puts(writes))}


def serve_runs(steps: dict[str, Step], keys: Keys) -> None:
    expected = dict.fromkeys(keys, FIRST_VALUE)
    new_values = (b"%0100d" % number for number in itertools.count())

    def time_step(operation: str) -> int:
        reads, written = (keys[each] for each in KEYS[operation])
        writes = dict(zip(written, new_values))
        start = time.monotonic_ns()
        values = steps[operation](reads, writes)
        nanoseconds = time.monotonic_ns() - start
        if (values or []) != [expected[key] for key in reads]:
            sys.exit(f"the step {operation} read wrong values")
        expected.update(writes)
        return nanoseconds

    for seconds, operation, *_ in map(str.split, sys.stdin):
        times: list[int] = []
        while not times or sum(times) < float(seconds) * 1e9:
            times.append(time_step(operation))
        print(json.dumps({"seconds": sum(times) / 1e9, "attempts": len(times),
                          "operations": [len(times)], "histogram": [[each, 1] for each in times]}),
              flush=True)
    if steps["scan"](keys, {}) != list(expected.values()):
        sys.exit("a key does not have its last acknowledged value")


def main() -> None:
    address, count, _ = sys.argv[1:]
    keys = [b"s%015d" % number for number in range(int(count))]
    serve_runs((firn_steps if address.startswith("firn") else postgres_steps)(address, keys), keys)


if __name__ == "__main__":
    main()
