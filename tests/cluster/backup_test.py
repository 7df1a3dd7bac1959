# SPDX-License-Identifier: Apache-2.0
"""Tests backing up a running cluster and restoring it."""
import asyncio
import itertools
import os
import pathlib
import signal
import subprocess
from collections.abc import Callable

import pytest

import firn
from cluster import Cluster, Loopback, Node
from database_sample import DatabaseSample
from program import PROGRAM, run
from waiting import SECONDS_MAX, until_async

DONE, FAILED, NOT_AVAILABLE = 0, 1, 3
WRITERS = 4
WRITES = 300  # Acknowledged writes required before, during and after.


def checkpoints(node):
    return list((node.directory / "data").glob("checkpoint-*"))


async def write_bulk_data(cluster):
    """Writes more data than pipes and sockets can buffer."""
    async with cluster.client(timeout=SECONDS_MAX) as client:
        for i in range(20):
            await client.Put(key=b"large%d" % i, value=os.urandom(1_000_000))


async def test_backup_under_load_contains_all_earlier_writes(grown, tmp_path):
    async with grown(Cluster(memtable="64KiB"), 3) as cluster:
        written = {}  # Key to value and revision.
        sample = DatabaseSample(cluster.nodes[0])

        async def write(client, writer):
            for i in itertools.count():
                key, value = b"%d/\0\xff/%d" % (writer, i), b"value\n%d" % i
                written[key] = value, (await client.Put(key=key, value=value)).revision

        async with cluster.client(timeout=SECONDS_MAX) as client:
            writers = [asyncio.create_task(write(client, writer)) for writer in range(WRITERS)]
            await until_async(lambda: len(written) >= WRITES, "writes")
            sample = await asyncio.to_thread(DatabaseSample, cluster.nodes[1], sample)
            before = dict(written)
            path = tmp_path / "monday.firn"
            leader = await cluster.leader()
            follower = next(node for node in cluster.nodes if node is not leader)
            done = await asyncio.to_thread(run, "backup", path, "--node", follower.client_address)
            assert done.stdout.startswith(f"{path}: ")
            count = len(written)
            await until_async(lambda: len(written) >= count + WRITES, "more writes")
            for writer in writers:
                writer.cancel()
            await asyncio.gather(*writers, return_exceptions=True)
        await until_async(lambda: not checkpoints(follower), "the checkpoint is removed")
        assert list(tmp_path.iterdir()) == [path]
        assert ": whole, " in run("restore", path, "--check").stdout

        new = Node(tmp_path / "new", {}, Loopback())
        cluster.nodes.append(new)  # For cleanup.
        assert "firn serve --data" in run("restore", path, "--data", new.directory / "data").stdout
        new.start()
        await new.ready()
        async with firn.Client([new.client_address], timeout=SECONDS_MAX) as client:
            for key, (value, revision) in before.items():
                entry = await client.Get(key=key)
                assert (entry.value, entry.revision) == (value, revision)
            later = max(revision for _, revision in written.values())
            assert (await client.Put(key=b"new", value=b"value")).revision > later
        other = Node(tmp_path / "other", {}, Loopback())
        cluster.nodes.append(other)
        other.start(join=new.client_address)
        await other.ready()
        assert run("get", "new", "--node", other.client_address).stdout == "value"
        sample.check_new_cluster(other)


async def test_large_values_go_to_blob_files_and_survive_a_restore(grown, tmp_path):
    async with grown(Cluster(memtable="64KiB"), 1) as cluster:
        node = cluster.nodes[0]
        written = {}
        async with cluster.client(timeout=SECONDS_MAX) as client:
            async def write_and_find_blob_files():
                key = b"%d" % (len(written) % 1_000)
                written[key] = os.urandom(20_000)
                await client.Put(key=key, value=written[key])
                return list(node.directory.glob("data/store-*/*.blob"))

            await until_async(write_and_find_blob_files, "a blob file")
        run("flush", "--node", node.client_address)
        assert ".blob" in run("levels", "--node", node.client_address).stdout
        run("backup", tmp_path / "backup", "--node", node.client_address)
        new = Node(tmp_path / "new", {}, Loopback())
        cluster.nodes.append(new)  # For cleanup.
        run("restore", tmp_path / "backup", "--data", new.directory / "data")
        store = next(new.directory.glob("data/store-*"))
        assert ".blob" in run("levels", store).stdout
        assert "+ blob B" in run("inspect", "manifest", max(store.glob("MANIFEST-*"))).stdout
        assert "no errors" in run("inspect", "table", next(store.glob("*.blob"))).stdout
        new.start()
        await new.ready()
        async with firn.Client([new.client_address], timeout=SECONDS_MAX) as client:
            assert {entry.key: entry.value async for entry in client.scan()} == written


async def test_backup_works_through_pipes_and_truncation_is_detected(grown, tmp_path):
    async with grown(Cluster(), 1) as cluster:
        await write_bulk_data(cluster)
        node = cluster.nodes[0]
        backup = [PROGRAM, "backup", "-", "--node", node.client_address]
        with subprocess.Popen(backup, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as whole:
            subprocess.run([PROGRAM, "restore", "-", "--data", tmp_path / "whole"],
                           stdin=whole.stdout, capture_output=True, timeout=SECONDS_MAX, check=True)
            assert (whole.wait(SECONDS_MAX), whole.stderr.read()) == (DONE, b"")

        with subprocess.Popen(backup, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as cut:
            begun = cut.stdout.read(1000)
            assert len(checkpoints(node)) == 1
            node.kill()
            received = begun + cut.stdout.read()
            assert cut.wait(SECONDS_MAX) == NOT_AVAILABLE
            assert b"the backup was interrupted" in cut.stderr.read()
        said = run("restore", "-", "--data", tmp_path / "cut", given=received,
                   exit_code=FAILED).stderr
        assert "standard input is truncated after" in said
        assert not (tmp_path / "cut").exists()
        node.start()
        await node.ready()
        assert not checkpoints(node)


def has_file_open_in(pid: int, directory: pathlib.Path) -> bool:
    try:
        return any(link.readlink().parent == directory
                   for link in pathlib.Path(f"/proc/{pid}/fd").iterdir())
    except FileNotFoundError:  # A descriptor was closed meanwhile.
        return False


async def test_interrupted_backup_leaves_no_files(grown, tmp_path):
    async with grown(Cluster(), 1) as cluster:
        node = cluster.nodes[0]
        node.pause()
        with subprocess.Popen([PROGRAM, "backup", tmp_path / "monday.firn", "--node",
                               node.client_address]) as backup:
            await until_async(lambda: has_file_open_in(backup.pid, tmp_path), "the backup begins")
            backup.send_signal(signal.SIGINT)
            assert backup.wait(SECONDS_MAX) == -signal.SIGINT
        assert not list(tmp_path.iterdir())


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give files away")
async def test_data_rebuilt_by_root_belongs_to_the_service_user(
        grown: Callable, tmp_path: pathlib.Path) -> None:
    service = (12345, 54321)
    async with grown(Cluster(), 1) as cluster:
        run("backup", tmp_path / "backup", "--node", cluster.nodes[0].client_address)
    for name in ("restored", "home"):
        (tmp_path / name).mkdir()
        os.chown(tmp_path / name, *service)
    run("restore", tmp_path / "backup", "--data", tmp_path / "restored")
    run("restore", tmp_path / "backup", "--data", tmp_path / "home/data")
    run("recover", tmp_path / "restored", "--to", tmp_path / "recovered", "--yes")
    run("repair", tmp_path / "restored/store-1", "--to", tmp_path / "repaired", exit_code=3)
    assert [path.name for path in tmp_path.rglob("*")
            if (path.stat().st_uid, path.stat().st_gid) != service] == ["backup"]
