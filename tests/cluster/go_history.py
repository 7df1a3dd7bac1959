# SPDX-License-Identifier: Apache-2.0
"""Runs go_workload, whose calls through the Go client join the history of a TransactionWorkload."""
import asyncio
import contextlib
import json
import pathlib

from go_toolchain import build_with_race_detector
from servers import KILL_WITH_PARENT
from waiting import SECONDS_MAX

COMMIT = "Go Transact"
EVENTS = {COMMIT, "Go Commit", "Go batch", "Go write", "Go read", "Go snapshot", "Go settled commit",
          "Go unsettled commit"}


def build():
    return build_with_race_detector(pathlib.Path(__file__).parent / "go_workload")


@contextlib.asynccontextmanager
async def running(command, cluster, workload, seed):
    """All nodes must be reachable at the end, when it decides its last writes."""
    async def collect():
        async for line in process.stdout:
            entry = {"writes": [], **json.loads(line)}
            workload.history.append(entry)
            workload.events[entry["note"]] += 1
        assert await process.wait() == 0, "the Go workload has failed"

    url = f"{cluster.url_with(timeout='3s')}&open_timeout={SECONDS_MAX}"
    process = await asyncio.create_subprocess_exec(
        *KILL_WITH_PARENT, *command, url, str(seed), stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE)
    try:
        async with asyncio.TaskGroup() as tasks:
            collecting = tasks.create_task(collect())
            yield
            process.stdin.close()
            await asyncio.wait_for(collecting, SECONDS_MAX)
    finally:
        if process.returncode is None:
            process.kill()
            await process.wait()
