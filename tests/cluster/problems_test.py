# SPDX-License-Identifier: Apache-2.0
"""Causes each problem that a node can report, and finds it in `firn status`, in the metric, on the
live page, and in the alerts of a real Prometheus. No other alert may fire."""
import contextlib
import json
import os
import pathlib
import re
import resource
import shutil
import socket
import urllib.request

import grpc
import pytest

import small_disk
from archiving import Member, noise, outage
from damaging import flip
from database_sample import DatabaseCalls
from faulty_machine import FaultyMachine, build_library
from firn.v1 import kv_pb2, kv_pb2_grpc
from ports import free_address
from program import run, try_run
from prometheus import Prometheus, fetch
from waiting import SECONDS_MAX, until

pytestmark = pytest.mark.skipif(not shutil.which("prometheus"),
                                reason="prometheus is missing: install prometheus")
MIB, MINUTE, HOUR, DAY = 1 << 20, 60, 3600, 24 * 3600
SETTINGS = {"tick": "20ms", "memory": "32MiB", "log_segment": "1MiB"}
# These may rightly fire in any test on a busy machine.
LATENCY_ALERTS = {"FirnSlowDisk", "FirnSlowRequests", "FirnWritesHeldBack"}


def problems_of(node, *flags):
    """Returns the problems that `firn status --json` lists for the node."""
    done = try_run("status", "--json", "--node", node.addresses["client"], *flags)
    status = json.loads(done.stdout or '{"nodes": []}')
    return next((each for each in status["nodes"] if each["address"] == node.addresses["client"]),
                status).get("problems", [])


def post(node, path, **fields):
    """Calls etcd's API."""
    with urllib.request.urlopen(f"http://{node.address}/v3/{path}", json.dumps(fields).encode(),
                                SECONDS_MAX) as response:
        return json.load(response)


class Site:
    """The nodes of one test, each on a machine of its own, and the Prometheus that scrapes them."""

    def __init__(self, directory, library, prometheus, stack):
        self.directory, self.prometheus = directory, prometheus
        self._library, self._stack = library, stack

    def prepare(self, name, archive=None, **settings):
        """Returns a node that has not started. Its addresses stay the same after a restart."""
        addresses = {port: free_address() for port in ("client", "peer", "http")}
        node = self._stack.enter_context(Member(self.directory / name, archive, **{
            **SETTINGS, "listen": addresses["client"], "peer_listen": addresses["peer"],
            "http_listen": addresses["http"], **settings}))
        node.addresses |= addresses
        node.machine = FaultyMachine(self._library, self.directory / f"{name}.faults")
        node.wrapper = node.machine.wrapper
        return node

    def start(self, node, **settings):
        self.prometheus.nodes.append(node.start(**settings))
        return node

    def single(self, archive=None, **settings):
        node = self.start(self.prepare("node", archive, **settings))
        node.put({"first": "1"})
        return node

    def trio(self, settings_of=lambda number: {}, third_clock=0):
        """The first node leads."""
        first, *others = nodes = [self.prepare(f"node{number}", tick="50ms", **settings_of(number))
                                  for number in range(3)]
        if third_clock:
            others[1].machine.shift_clock(third_clock)
        self.start(first)
        for node in others:
            self.start(node, join=first.addresses["client"])
        until(lambda: first.firn("members").stdout.count("voter") == 3, "the voters", *nodes)
        first.put({"first": "1"})
        first.await_highest_level()
        return nodes

    def _alerts_besides_latency(self, expected):
        return self.prometheus.firing() - (LATENCY_ALERTS - expected)

    def shows(self, node, name, words, *alerts, meanwhile=lambda: None):
        """Waits until all four places show the problem. `words` are in its reason or next step,
        and `meanwhile` keeps a brief problem alive. Returns the problem."""
        seen = {}

        def has_words(problem):
            return words in f"{problem['reason']}; {problem['next_step']}"

        def is_shown():
            meanwhile()
            seen["alerts"] = self._alerts_besides_latency(set(alerts))
            seen["metrics"] = re.findall(r'firn_problem\{problem="(\w+)"\} 1',
                                         fetch(node.addresses["http"], "/metrics"))
            if seen["alerts"] != set(alerts) or name not in seen["metrics"]:
                return None
            seen["json"] = problems_of(node)
            seen["page"] = json.loads(fetch(node.addresses["http"], "/page/figures.json"))[
                "cluster"]["health"]["problems"]
            seen["text"] = text = try_run("status", "--strict", "--node", node.addresses["client"])
            return next((
                problem for problem in seen["json"] if problem["name"] == name and has_words(problem)
                and any(has_words(each) and each["next_step"] == problem["next_step"]
                        for each in seen["page"])
                and f"\nproblem {name} ({problem['severity']}) from " in text.stdout
                and f"\n  next step: {problem['next_step']}\n" in text.stdout), None)

        problem = until(is_shown, lambda: f"{name} in {seen}", node, interval=0.1)
        assert problem["next_step"] and seen["text"].returncode == 1
        return problem

    def is_healthy(self, node):
        """Skips the half minute for which a node remembers slow and failed requests."""
        seen = {}

        def is_quiet():
            seen["alerts"] = self._alerts_besides_latency(set())
            seen["status"] = done = try_run("status", "--strict", "--node", node.addresses["client"])
            if re.search(r"problem (slow_|write_stalls|requests_failing)", done.stdout):
                for each in self.prometheus.nodes:
                    each.machine.skip(5)
            return done.returncode == 0 and self.prometheus.has_scraped(node) and not seen["alerts"]

        until(is_quiet, lambda: f"health in {seen}", node, interval=0.1)
        assert seen["status"].stdout.endswith("\nno member has a problem\n")


@pytest.fixture(name="prometheus", scope="module")
def _prometheus():
    with Prometheus() as prometheus:
        yield prometheus


@pytest.fixture(name="library", scope="module")
def _library(tmp_path_factory):
    return build_library(tmp_path_factory.mktemp("library"))


@pytest.fixture(name="site")
def _site(mounts, tmp_path, library, prometheus):  # pylint: disable=unused-argument
    with contextlib.ExitStack() as stack:
        yield Site(tmp_path, library, prometheus, stack)
        prometheus.nodes.clear()


def test_every_problem_is_caused_here(site):
    node = site.single()
    site.is_healthy(node)
    assert json.loads(node.firn("status", "--json").stdout)["healthy"] is True
    exported = re.findall(r'firn_problem\{problem="(\w+)"\}', fetch(node.addresses["http"], "/metrics"))
    caused = re.findall(r'site\.shows\(\w+, "(\w+)"', pathlib.Path(__file__).read_text("utf-8"))
    # A draining node has closed its client port, so `firn status` finds it unreachable.
    assert set(exported) - set(caused) == {"draining"}


# --- Disks.

def test_all_disks_fill_up(site):
    with contextlib.ExitStack() as stack:
        disks = [small_disk.SmallDisk(site.directory / f"disk{number}", 40 * MIB, 39 * MIB)
                 for number in range(3)]
        for disk in disks:
            stack.callback(disk.end)
        first, *_ = nodes = site.trio(lambda number: {"data": disks[number].directory / "data"})
        for disk in disks:
            disk.fill()
        value = site.directory / "value"
        value.write_bytes(os.urandom(MIB // 2))
        puts = []

        def is_full():
            for disk in disks:
                disk.fill()
            puts.append(try_run("put", f"k{len(puts)}", "--file", value, "--timeout", 0.5,
                                "--endpoints", ",".join(node.addresses["client"] for node in nodes)))
            return puts[-1].returncode == 3 and "disk is full" in puts[-1].stderr and all(
                "firn_disk_full 1" in fetch(node.addresses["http"], "/metrics") for node in nodes)

        until(is_full, lambda: f"full disks: {puts[-1]}", *nodes)
        assert "'firn status' lists" in puts[-1].stderr and "--endpoints" not in puts[-1].stderr
        site.shows(first, "disk_full", "free up space", "FirnDiskFull")
        assert "from node 1, node 2, node 3: the disk is full" in first.firn("status").stdout
        for disk in disks:
            disk.make_space()
        first.put({"after": "1"})
        site.is_healthy(first)


def test_a_disk_is_nearly_full(site):
    disk = small_disk.SmallDisk(site.directory / "disk", 400 * MIB, 400 * MIB)
    try:
        node = site.single(data=disk.directory / "data")
        with (disk.directory / "large").open("wb") as large:
            os.posix_fallocate(large.fileno(), 0, disk.free() - 18 * MIB)
        site.shows(node, "disk_filling", "over 95% full", "FirnDiskFilling")
        free = re.search(r"firn_disk_free_bytes (\d+)", fetch(node.addresses["http"], "/metrics"))
        assert int(free[1]) == pytest.approx(disk.free(), abs=2 * MIB)
    finally:
        disk.end()


def test_a_slow_disk_and_stalled_writes(site):
    node = site.single(memory="16MiB", memtable="1MiB")
    node.machine.delay_syncs(".wal", 40)
    site.shows(node, "slow_disk", "use a faster disk", "FirnSlowDisk",
               meanwhile=lambda: node.put({"k": "v"}))
    node.machine.delay_syncs(".sst", 1000)
    site.shows(node, "write_stalls", "reduce the write rate", "FirnWritesHeldBack",
               meanwhile=lambda: node.put(noise(50, 10_000)))


def test_followers_are_slow_and_then_a_disk_hangs(site):
    leader, hung, other = site.trio()
    for node in (hung, other):
        node.machine.delay_syncs(".wal", 100)
    site.shows(leader, "slow_requests", "followers are slow", "FirnSlowDisk",
               meanwhile=lambda: leader.put({"k": "v"}))
    other.machine.delay_syncs("", 0)
    hung.machine.delay_syncs(".wal")
    leader.put({"k": "v"})
    site.shows(hung, "log_stalled", "check the disk", "FirnNodeNotReady")
    site.shows(hung, "cannot_commit", "disk hangs", "FirnNodeNotReady")
    site.shows(leader, "member_lagging", "node 2 is lagging", "FirnNodeNotReady")


def test_a_disk_hangs_until_its_node_fails(site):
    leader = site.single()
    hung = site.start(site.prepare("hung", tick="5ms", learner=True), join=leader.addresses["client"])
    hung.machine.delay_syncs(".wal")
    leader.put({"k": "v"})
    site.shows(hung, "node_failed", "has been stalled", "FirnNodeFailed")


def damage_a_table(node):
    node.put(noise(100, 1000))
    node.firn("flush", "--node", node.addresses["client"])
    flip(max(node.data.glob("store-*/*.sst"), key=lambda table: table.stat().st_size))
    try_run("backup", "-", "--node", node.addresses["client"], text=False)


def test_a_single_node_has_a_damaged_table(site):
    node = site.single()
    damage_a_table(node)
    problem = site.shows(node, "damaged", "no other member can repair", "FirnDataDamaged")
    assert ".sst" in problem["reason"]


def test_a_member_was_repaired(site):
    node, *_ = site.trio()
    damage_a_table(node)
    site.shows(node, "repaired", ".sst", "FirnDataDamaged")


# --- Members and their clocks.

def test_members_stop(site):
    leader, second, third = site.trio()
    third.kill()
    site.shows(leader, "member_down", "node 3 is not responding", "FirnNodeDown")
    site.prometheus.nodes.remove(third)
    site.shows(leader, "member_down", "node 3 is not responding", "FirnMemberUnreachable")
    second.kill()
    site.shows(leader, "no_leader", "majority", "FirnNodeDown", "FirnNoLeader")


def test_a_removed_node_keeps_running(site):
    leader, second, removed = site.trio()
    learner = site.prepare("learner", tick="50ms", learner=True)
    learner.start(join=leader.addresses["client"])
    leader.firn("remove-member", 3)
    until(lambda: "node 3 is" not in str(problems_of(leader)) and [
        each["name"] for each in problems_of(removed)] == ["not_a_member"], "the removal", removed)
    learner.kill()
    site.shows(second, "member_down", "node 4 is not responding", "FirnMemberUnreachable",
               "FirnNodeNotReady")
    assert [each["name"] for each in problems_of(removed)] == ["not_a_member"]


def test_a_member_is_slow_to_join(site):
    leader = site.single()
    leader.put(noise(100, 1000))
    late = site.prepare("late", learner=True)
    late.machine.delay_syncs("/store-2/")
    late.serve({**late.settings, "join": leader.addresses["client"]})
    site.shows(leader, "member_catching_up", "node 2 is catching up", "FirnMemberLags")
    site.prometheus.nodes.append(late)
    site.shows(leader, "member_catching_up", "node 2 is catching up", "FirnNodeNotReady")


def test_a_node_waits_for_its_cluster(site):
    *_, third = site.trio()
    third.kill()
    shutil.rmtree(third.data)
    third.serve({**third.settings, "bootstrap": "majority",
                 "join": ",".join([third.addresses["client"], free_address(), free_address()])})
    third.await_log("no cluster member found yet")
    for command in (["members"], ["status"], ["put", "k", "v", "--timeout", 0.2]):
        said = third.firn(*command, exit_code=3).stderr
        assert "is not a member yet" in said and not re.search("--endpoints|election", said)
    run("status", "--node", third.addresses["client"])
    site.shows(third, "starting", "empty nodes", "FirnNodeNotReady")


def test_status_is_not_healthy_if_an_endpoint_is_no_member(site):
    member, stranger, waiting = (site.prepare(name) for name in ("member", "stranger", "waiting"))
    member.start()
    stranger.start()
    waiting.serve({**waiting.settings, "bootstrap": "majority",
                   "join": ",".join([waiting.addresses["client"], free_address(), free_address()])})
    waiting.await_log("no cluster member found yet")

    def status(*nodes):
        return try_run("status", "--strict", "--endpoints",
                       ",".join(node.addresses["client"] for node in nodes))
    until(lambda: status(member).returncode == 0, "a healthy member", member)
    for other, exit_code in ((stranger, 6), (waiting, 1)):
        done = status(member, other)
        assert done.returncode == exit_code and "no member has a problem" not in done.stdout
    assert f"problem starting (warning) from {waiting.addresses['client']}" in done.stdout


def test_status_does_not_take_one_member_for_all_behind_a_balancer(site):
    first, second, _ = site.trio()
    second.stop()
    second.start(advertise=first.addresses["client"])
    until(lambda: "leads to node" in try_run("status", "--json", "--endpoints",
                                             first.addresses["client"]).stdout, "the new address")
    assert try_run("status", "--strict", "--endpoints", first.addresses["client"]).returncode == 1


def test_another_cluster_claims_a_node(site):
    first, *others = site.trio()
    for node in (first, *others):
        node.kill()
    shutil.rmtree(first.data)
    first.start()
    del site.prometheus.nodes[1:]
    for node in others:
        node.start()
    site.shows(first, "not_a_member", "considers this node a member", "FirnNodeNotReady")


def test_a_join_list_without_a_majority(site):
    first = site.single()
    second = site.prepare("second", learner=True)
    site.start(second, join=f"{first.addresses['client']},{second.addresses['client']}")
    site.shows(second, "unsafe_bootstrap", "add the setting", "FirnUnsafeBootstrap")


def test_clocks_go_wrong(site):
    # Wrong from the start, because a correct reading of a clock still counts after its node dies.
    first, second, third = site.trio(third_clock=-HOUR)
    site.shows(third, "clock_wrong", "behind the majority", "FirnClockWrong")
    second.machine.shift_clock(HOUR)
    third.kill()
    site.prometheus.nodes.remove(third)
    site.shows(first, "clocks_disagree", "expiry times", "FirnClocksDisagree", "FirnMemberUnreachable")


def test_certificates_are_broken_and_expire(site):
    tls = site.directory / "tls"
    run("cert", "dev", "--directory", tls, "--nodes", 1)
    certificate = tls / "node-1.pem"
    node = site.single(peer_tls_certificate=certificate, peer_tls_key=tls / "node-1.key",
                       peer_tls_ca=tls / "ca.pem")
    assert re.search(r'firn_certificate_expiry_timestamp_seconds\{port="peer"\} \d{10}\n',
                     fetch(node.addresses["http"], "/metrics"))
    node.machine.shift_clock(800 * DAY)
    site.shows(node, "certificate_expiring", f"{certificate} expires in 24 days",
               "FirnCertificateExpiry")
    node.machine.shift_clock(30 * DAY)
    problem = site.shows(node, "certificate_expired", f"{certificate} expired",
                         "FirnCertificateExpiry")
    assert problem["severity"] == "critical"
    node.machine.shift_clock(-830 * DAY)
    certificate.write_text("half a file")
    node.machine.skip(MINUTE)
    site.shows(node, "certificate_rejected", str(certificate), "FirnCertificateRejected")


# --- Clients.

def test_a_limit_is_reached_and_forgotten(site):
    node = site.single()
    calls = DatabaseCalls(node)
    with pytest.raises(grpc.RpcError):
        calls.commit({}, {"put": {"key": bytes(MIB), "value": b""}})
    site.shows(node, "limit_reached", "key_size was reached in the last minute; use shorter keys",
               "FirnLimitReached")
    node.machine.skip(MINUTE)
    site.is_healthy(node)


def test_abandoned_sessions_are_no_problem_until_a_client_loses_its_own(site):
    node = site.single()
    with grpc.insecure_channel(node.addresses["client"]) as channel:
        kv = kv_pb2_grpc.KVServiceStub(channel)
        first = kv.OpenSession(kv_pb2.OpenSessionRequest(), SECONDS_MAX).session
        for _ in range(102):  # Like 10,200 runs of `firn put`.
            for opened in [kv.OpenSession.future(kv_pb2.OpenSessionRequest(), SECONDS_MAX)
                           for _ in range(100)]:
                opened.result()
        node.firn("put", "k", "v")
        assert "limit_reached" not in [each["name"] for each in problems_of(node)]
        with pytest.raises(grpc.RpcError, match="the session is closed"):
            kv.Put(kv_pb2.PutRequest(key=b"k", request_id={"session": first, "sequence": 1}), SECONDS_MAX)
    site.shows(node, "limit_reached", "long-lived clients", "FirnLimitReached")


def test_descriptors_run_out(site):
    node = site.single()
    host, port = node.addresses["client"].split(":")

    def exhaust():
        if 'problem="out_of_descriptors"} 0' in fetch(node.addresses["http"], "/metrics"):
            limits = resource.prlimit(node.pid, resource.RLIMIT_NOFILE)
            lines = node.log().count("out of file descriptors")
            resource.prlimit(node.pid, resource.RLIMIT_NOFILE, (3, limits[1]))
            with socket.create_connection((host, int(port))):
                until(lambda: node.log().count("out of file descriptors") > lines, "the log", node)
            resource.prlimit(node.pid, resource.RLIMIT_NOFILE, limits)

    site.shows(node, "out_of_descriptors", "ulimit -n", "FirnOutOfDescriptors", meanwhile=exhaust)


def test_an_alarm_stops_etcds_writes(site):
    node = site.single()
    node.await_highest_level()
    post(node, "maintenance/alarm", action="ACTIVATE", memberID=1, alarm="NOSPACE")
    site.shows(node, "etcd_alarm", "NOSPACE", "FirnEtcdAlarm")
    for _ in range(10):
        with pytest.raises(grpc.RpcError):
            node.etcd_put({"k": "v"})
    site.shows(node, "requests_failing", "etcd txn requests failed", "FirnEtcdAlarm")


def test_an_old_snapshot_names_its_owner_only_to_root_and_can_be_ended(site):
    node = site.single(scan_idle="2h", etcd_token_ttl="2h")
    node.await_highest_level()
    post(node, "auth/user/add", name="root", password="secret")
    post(node, "auth/user/grant", user="root", role="root")
    post(node, "auth/user/add", name="ann", password="secret")
    DatabaseCalls(node).call("Read", open_snapshot="OPEN_SNAPSHOT_ALWAYS")
    node.put({"first": "2"})
    node.machine.skip(31 * MINUTE)
    problem = site.shows(node, "old_snapshot", "of the client at 127.0.0.1 has been open for 31 min",
                         "FirnOldSnapshot")
    assert re.search(r"firn_oldest_snapshot_age_seconds 1[89]\d\d",
                     fetch(node.addresses["http"], "/metrics"))

    post(node, "auth/enable")
    root, ann = (["--token", post(node, "auth/authenticate", name=name, password="secret")["token"]]
                 for name in ("root", "ann"))
    for flags in ([], ann, root):
        [reason] = [each["reason"] for each in problems_of(node, *flags)
                    if each["name"] == "old_snapshot"]
        assert ("127.0.0.1" in reason) == (flags is root)
    for path in ("/api/v1/status", "/api/v1/cluster"):  # The live page's figures, without its cache.
        assert "the snapshot has been open" in fetch(node.addresses["http"], path)

    run(*re.search(r"`firn (snapshot end .*?)`", problem["next_step"])[1].split(), *root,
        "--endpoints", node.addresses["client"])
    site.is_healthy(node)


# --- The archive.

def test_the_archive_hangs(site):
    node = site.single(site.directory / "bucket")
    node.await_archived()
    node.machine.delay_syncs("/bucket/")
    node.put({"k": "v"})
    site.shows(node, "archive_lagging", "more than a minute behind", "FirnArchiveLags",
               meanwhile=lambda: node.machine.skip(MINUTE))


def test_an_outage_of_the_archive_lasts(site):
    archive = site.directory / "bucket"
    node = site.single(archive, archive_local_limit="1MiB")
    node.await_archived()
    with outage(archive):
        node.put({"k": "v"})
        site.shows(node, "archive_failing", "check the object store", "FirnArchiveFailing")
        node.put(noise(200, 10_000))
        site.shows(node, "archive_over_limit", "pause the writes", "FirnArchiveFailing")
        node.machine.skip(4 * HOUR)
        site.shows(node, "archive_unproved", "take a backup", "FirnArchiveFailing",
                   "FirnArchiveUnproved")


def test_the_only_member_with_an_archive_stops(site):
    leader, _, archiver = site.trio(lambda number: {"archive": site.directory / "bucket"} if number == 2
                                    else {})
    archiver.await_archived()
    until(lambda: [bool(each["archive"]) for each in json.loads(fetch(
        leader.addresses["http"], "/api/v1/cluster"))["members"] if "uptime_seconds" in each]
          == [False, False, True], "the members' summaries", leader)
    archiver.kill()
    site.shows(leader, "archive_member_down", "start node 3", "FirnArchiveMemberDown", "FirnNodeDown")
    archiver.start()
    site.is_healthy(leader)


def test_the_archive_loses_objects(site):
    archive = site.directory / "bucket"
    node = site.single(archive)
    node.firn("flush")
    node.await_archived()
    assert node.stop() == 0
    shutil.rmtree(archive)
    node.start().await_archived()
    site.shows(node, "archive_gap", "firn archive list", "FirnArchiveGap")
    until(lambda: list(archive.rglob("*.sst*")), "a table in the archive", node)
    for table in archive.rglob("*.sst*"):
        table.unlink()
    node.machine.skip(HOUR + MINUTE)
    site.shows(node, "archive_lost_objects", "lifecycle rules", "FirnArchiveLostObjects")


def test_another_writer_takes_the_archive_over(site):
    archive = site.directory / "bucket"
    node, clone = site.single(archive), site.prepare("clone", archive)
    assert node.stop() == 0
    shutil.copytree(node.data, clone.data)
    (clone.data / "ADDRESSES").unlink()
    node.start().await_archived()
    clone.start(archive_take_over="true").put({"clone": "2"})
    clone.await_archived()
    node.put({"original": "3"})
    site.shows(node, "archive_stopped", "stop the other process", "FirnArchiveStopped")


def test_a_restored_node_borrows_tables(site):
    archive = site.directory / "bucket"
    old, new = (site.prepare(name, archive, archive_local_limit="1MiB") for name in ("old", "new"))
    old.start().put(noise(300, 10_000))
    old.firn("flush")
    until(lambda: old.archive()["cold_bytes"], "cold tables", old)
    assert old.stop() == 0
    run("restore", archive, "--cold", "--data", new.data)
    new.machine.delay_syncs("/tables")
    site.start(new)
    site.shows(new, "archive_borrowing", "do not delete that folder", "FirnArchiveBorrowing",
               "FirnArchiveLags")
