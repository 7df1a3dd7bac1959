# SPDX-License-Identifier: Apache-2.0
"""`firn dump` as a process: tables and values from each kind of store, and a cluster's two APIs."""
import os
import pathlib

import pytest

from late_proxy import LateProxy
from program import run
from servers import Firn

PEOPLE = ('id,name,key,zip,balance,note\n'
          '1,"Lee, Bob",a,01067,-9.90,\n'
          '2,"W. H. ""Bud"" Barron",b,10115,675127116845989888,"two\nlines"\n'
          "3,Zoë,c,,=1+1,'007\n")


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("TMPDIR", str(tmp_path))


@pytest.fixture(name="cluster")
def _cluster():
    with Firn(tick="10ms") as node:
        yield ("--endpoints", node.addresses["client"])


def test_a_loaded_table_comes_back_from_every_store(cluster):
    pathlib.Path("people.csv").write_text(PEOPLE)
    for store in (("--data", "db"), cluster, (*cluster, "--etcd")):
        run("load", "people.csv", "--key", "id", "--apostrophes", "keep", *store)
        done = run("dump", "--table", "--plain", *store)
        assert done.stdout == PEOPLE
        values = run("dump", "--values", *store).stdout
        assert values.startswith('{"id":"1","name":"Lee, Bob",') and values.count("\n") == 3
    done = run("dump", "out.tsv", "--fields", "zip,balance", "--key-column", "key", "--data", "db")
    assert done.stdout.startswith("out.tsv: 3 keys") and "before 4 cells" in done.stderr
    assert pathlib.Path("out.tsv").read_text() == (
        "\ufeffkey\tzip\tbalance\n1\t'01067\t'-9.90\n2\t10115\t'675127116845989888\n3\t\t'=1+1\n")
    assert sorted(os.listdir()) == ["db", "out.tsv", "people.csv"]


def test_a_refused_table_writes_nothing():
    run("put", "a", '{"n":1}', "--data", "db", "--create")
    run("put", "b", "text", "--data", "db")
    for words in (("--table",), ("a.csv", "--table"), ("a.jsonl", "--table"), ("a.csv", "--values"),
                  ("--table", "--values")):
        assert run("dump", *words, "--data", "db", exit_code=2).stdout == ""
    assert os.listdir() == ["db"]
    assert run("dump", "--value-column", "other", "--plain", "--data", "db").stdout == (
        "other,n\n,1\ntext,\n")


def test_a_dump_does_not_pass_over_etcds_keys(cluster):
    run("put", "greeting", "hello", *cluster)
    whole = run("dump", *cluster)
    assert whole.stderr == ""
    run("put", "--etcd", "/app/password", "secret", *cluster)
    for words in (("all.jsonl",), ("--json",), ("--prefix", ""), ("--prefix", "/app/")):
        done = run("dump", *words, *cluster, exit_code=2)
        assert "--etcd" in done.stderr and "--no-etcd" in done.stderr and done.stdout == ""
    assert os.listdir() == []
    for words in (("--no-etcd", "--strict"), ("--prefix", "g"), ("--prefix", "g", "--strict")):
        done = run("dump", *words, *cluster)
        assert (done.stdout, done.stderr) == (whole.stdout, "")
    patient = (*cluster, "--timeout", "60")  # Otherwise the hint waits only briefly.
    done = run("dump", "--etcd", "--strict", *patient)
    assert "/app/password" in done.stdout and "omit --etcd in a second dump" in done.stderr


def test_etcds_keys_count_also_on_a_node_that_does_not_serve_them():
    with Firn(tick="10ms") as node:
        run("put", "--etcd", "k", "v", "--endpoints", node.addresses["client"])
        node.stop()
        node.serve({"tick": "10ms"})
        node.await_ready()
        done = run("dump", "--endpoints", node.addresses["client"], exit_code=2)
    assert "--no-etcd" in done.stderr


def test_a_dump_refuses_if_it_cannot_count_etcds_keys():
    with Firn(tick="10ms") as node:
        node.stop()
        node.serve({"tick": "10ms"})
        node.await_ready()
        with LateProxy(node.addresses["client"]) as proxy:
            run("dump", "--node", proxy.address)
            proxy.plan("GetSpaceUsage", "unimplemented")
            done = run("dump", "--node", proxy.address, exit_code=2)
    assert "cannot tell" in done.stderr and "--no-etcd" in done.stderr


@pytest.mark.parametrize("keyspace", [(), ("--keyspace", "s")])
def test_an_export_does_not_pass_over_the_keys_of_firn(keyspace):
    with Firn(tick="10ms") as node:
        cluster = ("--endpoints", node.addresses["client"])
        run("put", "--etcd", "e", "1", *cluster)
        run("load", "-", *cluster, given='{"keyspace":"s"}\n')
        run("etcd", "export", "whole.db", *cluster)
        with LateProxy(node.address) as proxy:  # It drops the answer, which 0.6.0 does not give.
            said = run("etcd", "export", "etcd.db", "--endpoint", proxy.address, exit_code=1).stderr
        assert "cannot tell" in said and "--only-etcd" in said
        run("put", "k", "v", *keyspace, *cluster)
        for words in (("etcd.db", *cluster), ("-", "--endpoint", node.address)):
            done = run("etcd", "export", *words, exit_code=1)
            assert "--only-etcd" in done.stderr and done.stdout == ""
        assert os.listdir() == ["whole.db"]
        run("etcd", "export", "etcd.db", "--only-etcd", *cluster)


def test_a_dump_of_one_keyspace_keeps_its_options(cluster):
    options = '"compression":"zstd","expire_after_ms":3600000}\n'
    whole = '{"keyspace":"s",' + options + '{"keyspace":"s","key":"permanent","value":"v"}\n'
    for store in (("--data", "db"), cluster):
        run("load", "-", *store, given=whole)
        dump = run("dump", "--keyspace", "s", *store).stdout
        assert dump == "{" + options + '{"key":"permanent","value":"v"}\n'
        run("load", "-", "--strict", "--keyspace", "t", *store, given=dump)
        assert run("dump", "--keyspace", "t", *store).stdout == dump
        assert "default lifetime" in run("load", "-", *store, given=dump, exit_code=2).stderr
        run("load", "-", "--no-expiry", *store, given=dump)
        assert run("dump", "--keyspace", "s", "--values", *store).stdout == "v\n"
