# SPDX-License-Identifier: Apache-2.0
"""Tests what firn.aio leaves in a process, at its exit, and in a forked child."""
import os
import subprocess
import sys
import textwrap

import pytest

from aio_test import _location, _node  # pylint: disable=unused-import
from waiting import SECONDS_MAX

__all__ = ["_location", "_node"]  # Fixtures.

START = """
import asyncio, os, sys, threading, firn
from waiting import until
location = sys.argv[1]
def resources():
    return len(os.listdir("/proc/self/task")), len(os.listdir("/proc/self/fd"))
async def increment(transaction):
    transaction["n"] = str(int(await transaction.get("n", b"0")) + 1)
async def work(database):
    while True:
        await asyncio.gather(database.transact(increment), database.put("a", "1"), database.keyspaces(),
                             anext(database.scan(), None))
async def start_work():
    database = await firn.aio.open(location)
    tasks = [asyncio.create_task(work(database)) for _ in range(8)]
    while int(await database.get("n", b"0")) < 20:
        pass
    return database, tasks
"""


def run(program, location):
    done = subprocess.run([sys.executable, "-X", "dev", "-c", START + textwrap.dedent(program), str(location)],
                          env={**os.environ, "PYTHONASYNCIODEBUG": ""}, check=False, capture_output=True, text=True,
                          timeout=SECONDS_MAX)
    errors = [line for line in done.stderr.splitlines() if not line.startswith("Executing <")]  # A slow step.
    assert (done.returncode, errors) == (0, [])


@pytest.mark.parametrize("ending", ["await database.close()", "pass"])
def test_no_thread_or_descriptor_is_left(location, ending):
    run(f"""
        async def main():
            database = await firn.aio.open(location)
            await asyncio.gather(*(database.transact(increment) for _ in range(20)))
            {ending}
        firn.open(location).close()
        before = resources()
        for _ in range(3):
            asyncio.run(main())
            with firn.open(location) as blocking:
                assert int(blocking["n"]) % 20 == 0
        until(lambda: all(now <= then for now, then in zip(resources(), before)), lambda: f"{{before}} {{resources()}}")
    """, location)


@pytest.mark.parametrize("program", [
    "kept = asyncio.run(start_work())",
    "asyncio.run(start_work())",
    """
    loop = asyncio.new_event_loop()
    loop.set_exception_handler(lambda *_: None)  # Its tasks are still pending at the exit.
    threading.Thread(target=loop.run_forever, daemon=True).start()
    kept = asyncio.run_coroutine_threadsafe(start_work(), loop).result()
    __import__("warnings").simplefilter("ignore")
    """], ids=["kept", "dropped", "daemon"])
def test_exits_with_calls_in_flight(location, program):
    run(program, location)


def test_a_forked_child_is_refused_and_leaves_its_parent_alone(location):
    run("""
        __import__("warnings").simplefilter("ignore", DeprecationWarning)
        async def child():
            for call in (database.get("n"), database.transact(increment), database.snapshot()):
                try:
                    sys.exit(await call)
                except firn.Closed as error:
                    assert "forked" in str(error)
            await database.close()
            async with firn.aio.open("unused", in_memory=True) as own:
                await own.transact(increment)
        loop = asyncio.new_event_loop()
        database = loop.run_until_complete(firn.aio.open(location))
        loop.run_until_complete(database.transact(increment))
        if (pid := os.fork()) == 0:
            asyncio.run(child())
            del database
            os._exit(0)
        assert os.waitpid(pid, 0)[1] == 0
        assert loop.run_until_complete(database.get("n")) == b"1"
        loop.close()
    """, location)
