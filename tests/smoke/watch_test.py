# SPDX-License-Identifier: Apache-2.0
"""`firn watch` prints every change once, or fails."""
import asyncio
import contextlib
import json
import signal
import subprocess

import pytest

from cluster import Cluster
from program import PROGRAM, clean_environment, run, try_run
from servers import ETCD, KILL_WITH_PARENT, Etcd, Firn, Server
from waiting import SECONDS_MAX, until
from wire import Wire

PATIENT = ("--timeout", "60")


class Watch(Server):
    """A watch that has started. Its log has both output streams."""

    def __init__(self, *flags):
        super().__init__()
        # A shell that starts the tests in the background makes them ignore SIGINT.
        self.launch(["env", "--default-signal=INT", PROGRAM, "watch", *flags])
        self.await_log("watching from revision")

    def changes(self):
        return [line.split("\t") for line in self.log().splitlines() if "\t" in line]

    def await_changes(self, count):
        self.await_condition(lambda: len(self.changes()) >= count and self.log().endswith("\n"))
        return [change[1:] for change in self.changes()]


@pytest.fixture(name="node", scope="module")
def _node():
    with Firn(tick="10ms") as node:
        yield node


@pytest.fixture(name="database")
def _database(tmp_path):
    run("put", "--data", tmp_path, "--create", "--keep-changes", "1h", "a:old", "1")
    return ["--data", tmp_path]


@pytest.fixture(name="feed")
def _feed(node):
    flags = ["--endpoints", node.addresses["client"], *PATIENT]
    run("flush", *flags, "--keep-changes", "1h")
    yield flags
    run("flush", *flags, "--keep-changes", "0")


@pytest.fixture(name="store", params=["directory", "firn", "etcd", "real_etcd"])
def _store(request):
    with contextlib.ExitStack() as stack:
        if request.param == "directory":
            yield request.getfixturevalue("database")
        elif request.param == "firn":
            yield request.getfixturevalue("feed")
        elif request.param == "etcd":
            yield ["--etcd", "--endpoints", request.getfixturevalue("node").addresses["client"], *PATIENT]
        elif ETCD:
            yield ["--etcd-endpoint", stack.enter_context(Etcd()).address, *PATIENT]
        else:
            pytest.skip("etcd is not installed: apt-get install etcd-server")


def test_prints_the_changes_of_a_prefix_and_goes_on_where_it_stopped(store):
    with Watch(*store, "--prefix", "a:") as watch:
        run("put", *store, "a:1", "tab\there")
        run("put", *store, "b", "other")
        run("del", *store, "a:1")
        assert watch.await_changes(2) == [["put", "a:1", r"tab\x09here"], ["del", "a:1"]]
        assert watch.stop(signal.SIGINT) == 0
        *_, flag, revision = watch.log().split()
    written = json.loads(run("put", *store, "a:2", "2", "--ttl", "1h", "--json").stdout)
    run("put", *store, "a:3", "3")
    change = json.loads(run("watch", *store, "a:", flag, revision, "--limit", "1", "--json").stdout)
    assert change.pop("lease" if "--etcd" in store[0] else "expires")
    assert change == {**written, "type": "put", "key": "a:2", "value": "2"}
    assert "ahead of this store" in run("watch", *store, flag, 10**15, exit_code=4).stderr


def test_ends_with_its_pipe_and_fails_with_its_disk(store):
    revision = run("put", *store, "k", "v").stdout.split()[1]
    words = [*KILL_WITH_PARENT, PROGRAM, "watch", *store, "k", "--from-revision", revision]
    with subprocess.Popen(words, stdout=subprocess.PIPE, env=clean_environment()) as watch:
        assert watch.stdout.readline() == f"{revision}\tput\tk\tv\n".encode()
        watch.stdout.close()
        assert watch.wait(SECONDS_MAX) == 0
    with open("/dev/full", "wb") as full:
        done = subprocess.run(words, stdout=full, stderr=subprocess.PIPE, text=True,
                              env=clean_environment(), timeout=SECONDS_MAX, check=False)
    assert done.returncode == 6 and done.stderr.endswith(f"--from-revision {revision}\n")


def test_a_store_without_changes_names_those_that_have_them(node, tmp_path):
    said = run("watch", "--endpoints", node.addresses["client"], exit_code=4).stderr
    assert "(--etcd)" in said and "(--data)" in said and "--keep-changes" in said
    run("put", "--data", tmp_path, "--create", "k", "v")
    said = run("watch", "--data", tmp_path, exit_code=4).stderr
    assert "keep_changes_for" in said and "change_retention" in said and "--keep-changes" in said


def test_a_directory_is_followed_through_flushes_loads_and_a_pause(database):
    run("put", *database, "--create", "--keyspace", "other", "a:0", "0")
    with Watch(*database, "a:") as watch, Watch(*database, "--keyspace", "other") as other:
        watch.pause()
        run("shell", *database, given='put a:1 1\nflush\nuse other\nput a:2 2\nuse\n'
                                      'del --prefix "" --yes\ncompact\n')
        run("load", "-", "--format", "jsonl", *database, given='{"key": "a:3", "value": "3"}\n')
        watch.resume()
        assert watch.await_changes(3) == [["put", "a:1", "1"], ["del-range", "a:", "a;"],
                                          ["put", "a:3", "3"]]
        assert other.await_changes(1) == [["put", "a:2", "2"]]


def test_a_write_that_a_directory_has_not_kept_ends_the_watch(database):
    with Watch(*database) as watch:
        run("put", *database, "--keep-changes", "0", "a:1", "1")
        assert watch.wait() == 4
        assert "lacks the changes from revision 2" in watch.log() and not watch.changes()


def test_a_member_ends_the_watch_at_a_drop_and_at_lost_changes(feed):
    keyspace = [*feed, "--keyspace", "jobs"]
    first = run("put", *keyspace, "--create", "0", "0").stdout.split()[1]
    with Watch(*feed) as default, Watch(*keyspace) as jobs:
        run("put", *keyspace, "1", "1")
        run("keyspace", "drop", "jobs", "--yes", *feed)
        assert jobs.wait() == 4 and "has been dropped" in jobs.log()
        assert "to go on" not in jobs.log()
        assert [change[1:] for change in jobs.changes()] == [["put", "1", "1"], ["del-range", ""]]
        again = run("put", *keyspace, "--create", "2", "2").stdout.split()[1]
        run("watch", *keyspace, "--limit", 1, "--from-revision", first, exit_code=4)
        for revision in (int(jobs.changes()[-1][0]) + 1, again):
            run("watch", *keyspace, "--limit", 1, "--from-revision", revision)
        run("flush", *feed, "--keep-changes", "0")
        assert default.wait() == 4 and "scan the keys again" in default.log() and not default.changes()
    run("put", *feed, "missed", "1")
    run("flush", *feed, "--keep-changes", "1h")
    assert run("watch", *feed, "--from-revision", first, exit_code=4).stdout == ""


@pytest.mark.parametrize("fault", ["kill", "pause"])
def test_firn_v1_is_followed_through_the_loss_of_a_member_and_of_all(fault):
    cluster = Cluster()
    try:
        first, *others = asyncio.run(cluster.grow(3)).nodes
        store = ["--endpoints", ",".join(cluster.endpoints)]
        run("flush", *store, *PATIENT, "--keep-changes", "1h")
        with Watch(*store) as watch:
            run("put", *store, *PATIENT, "1", "1")
            watch.await_changes(1)
            getattr(first, fault)()
            run("put", *store, *PATIENT, "2", "2")
            watch.await_changes(2)
            for node in cluster.nodes:
                node.kill()
            watch.await_log("reconnecting")
            for node in others:
                node.start()
            run("put", *store, *PATIENT, "3", "3")
            assert watch.await_changes(3) == [["put", value, value] for value in "123"]
    finally:
        cluster.end()


def test_compacted_revisions_end_the_watch(node):
    store = ["--etcd-endpoint", node.address, *PATIENT]
    first, last = (run("put", *store, "c", value).stdout.split()[1] for value in "12")
    with Wire(node.address) as wire:
        wire.call("KV/Compact", {"revision": int(last)})
    done = run("watch", *store, "--from-revision", first, exit_code=4)
    assert f"compacted up to revision {last}" in done.stderr and not done.stdout


def test_resumes_after_a_restart_and_stops_during_an_outage():
    with Firn(tick="10ms") as node:
        store = ["--etcd-endpoint", node.address]
        with Watch(*store, *PATIENT) as watch:
            run("put", *store, *PATIENT, "k", "1")
            watch.await_changes(1)
            node.kill()
            watch.await_log("reconnecting")
            watch.pause()
            node.start()
            run("put", *store, *PATIENT, "k", "2")
            watch.resume()
            assert watch.await_changes(2) == [["put", "k", "1"], ["put", "k", "2"]]
            node.kill()
            watch.await_condition(lambda: watch.log().count("reconnecting") > 1)
            assert watch.stop() == 0 and watch.log().endswith("--from-revision 4\n")


@pytest.mark.parametrize("fault", ["kill", "pause"])
def test_moves_on_to_another_member_and_gives_up_at_its_timeout(fault):
    cluster = Cluster(etcd_listen="127.0.0.1:0")
    try:
        first, survivor, _ = asyncio.run(cluster.grow(3)).nodes
        store = ["--etcd-endpoint", survivor.address, *PATIENT]

        def put(value):  # A write that is lost with the leader fails, and may be repeated.
            until(lambda: try_run("cas", *store, value, "--if-absent", value).returncode <= 1, "a put")

        with Watch("--etcd", "--endpoints", ",".join(cluster.endpoints), "--timeout", "20") as watch:
            put("1")
            watch.await_changes(1)
            getattr(first, fault)()
            put("2")
            put("3")
            assert watch.await_changes(3) == [["put", value, value] for value in "123"]
            cluster.end()
            assert watch.wait() == 3 and watch.log().endswith("--from-revision 5\n")
    finally:
        cluster.end()
