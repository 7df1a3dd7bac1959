# SPDX-License-Identifier: Apache-2.0
"""Debian's nginx and HAProxy send each request to the next of three members, with the settings of
docs/reference/protocol.md."""
from collections.abc import Callable

import pytest

import firn
from balancers import start_haproxy, start_nginx
from database_client import Client, put
from mirrors import MIB, Mirrors, fill
from ports import free_port
from program import run
from scrape import Scrape
from servers import Server
from waiting import SECONDS_MAX, until


def transfer(transaction):
    first, second, third = (int(transaction[f"k{number:04}"]) for number in range(3))
    transaction["k0000"], transaction["k0001"] = str(first - third), str(second + third)


@pytest.mark.parametrize("start_balancer", [start_nginx, start_haproxy])
def test_scans_transactions_and_dumps_work_and_leave_no_snapshot(members, start_balancer):
    port = free_port()
    address = f"127.0.0.1:{port}"
    rows = {b"k%04d" % number: b"1".rjust(2_000, b"0") for number in range(1_500)}
    with Server() as proxy:
        start_balancer(proxy, port, [db.node.addresses["client"] for db in members])
        with firn.open(f"firn://{address}?timeout={SECONDS_MAX}") as database:
            database.update(rows)
            for _ in members:
                assert dict(database.scan()) == rows
            for _ in range(10):
                database.transact(transfer)
            rows.update({b"k0000": b"-9", b"k0001": b"11"})
        with firn.SyncClient([address]) as client:
            assert {entry.key: entry.value for entry in client.scan()} == rows
        for _ in members:
            assert len(run("dump", FIRN_ENDPOINTS=address).stdout.splitlines()) == len(rows)
        for db in members:
            assert Scrape(db.node).sum("firn_client_calls_total", method="firn.v1.DatabaseService/Read")
            until(lambda: Scrape(db.node).sum("firn_open_snapshots") == 0, "no snapshot is open",
                  seconds=SECONDS_MAX / 2)  # They would time out after a minute.


@pytest.mark.parametrize("start_balancer", [start_nginx, start_haproxy])
def test_a_mirror_copies_once_and_stays_local(
        members: list[Client], mirrors: Mirrors, start_balancer: Callable[..., None]) -> None:
    count = fill(members[0], MIB)  # Four pages.
    with Server() as proxy:
        start_balancer(proxy, port := free_port(), [db.node.addresses["client"] for db in members])
        mirror = mirrors.open(f"127.0.0.1:{port}", "mirror=1h&mirror_memory=4MiB")
        for number, db in enumerate(members * 3):
            db.commit(put(b"theirs", b"%d" % number))
            mirror.put("own", str(number))
            assert mirror.multi_get("own", "theirs") == [str(number)] * 2
            with mirror.reading_locally():
                assert mirror.snapshot().get("own") == str(number)
                assert mirror.count_keys() == count + 2
        assert mirror.status().copies == 1 and not mirror.warnings()
        mirror.call("close")
