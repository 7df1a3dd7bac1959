# SPDX-License-Identifier: Apache-2.0
"""The library's stream of changes while members, proxies or consumers fail."""
import concurrent.futures
import itertools
import math
import os
import pathlib
import threading
import urllib.request
from collections.abc import Iterator

import pytest

import firn
from cluster import Loopback, Node as Member, running_cluster
from connection_test import PASSWORD, Node
from faulty_machine import FaultyMachine, build_library
from late_proxy import LateProxy
from waiting import SECONDS_MAX, until


@pytest.fixture(name="node")
def _node() -> Iterator[Node]:
    with Node() as node:
        yield node


def watch(database: firn.Database, wait: float = SECONDS_MAX) -> firn.ChangeStream:
    with database.snapshot() as snapshot:
        return database.changes_since(snapshot.sequence, prefix="k", wait=wait)


def values(stream: firn.ChangeStream, count: int) -> list[bytes]:
    return [change.value for change in itertools.islice(stream, count)]


def has_follower(member: Member) -> bool:
    with urllib.request.urlopen(f"http://{member.addresses['http']}/metrics") as page:
        return "firn_change_polls 1" in page.read().decode().splitlines()


@pytest.mark.parametrize("failure", ["kill", "pause"])
def test_each_change_arrives_once_and_in_order_when_the_member_fails(
        failure: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Loopback, "wrapper", Node.wrapper)
    has_enough = threading.Event()

    def write(database: firn.Database) -> int:
        for number in itertools.count():
            if has_enough.is_set():
                break
            while database.get("k") != b"%d" % number:  # The read settles an unknown outcome.
                try:
                    database["k"] = str(number)
                except firn.UnknownOutcome:
                    pass
        database["k"] = "end"
        return number

    with (running_cluster() as cluster, firn.open(cluster.url, change_retention=3600) as writer,
          firn.open(cluster.url) as follower, watch(follower) as stream,
          concurrent.futures.ThreadPoolExecutor() as pool):
        writing = pool.submit(write, writer)
        try:
            seen = values(stream, 50)
            member, = until(lambda: [each for each in cluster.nodes if has_follower(each)], "a call")
            getattr(member, failure)()
            written = int(writer["k"])
            seen += values(stream, written + 50 - len(seen))
        finally:
            has_enough.set()
        seen += itertools.takewhile(b"end".__ne__, (change.value for change in stream))
        assert seen == [b"%d" % number for number in range(writing.result())]


def test_a_stream_raises_while_the_cluster_is_absent_and_then_resumes(node: Node) -> None:
    with firn.open(node.url(), change_retention=3600) as writer:
        url = f"firn://{node.client}?timeout=1s"
        with firn.open(url) as follower, watch(follower, wait=math.inf) as stream:
            writer.put("k", "before", durability="disk")
            assert values(stream, 1) == [b"before"]
            node.kill()
            with pytest.raises(firn.StoreUnavailable):
                next(stream)
            node.start()
            writer["k"] = "after"
            assert values(stream, 1) == [b"after"]


def test_a_consumer_that_pauses_misses_nothing(node: Node) -> None:
    with firn.open(node.url(), change_retention=3600) as database, watch(database) as stream:
        database["k"] = "first"
        assert values(stream, 1) == [b"first"]
        written = [b"%03d" % number * 50_000 for number in range(200)]  # More than all buffers hold.
        for value in written:
            database["k"] = value
        assert all(next(stream).value == value for value in written)


def test_a_server_without_follow_gets_long_polls(node: Node) -> None:
    with firn.open(node.url(), change_retention=3600) as writer, LateProxy(node.client) as proxy:
        proxy.plan("Follow", *["unimplemented"] * 100)
        with (firn.open(f"firn://{proxy.address}?timeout={SECONDS_MAX}") as follower,
              watch(follower, wait=0.001) as stream):
            assert not list(stream)
            for value in b"1", b"2":
                until(lambda: node.has_metric("firn_change_polls 1"), "a long poll")
                writer["k"] = value
                assert until(lambda: values(stream, 1), "the change") == [value]
        assert "Follow" in proxy.methods and "Changes" in proxy.methods


def test_a_forked_child_is_told_to_start_a_new_stream(node: Node) -> None:
    with firn.open(node.url(), change_retention=3600) as database, watch(database) as stream:
        database["k"] = "1"
        assert values(stream, 1) == [b"1"]
        database["k"] = "2"
        if (child := os.fork()) == 0:
            try:
                with pytest.raises(firn.Closed, match="parent of this forked process: start a new"):
                    next(stream)
                stream.close()
                assert values(database.changes_since(stream.sequence, wait=SECONDS_MAX), 1) == [b"2"]
                os._exit(0)
            finally:
                os._exit(1)
        assert os.waitpid(child, 0)[1] == 0
        database["k"] = "3"
        assert values(stream, 2) == [b"2", b"3"]


def test_an_expired_token_ends_a_stream_unless_its_handle_can_log_in(tmp_path: pathlib.Path) -> None:
    machine = FaultyMachine(build_library(tmp_path), tmp_path / "faults")

    class Shifted(Node):
        wrapper = machine.wrapper

    with Shifted(etcd_token_ttl="10m") as node:
        node.enable_users()
        with (firn.open(node.url(f"firn://root:{PASSWORD}@"), change_retention=3600) as user,
              watch(user) as lasting):
            with firn.open(f"{node.url()}&token={node.command('etcd token --user root')}") as other:
                ending = watch(other)
                user["k"] = "1"
                assert values(lasting, 1) == values(ending, 1) == [b"1"]
                machine.skip(1800)
                with pytest.raises(firn.InvalidArgument, match="token"):
                    next(ending)
            user["k"] = "2"
            assert values(lasting, 1) == [b"2"]


def test_the_error_without_a_retention_names_the_command_that_sets_one(node: Node) -> None:
    with firn.open(node.url()) as database:
        with pytest.raises(firn.NotFound, match="'firn flush --keep-changes 1h'"):
            next(watch(database))
        node.command("flush --keep-changes 1h")
        stream = watch(database)
        database["k"] = "1"
        assert values(stream, 1) == [b"1"]
