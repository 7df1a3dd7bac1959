# SPDX-License-Identifier: Apache-2.0
"""Tests recovery from one survivor after a permanent loss of quorum."""
import json
import shutil

import firn
from cluster import Cluster, Loopback, Node
from database_sample import DatabaseSample
from program import run
from waiting import SECONDS_MAX

MAKES_NO_SENSE = 2


def content_of(directory):
    return {path.relative_to(directory): path.read_bytes()
            for path in directory.rglob("*") if path.is_file()}


async def fill(cluster, count):
    """Returns the revision of each key. The last node has all of them."""
    async with cluster.client(timeout=SECONDS_MAX) as client:
        revisions = [(await client.Put(key=b"key%d" % i, value=b"value%d" % i)).revision
                     for i in range(count)]
    run("get", f"key{count - 1}", "--node", cluster.nodes[-1].client_address)
    return revisions


def recovered(cluster, survivor, directory):
    """Prepares a node with data recovered from the stopped survivor."""
    node = Node(directory, {}, Loopback())
    cluster.nodes.append(node)  # For cleanup.
    run("recover", survivor.directory / "data", "--to", directory / "data", "--yes")
    return node


async def test_last_survivor_of_three_bootstraps_a_new_cluster(grown, tmp_path):
    async with grown(Cluster(memtable="64KiB"), 3) as cluster:
        *lost, survivor = cluster.nodes
        sample = DatabaseSample(survivor)
        revisions = await fill(cluster, 1000)
        sample = DatabaseSample(survivor, sample)
        for node in lost:
            node.kill()
            shutil.rmtree(node.directory / "data")
        data = survivor.directory / "data"
        run("recover", data, "--to", tmp_path / "no", "--yes", exit_code=1)  # Still running.
        survivor.stop()
        before = content_of(data)
        run("recover", data, "--to", tmp_path / "no", exit_code=MAKES_NO_SENSE)  # Not confirmed.
        assert not (tmp_path / "no").exists()
        new = recovered(cluster, survivor, tmp_path / "new")
        assert content_of(data) == before

        new.start()
        await new.ready()
        assert new.addresses["cluster"] != survivor.addresses["cluster"]
        async with firn.Client([new.client_address], timeout=SECONDS_MAX) as client:
            for i, revision in enumerate(revisions):
                entry = await client.Get(key=b"key%d" % i)
                assert (entry.value, entry.revision) == (b"value%d" % i, revision)
            assert (await client.Put(key=b"new", value=b"value")).revision > max(revisions)
        sample.check_new_cluster(new)
        ask = ("--endpoints", new.client_address)
        run("cas", "key0", "--if-revision", revisions[0], "changed", *ask)
        run("cas", "key0", "--if-revision", revisions[0], "again", *ask, exit_code=1)

        other = Node(tmp_path / "other", {}, Loopback())
        cluster.nodes.append(other)
        other.start(join=new.client_address)
        await other.ready()
        there = ("--node", other.client_address, "--json")
        assert json.loads(run("get", "key0", *there).stdout)["value"] == "changed"
        assert json.loads(run("get", "key999", *there).stdout)["revision"] == revisions[999]


async def test_recovery_applies_transactions_that_are_only_in_the_log(grown, tmp_path):
    async with grown(Cluster(), 1) as cluster:
        [survivor] = cluster.nodes
        sample = DatabaseSample(survivor)
        survivor.kill()
        new = recovered(cluster, survivor, tmp_path / "new")
        new.start()
        sample.check_new_cluster(await new.ready())


async def test_old_members_do_not_disrupt_the_recovered_cluster(grown, tmp_path):
    async with grown(Cluster(), 3) as cluster:
        _, old, survivor = cluster.nodes
        await fill(cluster, 10)
        for node in cluster.nodes:
            node.stop()
        new = recovered(cluster, survivor, tmp_path / "new")
        new.addresses = dict(survivor.addresses)
        new.start()
        await new.ready()
        old.start()
        new.await_log(", this node to ")  # It has refused one of another cluster.
        run("put", "key", "value", "--node", new.client_address)
