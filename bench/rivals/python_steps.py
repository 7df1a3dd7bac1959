# SPDX-License-Identifier: Apache-2.0
"""Times the everyday steps of an application, one at a time, through `firn.open` or psycopg. Each
system takes the fewest round trips that its library allows. All keys have the same value, and writes
keep it. runs.py describes the arguments, input and output."""
import importlib
import json
import sys
import time
from collections.abc import Callable, Iterable
from typing import Any

VALUE = b"v" * 100

Steps = dict[str, Callable[[], object]]


def check(values: Iterable[object], count: int = 1) -> None:
    if list(values) != [VALUE] * count:
        sys.exit("a read returned wrong values")


def firn_steps(url: str, keys: list[bytes]) -> Steps:
    import firn
    database = firn.open(url)
    database.update(dict.fromkeys(keys, VALUE))

    def transfer(transaction: Any) -> None:
        check(transaction.multi_get(keys[:2]), 2)
        for key in keys[:2]:
            transaction.put(key, VALUE)

    def five_reads(transaction: Any) -> None:
        check(map(transaction.get, keys[:5]), 5)
        transaction.put(keys[0], VALUE)

    def in_new_handle(step: Callable[[Any], object]) -> None:
        with firn.open(url) as handle:
            step(handle)

    return {"get": lambda: check([database.get(keys[0])]),
            "scan": lambda: check((value for _, value in database.scan()), len(keys)),
            "put": lambda: database.put(keys[0], VALUE),
            "transfer": lambda: database.transact(transfer),
            "five-reads": lambda: database.transact(five_reads),
            "open-get": lambda: in_new_handle(lambda handle: check([handle.get(keys[0])])),
            "open-put": lambda: in_new_handle(lambda handle: handle.put(keys[0], VALUE))}


def postgres_steps(address: str, keys: list[bytes]) -> Steps:
    psycopg = importlib.import_module("psycopg")  # Only install.sh provides it.

    def connect() -> Any:
        return psycopg.connect(address, autocommit=True, prepare_threshold=None)

    def run(link: Any, *round_trips: str, rows: int = 0) -> None:
        """Each round trip has statements without parameters, which can travel together."""
        cursors = [link.execute(statements) for statements in round_trips]
        check((row[-1] for cursor in cursors for _ in cursor.results() if cursor.description
               for row in cursor.fetchall()), rows)

    def in_new_connection(statement: str, rows: int) -> None:
        with connect() as link:
            run(link, statement, rows=rows)

    kept = connect()
    kept.execute("INSERT INTO kv SELECT unnest(%s::bytea[]), %s ON CONFLICT DO NOTHING", (keys, VALUE))
    begin = "BEGIN ISOLATION LEVEL SERIALIZABLE;"
    gets = [f"SELECT v FROM kv WHERE k = '{key.decode()}';" for key in keys[:5]]
    puts = [f"UPDATE kv SET v = '{VALUE.decode()}' WHERE k = '{key.decode()}';" for key in keys[:2]]
    return {"get": lambda: run(kept, gets[0], rows=1),
            "scan": lambda: run(kept, "SELECT k, v FROM kv ORDER BY k", rows=len(keys)),
            "put": lambda: run(kept, puts[0]),
            "transfer": lambda: run(kept, begin + gets[0] + gets[1], "".join(puts) + "COMMIT", rows=2),
            "five-reads": lambda: run(kept, begin + gets[0], *gets[1:], puts[0] + "COMMIT", rows=5),
            "open-get": lambda: in_new_connection(gets[0], rows=1),
            "open-put": lambda: in_new_connection(puts[0], rows=0)}


def main() -> None:
    address, count, _ = sys.argv[1:]
    keys = [b"s%015d" % number for number in range(int(count))]
    steps = (firn_steps if address.startswith("firn") else postgres_steps)(address, keys)
    for seconds, operation, *_ in map(str.split, sys.stdin):
        times: list[int] = []
        while not times or sum(times) < float(seconds) * 1e9:
            start = time.monotonic_ns()
            steps[operation]()
            times.append(time.monotonic_ns() - start)
        print(json.dumps({"seconds": sum(times) / 1e9, "attempts": len(times),
                          "operations": [len(times)], "histogram": [[each, 1] for each in times]}),
              flush=True)


if __name__ == "__main__":
    main()
