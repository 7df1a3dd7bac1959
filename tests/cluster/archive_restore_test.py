# SPDX-License-Identifier: Apache-2.0
"""Restores the archives of real nodes, which are killed, cloned, left behind and cut off from their
store. Each restore must equal what clients saw."""
import http.server
import json
import os
import re
import shutil
import subprocess
import threading
import urllib.request

import pytest

from archiving import Member, cluster_of, moment, noise, outage, restored, spans
from database_sample import DatabaseSample
from ports import free_address, free_port
from program import PROGRAM, run
from servers import FirnAsEtcd
from waiting import SECONDS_MAX, until
from wire import Wire

SHORT_LOG = {"memtable": "64KiB", "log_segment": "1MiB", "log_kept": "1MiB"}


@pytest.fixture(name="archive")
def _archive(tmp_path):
    return tmp_path / "archive"


@pytest.fixture(name="node")
def _node(tmp_path, archive):
    with Member(tmp_path / "node", archive, memtable="64KiB") as node:
        yield node.start()
        print(node.log())


def page(node, path):
    with urllib.request.urlopen(f"http://{node.addresses['http']}{path}",
                                timeout=SECONDS_MAX) as response:
        return response.read().decode()


def test_every_moment_is_restored_across_kills(node, archive, tmp_path):
    seen = []
    for step in range(3):
        node.put(noise(300, 500, f"{step}/"))
        node.delete([f"{step - 1}/{number:06}" for number in range(100)])
        etcd_revision = node.etcd_put(noise(20, 500, "e"))
        revision = json.loads(node.firn("put", "step", step, "--json").stdout)["revision"]
        seen.append((moment(), revision, etcd_revision, node.state()))
        node.etcd_put({"after": str(step)})
        node.await_archived()
        node.etcd_put({"killed": str(step)})  # The archive may miss it until the restart.
        node.kill()
        node.start()
    node.await_archived()
    newest = node.state()
    node.kill()
    shutil.rmtree(node.directory)
    assert restored(tmp_path / "newest", archive) == newest
    for step, (time, revision, etcd_revision, state) in enumerate(seen):
        assert restored(tmp_path / f"time{step}", archive, "--at", time) == state
        assert restored(tmp_path / f"firn{step}", archive, "--revision", revision) == state
        assert restored(tmp_path / f"etcd{step}", archive, "--etcd-revision",
                        etcd_revision)[1] == state[1]


def test_keyspaces_expiry_and_counters_are_restored_to_each_moment(node, archive, tmp_path):
    first = DatabaseSample(node)
    targets = [(first, ["--at", moment()])]
    node.firn("flush")
    second = DatabaseSample(node, first)
    targets.append((second, ["--revision", node.put({"a": "1"})]))
    node.await_archived()
    node.kill()
    second.check_member(node.start())
    targets.append((DatabaseSample(node, second), []))
    node.await_archived()
    node.kill()
    for sample, flags in targets:
        with Member(tmp_path / f"round{sample.rounds}") as new:
            run("restore", archive, *flags, "--data", new.data)
            sample.check_new_cluster(new.start())


def test_a_machine_that_is_lost_right_after_a_restart_loses_no_archived_write(node, archive, tmp_path):
    node.put({"unflushed": "1"})
    node.await_archived()
    node.kill()
    node.start(archive_interval="1h")
    until(lambda: len(spans(archive)) == 2, "the restart's upload of tables", node)
    node.kill()
    assert restored(tmp_path / "newest", archive)[0] == {"unflushed": "1"}


def test_a_time_after_the_last_write_is_refused(node, archive, tmp_path):
    node.put({"a": "1"})
    node.await_archived()
    node.kill()
    command = ("restore", archive, "--at", moment(), "--data", tmp_path / "new")
    said = run(*command, exit_code=1).stderr
    assert "once a minute" in said and "name no moment" in said
    assert restored(tmp_path / "newest", archive) == ({"a": "1"}, {})


def test_moments_outside_the_archive_are_refused(node, archive, tmp_path):
    revision = node.put({"a": "1"})
    node.await_archived()
    for flags, exit_code, text in [(["--at", "3 days ago"], 1, spans(archive)[0]["first"]["time"]),
                                   (["--revision", revision + 10**9], 1, "the history ends at"),
                                   (["--at", "2999-01-01"], 2, "in the future"),
                                   (["--at", "01/02/2026"], 2, "is not a time")]:
        assert text in run("restore", archive, *flags, "--data", tmp_path / "new",
                           exit_code=exit_code).stderr
        assert not (tmp_path / "new").exists()


def test_a_revision_inside_an_entry_never_brings_later_writes(node, archive, tmp_path):
    node.put({"a": "1"})
    inside = node.put({"b": "2", "c": "3"}) - 1
    node.await_archived()
    with Member(tmp_path / "new") as new:
        said = run("restore", archive, "--revision", inside, "--data", new.data, exit_code=1).stderr
        assert "shares its log entry" in said
        run("restore", archive, *re.search(r"--revision \d+", said)[0].split(), "--data", new.data)
        assert new.start().keys() == {"a": "1"}


def test_a_killed_restore_can_be_repeated(node, archive, tmp_path):
    node.put(noise(3_000, 1_000))
    node.await_archived()
    data = tmp_path / "new/data"
    data.parent.mkdir()
    with subprocess.Popen([PROGRAM, "restore", archive, "--data", data]) as killed:
        until(lambda: list(data.glob("store-1/RESTORING/*")), "a running restore")
        killed.kill()
    assert not (data / "IDENTITY").exists()
    assert restored(data.parent, archive) == node.state()


def test_a_restored_cluster_keeps_leases_skips_revisions_and_shares_the_url(node, archive, tmp_path):
    node.etcd("Lease/LeaseGrant", ID=7, TTL=3600)
    revision = node.etcd_put({"leased": "1"}, lease=7)
    before = moment()
    node.put({"later": "1"})
    node.await_archived()
    node.kill()
    with Member(tmp_path / "second", archive) as second:
        run("restore", archive, "--data", second.data)
        second.start()
        assert second.addresses["cluster"] != node.addresses["cluster"]
        assert int(second.etcd("Lease/LeaseTimeToLive", ID=7)["TTL"]) > 0
        assert second.etcd_put({"new": "2"}) > revision + 10**6
        second.await_archived()
        second.kill()
        said = run("restore", archive, "--at", moment(), "--data", tmp_path / "third",
                   exit_code=1).stderr
        assert second.addresses["cluster"] in said and "the history ends at" in said
        second.start().await_archived()
        assert second.stop() == 0
    assert "new" in restored(tmp_path / "closed", archive, "--at", moment())[1]
    said = run("restore", archive, "--data", tmp_path / "third", exit_code=1).stderr
    assert all(f"--from {each.addresses['cluster']}" in said for each in (node, second))
    assert "new" in restored(tmp_path / "new", archive, "--from", second.addresses["cluster"])[1]
    assert restored(tmp_path / "old", archive, "--at", before) == ({}, {"leased": "1"})


def test_a_member_that_cannot_be_read_is_not_replaced_by_one_that_is_behind(tmp_path, archive):
    with cluster_of(3, tmp_path, archive, **SHORT_LOG) as members:
        members[0].put({"early": "1"})
        for member in members:
            member.await_archived()
        current, other, behind = (archive / member.archive()["name"] for member in members)
        assert [span["cause"] for span in spans(archive)] == ["start"] * 3
        members[2].kill()
        members[0].put({"late": "2"})
        members[0].await_archived()
    shutil.rmtree(other)

    def refusal():
        return run("restore", archive, "--data", tmp_path / "new", exit_code=1).stderr

    with outage(current / "log"):
        assert current.name in refusal()
    for manifest in behind.glob("manifest/*"):  # Damage to the one that is behind does not matter.
        manifest.write_bytes(manifest.read_bytes()[::-1])
    assert "skipping a member" in run("restore", archive, "--data", tmp_path / "warned").stderr
    assert restored(tmp_path / "newest", archive)[0] == {"early": "1", "late": "2"}
    for manifest in archive.glob("*/manifest/*"):
        manifest.write_bytes(manifest.read_bytes()[::-1])
    assert f"--from {behind.name}" in refusal()
    shutil.rmtree(current / "manifest")
    assert f"--from {behind.name}" in refusal()
    assert restored(tmp_path / "named", archive, "--from", behind.name)[0] == {"early": "1"}


def test_a_removed_member_does_not_pass_for_the_newest(tmp_path, archive):
    with cluster_of(3, tmp_path, archive, **SHORT_LOG) as (first, _, third):
        first.put({"early": "1"})
        third.await_archived()
        removed = archive / third.archive()["name"]
        first.firn("remove-member", third.addresses["node"])
        until(lambda: any(removed.glob("FIRN-REMOVED*")), "the mark of the removal", third)
    for folder in set(archive.glob("*/")) - {removed}:
        shutil.rmtree(folder)
    said = run("restore", archive, "--data", tmp_path / "new", exit_code=1).stderr
    assert "was removed" in said and f"--from {removed.name}" in said
    run("archive", "verify", archive)
    assert restored(tmp_path / "named", archive, "--from", removed.name)[0] == {"early": "1"}


def test_lost_old_manifests_fail_only_old_moments(node, archive, tmp_path):
    node.put({"a": "1"})
    node.await_archived()
    old = moment()
    node.put({"a": "2"})
    node.await_archived()
    node.firn("flush")
    node.kill()
    node.start().await_archived()
    manifests = sorted(archive.glob("*/manifest/*"))[1:]  # The newest sorts first.
    node.put({"b": "3"})
    before = moment()
    node.delete(["b"])
    node.await_archived()
    for manifest in manifests:
        manifest.unlink()
    assert restored(tmp_path / "newest", archive)[0] == {"a": "2"}
    assert "1 recreated" in node.firn("undo", "--prefix", "b", "--to", before).stdout
    said = run("restore", archive, "--at", old, "--data", tmp_path / "old", exit_code=1).stderr
    assert "missing" in said and "firn archive verify" in said
    assert node.archive()["name"] in run("archive", "list", archive, exit_code=1).stdout


def test_a_member_continues_its_archive_after_a_state_snapshot(tmp_path, archive):
    with cluster_of(3, tmp_path, archive, **SHORT_LOG) as (first, second, third):
        first.put({"early": "1"})
        third.await_archived()
        early, folder = moment(), archive / third.archive()["name"]
        first.put({"early": "2"})
        third.await_archived()
        third.kill()
        stores = set(third.data.glob("store-*"))
        first.put(noise(6_000, 1_000))
        second.etcd("KV/Range", key=b"x")
        missed, missed_state = moment(), first.state()
        third.start()
        until(lambda: not stores & set(third.data.glob("store-*")), "a snapshot", third)
        first.put({"late": "2"})
        for member in (first, second, third):
            member.await_archived()
        newest = first.state()
        assert "taken" not in third.log()
        third.await_log("working again: the new store is archived")
        assert "gap: a state snapshot has replaced the store" in third.log()
    assert len({span["member"] for span in spans(archive)}) == 3
    assert restored(tmp_path / "newest", folder) == newest
    assert restored(tmp_path / "early", folder, "--at", early) == ({"early": "1"}, {})
    # The member that was down has nothing of this moment, so another one must be chosen.
    folder.rename(folder.with_name(folder.name[:-1] + "0"))
    assert restored(tmp_path / "missed", archive, "--at", missed) == missed_state


def test_a_second_writer_stops_the_first_and_damages_nothing(node, archive, tmp_path):
    node.put({"common": "1"})
    assert node.stop() == 0
    with Member(tmp_path / "clone", archive) as clone:
        shutil.copytree(node.data, clone.data)
        (clone.data / "ADDRESSES").unlink()
        node.start().await_archived()
        clone.start(archive_take_over="true").put({"clone": "2"})
        clone.await_archived()
        node.put({"original": "3"})
        until(lambda: node.archive()["stopped"], "stopped", node)
        assert "has stopped archiving" in node.firn("status").stdout
        assert "firn_archive_stopped 1" in page(node, "/metrics")
        node.await_log("taken the archive over")
        assert node.keys() == {"common": "1", "original": "3"}
    run("archive", "verify", archive)
    assert restored(tmp_path / "newest", archive)[0] == {"common": "1", "clone": "2"}


def test_an_outage_stops_neither_writes_nor_a_start(node, archive, tmp_path):
    node.await_archived()
    with outage(archive):
        node.put({"a": "1"})
        until(lambda: node.archive()["error"] and node.archive()["lag_ms"] > 0, "a lag", node)
        status = json.loads(page(node, "/api/v1/status"))
        assert str(archive) in status["archive"]["error"]
        assert status["is_ready"] and status["health"]["state"] == "degraded"
        assert "firn_archive_failing 1" in page(node, "/metrics")
        assert node.stop() == 0
        node.start().put({"b": "2"})
        until(lambda: node.archive()["error"], "an error", node)
    node.await_archived()
    node.await_log("working again")
    assert restored(tmp_path / "newest", archive)[0] == {"a": "1", "b": "2"}


def test_a_damaged_object_is_named(node, archive, tmp_path):
    node.put(noise(100, 100))
    node.await_archived()
    node.kill()
    victim = max(archive.glob("*/log/*"), key=lambda path: path.stat().st_size)
    content = bytearray(victim.read_bytes())
    content[len(content) // 2] ^= 1
    victim.write_bytes(content)
    assert victim.name in run("archive", "verify", archive, exit_code=1).stdout
    assert victim.name in run("restore", archive, "--data", tmp_path / "new", exit_code=1).stderr
    assert not (tmp_path / "new").exists()


def test_bad_settings_fail_the_start_and_show_no_secret(tmp_path):
    credentials = {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "hunter2", "no_proxy": "*",
                   "AWS_CONFIG_FILE": os.devnull, "AWS_SHARED_CREDENTIALS_FILE": os.devnull}
    closed = f"endpoint=http://127.0.0.1:{free_port()}"
    for url, text, exit_code in [(f"s3://id:hunter2@bucket/a?{closed}", "AWS_ACCESS_KEY_ID", 2),
                                 (f"s3://bucket/a?{closed}&secret=hunter2", "parameter", 2),
                                 ("s3:/bucket", "expected s3://", 2),
                                 (tmp_path / "data/archive", "inside the data directory", 1)]:
        done = run("serve", "--data", tmp_path / "data", "--archive", url, exit_code=exit_code,
                   **credentials)
        said = done.stdout + done.stderr
        assert text in said and "hunter2" not in said
        assert not (tmp_path / "data").exists()


def test_a_denied_listing_does_not_pass_for_an_absent_archive(tmp_path):
    class Bucket(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            status, code = (403, "AccessDenied") if "list-type" in self.path else (404, "NoSuchKey")
            self.send_response(status)
            self.end_headers()
            self.wfile.write(f"<Error><Code>{code}</Code></Error>".encode())

    with http.server.HTTPServer(("127.0.0.1", 0), Bucket) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            done = run("restore", f"s3://bucket/a?endpoint=http://127.0.0.1:{server.server_port}",
                       "--data", tmp_path / "data", exit_code=1, no_proxy="*",
                       AWS_ACCESS_KEY_ID="id", AWS_SECRET_ACCESS_KEY="secret",
                       AWS_CONFIG_FILE=os.devnull, AWS_SHARED_CREDENTIALS_FILE=os.devnull)
        finally:
            server.shutdown()
    assert "AccessDenied" in done.stderr


def test_a_backup_goes_to_a_url_in_pieces(tmp_path):
    url = (tmp_path / "bucket/monday.firn").as_uri()
    with Member(tmp_path / "node") as node:
        node.start().put(noise(18, 2_500_000))
        node.firn("backup", url)
        assert "never replaced" in node.firn("backup", url, "--force", exit_code=6).stderr
        value = node.firn("get", "k000017", "--raw").stdout
    with Member(tmp_path / "new") as new:
        run("restore", url, "--data", new.data)
        assert new.start().firn("get", "k000017", "--raw").stdout == value
    pieces = sorted((tmp_path / "bucket").glob("monday.firn*"))
    assert len(pieces) == 2
    (tmp_path / "joined").write_bytes(b"".join(piece.read_bytes() for piece in pieces))
    run("restore", tmp_path / "joined", "--check")
    pieces[1].unlink()
    assert "truncated" in run("restore", url, "--check", exit_code=1).stderr
    assert "neither" in run("restore", url + "x", "--check", exit_code=1).stderr


def test_a_node_that_runs_as_etcd_archives_and_undoes(archive):
    with FirnAsEtcd(waits=False) as etcd:
        etcd.kill()
        etcd.start(ETCD_FIRN_ARCHIVE=str(archive))
        with Wire(etcd.address) as wire:
            revision = wire.call("KV/Put", {"key": b"/a", "value": b"1"})["header"]["revision"]
            wire.call("KV/DeleteRange", {"key": b"/a"})
            run("undo", "--prefix", "/", "--etcd-revision", revision, "--archive", archive,
                "--etcd-endpoint", etcd.address, "--endpoints", free_address())
            assert wire.call("KV/Range", {"key": b"/a"})["count"] == "1"
