# SPDX-License-Identifier: Apache-2.0
"""Starts the servers for clients/node/test/cluster."""
import asyncio
import os
import pathlib
import re
import subprocess
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager

import node_url
from archive_limit_test import SETTINGS, make_cold
from archiving import Member, noise, outage
from cluster import Cluster
from faulty_machine import FaultyMachine, build_library
from servers import Firn
from waiting import LONG_SECONDS_MAX

Grown = Callable[[Cluster, int], AbstractAsyncContextManager[Cluster]]


def run_tape(file: str, cluster: Cluster) -> None:
    first = cluster.nodes[0]
    # No timeout ends a call that hangs before the test fails.
    run_tape_in(None, file, FIRN_URL=f"firn://{','.join(cluster.endpoints)}?timeout=1h",
                FIRN_PID=str(first.pid), FIRN_METRICS=f"http://{first.addresses['http']}/metrics")


def run_tape_in(folder: pathlib.Path | None, file: str, **environment: str) -> None:
    package = os.environ["FIRN_NODE_PACKAGE"]
    environment |= {"LD_PRELOAD": f"{os.environ.get("FIRN_PRELOAD", "")} {environment.get("LD_PRELOAD", "")}".strip(),
                    "ASAN_OPTIONS": "detect_leaks=0"}
    done = subprocess.run(["node", f"{package}/test/cluster/{file}"], cwd=folder or package,
                          env=os.environ | environment, stdout=subprocess.PIPE, text=True,
                          errors="replace", timeout=LONG_SECONDS_MAX, check=False)
    print(re.sub(r"(?m)^ok \d+ .*\n", "", done.stdout))
    assert done.returncode == 0 and "\n# ok\n" in done.stdout


async def test_calls_share_round_trips_and_never_block(grown: Grown) -> None:
    async with grown(Cluster(batch_operations_max="100"), 1) as cluster:
        await asyncio.to_thread(run_tape, "calls.js", cluster)


async def test_a_mirror_answers_in_the_process(grown: Grown) -> None:
    async with grown(Cluster(durability="process"), 1) as cluster:
        await asyncio.to_thread(run_tape, "mirror.js", cluster)


async def test_the_suite_of_abstract_level_passes(grown: Grown) -> None:
    async with grown(Cluster(durability="process"), 3) as cluster:
        await asyncio.to_thread(run_tape, "abstract-level.js", cluster)


async def test_writes_and_transactions_survive_the_leader(grown: Grown) -> None:
    async with grown(Cluster(), 3) as cluster:
        leader = await cluster.leader()
        cluster.nodes.sort(key=lambda node: node is not leader)
        await asyncio.to_thread(run_tape, "failover.js", cluster)


def test_a_stalled_disk_blocks_no_call_and_a_wrong_clock_shortens_no_lifetime(tmp_path: pathlib.Path) -> None:
    machine = FaultyMachine(build_library(tmp_path), tmp_path / "faults")
    with Firn(tick="10ms") as node:
        run_tape_in(None, "faulty-machine.js", FIRN_URL=f"firn://{node.addresses['client']}", **machine.environment)


def test_an_add_to_a_cold_value_fails_no_other_write(tmp_path: pathlib.Path) -> None:
    with Member(tmp_path / "node", tmp_path / "archive", **SETTINGS) as node:
        node.start().put(noise(6_000, 1_000))
        make_cold(node)
        with outage(tmp_path / "archive"):
            run_tape_in(None, "cold-values.js", FIRN_COLD_KEY="k003000",
                        FIRN_URL=f"firn://{node.addresses['client']}?timeout=5s")


def test_tls_works_beside_the_openssl_of_nodejs(tmp_path: pathlib.Path) -> None:
    with node_url.expecting_put_with_tls(tmp_path) as url:
        run_tape_in(tmp_path, "tls.js", FIRN_URL=url)
