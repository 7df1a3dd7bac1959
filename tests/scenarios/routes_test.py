# SPDX-License-Identifier: Apache-2.0
"""The routes of conftest.py are what they claim to be, and Python's SyncClient can use each."""
import asyncio
import socket

import pytest

import firn
from cluster import Cluster
from waiting import SECONDS_MAX, until


def test_the_balancer_spreads_the_calls_of_one_connection_over_hidden_members(
        by_balancer: Cluster) -> None:
    for node in by_balancer.nodes:
        if not node.is_running:
            node.start()
    members: set[int] = set()
    with firn.SyncClient(by_balancer.balancer, timeout=SECONDS_MAX) as client:
        until(lambda: members.add(client.GetStatus().node_id) or len(members - {0}) == 3,
              "each member answers")
        client.Get(key="key")
        advertised = {member.client_address for member in client.GetStatus().members}
    assert len(advertised) == 3
    for host, port in (address.split(":") for address in advertised):
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection((host, int(port)))


def test_a_sync_client_writes_through_a_follower(cluster: Cluster) -> None:
    leader = asyncio.run(cluster.leader())
    follower = next(node for node in cluster.nodes if node is not leader)
    with firn.SyncClient(cluster.balancer or follower.client_address, timeout=SECONDS_MAX) as client:
        client.Put(key="key", value="1")
        assert client.Get(key="key").value == b"1"
