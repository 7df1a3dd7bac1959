# SPDX-License-Identifier: Apache-2.0
"""Tests a rolling upgrade from earlier releases while clients write."""
import asyncio
import contextlib
import json
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import grpc
import pytest

import firn
from archiving import moment, restored
from cluster import Cluster, Loopback, Node
from database_sample import DatabaseCalls, DatabaseSample, reason_of
from faulty_machine import FaultyMachine, build_library
from firn.v1 import kv_pb2, kv_pb2_grpc
from mirror_agent import MirrorAgent
from ports import free_address
from program import PROGRAM, run
from releases import LAST_RELEASE, RELEASES, build
from servers import FirnServer, FirnWithStubs
from session_sample import ExchangeSample, SessionSample, await_highest_level, levels_of
from waiting import LONG_SECONDS_MAX, SECONDS_MAX, until, until_async

WITHOUT_DELETE_RANGE = ("0.1.0", "0.2.0-pre", "0.2.0")
WITH_USERS = "0.2.0-pre"  # The first of these releases with authentication.
USERS = ("root", "ann")
# The log is so short that a restarted node needs a snapshot from the leader.
SETTINGS = {"memtable": "64KiB", "log_segment": "1MiB", "log_kept": "1MiB"}


class Writer:
    """Writes keys sequentially until stopped. Every write must be acknowledged."""

    def __init__(self, client):
        self.count = 0
        self._client = client
        self._ends = False
        self._task = asyncio.create_task(self._write())

    async def _write(self):
        while not self._ends:
            await self._client.Put(key=b"%08d" % self.count, value=b"x" * 10_000)
            self.count += 1

    async def more(self, count):
        """Waits for the given number of additional writes."""
        wanted = self.count + count
        await until_async(lambda: self.count >= wanted or self._task.done(), f"{wanted} writes",
                          seconds=LONG_SECONDS_MAX)
        assert self.count >= wanted, await self._task

    async def end(self):
        self._ends = True
        await self._task


def state(node):
    """Returns the node's progress and its state checksum."""
    url = f"http://{node.addresses['http']}/api/v1/status"
    with urllib.request.urlopen(url, timeout=SECONDS_MAX) as answer:
        status = json.load(answer)
    return status["applied"], status["checksum"]


async def await_members_on_page(node):
    """Waits until an upgraded node's live page shows all members as up, whatever their release."""
    url = f"http://{node.addresses['http']}/api/v1/cluster"

    def roles():
        with urllib.request.urlopen(url, timeout=SECONDS_MAX) as answer:
            return sorted(member["role"] for member in json.load(answer)["members"])

    await until_async(lambda: roles() == ["follower", "follower", "leader"], "all members are up")


def store(node):
    """Returns the store directories. Installing a snapshot creates a new one."""
    return {path.name for path in (node.directory / "data").glob("store-*")}


async def install(node, program=PROGRAM):
    assert await asyncio.to_thread(node.stop) == 0, node.log()
    node.program = program
    node.start()
    await node.ready()


async def restart(node, program, writer):
    """Restarts a node so that it must catch up from a snapshot."""
    before = store(node)
    assert await asyncio.to_thread(node.stop) == 0, node.log()
    await writer.more(1_000)
    node.program = program
    node.start()
    await node.ready()
    await writer.more(100)
    await until_async(lambda: not store(node) & before, "a snapshot")


async def replace_nodes(cluster, old, token=""):
    """Upgrades nodes one by one while a client writes. With a token, the caller upgrades the first
    node, because an old release's tokens become invalid once its last member is gone."""
    async with cluster.client(timeout=SECONDS_MAX, token=token) as client:
        writer = Writer(client)
        first, second, third = cluster.nodes
        await restart(third, PROGRAM, writer)
        await await_members_on_page(third)
        await restart(second, PROGRAM, writer)
        await restart(first, old, writer)  # Catches up from an upgraded node.
        await restart(second, old, writer)  # A rollback, which gives the old release a majority.
        await restart(second, PROGRAM, writer)
        if not token:
            await restart(first, PROGRAM, writer)
        await writer.more(100)
        await writer.end()
        keys = [entry.key async for entry in client.scan()]
        assert keys == [b"%08d" % number for number in range(writer.count)]


async def await_in_any_log(cluster, text):
    await until_async(lambda: any(text in node.log() for node in cluster.nodes), text)


async def all_agree(cluster):
    await until_async(lambda: len({state(node) for node in cluster.nodes}) == 1, "equal states")


@pytest.mark.parametrize("release", RELEASES)
async def test_rolling_upgrade_while_clients_write(grown, release):
    old = await asyncio.to_thread(build, release)
    async with grown(Cluster(program=old, **SETTINGS), 3) as cluster:
        await replace_nodes(cluster, old)
        await all_agree(cluster)
        await await_in_any_log(cluster, "every member supports blob files")


@pytest.mark.parametrize("release", ["0.5.0"])
async def test_sessions_and_their_results_outlast_an_upgrade_and_a_new_level(grown, release):
    """Each stage opens another session and writes another round of the sample. Every member then
    honours all sessions so far, whichever release opened them and whichever leads."""
    old = await asyncio.to_thread(build, release)
    sessions, sample = [], None

    async def check_with_each_leader():
        nonlocal sample
        for number, leader in enumerate(cluster.nodes, 1):
            await client.TransferLeadership(node_id=number)
            sessions.append(SessionSample.open(leader))
            for session in sessions:
                session.check_retries(leader)
                session.write(leader)
        sample = DatabaseSample(cluster.nodes[0], sample)
        for node in cluster.nodes:
            sample.check_member(node)
        await all_agree(cluster)

    # With etcd's API, the leader raises the level as soon as it can.
    async with (grown(Cluster(program=old, etcd_listen="127.0.0.1:0", **SETTINGS), 3) as cluster,
                cluster.client(timeout=SECONDS_MAX) as client):
        first, second, last = cluster.nodes
        old_level = await_highest_level(first)
        await check_with_each_leader()
        await install(first)
        await install(second)
        await check_with_each_leader()
        assert [levels_of(node).current for node in cluster.nodes] == [old_level] * 3
        lists = ExchangeSample.open(first)
        await until_async(lambda: "level 9, but member 3 runs an older release"
                          in lists.attempt(first, 0).commits_failure.message, "the list's refusal")
        await install(second, old)  # The sessions of upgraded leaders have not ended rollback.
        await check_with_each_leader()
        await install(second)
        await install(last)
        for node in cluster.nodes:
            await_highest_level(node)
        await check_with_each_leader()
        lists.write(first)

        writer = Writer(client)
        await restart(last, PROGRAM, writer)  # It gets the sessions from a snapshot.
        await writer.end()
        await check_with_each_leader()
        lists.write(last)
        endpoints = "--endpoints", ",".join(cluster.endpoints)
        run("put", "old", "client", "--ttl", "1h", *endpoints, program=old)
        assert run("get", "old", *endpoints, program=old).stdout == "client\n"


@pytest.mark.parametrize("release", ["0.5.0", LAST_RELEASE])
async def test_the_writes_of_many_threads_apply_once_through_an_upgrade(grown, release):
    """The library tries Exchange, which an old member lacks and a mixed cluster refuses."""
    def add_from_threads():
        with firn.open(f"firn://{','.join(cluster.endpoints)}?timeout={SECONDS_MAX}") as db:
            def count(key):
                before = int(db.get(key) or 0)
                for step in range(1, 11):
                    db.add(key, 1)
                    assert int(db[key]) == before + step

            with ThreadPoolExecutor(32) as pool:
                list(pool.map(count, map(str, range(32))))

    old = await asyncio.to_thread(build, release)
    async with grown(Cluster(program=old, **SETTINGS), 3) as cluster:
        await asyncio.to_thread(add_from_threads)
        for node in cluster.nodes:
            await asyncio.gather(asyncio.to_thread(add_from_threads), install(node))
            await asyncio.to_thread(add_from_threads)


@pytest.mark.parametrize("release", ["0.5.0"])
async def test_a_mirror_starts_after_the_upgrade_and_a_watch_works_throughout(
        grown: Any, release: str) -> None:
    old = await asyncio.to_thread(build, release)
    async with (grown(Cluster(program=old, **SETTINGS), 3) as cluster,
                contextlib.AsyncExitStack() as agents):
        agents.callback((mirror := MirrorAgent()).end)
        agents.callback((watcher := MirrorAgent()).end)
        watcher.open(cluster.url, "changes")
        mirror.open(f"{cluster.url}&mirror=1h")
        warning, = until(mirror.warnings, "a warning")
        assert "a mirror needs Firn 0.6 or later on all members" in warning
        for number, node in enumerate(cluster.nodes):
            watcher.start_watching(watcher.sequence(), "k")
            mirror.put("k1", str(number))
            assert mirror.get("k1") == str(number) and (number or not mirror.status().local_reads)
            await install(node)
            mirror.put("k2", "")
            assert watcher.receive() == [str(number)]
        mirror.await_state("current")
        watcher.put("k1", "last")
        until(lambda: mirror.get("k1") == "last", "the mirror follows")
        with mirror.reading_locally():
            assert mirror.get("k1") == "last"
        assert mirror.warnings().count(warning) == 1


@pytest.mark.parametrize("release", ["0.5.0"])
def test_a_release_stops_at_a_session_that_it_would_misread(tmp_path, release):
    with FirnWithStubs(tmp_path) as node:
        session = SessionSample.open(node)
        session.write(node)
    with FirnServer(tmp_path) as old:
        old.program = build(release)
        old.serve({"tick": "10ms"})
        until(lambda: "command 10 needs a newer version" in old.log(), "the refusal", old)
    with FirnWithStubs(tmp_path) as node:
        session.check_retries(node)


@pytest.mark.parametrize("release", WITHOUT_DELETE_RANGE)
async def test_delete_range_is_refused_until_the_last_node_is_upgraded(grown, release):
    old = await asyncio.to_thread(build, release)
    async with (grown(Cluster(program=old), 3) as cluster,
                cluster.client(timeout=SECONDS_MAX) as client):
        await client.Put(key="k", value="v")
        first, second, last = cluster.nodes
        await install(first)
        await install(second)
        # Without a session, an upgraded node answers even if the old one leads.
        async with cluster.client(timeout=SECONDS_MAX, request_ids=False) as direct:
            with pytest.raises(firn.Refused, match="level 3, but member 3 runs an older release"):
                await direct.delete_range("a", "z", endpoint=first.client_address)
        assert (await client.Get(key="k", endpoint=last.client_address)).found
        await install(last)
        await all_agree(cluster)

        async def deletes():
            with contextlib.suppress(firn.Refused):  # A node remembers it for a few seconds.
                await client.delete_range("a", "z")
            return not (await client.Get(key="k", endpoint=last.client_address)).found

        await until_async(deletes, "DeleteRange is allowed")


@pytest.mark.parametrize("release", ["0.3.0", "0.4.0"])
async def test_transactions_name_the_old_member_until_it_is_upgraded(grown, release):
    def refusal(node, method, **fields):
        try:
            DatabaseCalls(node).call(method, **fields)
            return ""
        except grpc.RpcError as error:
            assert reason_of(error) == "REFUSED", error
            return error.details()

    old = await asyncio.to_thread(build, release)
    span = {"keyspace": {}, "key": b"k"}
    requests = {"Read": {"hold": {"id": 1, "spans": [span]}},
                "Keyspace": {"open": {"name": b"early", "create_if_missing": True}},
                "Commit": {"mutations": [{"keyspace": {}, "delete": {"key": b"k"}}],
                           "may_apply_twice": True}}
    async with (grown(Cluster(program=old), 3) as cluster,
                cluster.client(timeout=SECONDS_MAX) as client):
        await client.Put(key="k", value="v")
        first, second, last = cluster.nodes
        await install(first)
        await install(second)
        for leader in 3, 1:
            await client.TransferLeadership(node_id=leader)
            for method, fields in requests.items():
                assert "level 7, but member 3 runs an older release" in refusal(first, method,
                                                                                **fields), method
        read = DatabaseCalls(first).read(span)
        assert read.results[0].entries[0].value == b"v"
        await install(second, old)  # These calls have not ended rollback.
        await install(second)
        await install(last)
        await until_async(lambda: not refusal(first, "Commit", read_sets=[read.read_set]),
                          "transactions are allowed")
        sample = DatabaseSample(first)
        for node in cluster.nodes:
            sample.check_member(node)
        await all_agree(cluster)


@pytest.mark.parametrize("release", ["0.3.0", "0.4.0", "0.5.0"])
async def test_an_old_member_that_is_down_counts_with_its_recorded_level(grown, release):
    old = await asyncio.to_thread(build, release)
    async with grown(Cluster(program=old), 3) as cluster:
        first, second, down = cluster.nodes
        await install(second)
        await cluster.levels_recorded()
        await install(second, old)  # The record does not end rollback.
        await install(second)
        await install(first)
        down.kill()
        async with cluster.client(timeout=SECONDS_MAX) as client:
            await client.Put(key="k", value="v")
            await client.delete_range("a", "z")
        down.start()
        await down.ready()
        await all_agree(cluster)


@pytest.mark.parametrize("release", ["0.3.0", "0.4.0", "0.5.0", LAST_RELEASE])
async def test_an_archive_keeps_its_moments_through_a_rolling_upgrade(grown, tmp_path, release):
    old = await asyncio.to_thread(build, release)
    archive = tmp_path / "archive"
    moments = {}
    async with (grown(Cluster(program=old, archive=archive), 3) as cluster,
                cluster.client(timeout=SECONDS_MAX) as client):
        async def write(value):
            await client.Put(key="k", value=value)
            await all_agree(cluster)
            moments[value] = moment()

        for number, node in enumerate(cluster.nodes):
            await install(node)
            await write(f"upgraded {number}")
        await await_in_any_log(cluster, "every member supports entries with the leader's time")
        await await_in_any_log(cluster, "every member supports dense tables")
        await write("stamped")
        await client.Put(key="k", value="later")  # Only a later entry proves the last moment.
        await all_agree(cluster)
        for node in cluster.nodes:
            assert await asyncio.to_thread(node.stop) == 0, node.log()
    for value, time in moments.items():
        assert restored(tmp_path / value, archive, "--at", time) == ({"k": value}, {})


@pytest.mark.parametrize("release", ["0.5.0"])
async def test_the_status_names_a_member_that_was_rolled_back_too_late(grown, release):
    old = await asyncio.to_thread(build, release)
    async with grown(Cluster(etcd_listen="127.0.0.1:0"), 3) as cluster:
        for node in cluster.nodes:
            await_highest_level(node)
        last = cluster.nodes[2]
        status = "status", "--endpoints", last.addresses["client"]
        await install(last, old)
        assert "node 3 does not support cluster level" in run(*status).stdout
        await install(last)
        assert "does not support" not in run(*status).stdout


async def test_a_rollback_lowers_the_recorded_level(grown):
    old = await asyncio.to_thread(build, "0.3.0")
    async with grown(Cluster(), 3) as cluster, cluster.client(timeout=SECONDS_MAX) as client:
        await cluster.levels_recorded()
        last = cluster.nodes[2]
        await install(last, old)
        await await_in_any_log(cluster, ",3:3")
        last.kill()
        await client.delete_range("a", "z")
        last.start()
        await last.ready()
        await all_agree(cluster)


def post(node, path, fields):
    """Posts to the etcd API."""
    request = urllib.request.Request(f"http://{node.addresses['etcd']}/v3/auth/{path}",
                                     json.dumps(fields).encode())
    with urllib.request.urlopen(request, timeout=SECONDS_MAX) as answer:
        return json.load(answer)


def enable_users(node):
    """Creates users with full access and returns a token for each."""
    post(node, "role/add", {"name": "root"})
    for user in USERS:
        post(node, "user/add", {"name": user, "password": "secret"})
        post(node, "user/grant", {"user": user, "role": "root"})
    post(node, "enable", {})
    return log_in(node)


def log_in(node):
    return [post(node, "authenticate", {"name": user, "password": "secret"})["token"]
            for user in USERS]


async def is_owned(node, owner, other):
    """Whether one user's session is closed to another."""
    async with grpc.aio.insecure_channel(node.client_address) as channel:
        service = kv_pb2_grpc.KVServiceStub(channel)
        opened = await service.OpenSession(kv_pb2.OpenSessionRequest(),
                                           metadata=[("token", owner)])
        try:
            await service.CloseSession(kv_pb2.CloseSessionRequest(session=opened.session),
                                       metadata=[("token", other)])
        except grpc.aio.AioRpcError as refused:
            assert "belongs to another user" in refused.details(), refused
            return True
    return False


async def test_commands_carry_their_users_once_all_nodes_are_replaced(grown):
    old = await asyncio.to_thread(build, WITH_USERS)
    nodes = Cluster(program=old, etcd_listen="127.0.0.1:0", **SETTINGS)
    async with grown(nodes, 3) as cluster:
        root, ann = await asyncio.to_thread(enable_users, cluster.nodes[0])
        await replace_nodes(cluster, old, root)
        await install(cluster.nodes[0])
        await await_in_any_log(cluster, "every member supports")
        leader = await cluster.leader()
        root, ann = await asyncio.to_thread(log_in, leader)
        assert await is_owned(leader, ann, root)
        await all_agree(cluster)


@pytest.mark.parametrize("release", ["0.6.0"])
async def test_old_tokens_begin_to_expire_once_all_nodes_are_replaced(grown, tmp_path, release):
    old = await asyncio.to_thread(build, release)
    machine = FaultyMachine(build_library(tmp_path), tmp_path / "faults")

    class Shifted(Loopback):
        wrapper = machine.wrapper

    def accepts(node, token):
        request = urllib.request.Request(f"http://{node.addresses['etcd']}/v3/auth/user/list", b"{}",
                                         {"Authorization": token})
        try:
            urllib.request.urlopen(request, timeout=SECONDS_MAX).close()
        except urllib.error.HTTPError as error:
            assert b"invalid auth token" in error.read()
            return False
        return True

    async with grown(Cluster(program=old, place=Shifted, etcd_listen="127.0.0.1:0"), 3) as cluster:
        first, second, last = cluster.nodes
        used, idle = await asyncio.to_thread(enable_users, first)
        for node, program in (first, PROGRAM), (second, PROGRAM), (first, old), (first, PROGRAM):
            await install(node, program)
            for each in cluster.nodes:
                await asyncio.to_thread(each.await_answer)
            machine.shift_clock(100 * 3600)
            assert all(accepts(each, used) for each in cluster.nodes)
        assert accepts(first, idle)
        machine.shift_clock(100 * 3600)
        await install(last)
        await await_in_any_log(cluster, "every member supports tokens that expire")
        for each in cluster.nodes:
            await asyncio.to_thread(each.await_answer)
        for _ in range(2):
            machine.shift_clock(11 * 3600)
            assert all(accepts(each, used) for each in cluster.nodes)
        assert not any(accepts(each, idle) for each in cluster.nodes)


@pytest.mark.parametrize("release", ["0.2.0", "0.3.0", "0.4.0", "0.5.0", LAST_RELEASE])
@pytest.mark.parametrize("has_peer_urls", [False, True])
@pytest.mark.parametrize("released", ["a", "b", "c"])
async def test_releases_form_a_cluster_together(tmp_path, release, has_peer_urls, released):
    """The node a founds the cluster with b, and c comes late. One of them runs the release."""
    old = await asyncio.to_thread(build, release)
    with contextlib.ExitStack() as stack:
        nodes = {name: Node(tmp_path / name, {}, Loopback(), old if name == released else PROGRAM)
                 for name in "abc"}
        for node in nodes.values():
            stack.callback(node.kill)
            node.addresses["peer"] = free_address()
        listed = ",".join(f"{name}=http://{node.addresses['peer']}" for name, node in nodes.items())
        for names in ("ab", "c") if has_peer_urls else "abc":
            for name in names:
                if has_peer_urls:
                    nodes[name].settings = {"name": name, "initial-cluster": listed}
                nodes[name].start("" if has_peer_urls or name == "a" else nodes["a"].client_address)
            for name in names:
                await nodes[name].ready()
        async with firn.Client([node.client_address for node in nodes.values()],
                               timeout=SECONDS_MAX) as client:
            async def all_vote():
                members = (await client.GetStatus()).members
                return [member.is_learner for member in members] == [False] * 3

            await until_async(all_vote, "three voters", *nodes.values())
            await client.Put(key=b"k", value=b"v")
            nodes["a"].kill()
            assert (await client.Get(key=b"k")).value == b"v"
