# SPDX-License-Identifier: Apache-2.0
"""Concurrent clients write, compare and read a few keys, and record each call's start, end and
result on one clock. history_check then checks each key's history for linearizability.

FIRN_HISTORY_CHECK in the environment names that program."""
import asyncio
import collections
import contextlib
import itertools
import json
import os
import random
import subprocess
import time

import firn
from waiting import LONG_SECONDS_MAX, until_async

PROGRAM = os.environ.get("FIRN_HISTORY_CHECK", "build/program/tests/simulation/history_check")
CHECK_SECONDS_MAX = 120
KEYS = 3
CALLS_PER_KEY = 150  # Keys are rotated, because short histories are faster to check.
ABSENT = 0
CALL_SECONDS_MAX = 30
READ_SECONDS_MAX = 1  # For a read pinned to one node, which may be partitioned.


def check(lines):
    """Reports the shortest non-linearizable history of any key, or nothing. Each line is an object
    in the format that history_check.cc describes."""
    done = subprocess.run([PROGRAM], input="\n".join(map(json.dumps, lines)), text=True,
                          capture_output=True, timeout=CHECK_SECONDS_MAX, check=False)
    if done.returncode == 0:
        return ""
    return done.stdout or f"{PROGRAM} ended with {done.returncode}: {done.stderr}"


class Workload:
    """Writers follow the leader. Each node also has a reader pinned to it, so that a partitioned
    node has the chance to serve a stale read."""

    def __init__(self, cluster, keys="key", writers=4):
        """`keys` is a key prefix that must be unused."""
        self.lines = []
        self.writes = 0  # Acknowledged.
        self._cluster = cluster
        self._writers = writers
        self._values = itertools.count(1)
        self._keys = [f"{keys}{i}.1" for i in range(KEYS)]
        self._calls = collections.Counter()
        self._acknowledged_at = []
        self._is_over = False
        self._tasks, self._clients = [], []

    async def __aenter__(self):
        for number in range(self._writers):
            self._begin(self._write(self._new_client(), random.Random(number)))
        for number, endpoint in enumerate(self._cluster.endpoints):
            self._begin(self._read(self._new_client(), random.Random(number), endpoint))
        return self

    def _new_client(self):
        self._clients.append(self._cluster.client(timeout=CALL_SECONDS_MAX))
        return self._clients[-1]

    def _begin(self, work):
        self._tasks.append(asyncio.create_task(work))

    async def __aexit__(self, *unused):
        await self._stop()
        for client in self._clients:
            await client.close()

    async def _stop(self):
        self._is_over = True
        tasks, self._tasks = self._tasks, []
        await asyncio.gather(*tasks)

    async def await_writes(self, count):
        """Waits for the given number of additional acknowledged writes."""
        goal = self.writes + count

        def has_written():
            for task in self._tasks:
                if task.done():
                    task.result()
            return self.writes >= goal

        await until_async(has_written, f"{goal} writes", seconds=LONG_SECONDS_MAX, interval=0.01)

    async def check(self):
        """Stops, rereads every key via the nodes in turn, and checks the history."""
        await self._stop()
        for key, endpoint in zip(sorted(self._calls), itertools.cycle(self._cluster.endpoints)):
            await self._look(self._clients[0], key, {"endpoint": endpoint})
        assert not (found := check(self.lines)), found

    @property
    def reads(self):
        return sum(line["kind"] == "get" for line in self.lines)

    def gap_ms(self, since):
        """The longest gap between acknowledged writes after `since` (time.monotonic_ns)."""
        times = [since] + [moment for moment in self._acknowledged_at if moment > since]
        return max(b - a for a, b in zip(times, times[1:])) / 1e6

    def _key(self, chance):
        place = chance.randrange(KEYS)
        key = self._keys[place]
        self._calls[key] += 1
        if self._calls[key] == CALLS_PER_KEY:
            name, generation = key.split(".")
            self._keys[place] = f"{name}.{int(generation) + 1}"
        return key

    async def _write(self, client, chance):
        seen = collections.defaultdict(int)  # The last value that this client saw for each key.
        while not self._is_over:
            key = self._key(chance)
            line = {"key": key, "value": next(self._values), "start": time.monotonic_ns()}
            match chance.randrange(6):
                case 0:
                    line |= {"kind": "delete", "value": ABSENT}
                    call = client.Delete(key=key)
                case 1 | 2:
                    line |= {"kind": "cas", "expected": seen[key]}
                    call = client.CompareAndSet(
                        key=key, new_value=str(line["value"]),
                        **({"value": str(seen[key])} if seen[key] else {"absent": True}))
                case _:
                    line |= {"kind": "put"}
                    call = client.Put(key=key, value=str(line["value"]))
            if not await self._execute(line, call):
                continue
            if line.get("applied", True):
                seen[key] = line["value"]
            else:
                with contextlib.suppress(firn.Unavailable):
                    seen[key] = await self._look(client, key, {})

    async def _execute(self, line, call):
        """Returns whether the call got a response."""
        try:
            response = await call
        except firn.UnknownOutcome:
            self.lines.append(line)
            return False
        except (firn.Unavailable, firn.Refused):
            return False  # Definitely not applied, so omit it from the history.
        line["end"] = time.monotonic_ns()
        if line["kind"] == "cas":
            line["applied"] = response.applied
        self.lines.append(line)
        self.writes += 1
        self._acknowledged_at.append(line["end"])
        return True

    async def _read(self, client, chance, endpoint):
        while not self._is_over:
            with contextlib.suppress(firn.Unavailable, firn.Refused):
                await self._look(client, self._key(chance),
                                 {"endpoint": endpoint, "timeout": READ_SECONDS_MAX})

    async def _look(self, client, key, how):
        start = time.monotonic_ns()
        response = await client.Get(key=key, **how)
        value = int(response.value) if response.found else ABSENT
        self.lines.append({"key": key, "kind": "get", "value": value, "start": start,
                           "end": time.monotonic_ns()})
        return value
