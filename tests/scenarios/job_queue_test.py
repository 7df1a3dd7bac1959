# SPDX-License-Identifier: Apache-2.0
"""examples/python/job_queue.py, on a directory and on three nodes."""
import asyncio
import concurrent.futures
import json
import pathlib
import signal
import sys
from typing import Any

import firn
import job_queue
from cluster import Cluster
from program import run


def queue_command(*words: object, **options: Any) -> str:
    return str(run(job_queue.__file__, *words, program=sys.executable, **options).stdout)


def test_job_of_a_crashed_worker_runs_again(location: str, tmp_path: pathlib.Path) -> None:
    queue_command(location, "add", "crash", "test -e crashed || { touch crashed; kill -9 $PPID; }")
    queue_command(location, "add", "fail", "exit 3")
    queue_command(location, "work", "--lease", 0.2, cwd=tmp_path, exit_code=-signal.SIGKILL)
    queue_command(location, "work", "--threads", 2, cwd=tmp_path)
    jobs = map(json.loads, queue_command(location, "list").splitlines())
    assert [(job["name"], job["attempts"], job["exit_code"]) for job in jobs] == [
        ("crash", 2, 0), ("fail", 1, 3)]


def test_only_the_latest_lease_counts(location: str) -> None:
    with firn.open(location) as db:
        queue = job_queue.Queue(db)
        queue.add("job", "true")
        expired, latest = queue.lease(-1), queue.lease(-1)
        assert expired and latest and queue.renew(latest, 3600)
        queue.add("job", "false")
        assert queue.lease(3600) is None and not queue.is_drained()
        assert not queue.renew(expired, 3600) and not queue.finish(expired, 1)
        assert queue.finish(latest, 0) and queue.is_drained()
        assert [(job.command, job.exit_code) for job in queue.jobs()] == [("true", 0)]


def test_processes_run_each_job_once_although_the_leader_dies(cluster: Cluster) -> None:
    leader = asyncio.run(cluster.leader())
    with firn.open(cluster.url) as db:
        queue = job_queue.Queue(db)
        for number in range(40):
            queue.add(str(number), f"echo {number}")
            if number == 20:
                queue.add("failover", f"kill -9 {leader.pid}")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        printed = "".join(pool.map(lambda _: queue_command(cluster.url, "work", "--threads", 2),
                                   range(3)))
    assert leader.wait() == -signal.SIGKILL
    assert sorted(map(int, printed.split())) == list(range(40))
