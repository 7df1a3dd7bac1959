# SPDX-License-Identifier: Apache-2.0
"""Tests DeleteRange on real nodes: with a member down, in backups and archives, and undone."""
import asyncio

import grpc
import pytest

import firn
from archiving import Member, moment, noise, restored
from cluster import Cluster
from firn.v1 import kv_pb2, kv_pb2_grpc
from waiting import SECONDS_MAX


async def delete_through(node, key):
    """Lets the node forward the call, which the client would send to the leader."""
    async with grpc.aio.insecure_channel(node.client_address) as channel:
        request = kv_pb2.DeleteRangeRequest(start=key, end=key + b"\0")
        await kv_pb2_grpc.KVServiceStub(channel).DeleteRange(request, timeout=SECONDS_MAX)


@pytest.mark.parametrize("restarts", [False, True])
async def test_the_first_range_deletes_need_only_a_majority(grown, restarts):
    async with grown(Cluster(), 3) as cluster, cluster.client(timeout=SECONDS_MAX) as client:
        await client.BatchWrite(operations=[("put", key, "") for key in "abcdefgh"])
        down = await cluster.leader()
        down.kill()
        others = [node for node in cluster.nodes if node is not down]
        for node in others if restarts else ():
            node.kill()
            node.start()
            await node.ready()
        await client.Put(key="h", value="")
        leader = await cluster.leader()
        [follower] = (node for node in others if node is not leader)
        await asyncio.gather(*(delete_through(follower, key) for key in (b"a", b"b", b"c", b"d")))
        await client.delete_range("e", "h")
        down.start()
        await down.ready()
        for endpoint in cluster.endpoints:
            assert [entry.key async for entry in client.scan(endpoint=endpoint)] == [b"h"]


def test_backups_archives_and_undo_follow_a_range_delete(tmp_path):
    archive, backup = tmp_path / "archive", tmp_path / "backup"
    old = noise(300, 1_000)
    with Member(tmp_path / "node", archive, memtable="64KiB") as node:
        node.start().put(old)
        node.etcd_put({"k1": "of etcd"})
        whole, before = node.state(), moment()
        with firn.SyncClient(node.addresses["client"], timeout=SECONDS_MAX) as client:
            revision = client.delete_range("k000001", None).revision
            client.backup(backup)
        deleted = ({"k000000": old["k000000"]}, whole[1])
        assert node.state() == deleted
        node.await_archived()
        node.firn("undo", "--prefix", "k", "--to", before)
        assert node.state() == whole
    assert restored(tmp_path / "of-backup", backup) == deleted
    assert restored(tmp_path / "after", archive, "--revision", revision) == deleted
    assert restored(tmp_path / "before", archive, "--revision", revision - 1) == whole
