# SPDX-License-Identifier: Apache-2.0
"""Tests a five-node cluster under network partitions. Clients can always reach every node, so an
isolated node has the chance to serve stale data. No history may show a lost write or a stale read.
Prints the write outage in milliseconds."""
import pathlib
import tempfile
import time

import pytest
import pytest_asyncio

import firn
import network
from cluster import Cluster
from history import Workload
from program import run

NODES = 5
WRITES = 300  # Acknowledged writes required before, during and after a partition.


class Certificates:
    """A test CA and the certificates that it issued."""

    def __init__(self, directory):
        self.directory = pathlib.Path(directory)
        run("cert", "dev", "--directory", directory, "--nodes", str(NODES),
            *(word for number in range(1, NODES + 1) for word in ("--host", f"10.77.0.{number}")))

    def of_node(self, number):
        name = str(self.directory / f"node-{number}")
        authority = str(self.directory / "ca.pem")
        return {"tls-certificate": f"{name}.pem", "tls-key": f"{name}.key",
                "tls-client-ca": authority, "tls-client-certificates": "required",
                "peer-tls-certificate": f"{name}.pem", "peer-tls-key": f"{name}.key",
                "peer-tls-ca": authority}

    def of_client(self):
        return firn.Tls(*((self.directory / name).read_bytes()
                          for name in ("ca.pem", "client.pem", "client.key")))


@pytest_asyncio.fixture(name="tls_cluster")
async def _tls_cluster(net, grown):
    with tempfile.TemporaryDirectory(prefix="firn-certificates-") as directory:
        certificates = Certificates(directory)
        cluster = Cluster(place=net.add_host, memtable="64KiB", settings_of=certificates.of_node,
                          tls=certificates.of_client())
        async with grown(cluster, NODES):
            yield cluster


@pytest.fixture(name="cut_and_heal")
def _cut_and_heal(net, capsys):
    """Partitions the network under load, heals it and checks the history."""
    async def run(cluster, cut, what):
        async with Workload(cluster) as workload:
            await workload.await_writes(WRITES)
            leader = await cluster.leader()
            since = time.monotonic_ns()
            cut(leader.place)
            await workload.await_writes(WRITES)
            gap_ms = workload.gap_ms(since)
            net.heal()
            await workload.await_writes(WRITES)
            await workload.check()
        with capsys.disabled():
            print(f"\n{what}: {gap_ms:.0f} ms without an acknowledged write, "
                  f"{workload.writes} of them and {workload.reads} reads checked")
    return run


async def test_isolated_leader_serves_no_stale_reads(spread_cluster, cut_and_heal):
    await cut_and_heal(spread_cluster, lambda leader: leader.unplug(network.PEERS),
                       "leader without peers")


async def test_unreachable_leader_is_replaced(spread_cluster, cut_and_heal):
    await cut_and_heal(spread_cluster,
                       lambda leader: leader.unplug(network.PEERS, network.CLIENTS), "leader gone")


async def test_leader_that_cannot_send_is_replaced(spread_cluster, cut_and_heal):
    await cut_and_heal(spread_cluster, lambda leader: leader.mute(), "mute leader")


async def test_leader_that_cannot_receive_steps_down(spread_cluster, cut_and_heal):
    await cut_and_heal(spread_cluster, lambda leader: leader.deafen(), "deaf leader")


def _split(net):
    """Separates the leader and one follower from the other three nodes."""
    def split(leader):
        other = next(host for host in net.hosts if host is not leader)
        leader.split_off()
        other.split_off()
    return split


async def test_majority_makes_progress(net, spread_cluster, cut_and_heal):
    await cut_and_heal(spread_cluster, _split(net), "leader among two of five")


async def test_majority_makes_progress_with_tls(net, tls_cluster, cut_and_heal):
    await cut_and_heal(tls_cluster, _split(net), "leader among two of five, TLS")
