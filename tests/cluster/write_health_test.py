# SPDX-License-Identifier: Apache-2.0
"""Three nodes on peer links that lose large packets. Every health check must tell whether a write
can commit, and a sound majority must take over."""
import os
import urllib.error
import urllib.request

import grpc
import pytest
import pytest_asyncio

from cluster import Cluster
from firn.v1 import kv_pb2, kv_pb2_grpc
from program import run
from waiting import SECONDS_MAX, until

SERVING = b"\x08\x01"  # A grpc.health.v1.HealthCheckResponse.


@pytest_asyncio.fixture(name="cluster")
async def _cluster(net, grown):
    def ports(number):
        return dict.fromkeys(["http-listen", "etcd-listen"], f"10.77.0.{number}:0")

    async with grown(Cluster(place=net.add_host, settings_of=ports, insecure="true"), 3) as cluster:
        yield cluster


def passes(node, port, path):
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with direct.open(f"http://{node.addresses[port]}{path}", timeout=SECONDS_MAX):
            return True
    except urllib.error.HTTPError as error:
        error.close()
        return False


def is_serving(node, port):
    with grpc.insecure_channel(node.addresses[port]) as channel:
        check = channel.unary_unary("/grpc.health.v1.Health/Check")
        return check(b"", timeout=SECONDS_MAX) == SERVING


def await_health(nodes, is_healthy):
    def answers(node):
        return {passes(node, "http", "/readyz"), passes(node, "etcd", "/readyz"),
                passes(node, "etcd", "/health"), is_serving(node, "client"),
                is_serving(node, "etcd")}

    until(lambda: all(answers(node) == {is_healthy} for node in nodes), f"health {is_healthy}")
    assert all(passes(node, port, "/livez") for node in nodes for port in ("http", "etcd"))


def lose_a_write(leader):
    with grpc.insecure_channel(leader.client_address) as channel, pytest.raises(grpc.RpcError):
        kv_pb2_grpc.KVServiceStub(channel).Put(
            kv_pb2.PutRequest(key=b"lost", value=os.urandom(4000)), timeout=2)


async def test_a_sound_majority_takes_over(cluster):
    leader = await cluster.leader()
    leader.place.set_switch_mtu(1400)
    lose_a_write(leader)
    await_health([leader], False)
    async with cluster.client(timeout=SECONDS_MAX) as client:
        await client.Put(key="large", value=os.urandom(4000))
    await_health([node for node in cluster.nodes if node is not leader], True)
    await_health([leader], False)
    leader.place.set_switch_mtu(1500)
    await_health(cluster.nodes, True)


async def test_no_member_is_healthy_without_a_sound_majority(cluster, net):
    leader = await cluster.leader()
    for host in net.hosts:
        host.set_switch_mtu(1400)
    lose_a_write(leader)
    await_health(cluster.nodes, False)
    until(lambda: "cannot commit writes: the link to the leader"
          in run("status", "--endpoints", leader.client_address).stdout, "the reason")
    leader.await_log("writes cannot commit")
    for host in net.hosts:
        host.set_switch_mtu(1500)
    await_health(cluster.nodes, True)
    assert await cluster.leader() is leader
