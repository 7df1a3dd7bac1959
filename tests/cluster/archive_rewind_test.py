# SPDX-License-Identifier: Apache-2.0
"""Restores the archive of a cluster whose disks have gone back to a snapshot."""
import shutil

import pytest

from archiving import Member, cluster_of, moment, restored, spans
from program import run
from waiting import until


@pytest.mark.parametrize("size, durability", [(1, "disk"), (1, "process"), (3, "disk")])
def test_disks_that_go_back_to_a_snapshot_start_another_history(tmp_path, size, durability):
    archive = tmp_path / "archive"
    with cluster_of(size, tmp_path, archive, durability=durability) as members:
        def restart(change_disk, **settings):
            for member in members:
                member.await_archived()
            for member in members:
                member.kill()
                change_disk(member.data, member.directory / "snapshot")
            for member in members:
                member.serve({**member.settings, **settings})
            for member in members:
                member.await_ready()
            for member in members:
                member.await_archived()

        def go_back(data, snapshot):
            shutil.rmtree(data)
            snapshot.rename(data)

        def keys(name, *flags):
            return restored(tmp_path / name, archive, *flags)[0]

        node = members[0]
        node.await_highest_level()
        node.put({"k": "snapshot"})
        restart(shutil.copytree)
        for number in range(20):
            revision = node.put({"k": f"abandoned{number}"})
            if number == 10:
                abandoned = moment()
        restart(go_back, **({"archive_take_over": "true"} if size == 1 else {}))
        assert keys("idle") == {"k": "snapshot"}
        assert "directory behind the archive" in [span["cause"] for span in spans(archive)]
        said = run("restore", archive, "--revision", revision, "--data", tmp_path / "no", exit_code=1)
        assert "by its time" in said.stderr
        for number in range(40):
            node.put({"k": f"new{number}"})
            if number in (0, 39):  # Before and after the new log outgrows the abandoned one.
                for member in members:
                    member.await_archived()
                assert keys(f"newest{number}") == {"k": f"new{number}"}
                assert keys(f"past{number}", "--at", abandoned) == {"k": "abandoned10"}


def test_a_snapshot_from_before_the_archive_is_behind_it_too(tmp_path):
    archive, snapshot = tmp_path / "archive", tmp_path / "snapshot"
    with Member(tmp_path / "node", archive_interval="50ms") as node:
        node.start().put({"k": "snapshot"})
        assert node.stop() == 0
        shutil.copytree(node.data, snapshot)
        node.start(archive=archive)
        revisions = [node.put({"k": f"abandoned{number}"}) for number in range(20)]
        node.await_archived()
        assert node.stop() == 0
        shutil.rmtree(node.data)
        snapshot.rename(node.data)
        node.start(archive=archive)
        until(lambda: node.archive()["stopped"], "the refusal", node)
        for number in range(8):
            node.put({"k": f"new{number}"})
        assert node.stop() == 0
        known = set(archive.glob("*/manifest/*"))
        node.start(archive=archive, archive_take_over="true").await_archived()
        assert restored(tmp_path / "newest", archive)[0] == {"k": "new7"}
        run("restore", archive, "--revision", revisions[3], "--data", tmp_path / "no", exit_code=1)

        node.kill()
        for manifest in set(archive.glob("*/manifest/*")) - known:
            manifest.unlink()
        run("restore", archive, "--revision", revisions[3], "--data", tmp_path / "no", exit_code=1)
        node.start(archive=archive).await_archived()
        assert restored(tmp_path / "repaired", archive)[0] == {"k": "new7"}


def test_a_member_that_was_removed_in_the_abandoned_history_is_a_member_again(tmp_path):
    archive = tmp_path / "archive"
    with cluster_of(3, tmp_path, archive) as members:
        def restart(change_disk):
            for member in members:
                member.end()
                change_disk(member.data, member.directory / "snapshot")
            for member in members:
                member.serve(member.settings)
            for member in members:
                member.await_ready()

        def go_back(data, snapshot):
            shutil.rmtree(data)
            snapshot.rename(data)

        first, _, third = members
        first.await_highest_level()
        restart(shutil.copytree)
        third.await_archived()
        folder = archive / third.archive()["name"]
        first.firn("remove-member", third.addresses["node"])
        until(lambda: any(folder.glob("FIRN-REMOVED*")), "the mark of the removal", third)
        for member in members:
            member.end()
        restart(go_back)
        first.put({"k": "newest"})
        third.await_archived()
    for other in set(archive.glob("*/")) - {folder}:
        shutil.rmtree(other)
    assert restored(tmp_path / "newest", archive)[0] == {"k": "newest"}
