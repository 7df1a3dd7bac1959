# SPDX-License-Identifier: Apache-2.0
"""The rows of the benchmark. A new workload needs a client program for each system: see runs.py."""
import dataclasses
import pathlib
import sys

# The command of each system's client, with Firn's first. A bare name is a program of the build.
Workload = dict[str, list[str]]

PYTHON_GETS = [sys.executable, "-B", str(pathlib.Path(__file__).with_name("python_gets.py"))]
TRANSFERS = {"firn": ["firn-bench-transfers"], "postgres": ["firn-bench-transfers-postgres"]}


@dataclasses.dataclass(frozen=True)
class Row:
    workload: Workload
    nodes: int
    keys: int
    clients: int


ROWS = {
    "python-gets": Row({"firn": PYTHON_GETS, "valkey": PYTHON_GETS},
                       nodes=1, keys=10_000, clients=1),
    "python-gets-tuned": Row({"firn": PYTHON_GETS, "valkey": [*PYTHON_GETS, "--tuned"]},
                             nodes=1, keys=10_000, clients=1),
    "transfers": Row({**TRANSFERS, "etcd": ["firn-bench-transfers-etcd"]},
                     nodes=3, keys=10_000, clients=32),
    "hot-transfers": Row(TRANSFERS, nodes=3, keys=10, clients=32),
}
