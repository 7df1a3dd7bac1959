# SPDX-License-Identifier: Apache-2.0
"""Runs the examples of docs/protocol/database.md, which continue each other."""
import grpc
import pytest

from database_client import key, put, refused
from late_proxy import LateProxy
from pages import DOCS, HEADING_OR_BLOCK

PAGE = (DOCS / "protocol/database.md").read_text()


def blocks(text, wanted):
    return [code for _, language, code in HEADING_OR_BLOCK.findall(text) if language == wanted]


def run_examples(text, db, names, address=None):
    for code in blocks(text, "python"):
        exec(code.replace("127.0.0.1:7101", address or db.node.addresses["client"]), names)


def test_queue_worker_that_keeps_losing_holds_the_whole_queue(db):
    names, seen = {}, []
    run_examples(PAGE.partition("## Keyspaces and expiry")[0], db, names)
    db.commit(*(put(b"job/%d" % number) for number in range(3)))

    def lose_twice(result):
        seen.append(result.entries[0].key)
        if len(seen) <= 2:
            db.call("Delete", key=seen[-1])
        else:
            with refused("OVERLOADED"):
                db.call("Delete", key=seen[-1])
        return names["take_job"](result)
    names["transact"]([names["first_job"]], lose_twice)
    assert seen == [b"job/0", b"job/1", b"job/2"]


def test_transfer_that_is_given_up_is_applied_once(db):
    def balance():
        return db.read(key(b"account/ann")).results[0].entries[0].value

    with LateProxy(db.node.addresses["client"]) as proxy:
        names = {}
        run_examples(PAGE.partition("## Snapshots and pages")[0], db, names, proxy.address)
        proxy.plan("Commit", "hold")
        with pytest.raises(RuntimeError, match="is never applied"):
            names["transfer"](b"account/ann", b"account/bob", 30)
        assert proxy.deliver() == [grpc.StatusCode.ABORTED] and balance() == b"70"

        proxy.plan("Commit", "lose response")
        names["transfer"](b"account/ann", b"account/bob", 30)
        assert balance() == b"40"

        proxy.plan("Commit", "hold", "hold")
        with pytest.raises(RuntimeError, match=f"unknown.*'firn settle {names['session']}-5'"):
            names["transfer"](b"account/ann", b"account/bob", 30)


def test_examples_print_what_the_page_shows(db, capsys):
    run_examples(PAGE, db, {})
    shown = "".join(blocks(PAGE, "text"))
    assert shown and capsys.readouterr().out == shown
