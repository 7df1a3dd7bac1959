# SPDX-License-Identifier: Apache-2.0
"""Real processes with damaged files: a member is repaired, and a single node says what to do."""
import json
import urllib.error
import urllib.request

import pytest

from cluster import Cluster, Loopback, Node
from damaging import delete, flip, truncate
from database_sample import DatabaseSample
from program import run, try_run
from servers import ANY_PORT, NotReady
from waiting import until_async

SECONDS_MAX = 120
KEYS = 300


async def fill(cluster):
    async with cluster.client(timeout=SECONDS_MAX) as client:
        for i in range(KEYS):
            await client.Put(key=b"key%03d" % i, value=b"%d" % i * 200)


def try_backup(node):
    return try_run("backup", "-", "--node", node.client_address, text=False)


def has_all_keys(node):
    done = try_run("scan", "key", "--node", node.client_address)
    return done.returncode == 0 and done.stdout.count("\n") == KEYS


@pytest.mark.parametrize("damage", [flip, truncate, delete])
async def test_member_is_repaired_after_damage_to_each_of_its_files(grown, damage):
    patterns = ["IDENTITY", "raft/VOTE", "raft/*.wal", "store-*/*.sst", "store-*/MANIFEST*",
                "store-*/SUPER", "ADDRESSES", *(["raft", "store-*"] if damage is delete else [])]
    async with grown(Cluster(memtable="64KiB"), 3) as cluster:
        sample = DatabaseSample(cluster.nodes[0])
        await fill(cluster)
        for number, pattern in enumerate(patterns):
            node = cluster.nodes[number % 3]
            node.kill()
            # The kill may leave a file that was just created.
            path = max(path for path in (node.directory / "data").glob(pattern)
                       if path.is_dir() or any(path.read_bytes()))
            damage(path)
            node.start()
            await node.ready()
            # A backup verifies the store, and a member in doubt cannot lead.
            await until_async(lambda: try_backup(node).returncode == 0, "a backup",
                              seconds=SECONDS_MAX)
            transfer = ("transfer", number % 3 + 1, "--endpoints", ",".join(cluster.endpoints))
            await until_async(lambda: try_run(*transfer).returncode == 0, "a transfer",
                              seconds=SECONDS_MAX)
            await until_async(lambda: has_all_keys(node), "all keys", seconds=SECONDS_MAX)
            sample.check_member(node)
            assert all(each.is_running for each in cluster.nodes), pattern


async def test_running_member_is_repaired_when_a_flush_misses_its_files(grown):
    async with grown(Cluster(), 3) as cluster:
        await fill(cluster)
        sample = DatabaseSample(cluster.nodes[0])
        for number, (pattern, damage) in enumerate([
                ("store-*/MANIFEST*", truncate), ("store-*/MANIFEST*", delete),
                ("store-*/SUPER", truncate), ("store-*/SUPER", delete), ("store-*", delete)]):
            node = cluster.nodes[number % 3]
            run("put", "in-memory", "yes", "--endpoints", ",".join(cluster.endpoints))
            await until_async(lambda: has_all_keys(node), "the put", seconds=SECONDS_MAX)
            repairs = node.log().count("repair finished")
            damage(max((node.directory / "data").glob(pattern)))
            try_run("flush", "--node", node.client_address)
            await until_async(
                lambda: not node.is_running or node.log().count("repair finished") > repairs,
                "the repair", seconds=SECONDS_MAX)
            assert node.is_running, node.log()
            await until_async(lambda: has_all_keys(node), "all keys", seconds=SECONDS_MAX)
            sample.check_member(node)


def post(node, path, **fields):
    """Returns the open response of etcd's JSON API, also after an error."""
    try:
        return urllib.request.urlopen(f"http://{node.address}/v3/{path}", json.dumps(fields).encode(),
                                      timeout=SECONDS_MAX)
    except urllib.error.HTTPError as refused:
        return refused


def call(node, path, **fields):
    with post(node, path, **fields) as response:
        return response.readline().decode()


async def test_member_that_cannot_apply_renews_leases_and_sends_other_clients_away(grown):
    async with grown(Cluster(etcd_listen=ANY_PORT, auto_compaction="false"), 3) as cluster:
        await fill(cluster)
        victim = cluster.nodes[2]
        call(victim, "lease/grant", ID=7, TTL=600)
        with post(victim, "watch", create_request={"key": "aw=="}) as watch:
            assert b"created" in watch.readline()
            # A file in the place of each next store makes every fetch fail.
            for number in range(1, 1000):
                (victim.directory / "data" / f"store-{number}").touch()
            delete(max(victim.directory.glob("data/store-*/MANIFEST*")))
            try_run("flush", "--node", victim.client_address)
            assert b"cannot apply writes" in watch.readline()
        assert '"600"' in call(victim, "lease/keepalive", ID=7)
        assert "cannot apply writes" in call(victim, "kv/range", key="aw==")
        assert "there is no connection available" in call(victim, "kv/put", key="aw==")
        endpoints = ("--endpoints", ",".join(reversed(cluster.endpoints)))
        run("put", "moved", "yes", *endpoints)
        assert run("get", "moved", *endpoints).stdout.strip() == "yes"


async def test_scrub_finds_a_damaged_table_that_no_client_reads(grown):
    async with grown(Cluster(memtable="64KiB", auto_compaction="false"), 3) as cluster:
        await fill(cluster)
        leader = await cluster.leader()
        run("flush", "--node", leader.client_address)
        tables = list(leader.directory.glob("data/store-*/*.sst"))
        for table in tables:
            flip(table)
        await until_async(lambda: "repair finished" in leader.log(),
                          "the repair", seconds=SECONDS_MAX)
        assert any(table.name in leader.log() for table in tables)
        assert await cluster.leader() is not leader
        await until_async(lambda: has_all_keys(leader), "all keys", seconds=SECONDS_MAX)


async def test_damage_that_a_backup_finds_is_reported_before_any_scrub(grown):
    async with grown(Cluster(auto_compaction="false"), 1) as cluster:
        await fill(cluster)
        [node] = cluster.nodes
        run("flush", "--node", node.client_address)
        table = max(node.directory.glob("data/store-*/*.sst"), key=lambda path: path.stat().st_size)
        intact = table.read_bytes()
        flip(table)
        assert table.name.encode() in try_backup(node).stderr
        with table.open("r+b") as file:  # Leaves nothing for the scrub to find.
            file.write(intact)
        await until_async(lambda: "repair needed" in node.log() and table.name in node.log(),
                          "the report", seconds=SECONDS_MAX)


async def test_single_node_names_its_damaged_log_and_can_be_recovered(grown, tmp_path):
    async with grown(Cluster(), 1) as cluster:
        await fill(cluster)
        [node] = cluster.nodes
        node.kill()
        segment = max(node.directory.glob("data/raft/*.wal"))
        flip(segment)
        node.start()
        with pytest.raises(NotReady, match=f"{segment.name}.*firn recover"):
            await node.ready()
        recovered = Node(tmp_path / "recovered", {}, Loopback())
        cluster.nodes.append(recovered)
        done = run("recover", node.directory / "data", "--to", recovered.directory / "data", "--yes")
        assert segment.name in done.stderr
        recovered.start()
        await recovered.ready()
        run("get", "key000", "--node", recovered.client_address)
