# SPDX-License-Identifier: Apache-2.0
"""A check of permissions that cannot read the store reports that, so that clients try another member."""
import random

import pytest

from callers import Caller
from guarded import AUTH, KV, LEASE, OWN_KV, READ
from program import run

WATCH = "/etcdserverpb.Watch/Watch"
NOISE = random.Random(1)


@pytest.fixture(name="guarded")
def _guarded(start_guarded):
    """Has so many leased keys that a start reads few of them."""
    guarded = start_guarded()
    for _ in range(10):
        guarded.must(KV + "Txn", success=[
            {"request_put": {"key": b"a/" + NOISE.randbytes(200), "lease": 7001}} for _ in range(100)])
    return guarded


def restart_from_tables(guarded):
    node = guarded.nodes[0]
    run("compact", "--node", guarded.own, "--token", guarded.tokens["root"])
    assert node.stop() == 0
    node.start(has_quorum=False)
    node.await_log("leads in term")
    guarded.ask(node)


def damage_tables(guarded):
    for table in guarded.nodes[0].directory.rglob("*.sst"):
        with table.open("r+b") as file:
            file.write(NOISE.randbytes(table.stat().st_size))


def test_unreadable_keys_of_a_lease_are_no_denial(guarded):
    restart_from_tables(guarded)
    writer = Caller(guarded.tokens["writer"])
    assert writer.call(guarded.etcd, LEASE + "LeaseTimeToLive", {"ID": 7001}).is_ok
    damage_tables(guarded)
    for path, request in ((KV + "Put", {"key": b"a/new", "lease": 7001}),
                          (LEASE + "LeaseKeepAlive", {"ID": 7001}),
                          (LEASE + "LeaseRevoke", {"ID": 7001})):
        assert writer.call(guarded.etcd, path, request).code == "DATA_LOSS", path
    assert "refused" not in guarded.nodes[0].log()


def test_unreadable_users_cancel_no_watch(guarded):
    for _ in range(20):
        guarded.must(AUTH + "RoleGrantPermission", name="spare",
                     perm={"permType": READ, "key": NOISE.randbytes(1_000)})
    restart_from_tables(guarded)
    damage_tables(guarded)
    reader = Caller(guarded.tokens["reader"])
    assert reader.call(guarded.own, OWN_KV + "Get", {"key": b"a/named"}).code == "DATA_LOSS"
    assert reader.call(guarded.etcd, WATCH, {"create_request": {"key": b"a/named"}}).code == "UNAVAILABLE"
