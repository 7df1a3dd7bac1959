# SPDX-License-Identifier: Apache-2.0
"""Tests a full disk on a single node, and on one of five. No acknowledged write is lost, reads keep
working, and writes resume once there is space. Prints the write outage in milliseconds."""
import random
import tempfile
import time

import grpc
import grpc.aio
import pytest

import firn
import small_disk
from cluster import Cluster
from firn.v1 import kv_pb2, kv_pb2_grpc
from history import Workload
from waiting import SECONDS_MAX, until_async

MIB = 1 << 20
# Without its ballast, the disk holds what the others wrote meanwhile twice: as log and as tables.
DISK_BYTES, FREE_BYTES = 96 * MIB, 12 * MIB
VALUE_BYTES = 10_000
VALUES = 20  # Per batch.
FILLING_SECONDS_MAX = 180  # Setup timeout, for the disk to fill and its node to fall behind.
WRITES = 100
SETTINGS = {"memtable": "1MiB", "memory": "16MiB", "log_segment": "1MiB", "log_kept": "2MiB"}


@pytest.fixture(name="disk")
def _disk(mounts):  # pylint: disable=unused-argument
    with tempfile.TemporaryDirectory(prefix="firn-disk-") as directory:
        disk = small_disk.SmallDisk(directory, DISK_BYTES, FREE_BYTES)
        yield disk
        disk.end()


@pytest.fixture(name="cluster_with")
def _cluster_with(disk, grown):
    """Creates a cluster in which the given node uses the small disk."""
    def cluster_with(number, size):
        return grown(Cluster(**SETTINGS, settings_of=lambda node: (
            {"data": str(disk.directory / "data")} if node == number else {})), size)
    return cluster_with


class Filler:
    """Writes large values and tracks which were acknowledged."""

    def __init__(self, client):
        self.values = {}
        self._client = client
        self._random = random.Random(1)

    async def write(self, **how):
        batch = {f"fill{len(self.values) + i}": self._random.randbytes(VALUE_BYTES)
                 for i in range(VALUES)}
        await self._client.BatchWrite(
            operations=[("put", key, value) for key, value in batch.items()], **how)
        self.values |= batch

    async def check(self):
        for key, value in self.values.items():
            response = await self._client.Get(key=key)
            assert response.found and response.value == value, key


async def _status_of_a_put(address):
    async with grpc.aio.insecure_channel(address) as channel:
        try:
            await kv_pb2_grpc.KVServiceStub(channel).Put(
                kv_pb2.PutRequest(key=b"x", value=b"1"), timeout=SECONDS_MAX)
        except grpc.aio.AioRpcError as error:
            return error.code(), error.details()
    return grpc.StatusCode.OK, ""


async def test_single_node_reports_a_full_disk_serves_reads_and_recovers(
        cluster_with, disk, capsys):
    async with cluster_with(1, 1) as cluster, cluster.client() as client:
        node = cluster.nodes[0]
        filler = Filler(client)
        with pytest.raises((firn.Unavailable, firn.UnknownOutcome), match="disk is full"):
            while True:
                await filler.write(timeout=5)
        assert len(filler.values) * VALUE_BYTES > FREE_BYTES / 4
        code, text = await _status_of_a_put(node.client_address)
        assert code is grpc.StatusCode.RESOURCE_EXHAUSTED and "full" in text, (code, text)
        causes = (await client.GetStorageStats()).slow_because
        assert any("is full" in cause for cause in causes), causes
        assert "warning the disk is full" in node.log()
        await filler.check()

        disk.make_space()
        since = time.monotonic()
        await client.Put(key="after", value="1", timeout=SECONDS_MAX)
        with capsys.disabled():
            print(f"\nspace: {(time.monotonic() - since) * 1000:.0f} ms until a write was "
                  f"acknowledged, {len(filler.values)} before it checked")
        await filler.check()
        node.kill()
        node.start()
        await node.ready()
        await filler.check()


@pytest.mark.parametrize("nodes", [1, 3])
async def test_nodes_start_without_a_free_byte_take_deletes_and_give_space_back(
        mounts, grown, tmp_path, nodes):
    disks = [small_disk.SmallDisk(tmp_path / f"disk{i}", 56 * MIB, 48 * MIB) for i in range(nodes)]
    cluster = Cluster(**SETTINGS, settings_of=lambda number: {
        "data": str(disks[number - 1].directory / "data")})
    try:
        async with grown(cluster, nodes), cluster.client(timeout=SECONDS_MAX) as client:
            filler = Filler(client)
            while len(filler.values) * VALUE_BYTES < 12 * MIB:
                await filler.write()
            for node, disk in zip(cluster.nodes, disks):
                node.kill()
                disk.fill()
                assert disk.free() == 0
            for node in cluster.nodes:
                node.start()
            for node in cluster.nodes:
                await node.ready()
            await filler.check()
            for key in list(filler.values)[100:]:
                await client.Delete(key=key)
                del filler.values[key]

            def has_space():
                return all(disk.free() > 6 * MIB for disk in disks)

            await until_async(has_space, "free space", seconds=FILLING_SECONDS_MAX)
            await filler.write()
            await filler.check()
    finally:
        for disk in disks:
            disk.end()


@pytest.mark.parametrize("number", [1, 2], ids=["leader", "follower"])
async def test_five_nodes_tolerate_one_full_disk(cluster_with, disk, capsys, number):
    async with (cluster_with(number, 5) as cluster, Workload(cluster) as workload,
                cluster.client(timeout=SECONDS_MAX) as client):
        full = cluster.nodes[number - 1]
        if await cluster.leader() is not cluster.nodes[0]:
            await client.TransferLeadership(node_id=1)
        filler = Filler(client)
        since = time.monotonic_ns()

        async def is_behind():
            await filler.write()
            return disk.free() < MIB and await _lags(client, cluster, full)

        await until_async(is_behind, "the full node falls behind", seconds=FILLING_SECONDS_MAX)
        await workload.await_writes(WRITES)
        gap_ms = workload.gap_ms(since)
        disk.make_space()
        await workload.check()
        await filler.check()
    with capsys.disabled():
        print(f"\ndisk full: {gap_ms:.0f} ms without an acknowledged write, {workload.writes} of "
              f"them, {workload.reads} reads and {len(filler.values)} large values checked")


async def _lags(client, cluster, full):
    """Whether another node is the leader and far ahead of the full one."""
    leader = await cluster.leader()
    if leader is full:
        return False
    status = await client.GetStatus(endpoint=leader.client_address)
    return any(member.client_address == full.client_address and member.lag > WRITES
               for member in status.members)
