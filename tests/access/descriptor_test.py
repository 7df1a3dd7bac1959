# SPDX-License-Identifier: Apache-2.0
"""Tests that clients cannot take the descriptors of storage, peers or other ports, and what a node
reports if it runs out all the same."""
import contextlib
import http.client
import os
import resource

import pytest

from burst import Burst
from callers import SECONDS_MAX, Caller
from guarded import KV, MAINTENANCE, OWN_CLUSTER, OWN_KV
from servers import Firn
from waiting import until

OPEN_FILES = 256
SETTINGS = {"tick": "20ms", "memory": "64MiB", "memtable": "1MiB", "log_segment": "1MiB",
            "http_listen": "127.0.0.1:0"}
NOBODY = Caller()


class FirnWithFewFiles(Firn):
    wrapper = ("prlimit", f"--nofile={OPEN_FILES}", "--")


def grpc_client(address):
    connection = Burst(address)
    connection.send("/grpc.health.v1.Health/Watch", [b""])
    next(connection.responses())
    return connection


def http_client(address):
    connection = http.client.HTTPConnection(address, timeout=SECONDS_MAX)
    with contextlib.suppress(http.client.HTTPException):
        connection.request("GET", "/livez")
        connection.getresponse().read()
    return connection


def fill_ports(connections, *ports):
    for connect, address in ports:
        for _ in range(OPEN_FILES):
            with contextlib.suppress(ConnectionError):
                connections.enter_context(contextlib.closing(connect(address)))


def write_megabytes(caller, address, count):
    for i in range(4 * count):
        answer = caller.call(address, KV + "Put", {"key": b"%d" % i, "value": os.urandom(256 << 10)})
        assert answer.is_ok, answer


def test_full_ports_leave_room_for_storage_peers_and_probes(start_server):
    node = start_server(FirnWithFewFiles, **SETTINGS)
    own, pages = node.addresses["client"], node.addresses["http"]
    first = Caller()
    assert first.call(node.address, KV + "Put", {"key": b"k"}).is_ok
    with contextlib.ExitStack() as connections:
        fill_ports(connections, (grpc_client, node.address), (http_client, node.address),
                   (http_client, pages))
        assert Caller().call(own, OWN_KV + "Put", {"key": b"k"}).is_ok
        start_server(Firn, join=own, **SETTINGS)
        until(lambda: [member.is_learner for member in first.call(
            own, OWN_CLUSTER + "GetStatus").messages[0].members] == [False, False], "two voters")
        fill_ports(connections, (grpc_client, own))
        assert len(os.listdir(f"/proc/{node.pid}/fd")) < OPEN_FILES * 3 // 4
        write_megabytes(first, node.address, 3)
        for address in (node.address, pages):
            until(lambda: NOBODY.http(address, "GET", "/livez").is_ok, "a probe is answered")
    until(lambda: Caller().call(node.address, KV + "Put", {"key": b"k"}).is_ok, "there is room")
    assert "out of file descriptors" not in node.log()


@pytest.mark.skipif(not os.environ.get("FIRN_EXHAUST_DESCRIPTORS"),
                    reason="sanitizers need descriptors themselves")
def test_a_shortage_is_not_a_full_disk_and_passes(start_server):
    node = start_server(Firn, **SETTINGS)
    caller = Caller()
    pages = http_client(node.addresses["http"])
    write_megabytes(caller, node.address, 1)
    limits = resource.prlimit(node.pid, resource.RLIMIT_NOFILE)
    resource.prlimit(node.pid, resource.RLIMIT_NOFILE, (3, limits[1]))

    def put():
        answer = caller.call(node.address, KV + "Put", {"key": b"k", "value": bytes(256 << 10)},
                             seconds=1)
        assert "space" not in answer.text
        return answer.is_ok

    until(lambda: not put(), "writes stop")
    until(lambda: "out of file descriptors" in node.log(), "the log names the cause")
    errors = caller.call(node.address, MAINTENANCE + "Status").messages[0].errors
    assert not any("disk" in error or "NOSPACE" in error for error in errors)
    pages.request("GET", "/metrics")
    assert b"\nfirn_disk_full 0" in pages.getresponse().read()
    resource.prlimit(node.pid, resource.RLIMIT_NOFILE, limits)
    until(put, "writes resume")
    write_megabytes(caller, node.address, 3)
    assert "disk is full" not in node.log()
