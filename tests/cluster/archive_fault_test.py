# SPDX-License-Identifier: Apache-2.0
"""What a node does and reports when its archive fails, or when it was away."""
import json
import pathlib
import shutil
import urllib.request

from archiving import Member, moment, outage, restored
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
        until(lambda: "cluster level 5" in leader.firn("status").stdout, "the level", away)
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
