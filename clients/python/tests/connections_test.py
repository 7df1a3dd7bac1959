# SPDX-License-Identifier: Apache-2.0
"""When the clients replace a connection, and what happens to the calls on the old one."""
import asyncio
import contextlib
import socket

import grpc
import pytest

import firn
from firn.connections import FAILING_TIME_MAX, Health
from firn.diagnosis import Reason
from firn.name_lookup import next_order
from ports import free_port
from program import run
from scripted import NO_LEADER, fails_because, fails_with
from servers import FirnServer
from tcp_proxy import TcpProxy
from waiting import SECONDS_MAX, until, until_async

pytestmark = pytest.mark.usefixtures("without_preload")
TIMED_OUT = fails_with(grpc.StatusCode.DEADLINE_EXCEEDED)
LONG = FAILING_TIME_MAX


def test_short_timeouts_add_up_until_something_is_answered():
    health = Health()
    assert not health.record("Get", TIMED_OUT, 0, 0.1)
    assert health.record("Get", TIMED_OUT, LONG, LONG + 0.1)
    assert not health.record("Get", fails_because(Reason.OVERLOADED), 10, 10)
    assert not health.record("Get", TIMED_OUT, 11, 11.1)


def test_one_slow_call_does_not_condemn_a_connection_that_answers_others():
    health = Health()
    assert not health.record("Get", None, 0, 1)
    assert not health.record("Put", TIMED_OUT, 0, 10)
    assert health.record("Put", TIMED_OUT, 10, 10 + LONG)


def test_a_status_does_not_excuse_a_member_that_cannot_serve():
    health = Health()
    assert not health.record("Put", NO_LEADER, 0, 0)
    assert not health.record("GetStatus", None, 1, 1)
    assert health.record("Put", NO_LEADER, LONG, LONG)


def test_each_address_comes_first_in_turn_however_the_resolver_shuffles():
    order, firsts = [], ""
    for found in "bac", "cab", "acb", "ab", "cba":
        order = next_order(list(found), order)
        assert sorted(order) == sorted(found)
        firsts += order[0]
    assert firsts == "cabab" and next_order(["a"], order) == []


@contextlib.contextmanager
def running_node(**settings):
    with FirnServer() as node:
        node.serve({"tick": "10ms", "memory": "64MiB", "durability": "process", **settings})
        node.await_ready()
        yield node


@pytest.fixture(name="proxy")
def _proxy():
    with running_node() as node, TcpProxy(node.addresses["client"]) as proxy:
        yield proxy


@pytest.fixture(name="impatient")
def _impatient(monkeypatch):
    monkeypatch.setattr("firn.connections.FAILING_TIME_MAX", 0.2)


@pytest.mark.usefixtures("impatient")
async def test_a_programs_own_timeouts_replace_a_dead_connection_which_then_closes(proxy):
    async def is_answered():
        with contextlib.suppress(TimeoutError):
            return await asyncio.wait_for(client.GetStatus(), 0.1)

    async with firn.Client(proxy.address, timeout=SECONDS_MAX, attempt_timeout=SECONDS_MAX) as client:
        await client.GetStatus()
        proxy.forget_connections()
        await until_async(is_answered, "a new connection answers")
        await until_async(lambda: proxy.open == 1, "only that one is open")


@pytest.mark.usefixtures("impatient")
def test_a_dead_connection_stays_open_until_its_last_stream_has_ended(proxy):
    with firn.SyncClient(proxy.address, timeout=SECONDS_MAX) as client:
        client.Put(key="k", value="v")
        pages = client.ScanStream()
        next(pages)
        until(lambda: proxy.open == 2, "the stream and the main thread have a connection each")
        proxy.forget_connections()
        with pytest.raises(firn.Unavailable, match="timed out"):
            list(client.ScanStream(endpoint=proxy.address, timeout=0.3))
        assert list(client.ScanStream(endpoint=proxy.address))
        assert proxy.open == 3
        pages.close()
        until(lambda: proxy.open == 2, "the dead connection closes")


async def get_from(kind, endpoint, **options):
    if kind is firn.Client:
        async with firn.Client(endpoint, timeout=SECONDS_MAX, **options) as client:
            return await client.Get(key="k")
    with firn.SyncClient(endpoint, timeout=SECONDS_MAX, **options) as client:
        return client.Get(key="k")


@pytest.mark.parametrize("kind", [firn.Client, firn.SyncClient])
async def test_a_response_that_has_begun_outlasts_its_attempts_timeout(proxy, kind, monkeypatch):
    monkeypatch.setattr("firn.caller.DOUBLINGS_MAX", 0)
    with firn.SyncClient(proxy.target, timeout=SECONDS_MAX) as writer:
        writer.Put(key="k", value=(value := bytes(200_000)))
    proxy.bytes_per_second = 2 * len(value)
    assert (await get_from(kind, proxy.address, attempt_timeout=0.2)).value == value


@pytest.mark.usefixtures("impatient")
@pytest.mark.parametrize("kind", [firn.Client, firn.SyncClient])
async def test_the_next_address_of_a_name_must_have_a_certificate_for_the_name(kind, tmp_path,
                                                                               monkeypatch):
    """gRPC's own resolver finds only addresses of localhost that refuse. The certificate does not
    name 127.0.0.3."""
    run("cert", "dev", "--nodes", 1, "--directory", tmp_path)
    port, resolve = free_port(), socket.getaddrinfo
    monkeypatch.setattr(socket, "getaddrinfo", lambda _, *rest, **options: [
        *resolve("127.0.0.1", *rest, **options), *resolve("127.0.0.3", *rest, **options)])
    monkeypatch.chdir(tmp_path)
    tls = firn.Tls((tmp_path / "ca.pem").relative_to(tmp_path))
    with running_node(listen=f"127.0.0.3:{port}", tls_certificate="node-1.pem", tls_key="node-1.key"):
        monkeypatch.chdir("/")
        assert not (await get_from(kind, f"localhost:{port}", tls=tls)).found


@pytest.fixture(name="secured")
def _secured(tmp_path):
    """Yields a node's address and the files for its client. The folder `other` has unrelated ones."""
    for folder in tmp_path, tmp_path / "other":
        run("cert", "dev", "--nodes", 1, "--directory", folder)
    with running_node(tls_certificate=tmp_path / "node-1.pem", tls_key=tmp_path / "node-1.key",
                      tls_client_ca=tmp_path / "ca.pem", tls_client_certificates="required") as node:
        yield node.addresses["client"], [tmp_path / name for name in ("ca.pem", "client.pem", "client.key")]


def test_files_in_the_middle_of_a_renewal_are_ignored_or_refused_at_the_start(secured):
    address, files = secured
    for file in files:
        good = file.read_bytes()
        damaged = [b"", good[:100], good + good[:100], good[:40] + good[-40:]]
        if file.name != "ca.pem":
            damaged.append((file.parent / "other" / file.name).read_bytes())
        for contents in damaged:
            with firn.SyncClient(address, tls=firn.Tls(*files), timeout=SECONDS_MAX) as client:
                file.write_bytes(contents)
                assert client.Put(key="k", value="v").revision  # It opens the first channel.
            with pytest.raises(ValueError, match=file.name):
                firn.SyncClient(address, tls=firn.Tls(*files))
            file.write_bytes(good)


def test_a_complete_renewal_is_used(secured):
    address, files = secured
    others = [file.parent / "other" / file.name for file in files]
    with firn.SyncClient(address, tls=firn.Tls(*others), timeout=SECONDS_MAX) as client:
        for file, other in zip(files, others):
            file.replace(other)
        assert client.Put(key="k", value="v").revision


async def test_a_str_is_a_path_or_pem_text_and_a_certificate_needs_its_key(secured):
    address, files = secured
    for fields in map(str, files), (file.read_text() for file in files), (files[0], files[1].read_bytes(), files[2]):
        assert not (await get_from(firn.Client, address, tls=firn.Tls(*fields))).found
    for key in None, b"":
        with pytest.raises(ValueError, match="both a certificate and its key"):
            firn.Client(address, tls=firn.Tls(certificate=files[1], key=key))


def test_a_client_without_credentials_is_told_how_to_log_in():
    with running_node(etcd_listen="127.0.0.1:0") as node:
        for line in "user add root", "user grant root root", "auth enable":
            run(*line.split(), "--endpoints", node.addresses["client"], "--timeout", 60, given="pw\n")
        with firn.SyncClient(node.addresses["client"], timeout=SECONDS_MAX) as client:
            with pytest.raises(firn.Refused, match="users are enabled.*pass user= and password="):
                client.Get(key="k")
