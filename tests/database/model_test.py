# SPDX-License-Identifier: Apache-2.0
"""Runs the engine's model (model/main.cc) on three nodes. The same run on a directory shows that
the model expects what the engine does. model/async_main.cc is the model of the asynchronous calls.
FIRN_SEED chooses another seed."""
import asyncio
import json
import os
import subprocess
from collections.abc import Callable, Iterator

import pytest

from cluster import running_cluster
from program import run

SEEDS = [int(os.environ["FIRN_SEED"])] if "FIRN_SEED" in os.environ else range(1, 5)
OPERATIONS = 4000
QUERIES = {"cluster": "", "mirror": "&mirror=1s",
           "mirror of a prefix": "&mirror=1s&mirror_prefix=PREFIX"}


@pytest.fixture(name="location", scope="module", params=["directory", *QUERIES])
def _location(request: pytest.FixtureRequest,
              tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    if request.param == "directory":
        yield str(tmp_path_factory.mktemp("model"))
    else:
        with running_cluster() as cluster:
            yield cluster.url + QUERIES[request.param]


def check_reads(location: str, totals: dict[str, int]) -> None:
    """A mirror must have served many reads, and the cluster many others."""
    if "mirror=" in location:
        assert min(totals["local_reads"], totals["remote_reads"]) > (
            30 if "mirror_prefix=" in location else 150), totals


@pytest.mark.parametrize("seed", SEEDS)
def test_random_operations_match_the_model(location: str, seed: int) -> None:
    location = location.replace("PREFIX", "user:")  # Half of the keys in one of three keyspaces.
    done = run(location, seed, OPERATIONS, program=os.environ["FIRN_MODEL_CLIENT"])
    totals = json.loads(done.stdout)
    assert totals["commits"] > 20 and totals["conflicts"] > 20
    check_reads(location, totals)


def run_async_model(location: str, seed: int, halfway: Callable[[], None] = lambda: None) -> None:
    location = location.replace("PREFIX", "1")  # The keys of 11 of the 24 actors.
    command = [os.environ["FIRN_ASYNC_MODEL_CLIENT"], location, str(seed), "1000"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          text=True) as client:
        try:
            assert client.stdout.readline() == "halfway\n"
            halfway()
            output, _ = client.communicate(timeout=300)
        finally:
            client.kill()
    assert client.returncode == 0
    totals = json.loads(output)
    assert totals["commits"] > 20 and totals["unwritten"] > 0
    check_reads(location, totals)


@pytest.mark.parametrize("seed", SEEDS[:2])
def test_asynchronous_calls_match_their_model(location: str, seed: int) -> None:
    run_async_model(location, seed)


def test_asynchronous_calls_match_their_model_when_the_leader_dies() -> None:
    with running_cluster() as cluster:
        run_async_model(cluster.url, SEEDS[0], lambda: asyncio.run(cluster.leader()).kill())
