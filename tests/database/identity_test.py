# SPDX-License-Identifier: Apache-2.0
"""A running program, while another cluster takes the place of its own at the same address."""
import contextlib
import pathlib
import shutil
from collections.abc import Iterator

import pytest

import firn
from connection_test import Node
from ports import free_address
from program import run
from servers import FirnServer
from waiting import SECONDS_MAX, until


def restore(node: Node, backup: pathlib.Path) -> None:
    node.stop()
    shutil.rmtree(node.directory / "data")
    run("restore", backup, "--data", node.directory / "data", LD_PRELOAD="")
    node.start()


@contextlib.contextmanager
def new_cluster(address: str) -> Iterator[None]:
    with FirnServer() as node:
        node.wrapper = Node.wrapper
        node.serve({"tick": "10ms", "durability": "process", "listen": address})
        node.await_ready()
        yield


def test_no_cluster_honors_the_request_ids_of_another() -> None:
    address = free_address()
    with firn.SyncClient([address], timeout=SECONDS_MAX) as old:
        with new_cluster(address):
            old.Put(key="before", value="v")
        with new_cluster(address), firn.SyncClient([address], timeout=SECONDS_MAX) as new:
            for number in range(30):
                new.Put(key=f"new/{number}", value="v")
            for number in range(20):
                # The attempt on the old connection may leave the first put in doubt.
                with contextlib.suppress(*[firn.UnknownOutcome] * (number == 0)):
                    old.Put(key=f"old/{number}", value="v")
                    assert new.Get(key=f"old/{number}").found


def test_a_handle_follows_restores_but_no_stranger(tmp_path: pathlib.Path) -> None:
    with Node(listen=free_address()) as node, firn.open(f"firn://{node.client}?timeout=2s") as db:
        def reads(value: bytes) -> bool:
            try:
                return db["who"] == value
            except firn.Unavailable:
                return False

        node.command("put who production")
        origin = node.status().cluster_id
        for generation in range(2):
            node.command(f"backup {tmp_path}/{generation}")
            restore(node, tmp_path / str(generation))
            until(lambda: reads(b"production"), "the handle follows the restore", node)
            assert node.status().origin_id == origin != node.status().cluster_id
        own = node.status().cluster_id
        node.stop()
        with Node(listen=node.client) as stranger:
            stranger.command("put who staging")
            names = f"cluster {stranger.status().cluster_id:016x}, .* cluster {own:016x}"
            with pytest.raises(firn.Unavailable, match=names):
                db.get("who")
            with pytest.raises(firn.Unavailable, match=names):
                db.put("order", "1")
            assert stranger.command("scan") == "who\tstaging"
        node.start()
        until(lambda: reads(b"production"), "the handle returns to its cluster", node)
