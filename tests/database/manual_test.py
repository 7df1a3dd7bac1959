# SPDX-License-Identifier: Apache-2.0
"""Runs examples/python/grpc_client.py, the example of docs/reference/protocol.md."""
import grpc
import pytest

import grpc_client
from database_client import key, put, refused
from late_proxy import LateProxy


def test_queue_worker_that_keeps_losing_holds_the_whole_queue(db):
    seen = []
    db.commit(*(put(b"job/%d" % number) for number in range(3)))

    def lose_twice(result):
        seen.append(result.entries[0].key)
        if len(seen) <= 2:
            db.call("Delete", key=seen[-1])
        else:
            with refused("OVERLOADED"):
                db.call("Delete", key=seen[-1])
        return grpc_client.take_job(result)

    with grpc.insecure_channel(db.node.addresses["client"]) as channel:
        grpc_client.Client(channel).transact([grpc_client.FIRST_JOB], lose_twice)
    assert seen == [b"job/0", b"job/1", b"job/2"]


def test_transfer_that_is_given_up_is_applied_once(db):
    def balance():
        return db.read(key(b"account/ann")).results[0].entries[0].value

    def transfer():
        grpc_client.transfer(client, b"account/ann", b"account/bob", 30)

    with (LateProxy(db.node.addresses["client"]) as proxy,
          grpc.insecure_channel(proxy.address) as channel):
        client = grpc_client.Client(channel)
        client.commit([grpc_client.add(b"account/ann", 100)])
        transfer()
        proxy.plan("Commit", "hold")
        with pytest.raises(RuntimeError, match="is never applied"):
            transfer()
        assert proxy.deliver() == [grpc.StatusCode.ABORTED] and balance() == b"70"

        proxy.plan("Commit", "lose response")
        transfer()
        assert balance() == b"40"

        proxy.plan("Commit", "hold", "hold")
        with pytest.raises(RuntimeError, match=f"unknown.*'firn settle {client.session}-5'"):
            transfer()


def test_example_prints_its_snapshot_keyspace_and_copy(db, capsys):
    grpc_client.main(db.node.addresses["client"])
    assert capsys.readouterr().out.splitlines() == [
        "account/ann 70", "account/bob 30", "ann expires", "bot stays",
        "{b'account/ann': 75, b'account/bob': 25}"]
