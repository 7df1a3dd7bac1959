# SPDX-License-Identifier: Apache-2.0
"""Starts the clusters and clients that the command line has chosen."""
import argparse
import contextlib
import pathlib
import shlex
import shutil
import subprocess
import sys
from collections.abc import Iterable, Iterator

from clusters import CLUSTERS, Cluster, FirnCluster
from comparisons import Client, Setup
from runs import ClientProgram
from zones import Loopback, Zones


def find_program(name: str) -> pathlib.Path:
    if not (path := shutil.which(name)):
        sys.exit(f"cannot find {name}: bench/README.md says how to build or install it")
    return pathlib.Path(path).absolute()


def rotations(systems: Iterable[str], rounds: int) -> Iterator[str]:
    """Yields each system once in each round. The next round starts with the next system."""
    order = list(systems)
    for _ in range(rounds):
        yield from order
        order = order[1:] + order[:1]


class Launcher(contextlib.ExitStack):
    """Closing it ends all that it has started."""

    def __init__(self, options: argparse.Namespace) -> None:
        super().__init__()
        self._options = options
        self._zones: Zones | None = None

    def start_cluster(self, system: str, setup: Setup) -> Cluster:
        program = find_program(getattr(self._options, system))
        if setup.has_zones and not self._zones:
            self._zones = self.enter_context(Zones())
        cluster = self.enter_context(CLUSTERS[system](program, setup, self._zones or Loopback()))
        if isinstance(cluster, FirnCluster):
            cluster.flags = [f"--memory={self._options.memory}MiB",
                             *shlex.split(self._options.firn_flags)]
        self._set_round_trip(0)  # PostgreSQL copies its whole directory to each standby.
        cluster.start()
        self._set_round_trip(setup.round_trip_seconds)
        return cluster

    def start_client(self, client: Client, cluster: Cluster) -> ClientProgram:
        address = cluster.wire_address() if client.takes_wire_address else cluster.address
        program = ClientProgram(
            [*cluster.network.wrapper(client.zone), *client.command, address + client.url_suffix,
             str(self.keys_of(client)), str(client.clients), *client.last_arguments], cluster)
        self.callback(program.close)
        return program

    def keys_of(self, client: Client) -> int:
        return min(client.keys, self._options.keys_max)

    def sync_disk(self) -> None:
        subprocess.run(["sync", "--file-system", self._options.data], check=True)

    def _set_round_trip(self, seconds: float) -> None:
        if self._zones:
            self._zones.round_trip_seconds = seconds
