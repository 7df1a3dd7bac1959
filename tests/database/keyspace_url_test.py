# SPDX-License-Identifier: Apache-2.0
"""A URL that names a keyspace, in the library and on the command line. tests/scenarios opens one
in every language."""
import pathlib
from collections.abc import Iterator

import pytest

import firn
from connection_test import PASSWORD, Node, refused
from ports import free_port
from program import run
from servers import ANY_PORT


@pytest.fixture(name="node")
def _node() -> Iterator[Node]:
    with Node(etcd_listen=ANY_PORT) as node:
        yield node


def url_of(node: Node, name: str, start: str = "firn://") -> str:
    return node.url(start).replace("?timeout", f"/{name}?timeout")


def test_only_a_writer_that_may_create_creates_the_keyspace(node: Node) -> None:
    url = url_of(node, "search")
    for attempt in (lambda: firn.open(url, read_only=True), lambda: firn.open_reader(url),
                    lambda: firn.open(url, create_if_missing=False)):
        with pytest.raises(firn.NotFound, match='"search" does not exist'):
            attempt()
    with firn.open(url) as db:
        db["k"] = "v"
        assert db.keyspaces() == ["search"]
    with firn.open_reader(url) as reader, firn.open(url, create_if_missing=False) as db:
        assert dict(reader) == dict(db) == {b"k": b"v"}
        with pytest.raises(firn.ReadOnly):
            reader["k"] = "w"


def test_the_stream_has_only_the_keyspaces_changes(node: Node) -> None:
    with firn.open(url_of(node, "search"), change_retention=3600) as db:
        start, other = db.snapshot().sequence, db.keyspace("other")
        db["a"] = "1"
        other["b"] = "2"
        db["c"] = "3"
        assert [(each.keyspace, each.key) for each in db.changes_since(start)] == [
            ("", b"a"), ("", b"c")]
        assert [each.keyspace for each in other.changes_since(start)] == ["search", "other", "search"]


def test_a_user_needs_only_the_keyspace(node: Node) -> None:
    firn.open(node.url(), change_retention=3600).close()
    for words in ("user add ann", "role add app", "user grant ann app", "user add root",
                  "role grant app readwrite --keyspace search", "user grant root root", "auth enable"):
        node.command(words)
    login = f"firn://ann:{PASSWORD}@"
    with firn.open(url_of(node, "search", login)) as db:
        start = db.snapshot().sequence
        db.transact(lambda transaction: transaction.put("k", transaction.get("k", "v")))
        assert [each.key for each in db.changes_since(start)] == list(db) == [b"k"]
        assert "zq" not in repr(db)
        db.clear()
    refused(url_of(node, "other", login), firn.InvalidArgument, "permission denied")


def test_a_socket_takes_the_keyspace_as_a_parameter(tmp_path: pathlib.Path) -> None:
    peer = f"http://127.0.0.1:{free_port()}"
    with Node(listen=f"unix://{tmp_path}/s", name="a", peer_listen=peer, initial_cluster=f"a={peer}"):
        url = f"firn+unix://{tmp_path}/s"
        with firn.open(url + "?keyspace=search") as db, firn.open(url) as whole:
            db["k"] = "v"
            assert (dict(whole), dict(whole.keyspace("search"))) == ({}, {b"k": b"v"})


def test_a_handle_of_a_recreated_keyspace_says_how_to_go_on(node: Node) -> None:
    with firn.open(url_of(node, "search")) as db:
        db.drop_keyspace("search")
        db.keyspace("search")["k"] = "v"
        for call in (lambda: db["k"], lambda: db.put("k", "w"), lambda: list(db), db.estimate,
                     lambda: db.transact(lambda transaction: transaction.put("k", "w"))):
            with pytest.raises(firn.NotFound, match="open the keyspace or its URL again"):
                call()
    with firn.open(url_of(node, "search")) as db:
        assert db["k"] == b"v"


def test_commands_use_the_keyspace_unless_a_flag_selects_other_keys(node: Node) -> None:
    url = url_of(node, "search")

    def output(words: str, given: str = "", exit_code: int = 0) -> str:
        return run(*words.split(), given=given, exit_code=exit_code, FIRN_ENDPOINTS=url,
                   LD_PRELOAD="").stdout

    node.command("put k default")
    output("put k v", exit_code=2)
    output("put k search --create")
    output("put k other --create --keyspace other")
    output("put k etcd --etcd")
    assert [node.command("get k" + flags) for flags in
            ("", " --keyspace search", " --keyspace other", " --etcd")] == [
                "default", "search", "other", "etcd"]
    assert output(f"get k --data {url}") == output("get k") == "search"
    assert "search" in output(f"open {url}", given="get k\n")
    assert output("dump") == '{"key":"k","value":"search"}\n'
    assert output("dump --no-keyspaces --no-etcd") == '{"key":"k","value":"default"}\n'
    output(f"load - --data {url_of(node, 'copy')}", given=output("dump"))
    assert node.command("get k --keyspace copy") == "search"
    assert output("keyspace list") == node.command("keyspace list") + "\n"
    output("status")


def test_a_scan_pages_through_a_prefix(node: Node, tmp_path: pathlib.Path) -> None:
    with firn.open(tmp_path / "db") as local, firn.open(url_of(node, "search")) as remote:
        for db in local, local.keyspace("named"), remote:
            db.update(dict.fromkeys(("a", "b1", "b2", "b3", "c"), ""))
            assert list(db.keys("b1\0", prefix="b")) == [b"b2", b"b3"]
            assert list(db.keys(upper="b3", prefix="b", reverse=True)) == [b"b2", b"b1"]
            assert len(db.keys("b2", "b3", prefix="b")) == 1
            with pytest.raises(firn.InvalidArgument, match="pass whole keys"):
                list(db.scan("2", prefix="b"))
    assert node.command("scan b2 --prefix b --keys-only --keyspace search").split() == ["b2", "b3"]
