# SPDX-License-Identifier: Apache-2.0
"""A cluster upgrades node by node from the last release, at any level. An older one stops once."""
import asyncio
import contextlib
import json
import os
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest

import firn
from archiving import Member, moment, restored
from cluster import Cluster, Loopback, Node
from database_sample import DatabaseSample
from faulty_machine import FaultyMachine, build_library
from ports import free_address
from program import PROGRAM, run
from releases import LAST_RELEASE, build
from servers import NotReady
from session_sample import ExchangeSample, SessionSample, await_highest_level, levels_of
from waiting import LONG_SECONDS_MAX, SECONDS_MAX, until_async

BASE_LEVEL = 9
OLDER_RELEASE = "0.5.0"
USERS = ("root", "ann")
# The log is so short that a restarted node needs a snapshot from the leader.
SETTINGS = {"memtable": "64KiB", "log_segment": "1MiB", "log_kept": "1MiB"}


@pytest.fixture(name="old")
def _old():
    return build(LAST_RELEASE)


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


async def all_agree(cluster):
    await until_async(lambda: len({state(node) for node in cluster.nodes}) == 1, "equal states")


async def await_level(cluster, level):
    await until_async(lambda: all(levels_of(node).current == level for node in cluster.nodes),
                      f"cluster level {level}", *cluster.nodes)


async def await_upgrade(cluster):
    for node in cluster.nodes:
        assert await asyncio.to_thread(await_highest_level, node) > BASE_LEVEL


async def test_a_rolling_upgrade_and_a_rollback_while_a_client_writes(grown, old):
    async with (grown(Cluster(program=old, **SETTINGS), 3) as cluster,
                cluster.client(timeout=SECONDS_MAX) as client):
        writer = Writer(client)
        first, second, third = cluster.nodes
        await restart(third, PROGRAM, writer)
        await await_members_on_page(third)
        await restart(second, PROGRAM, writer)
        await restart(first, old, writer)  # Catches up from an upgraded node.
        await restart(second, old, writer)  # A rollback, which gives the old release a majority.
        await restart(second, PROGRAM, writer)
        await await_level(cluster, BASE_LEVEL)
        await restart(first, PROGRAM, writer)
        await await_upgrade(cluster)
        await writer.more(100)
        await writer.end()
        keys = [entry.key async for entry in client.scan()]
        assert keys == [b"%08d" % number for number in range(writer.count)]
        await all_agree(cluster)


async def test_a_follower_raises_level_0_under_a_leader_that_waits_for_a_reason(grown, old):
    async with (grown(Cluster(program=old), 3) as cluster,
                cluster.client(timeout=SECONDS_MAX, request_ids=False) as client):
        first, second, last = cluster.nodes
        await client.Put(key="k", value="v")
        await await_level(cluster, 0)
        await install(last)
        await await_level(cluster, BASE_LEVEL)
        assert await cluster.leader() is first
        await install(last, old)
        await all_agree(cluster)

        await install(last)
        await install(first)
        await client.TransferLeadership(node_id=1)
        second.kill()  # A member that is down may run any release.
        await until_async(lambda: "node 2 does not answer" in first.log(), "the obstacle", first)
        assert levels_of(first).current == BASE_LEVEL
        second.program = PROGRAM
        second.start()
        await second.ready()
        await await_upgrade(cluster)
        assert (await client.Get(key="k")).value == b"v"
        await all_agree(cluster)


async def test_sessions_and_their_results_outlast_an_upgrade_and_a_new_level(grown, old):
    """Each stage opens another session and writes another round of the sample. Every member then
    honours all sessions so far, whichever release opened them and whichever leads."""
    sessions, sample = [], None

    async def check_with_each_leader():
        nonlocal sample
        for number, leader in enumerate(cluster.nodes, 1):
            await client.TransferLeadership(node_id=number)
            sessions.append(SessionSample.open(leader))
            for session in sessions:
                session.check_retries(leader)
                session.write(leader)
            lists.write(leader)
        sample = DatabaseSample(cluster.nodes[0], sample)
        for node in cluster.nodes:
            sample.check_member(node)
        await all_agree(cluster)

    # With etcd's API, the old leader raises the level as soon as it can.
    async with (grown(Cluster(program=old, etcd_listen="127.0.0.1:0", **SETTINGS), 3) as cluster,
                cluster.client(timeout=SECONDS_MAX) as client):
        first, second, last = cluster.nodes
        await await_level(cluster, BASE_LEVEL)
        lists = ExchangeSample.open(first)
        await check_with_each_leader()
        await install(first)
        await install(second)
        await check_with_each_leader()
        await await_level(cluster, BASE_LEVEL)
        await install(second, old)  # The writes of upgraded leaders have not ended rollback.
        await check_with_each_leader()
        await install(second)
        await install(last)
        await await_upgrade(cluster)
        await check_with_each_leader()

        writer = Writer(client)
        await restart(last, PROGRAM, writer)  # It gets the sessions from a snapshot.
        await writer.end()
        await check_with_each_leader()
        endpoints = "--endpoints", ",".join(cluster.endpoints)
        run("put", "old", "client", "--ttl", "1h", *endpoints, program=old)
        assert run("get", "old", *endpoints, program=old).stdout == "client\n"


async def test_the_writes_of_many_threads_apply_once_through_an_upgrade(grown, old):
    def add_from_threads():
        with firn.open(f"firn://{','.join(cluster.endpoints)}?timeout={SECONDS_MAX}") as db:
            def count(key):
                before = int(db.get(key) or 0)
                for step in range(1, 11):
                    db.add(key, 1)
                    assert int(db[key]) == before + step

            with ThreadPoolExecutor(32) as pool:
                list(pool.map(count, map(str, range(32))))

    async with grown(Cluster(program=old, **SETTINGS), 3) as cluster:
        await asyncio.to_thread(add_from_threads)
        for node in cluster.nodes:
            await asyncio.gather(asyncio.to_thread(add_from_threads), install(node))
            await asyncio.to_thread(add_from_threads)


async def test_adds_are_guarded_in_a_mixed_cluster_and_checked_after_it(grown, old):
    def refusal_of(call, *arguments):
        with pytest.raises(firn.FirnError) as raised:
            call(*arguments)
        return raised.value

    def expect_no_increment(node):
        with firn.open(f"firn://{node.addresses['client']}?timeout={SECONDS_MAX}") as db:
            with ThreadPoolExecutor(8) as pool:
                for error in pool.map(refusal_of, [db.increment] * 16, ["n"] * 16):
                    assert isinstance(error, firn.Unsupported) and "an add and a get" in str(error)
        said = run("increment", "n", "--endpoints", node.addresses["client"], "--timeout", SECONDS_MAX,
                   exit_code=4).stderr
        assert "nothing was written" in said and "correct the command" not in said

    def refusal_after_a_read(db, written_meanwhile):
        transaction = db.transaction()
        transaction.get("json")
        transaction.add("json", 1)
        db[written_meanwhile] = "{}"
        return refusal_of(transaction.commit)

    def add_beside_refused_ones(db):
        with ThreadPoolExecutor(8) as pool:
            adds = {pool.submit(db.add, key, 1): key for key in ["n", "json", "padded"] * 10}
        for add, key in adds.items():
            assert key == "n" or f'cannot add to key "{key}"' in str(add.exception())

    async with (grown(Cluster(program=old), 3) as cluster,
                cluster.client(timeout=SECONDS_MAX) as client):
        first, *others = cluster.nodes
        expect_no_increment(first)
        await install(first)
        await client.TransferLeadership(node_id=1)
        with firn.open(cluster.url) as db:
            db.update({"n": "0", "json": "{}", "padded": " +100\n"})
            expect_no_increment(first)
            add_beside_refused_ones(db)
            assert dict(db.items()) == {b"n": b"10", b"json": b"{}", b"padded": b" +100\n"}
            assert isinstance(refusal_after_a_read(db, "json"), firn.Conflict)
            assert isinstance(refusal_after_a_read(db, "other"), firn.InvalidArgument)
            await all_agree(cluster)
            for node in others:
                await install(node)
            await await_upgrade(cluster)
            assert (db.increment("n"), db.increment("padded")) == (11, 101)
            assert isinstance(refusal_of(db.add, "json", 1), firn.InvalidArgument)
            assert isinstance(refusal_after_a_read(db, "json"), firn.Conflict)
        await all_agree(cluster)


async def test_an_archive_keeps_its_moments_through_a_rolling_upgrade(grown, tmp_path, old):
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
        await await_upgrade(cluster)
        await write("at the new level")
        await client.Put(key="k", value="later")  # Only a later entry proves the last moment.
        await all_agree(cluster)
        for node in cluster.nodes:
            assert await asyncio.to_thread(node.stop) == 0, node.log()
    for value, time in moments.items():
        assert restored(tmp_path / value, archive, "--at", time) == ({"k": value}, {})


async def test_the_status_names_a_member_that_was_rolled_back_too_late(grown, old):
    async with grown(Cluster(etcd_listen="127.0.0.1:0"), 3) as cluster:
        for node in cluster.nodes:
            await_highest_level(node)
        last = cluster.nodes[2]
        status = "status", "--endpoints", last.addresses["client"]
        await install(last, old)
        assert "node 3 does not support cluster level" in run(*status).stdout
        await install(last)
        assert "does not support" not in run(*status).stdout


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


async def test_old_tokens_begin_to_expire_once_all_nodes_are_replaced(grown, tmp_path, old):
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
        await await_upgrade(cluster)
        for each in cluster.nodes:
            await asyncio.to_thread(each.await_answer)
        for _ in range(2):
            machine.shift_clock(11 * 3600)
            assert all(accepts(each, used) for each in cluster.nodes)
        assert not any(accepts(each, idle) for each in cluster.nodes)


@pytest.mark.parametrize("has_peer_urls", [False, True])
@pytest.mark.parametrize("released", ["a", "b"])
async def test_releases_found_a_cluster_together(tmp_path, old, has_peer_urls, released):
    """The nodes a and b found the cluster, and c comes late. One founder runs the last release."""
    with contextlib.ExitStack() as stack:
        nodes = {name: Node(tmp_path / name, {}, Loopback(), old if name == released else PROGRAM)
                 for name in "abc"}
        for node in nodes.values():
            stack.callback(node.kill)
            node.addresses.update(peer=free_address(), client=free_address())
        listed = ",".join(f"{name}=http://{node.addresses['peer']}" for name, node in nodes.items())
        join = ",".join(node.client_address for node in nodes.values())
        for names in "ab", "c":
            for name in names:
                nodes[name].settings = ({"name": name, "initial-cluster": listed} if has_peer_urls
                                        else {"bootstrap": "majority"})
                nodes[name].start("" if has_peer_urls else join)
            for name in names:
                await nodes[name].ready()
        async with firn.Client([node.client_address for node in nodes.values()],
                               timeout=SECONDS_MAX) as client:
            async def all_vote():
                members = (await client.GetStatus()).members
                return [member.is_learner for member in members] == [False] * 3

            await until_async(all_vote, "three voters", *nodes.values())
            await client.Put(key=b"k", value=b"v")
            assert max(levels_of(node).current for node in nodes.values()) == BASE_LEVEL
            nodes["a"].kill()
            assert (await client.Get(key=b"k")).value == b"v"


def files_of(node):
    return {path: path.read_bytes() for path in (node.directory / "data").rglob("*") if path.is_file()}


async def test_an_older_cluster_refuses_this_release_until_it_has_stopped(grown, tmp_path):
    async def expect_refusal(node, join=""):
        node.program = PROGRAM
        node.start(join)
        assert await asyncio.to_thread(node.process.wait, SECONDS_MAX) != 0
        assert f"{name} runs a release before 0.6.0" in node.log() and "stop all members" in node.log()
        assert "then start the member again" in node.log()

    older = await asyncio.to_thread(build, OLDER_RELEASE)
    async with (grown(Cluster(program=older), 3) as cluster,
                cluster.client(timeout=SECONDS_MAX) as client):
        first, _, last = cluster.nodes
        await client.Put(key="k", value="v")
        name = first.client_address
        await expect_refusal(Node(tmp_path / "new", {}, Loopback()), join=first.client_address)
        assert len((await client.GetStatus()).members) == 3

        assert await asyncio.to_thread(last.stop) == 0
        before, name = files_of(last), f"node 1 at {first.addresses['peer']}"
        await expect_refusal(last)
        assert files_of(last) == before
        last.program = older
        last.start()
        await last.ready()
        await all_agree(cluster)

        for node in cluster.nodes:
            assert await asyncio.to_thread(node.stop) == 0
        for node in cluster.nodes:
            node.program = PROGRAM
            node.start()
        for node in cluster.nodes:
            await node.ready()
        await await_upgrade(cluster)
        assert (await client.Get(key="k")).value == b"v"
        await all_agree(cluster)


@pytest.mark.parametrize("has_client_port", [True, False])
def test_a_node_without_the_key_of_released_members_uploads_nothing(tmp_path, old, has_client_port):
    (tmp_path / "key").write_text(os.urandom(32).hex())
    peers = {name: free_address() for name in "abc"}
    listed = ",".join(f"{name}=http://{address}" for name, address in peers.items())
    with contextlib.ExitStack() as stack:
        *founders, late = [
            stack.enter_context(Member(tmp_path / name, tmp_path / "plain", name=name,
                                       peer_listen=address, initial_cluster=listed))
            for name, address in peers.items()]
        for node in founders:
            node.program = old
            node.serve(node.settings | {"archive": tmp_path / "archive",
                                        "archive_key_file": tmp_path / "key"}
                       | ({} if has_client_port else {"advertise": free_address()}))
        for node in founders:
            node.await_ready()
        if has_client_port:
            with pytest.raises(NotReady, match="no key was given"):
                late.start()
        else:
            late.serve(late.settings)
            late.await_log("does not tell whether the data has an archive key")
    assert not list(tmp_path.glob("plain/*/*"))
