# SPDX-License-Identifier: Apache-2.0
"""Runs the engine's model (model/main.cc) on three nodes. The same run on a directory shows that
the model expects what the engine does. FIRN_SEED chooses another seed."""
import json
import os
from collections.abc import Iterator

import pytest

from cluster import running_cluster
from program import run

SEEDS = [int(os.environ["FIRN_SEED"])] if "FIRN_SEED" in os.environ else range(1, 5)
OPERATIONS = 4000


@pytest.fixture(name="location", scope="module", params=["directory", "cluster"])
def _location(request: pytest.FixtureRequest,
              tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    if request.param == "directory":
        yield str(tmp_path_factory.mktemp("model"))
    else:
        with running_cluster() as cluster:
            yield cluster.url


@pytest.mark.parametrize("seed", SEEDS)
def test_random_operations_match_the_model(location: str, seed: int) -> None:
    done = run(location, seed, OPERATIONS, program=os.environ["FIRN_MODEL_CLIENT"])
    totals = json.loads(done.stdout)
    assert totals["commits"] > 20 and totals["conflicts"] > 20
