# SPDX-License-Identifier: Apache-2.0
"""Runs random transactions and calls of KVService on a few keys, and records what they saw. Spans
and writes have the format of tests/serializability/history.go, and become messages when they are
sent. Each request is sent until it has an answer, so no outcome is unknown."""
import asyncio
import collections
import contextlib
import itertools
import random
import time

from stub_client import DEFAULT_KEYSPACE, Aborted, connect
from waiting import until_async

KEYS = "abcdefgh"
WRITERS = 6


def rows_of(entries):
    return {entry.key.decode(): entry.value.decode() for entry in entries}


def bounds_of(span):
    return {name: span[name].encode() for name in ("start", "end")}


class TransactionWorkload:
    """Each node also has a reader that never leaves it, so that it has the chance to serve a stale
    state during a partition."""

    def __init__(self, cluster, seed):
        self.history = []
        self.events = collections.Counter()
        self._nodes = cluster.nodes
        self._random = random.Random(seed)
        self._numbers = itertools.count(1)
        self._keyspaces = {"": DEFAULT_KEYSPACE}
        self._is_over = False

    @contextlib.asynccontextmanager
    async def running(self):
        """All nodes must be reachable at the end, when each one's keys are recorded."""
        async with connect(*self._nodes) as client:
            for name in ("left", "right"):
                opened = await client.write(
                    "Keyspace", open={"name": name.encode(), "create_if_missing": True})
                self._keyspaces[name] = opened.keyspaces[0].id
        async with asyncio.TaskGroup() as tasks:
            writers = [tasks.create_task(self._run_writer()) for _ in range(WRITERS)]
            for node in self._nodes:
                tasks.create_task(self._run_reader(node, writers))
            yield self
            self._is_over = True

    async def await_more(self, counts):
        """Waits until each of these events has occurred that many more times."""
        goal = self.events + collections.Counter(counts)
        await until_async(lambda: self.events >= goal, lambda: f"still needs {goal - self.events}")

    async def _run_reader(self, node, writers):
        everything = [{"keyspace": name, "start": "a", "end": "~"} for name in self._keyspaces]
        async with connect(node) as client:
            while not all(writer.done() for writer in writers):
                await self._read(client, everything)
            await self._read(client, everything)

    async def _run_writer(self):
        actions = [self._transact] * 5 + [self._read_snapshot, self._write_kv, self._compare_and_set,
                                          self._scan_kv]
        async with connect(*self._random.sample(self._nodes, len(self._nodes))) as client:
            while not self._is_over:
                try:
                    await self._random.choice(actions)(client)
                except Aborted as aborted:
                    self.events[str(aborted)] += 1

    def _record(self, event, call, reads=(), writes=()):
        self.events[event] += 1
        self.history.append({"call": call, "return": time.monotonic_ns(), "reads": list(reads),
                             "writes": list(writes), "note": event})
        return self.history[-1]

    def _one_in(self, count):
        return self._random.randrange(count) == 0

    def _pick_span(self, is_range):
        keyspace = self._random.choice(list(self._keyspaces))
        if is_range:
            start, end = sorted(self._random.sample(KEYS + "z", 2))
            return {"keyspace": keyspace, "start": start, "end": end}
        return {"keyspace": keyspace, "key": self._random.choice(KEYS)}

    def _pick_spans(self, count):
        return [self._pick_span(self._one_in(2)) for _ in range(count)]

    def _pick_write(self, operations=("put", "add", "append", "delete")):
        operation = self._random.choice(operations)
        if operation == "delete":
            return {"op": operation, **self._pick_span(self._one_in(2))}
        value = f"{',' if operation == 'append' else ''}{next(self._numbers)}"
        return {"op": operation, "value": value, **self._pick_span(False)}

    def _span_message(self, span):
        keys = {"key": span["key"].encode()} if "key" in span else {"range": bounds_of(span)}
        return {"keyspace": self._keyspaces[span["keyspace"]], **keys}

    def _mutation(self, write):
        keyspace = self._keyspaces[write["keyspace"]]
        if "key" not in write:
            return {"keyspace": keyspace, "delete_range": bounds_of(write)}
        fields = {name: write[name].encode() for name in ("key", "value") if name in write}
        if write["op"] == "add":
            fields |= {"delta": int(fields.pop("value")), "return_sum": True}
        return {"keyspace": keyspace, write["op"]: fields}

    async def _query(self, client, spans, limit=0, **fields):
        """Returns the response, and its reads without the parts that a limit has cut off."""
        reverse = self._one_in(2)
        response = await client.call("Read", **fields, queries=[
            {"span": self._span_message(span), "limit": limit, "reverse": reverse} for span in spans])
        reads = []
        for span, result in zip(spans, response.results, strict=True):
            reads.append({**span, "rows": rows_of(result.entries)})
            if result.HasField("rest"):
                rest = result.rest.range
                reads[-1] |= {"start": rest.end.decode()} if reverse else {"end": rest.start.decode()}
        return response, reads

    async def _read(self, client, spans, **fields):
        """Returns the response and its entry in the history."""
        call = time.monotonic_ns()
        response, reads = await self._query(client, spans, **fields)
        return response, self._record("read", call, reads)

    async def _read_snapshot(self, client):
        """Later reads must show the state of the first one."""
        opened, entry = await self._read(client, self._pick_spans(1),
                                         open_snapshot="OPEN_SNAPSHOT_ALWAYS")
        for released in ([], [opened.snapshot]):
            _, reads = await self._query(client, self._pick_spans(2), snapshot=opened.snapshot,
                                         release_snapshots=released)
            entry["reads"] += reads
        self.events["snapshot"] += 1

    async def _transact(self, client):
        spans = self._pick_spans(2)
        writes = [self._pick_write() for _ in range(self._random.randrange(4))]
        hold = None
        if self._one_in(3):  # It may miss some of the keys, as if the last attempt had used others.
            held = (spans + writes)[:self._random.randint(1, 5)]
            hold = {"id": next(self._numbers), "spans": [*map(self._span_message, held)],
                    "timeout_ms": 300}
        first, entry = await self._read(
            client, spans[:1], hold=hold,
            open_snapshot=self._random.choice(["OPEN_SNAPSHOT_ALWAYS", "OPEN_SNAPSHOT_NEVER"]))
        second, reads = await self._query(client, spans[1:], limit=self._random.randrange(3),
                                          snapshot=first.snapshot or None)
        commit = {"read_sets": [first.read_set, second.read_set],
                  "mutations": [*map(self._mutation, writes)],
                  "request_id": await client.new_request_id(), "hold_id": hold and hold["id"],
                  "release_snapshots": [first.snapshot] if first.snapshot else []}
        call = time.monotonic_ns()
        if response := await self._try_commit(client, commit):
            adds = [write for write in writes if write["op"] == "add"]
            for add, total in zip(adds, response.sums, strict=True):
                add["sum"] = str(total)
            self._record("held commit" if hold else "commit", call, entry["reads"] + reads, writes)
        if writes and self._one_in(8):
            client.switch_member()
            assert await self._try_commit(client, commit) == response
            self.events["resent commit"] += 1

    async def _try_commit(self, client, commit):
        try:
            return await client.call("Commit", **commit)
        except Aborted as aborted:
            self.events[{"CONFLICT": "conflict", "INVALID_ADD": "refused add"}[str(aborted)]] += 1
            return None

    async def _write_kv(self, client):
        write = self._pick_write(("put", "put", "delete")) | {"keyspace": ""}
        method = write["op"].title() if "key" in write else "DeleteRange"
        call = time.monotonic_ns()
        await client.write(method, **{name: text.encode() for name, text in write.items()
                                      if name not in ("op", "keyspace")})
        self._record(method, call, writes=[write])

    async def _compare_and_set(self, client):
        write = self._pick_write(["put"]) | {"keyspace": ""}
        key = write["key"]
        call = time.monotonic_ns()
        old = await client.call("Get", key=key.encode())
        reads = [{"key": key, "rows": {key: old.value.decode()} if old.found else {}}]
        call = self._record("Get", call, reads)["return"]
        expected = {"value": old.value} if old.found else {"absent": True}
        if (await client.write("CompareAndSet", key=key.encode(), new_value=write["value"].encode(),
                               **expected)).applied:
            self._record("CompareAndSet", call, reads, [write])

    async def _scan_kv(self, client):
        call = time.monotonic_ns()
        page = await client.call("Scan")
        self._record("Scan", call, [{"start": "", "rows": rows_of(page.entries)}])
