# SPDX-License-Identifier: Apache-2.0
"""Tests nodes that return without their disk or at a new address, and nodes that share one command
line. A cluster is bootstrapped only once, and returning nodes rejoin it."""
import asyncio
import itertools
import shutil
import socket
import urllib.error
import urllib.request

import pytest

import firn
from cluster import Cluster, Loopback, Node
from returning import free_addresses, lose_disk, readiness, write
from waiting import LONG_SECONDS_MAX, SECONDS_MAX, until_async


def move(node):
    """Makes the next start use different ports."""
    (node.directory / "data" / "ADDRESSES").unlink()
    # A node that has only just got its vote has them here too.
    (node.directory / "data" / "JOIN").unlink(missing_ok=True)
    node.addresses = dict(node.place.addresses)


def is_listening(address):
    host, port = address.split(":")
    try:
        socket.create_connection((host, int(port)), timeout=SECONDS_MAX).close()
        return True
    except ConnectionRefusedError:
        return False


async def test_removed_node_reports_it_and_disconnects_etcd_clients(grown):
    async with grown(Cluster(etcd_listen="127.0.0.1:0"), 3) as cluster:
        leader = await cluster.leader()
        removed = next(node for node in cluster.nodes if node is not leader)
        async with cluster.client(timeout=SECONDS_MAX) as client:
            status = await client.GetStatus(endpoint=removed.client_address)
            await client.RemoveMember(node_id=status.node_id)
        await until_async(lambda: "was removed" in readiness(removed), "the removal", removed)
        await until_async(lambda: not is_listening(removed.addresses["etcd"]),
                          "the port closes", removed)
        await until_async(lambda: "this node is no longer needed" in removed.log(),
                          "the leader's confirmation", removed)


async def test_learner_that_was_down_learns_of_its_removal(grown):
    async with grown(Cluster(), 1) as cluster:
        learner = await cluster.add(learner="true")
        learner.stop()
        async with cluster.client(timeout=SECONDS_MAX) as client:
            await client.RemoveMember(node_id=int(learner.addresses["node"]))
        learner.start(join=cluster.nodes[0].client_address)
        await learner.ready()
        await until_async(lambda: "was removed" in readiness(learner), "the removal", learner)


async def test_container_without_a_volume_can_restart_repeatedly(grown):
    async with grown(Cluster(), 3) as cluster:
        first, second, third = cluster.nodes
        for restart in range(3):
            lose_disk(third)
            third.start(join=first.client_address)
            await third.ready()
            await write([first.client_address, second.client_address], b"key%d" % restart)


async def test_first_node_does_not_bootstrap_again_after_disk_loss(grown):
    async with grown(Cluster(), 3) as cluster:
        first = cluster.nodes[0]
        await write(cluster.endpoints, b"before")
        lose_disk(first)
        first.start()
        await until_async(lambda: "considers this node a member" in first.log(),
                          "the refusal", first)
        assert " error refusing to create a new cluster" in first.log()
        with pytest.raises(urllib.error.HTTPError) as refused:
            urllib.request.urlopen(f"http://{first.addresses['http']}/readyz", timeout=SECONDS_MAX)
        assert refused.value.code == 503
        assert "considers this node a member" in refused.value.read().decode()
        with pytest.raises(firn.FirnError):
            async with firn.Client([first.client_address], timeout=2) as client:
                await client.Put(key=b"lost", value=b"value")
        await write(cluster.endpoints, b"after")
        assert await asyncio.to_thread(first.stop) != 0
        first.start(join=cluster.nodes[1].client_address)
        await first.ready()
        await write([first.client_address], b"back")


async def test_cluster_bootstrapped_while_the_others_were_down_rejects_requests(grown):
    async with grown(Cluster(), 3) as cluster:
        first, *others = cluster.nodes
        await write(cluster.endpoints, b"before")
        for node in cluster.nodes:
            node.stop()
        shutil.rmtree(first.directory / "data")
        first.start()
        await first.ready()  # It cannot know that the cluster already exists.
        for node in others:
            node.start()
            await node.ready()
        await until_async(lambda: " error rejecting all requests" in first.log(),
                          "the rejection", first)
        async with firn.Client(cluster.endpoints, timeout=SECONDS_MAX) as client:
            assert (await client.Get(key=b"before")).value == b"value"
        first.stop()
        first.start()
        await first.ready()
        assert first.log().count(" error rejecting all requests") == 2


async def test_one_command_line_starts_all_nodes_in_any_order(tmp_path):
    for order in itertools.permutations(range(3)):
        clients = free_addresses(3)
        nodes = [Node(tmp_path / f"{order}-{i}", {}, Loopback())
                 for i in range(3)]
        try:
            for node, address in zip(nodes, clients):
                node.addresses["client"] = address
            for i in order:
                nodes[i].start(join=",".join(clients))
            await asyncio.gather(*(node.ready() for node in nodes))
            assert len({node.addresses["cluster"] for node in nodes}) == 1
            await write(clients, b"key")
        finally:
            for node in nodes:
                node.kill()


async def test_first_listed_node_rejoins_after_disk_loss(tmp_path):
    clients = free_addresses(3)
    nodes = [Node(tmp_path / str(i), {}, Loopback()) for i in range(3)]
    try:
        for node, address in zip(nodes, clients):
            node.addresses["client"] = address
            node.start(join=",".join(clients))
        await asyncio.gather(*(node.ready() for node in nodes))
        founded = nodes[0].addresses["cluster"]
        async with firn.Client(clients, timeout=SECONDS_MAX) as client:
            async def all_vote():
                members = (await client.GetStatus()).members
                return sum(not member.is_learner for member in members) >= 3

            await until_async(all_vote, "three voters", *nodes, seconds=LONG_SECONDS_MAX)
        await write(clients, b"key")
        lose_disk(nodes[0])
        nodes[0].start(join=",".join(clients))
        await nodes[0].ready()
        assert nodes[0].addresses["cluster"] == founded
        async with firn.Client([clients[0]], timeout=SECONDS_MAX) as client:
            assert (await client.Get(key=b"key")).value == b"value"
    finally:
        for node in nodes:
            node.kill()


async def test_members_rejoin_at_new_addresses(grown):
    async with grown(Cluster(), 3) as cluster:
        first, second, third = cluster.nodes
        await write(cluster.endpoints, b"before")
        former = third.client_address
        third.stop()
        move(third)
        third.start()
        await third.ready()
        await write([third.client_address], b"moved")
        async with firn.Client([first.client_address], timeout=SECONDS_MAX) as client:
            async def has_moved():
                return all(member.client_address != former
                           for member in (await client.GetStatus()).members)

            await until_async(has_moved, "the new address", seconds=LONG_SECONDS_MAX)

        for node in cluster.nodes:
            node.stop()
            move(node)
        first.start()
        await first.ready()
        for node in (second, third):
            node.start(join=first.client_address)
            await node.ready()
        await write(cluster.endpoints, b"all moved")
        for node in cluster.nodes:
            await write([node.client_address], b"at each")


async def test_member_returns_at_a_new_address_with_a_store_that_does_not_open(grown):
    async with grown(Cluster(), 3) as cluster:
        leader = await cluster.leader()
        follower, moved = (node for node in cluster.nodes if node is not leader)
        moved.stop()
        move(moved)
        manifests = list((moved.directory / "data").glob("store-*/MANIFEST*"))
        assert manifests
        for manifest in manifests:
            manifest.write_bytes(b"x" * manifest.stat().st_size)
        moved.start(join=follower.client_address)
        await moved.ready()
        async with firn.Client([leader.client_address], timeout=SECONDS_MAX) as client:
            async def is_listed():
                return any(member.client_address == moved.client_address
                           for member in (await client.GetStatus()).members)

            await until_async(is_listed, "the new address", moved)
