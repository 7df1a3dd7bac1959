# SPDX-License-Identifier: Apache-2.0
"""What a node does and reports when its archive fails, or when it was away."""
import json
import os
import pathlib
import shutil
import subprocess
import urllib.request

import pytest

from archiving import Member, moment, outage, restored
from servers import NotReady
from waiting import SECONDS_MAX, until


def page(node: Member, path: str = "/api/v1/status") -> str:
    with urllib.request.urlopen(f"http://{node.addresses['http']}{path}",
                                timeout=SECONDS_MAX) as answer:
        return answer.read().decode()


def auth(node: Member, path: str, **fields: str) -> dict[str, str]:
    with urllib.request.urlopen(f"http://{node.address}/v3/auth/{path}", json.dumps(fields).encode(),
                                SECONDS_MAX) as answer:
        return json.load(answer)


def test_a_member_that_was_away_restores_the_moments_that_it_missed(tmp_path: pathlib.Path) -> None:
    archive = tmp_path / "archive"
    with (Member(tmp_path / "leader", etcd_listen="") as leader,
          Member(tmp_path / "away", archive, learner=True) as away):
        away.start(join=leader.start().addresses["client"])
        leader.await_highest_level()
        leader.put({"password": "old"})
        away.await_archived()
        assert away.stop() == 0
        leader.put(wanted := {"password": "new", "user": "alice"})
        before = moment()
        leader.delete(wanted)
        away.start().await_archived()
        assert restored(tmp_path / "restored", archive, "--at", before) == (wanted, {})
        leader.kill()
        until(lambda: json.loads(page(away))["archive"]["lag_seconds"] > 2, "the lag", away)


def test_only_a_new_url_that_refuses_the_node_keeps_it_down(tmp_path: pathlib.Path) -> None:
    archive, other = tmp_path / "archive", tmp_path / "other"
    with Member(tmp_path / "node", archive) as node, Member(tmp_path / "foreign", other) as foreign:
        node.start().put({"k": "v"})
        node.await_archived()
        foreign.start().await_archived()
        folder, foreign_folder = node.archive()["name"], foreign.archive()["name"]
        assert node.stop() == foreign.stop() == 0
        (other / foreign_folder).rename(other / folder)
        node.serve({**node.settings, "archive": other})
        assert node.wait() != 0 and "check the URL" in node.log()

        shutil.rmtree(archive)
        other.rename(archive)
        assert node.start().keys() == {"k": "v"}
        until(lambda: node.archive()["failures"], "the report", node)
        assert "archiving fails" in page(node)


def test_a_file_in_place_of_a_known_directory_does_not_keep_the_node_down(
        tmp_path: pathlib.Path) -> None:
    archive, aside = tmp_path / "archive", tmp_path / "aside"
    with Member(tmp_path / "node", archive) as node:
        node.start().await_archived()
        assert node.stop() == 0
        archive.rename(aside)
        archive.touch()
        node.start().put({"k": "v"})
        until(lambda: "not a directory" in node.archive()["error"], "the report", node)
        archive.unlink()
        aside.rename(archive)
        node.await_archived()
    assert restored(tmp_path / "restored", archive) == ({"k": "v"}, {})
    with pytest.raises(NotReady, match="not a directory"), Member(tmp_path / "new", __file__) as new:
        new.start()


def test_a_node_serves_without_its_key_file_until_that_is_back(tmp_path: pathlib.Path) -> None:
    archive, key, secret = tmp_path / "archive", tmp_path / "key", os.urandom(32).hex()
    with Member(tmp_path / "node", archive, archive_key_file=key) as node:
        with pytest.raises(NotReady, match="archive key file"):
            node.start()
        os.mkfifo(key)
        with subprocess.Popen(["sh", "-c", 'echo "$0" >"$1"', secret, key]) as writer:
            try:
                node.start().await_archived()
            finally:
                writer.kill()
        assert node.stop() == 0
        key.unlink()
        objects = sorted(archive.rglob("*"))
        node.start().put({"k": "v"})
        until(lambda: "archive key file" in node.archive()["error"], "the report", node)
        assert sorted(archive.rglob("*")) == objects
        key.write_text(secret)
        node.await_archived()
    assert restored(tmp_path / "new", archive, "--archive-key-file", key) == ({"k": "v"}, {})


def test_a_kill_after_the_last_upload_counts_no_gap(tmp_path: pathlib.Path) -> None:
    with Member(tmp_path / "node", tmp_path / "archive") as node:
        node.start().await_archived()
        node.put({"k": "v"})
        node.await_archived()
        node.kill()
        node.start().await_archived()
        assert node.archive()["gaps"] == 0


def test_lost_objects_are_reported_and_uploaded_again(tmp_path: pathlib.Path) -> None:
    archive = tmp_path / "archive"
    with Member(tmp_path / "node", archive) as node:
        node.start().put({"k": "v"})
        node.await_archived()
        assert node.stop() == 0
        shutil.rmtree(archive)
        node.start().await_archived()
        assert "gaps in the history: 1" in node.firn("status").stdout
        assert "firn_archive_gaps_total 1" in page(node, "/metrics")
        assert restored(tmp_path / "restored", archive) == ({"k": "v"}, {})


@pytest.mark.parametrize("detour", [False, True])
def test_a_start_before_the_mount_writes_nothing_below_it(tmp_path: pathlib.Path, detour: bool) -> None:
    mount = tmp_path / "mount"
    with Member(tmp_path / "node", mount / "archive") as node:
        node.start().await_archived()
        assert node.stop() == 0
        if detour:
            node.start(archive=tmp_path / "other").await_archived()
            assert node.stop() == 0
        server = mount.rename(tmp_path / "server")
        mount.mkdir()
        node.start().put({"k": "v"})
        until(lambda: "mount it" in node.archive()["error"], "the report", node)
        server.rename(mount)  # This fails unless the mount point is empty.
        node.await_archived()
        assert detour or node.archive()["gaps"] == 0


def test_a_copy_beside_its_running_original_does_not_archive(tmp_path: pathlib.Path) -> None:
    archive = tmp_path / "archive"
    with Member(tmp_path / "node", archive) as node, Member(tmp_path / "copy", archive) as copy:
        node.start().await_archived()
        node.pause()
        shutil.copytree(node.data, copy.data, ignore=shutil.ignore_patterns("ADDRESSES"))
        node.resume()
        copy.start().await_log("is a copy of")
        node.put({"k": "v"})
        node.await_archived()


def test_the_backlog_and_its_moments_survive_a_restart(tmp_path: pathlib.Path) -> None:
    archive = tmp_path / "archive"
    with Member(tmp_path / "node", archive) as node:
        node.start().await_archived()
        with outage(archive):
            node.put({"k": "first"})
            between = moment()
            node.put({"k": "second"})
            lag = node.archive()["lag_ms"]
            assert node.stop() == 0
            assert node.start().archive()["lag_ms"] >= lag
        node.await_archived()
        assert node.archive()["gaps"] == 0
        assert node.stop() == 0
    assert restored(tmp_path / "first", archive, "--at", between) == ({"k": "first"}, {})
    assert restored(tmp_path / "second", archive, "--at", moment()) == ({"k": "second"}, {})


@pytest.mark.parametrize("is_running", [False, True])
def test_an_outdated_copy_of_a_single_node_leaves_the_archive_alone(tmp_path: pathlib.Path,
                                                                    is_running: bool) -> None:
    archive = tmp_path / "archive"
    with Member(tmp_path / "node", archive) as node, Member(tmp_path / "copy", archive) as copy:
        node.start().put({"k": "old"})
        node.await_archived()
        if is_running:  # Like a snapshot of its disk.
            node.pause()
            shutil.copytree(node.data, copy.data)
            node.resume()
        else:
            assert node.stop() == 0
            shutil.copytree(node.data, copy.data)
            node.start()
        (copy.data / "ADDRESSES").unlink()
        node.put({"k": "new"})
        node.await_archived()
        node.kill()
        for _ in range(2):  # A longer log of its own does not make it current.
            copy.start()
            until(lambda: (now := copy.archive())["stopped"] or not now["lag_ms"], "a result", copy)
            assert "behind this archive" in copy.archive()["error"]
            for _ in range(5):
                copy.put({"k": "other"})
            copy.kill()
        assert restored(tmp_path / "kept", archive) == ({"k": "new"}, {})
        node.start().await_archived()
        copy.start(archive_take_over="true").await_archived()
        assert restored(tmp_path / "taken", archive) == ({"k": "other"}, {})


def test_an_empty_node_warns_of_the_archive_of_a_former_cluster(tmp_path: pathlib.Path) -> None:
    archive = tmp_path / "archive"
    with Member(tmp_path / "former", archive) as former, Member(tmp_path / "new", archive) as new:
        former.start().await_archived()
        assert "firn restore" not in former.log()
        assert f"firn restore URL --from {former.addresses['cluster']}" in new.start().log()


def test_with_users_the_url_needs_a_login(tmp_path: pathlib.Path) -> None:
    archive = tmp_path / "secret-place"
    with Member(tmp_path / "node", archive) as node:
        auth(node.start(), "user/add", name="root", password="password")
        auth(node, "user/grant", user="root", role="root")
        assert archive.name in page(node)
        auth(node, "enable")
        token = auth(node, "authenticate", name="root", password="password")["token"]
        with outage(archive):
            node.firn("put", "k", "v", "--token", token)
            until(lambda: "archiving fails" in page(node), "the report", node)
            assert archive.name not in page(node) + page(node, "/api/v1/cluster")
            assert archive.name not in node.firn("status").stdout
            assert archive.name in node.firn("status", "--token", token).stdout
