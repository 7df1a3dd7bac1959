# SPDX-License-Identifier: Apache-2.0
"""The scenarios' agent for Python. ../agent.py defines the protocol."""
import concurrent.futures
import itertools
import sys
import traceback
from collections.abc import Iterable, Iterator
from typing import Any

import firn

OPTIONS: dict[str, dict[str, Any]] = {
    "plain": {}, "read_only": {"read_only": True}, "changes": {"change_retention": 3600},
    "resources": {"resources": firn.Resources(64 << 20)}}

targets: dict[str, Any] = {}


def requests() -> Iterator[tuple[str, list[Any]]]:
    for line in sys.stdin:
        words: list[Any] = [None if word == "-" else bytearray.fromhex(word[1:])
                            for word in line.split()]
        yield words[0].decode(), words[1:]
        for word in filter(None, words):
            word[:] = b"?" * len(word)


def reply(*words: object) -> None:
    def encode(word: object) -> str:
        return "x" + (word if isinstance(word, bytes) else str(word).encode()).hex()
    print(*("-" if word is None else encode(word) for word in words), flush=True)


def milliseconds(seconds: float | None) -> int:
    return round((seconds or 0) * 1000)


def access(command: str, target: bytearray, keyspace: bytearray, *words: Any) -> Iterable[object]:
    view, db = targets[target.decode()], targets["database"]
    if keyspace:
        handle = db.keyspace(keyspace.decode())
        view = handle if view is db else view.keyspace(handle)
    match command:
        case "get":
            return [view.get(*words)]
        case "multi_get":
            return list(view.multi_get(words))
        case "scan":
            scan = view.scan(words[0], words[1], reverse=words[2] == b"reverse")
            return [word for entry in scan for word in (*entry, milliseconds(scan.expires))]
        case "put" | "add" | "append":
            getattr(view, command)(words[0], int(words[1]) if command == "add" else words[1],
                                   expire_after=words[2] and int(words[2]) / 1000)
        case _:
            getattr(view, command)(*words)
    return []


def serve_body(transaction: firn.Transaction) -> None:
    targets["transaction"] = transaction
    reply("attempt")
    for command, words in requests():
        if command == "return":
            return
        if command == "raise":
            raise RuntimeError("gave up")
        reply("ok", *access(command, *words))


def count(db: firn.Database) -> None:
    def increment(transaction: firn.Transaction) -> bool:
        counter = int(transaction["counter"])
        if counter >= int(transaction["goal"]):
            return False
        transaction["counter"] = str(counter + 1)
        return True

    while db.transact(increment):
        db.add("sum", 1)


def changes(db: firn.Database, sequence: int) -> Iterator[object]:
    for change in db.changes_since(sequence):
        value = change.upper if change.kind == "delete_range" else change.value
        yield from (change.sequence, change.kind, change.keyspace, change.key, value,
                    int(change.ends_batch), milliseconds(change.expires),
                    milliseconds(change.write_time))


def execute(command: str, words: list[Any]) -> Iterable[object]:
    db: Any = targets.get("database")
    first = words[0].decode() if words else ""
    match command:
        case "open":
            targets["database"] = (firn.open_reader(first) if words[1] == b"reader"
                                   else firn.open(first, **OPTIONS[words[1].decode()]))
        case "close":
            if db is not None:
                db.close()
            targets.clear()
        case "describe":
            return [repr(db), repr(db.keyspace("named"))]
        case "begin":
            targets[first] = getattr(db, first)()
            return [targets[first].sequence] if first == "snapshot" else []
        case "commit":
            targets[first].commit()
        case "transact":
            db.transact(serve_body, durability="disk")
        case "count":
            with concurrent.futures.ThreadPoolExecutor(int(first)) as pool:
                list(pool.map(count, [db] * int(first)))
        case "start_get":
            concurrent.futures.ThreadPoolExecutor().submit(db.get, first)
        case "changes":
            return changes(db, int(first))
        case "watch":
            with db.changes_since(int(first), prefix=words[1], wait=int(words[2]) / 1000) as stream:
                return list(itertools.takewhile(bool, (change.value for change in stream)))
        case "settle":
            return [db.settle(first)]
        case "keyspaces":
            return list(db.keyspaces())
        case "drop_keyspace" | "checkpoint" | "backup":
            getattr(db, command)(first)
        case "compact":
            db.compact_range()
        case "verify":
            db.verify()
        case "bulk_load":
            with db.bulk_load() as load:
                for key, value in zip(words[::2], words[1::2]):
                    load[key] = value
        case "tuple_key":
            return [firn.tuple_key(first, int(words[1]))]
        case "rotate_key":
            firn.rotate_archive_key(first, archive_key=bytes(words[1]), new_key=bytes(words[2]))
        case _:
            return access(command, *words)
    return []


def main() -> None:
    for command, words in requests():
        try:
            reply("ok", *execute(command, words))
        except (firn.FirnError, RuntimeError) as error:
            reply("error", type(error).__name__, f"{error!r}\n{traceback.format_exc()}",
                  getattr(error, "write_id", None))


if __name__ == "__main__":
    main()
