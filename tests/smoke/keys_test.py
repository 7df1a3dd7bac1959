# SPDX-License-Identifier: Apache-2.0
"""The commands on keys: one scenario for every kind of store, and what is particular to each."""
import concurrent.futures
import contextlib
import datetime
import json
import os
import pathlib
import re
import select
import socket
import subprocess
import urllib.request

import grpc
import pytest

from program import PROGRAM, run, try_run
from servers import ETCD, Etcd, Firn
from waiting import SECONDS_MAX, until
from wire import message_of

PATIENT = ("--timeout", "60")  # Also for the look into the other API.


class Store:
    def __init__(self, *flags):
        self.flags = [*map(str, flags), *PATIENT]

    def run(self, command, *words, exit_code=0, lines=""):
        return run(command, *self.flags, *words, given=lines, exit_code=exit_code)

    def __call__(self, *words, **options):
        """Returns the output, without the numbers of revisions."""
        return re.sub(r'(revision"?[ :])\d+', r"\1N", self.run(*words, **options).stdout)


@pytest.fixture(name="node", scope="module")
def _node():
    with Firn(tick="10ms") as node:
        yield node


@pytest.fixture(name="store", params=["directory", "firn", "firn_keyspace", "etcd", "real_etcd"])
def _store(request, node, tmp_path):
    with contextlib.ExitStack() as stack:
        if request.param == "directory":
            store = Store("--data", tmp_path / "db", "--keyspace", "a")
            store("put", "--create", "old", "key")
        elif request.param == "firn_keyspace":
            store = Store("--endpoints", node.addresses["client"], "--keyspace", "a")
            store("put", "--create", "old", "key")
        elif request.param == "real_etcd":
            if not ETCD:
                pytest.skip("etcd is not installed: apt-get install etcd-server")
            store = Store("--etcd", "--endpoints", stack.enter_context(Etcd()).address)
        else:
            store = Store("--endpoints", node.addresses["client"],
                          *["--etcd"] * (request.param == "etcd"))
        store.kind = request.param
        store("del", "--prefix", "", "--yes")
        yield store


def test_every_store_behaves_alike(store):
    assert store("put", "u:1", "Alice") == "revision N\n"
    assert store("batch", lines="put u:2 x\nput u:2 B\\xff\nput u\\xff z\nput v 1\nput w 2\ndel w\n") \
        == "6 operations, revision N\n"
    assert store("get", "u:2", "--escaped") == "B\\xff\n"
    assert store("get", "--json", "w", exit_code=1) == '{"found":false}\n'
    assert store("scan") == "u:1\tAlice\nu:2\tB\\xff\nu\\xff\tz\nv\t1\n"
    assert store("scan", "u:2", "v", "--reverse", "--keys-only") == "u\\xff\nu:2\n"
    assert store("scan", "--escaped", "", "\\0") == ""
    assert store("count", "--prefix", "u:", "--json") == '{"count":2}\n'
    assert store("cas", "v", "--if-value", "1", "2") == "revision N\n"
    assert "condition failed" in store.run("cas", "v", "--if-absent", "3", exit_code=1).stderr
    assert "--yes" in store.run("del", "--prefix", "", exit_code=2).stderr
    deleted = "prefix" if "firn" in store.kind else "2 keys"
    assert store("del", "--prefix", "u:") == f"{deleted} deleted, revision N\n"
    assert store("del", "--prefix", "u:") == "0 keys deleted\n"
    shell = store.run("shell", exit_code=1, lines='put "a b" 1\nscan "" 2\ndel v\nget v\ndel --prefix\n'
                      'del --prefix ""\njson on\ncount\nexit\nput never run\n')
    assert shell.stdout == ('a b  1\nu\\xff  z\nand more: say how many, scan PREFIX COUNT\n'
                            '{"count":2}\n')
    assert re.fullmatch(r"not found: no such key: v\n.*usage: del KEY.*\n.*--yes.*\n", shell.stderr)
    assert store("shell", "--read-only", "--hex", exit_code=1,
                 lines="del 75ff\nscan\n") == "612062  31\n75ff  7a\n"


def test_many_keys_are_scanned_in_both_directions_from_one_snapshot(store):
    lines = [f"k{i:05}\t{'v' * 99}\n" for i in range(12_000)]
    store("batch", "--no-expiry", "--at-once", 128 if "etcd" in store.kind else 10_000, lines="".join(lines))
    assert store("scan", "--reverse") == "".join(reversed(lines))
    assert store("scan", "--reverse", "--limit", "300") == "".join(lines[:-301:-1])
    assert store("scan", "--limit", "10001") == "".join(lines[:10_001])
    with subprocess.Popen([PROGRAM, "scan", *store.flags], stdout=subprocess.PIPE,
                          text=True) as scan:
        assert scan.stdout.readline() == lines[0]  # The full pipe now holds the scan up.
        store("del", "--prefix", "k1")
        assert scan.stdout.readlines() == lines[1:]
    assert store("count") == "10000\n"


def test_a_key_with_a_time_to_live_expires(store):
    store("put", "long", "1", "--ttl", "7d")
    found = json.loads(store.run("get", "long", "--json").stdout)
    if "etcd" not in store.kind:
        assert list(found) == ["found", "value", *["revision"] * ("firn" in store.kind), "expires"]
        expires = datetime.datetime.fromisoformat(found["expires"]).timestamp()
        assert round(expires * 1000) == json.loads(store("dump", "--prefix", "long").splitlines()[-1])["expires_at_ms"]
    else:
        assert list(found) == ["found", "value", "revision", "lease", "lease_ttl"]
        assert round(found["lease_ttl"] / 86400) == 7
    store("put", "put", "1", "--ttl", "1")
    store("cas", "cas", "--if-absent", "1", "--ttl", "1s")
    store("shell", lines='put shell {"a": 1} --ttl 1s\n')
    for wrong in ("0", "", "1.5s", "-1", "soon", "101y", "36501d", "1h1"):
        assert "--ttl" in store.run("put", "wrong", "1", f"--ttl={wrong}", exit_code=2).stderr
    until(lambda: store("scan", "--keys-only") == "long\n", "the expiry", interval=0.2)


def test_an_increment_prints_the_sum_and_destroys_no_value(store: Store) -> None:
    if "etcd" in store.kind:
        assert "cannot add" in store.run("increment", "n", exit_code=2).stderr
        return
    assert [store("increment", "n", *number) for number in ([], ["-3"], ["+7"])] == ["1\n", "-2\n", "5\n"]
    assert store("increment", "n", str(2**63 - 6), "--json") == f'{{"sum":{2**63 - 1},"revision":N}}\n'
    assert store("shell", lines="increment m --ttl 1h\nincrement m -5\nincrement m 2 --ttl never\n") == "1\n-4\n-2\n"
    assert "expires" in store("get", "m", "--json")
    store("put", "price", "9.90")
    for key in ("n", "price"):
        assert key in store.run("increment", key, exit_code=2).stderr
    for wrong in ("", "1.5", "+-1", "1e3", str(2**63)):
        assert "64-bit integer" in store.run("increment", "m", wrong, exit_code=2).stderr
    store("shell", lines="increment m --ttl\nincrement m 1 2\nincrement m 1 2 3\n", exit_code=1)
    assert store("scan") == f"m\t-2\nn\t{2**63 - 1}\nprice\t9.90\n"


def test_ttl_never_overrides_the_lifetime_of_a_keyspace(store: Store) -> None:
    has_keyspace = "--keyspace" in store.flags
    if has_keyspace:
        store("load", "-", "--lifetime", "replace", lines='{"expire_after_ms":3600000}\n')
    store("put", "put", "1", "--ttl", "never")
    store("cas", "cas", "--if-absent", "1", "--ttl", "never")
    store("batch", "--ttl", "never", lines="put batch1 1\nput batch2 1\n")
    store("shell", lines="put shell 1 --ttl never\n")
    store("batch", "--ttl", "1h", lines="put timed 1\ndel gone\n")
    store("put", "usual", "1")
    if "etcd" not in store.kind:
        store("increment", "sum", "--ttl", "never")
    expiring = [key for key in store("scan", "--keys-only").split()
                if re.search("expires|lease", store("get", key, "--json"))]
    assert expiring == ["timed", *["usual"] * has_keyspace]
    if has_keyspace:
        store("load", "-", "--lifetime", "replace", lines='{"compression":"lz4"}\n')


def test_a_script_of_the_shell_syncs_its_silent_writes_once(tmp_path: pathlib.Path) -> None:
    store = Store("--data", tmp_path / "db", "--create")
    puts = "".join(f"put {i} v\n" for i in range(200))

    def syncs(script: str) -> int:
        before, after = re.findall(r"wal_syncs: (\d+)", store("shell", lines=f"stats\n{script}stats\n"))
        return int(after) - int(before)
    assert 1 <= syncs(puts) < 100  # The background may sync too.
    assert syncs(f"json on\n{puts}json off\n") >= 200


def test_a_failed_comparison_leaves_no_lease():
    with Firn(tick="10ms") as node:
        store = Store("--endpoints", node.addresses["client"], "--etcd")
        for exit_code in (0, 1):
            store("cas", "lock", "--if-absent", "me", "--ttl", "7d", exit_code=exit_code)
        with urllib.request.urlopen(f"http://{node.address}/v3/lease/leases", b"{}", SECONDS_MAX) as response:
            assert len(json.load(response)["leases"]) == 1


def test_dropping_a_keyspace_needs_confirmation_and_leaves_the_others(directory: str) -> None:
    data = ("--data", directory)
    for name in ("a", "b"):
        run("put", "k", name, "--keyspace", name, "--create", *data)
    assert "--yes" in run("keyspace", "drop", "a", *data, exit_code=2).stderr
    assert run("keyspace", "list", *data).stdout == "a\nb\n"
    assert run("keyspace", "drop", "a", "--yes", *data).stdout == "keyspace a dropped\n"
    for missing in ("a", ""):
        assert "not found" in run("keyspace", "drop", missing, "--yes", *data, exit_code=2).stderr
    assert run("keyspace", "list", "--json", *data).stdout == '{"keyspace":"b"}\n'
    assert run("dump", *data).stdout == '{"keyspace":"b"}\n{"keyspace":"b","key":"k","value":"b"}\n'


def test_a_raw_scan_keeps_backslashes_and_warns_of_ambiguous_lines(tmp_path):
    store = Store("--data", tmp_path)
    store("put", "--create", "a", r'{"name":"\"Bud\""}')
    store("put", "b", "two\nlines")
    clean = store.run("scan", "--raw", "--prefix", "a")
    assert (json.loads(clean.stdout.split("\t")[1]), clean.stderr) == ({"name": '"Bud"'}, "")
    assert "ambiguous, because b" in store.run("scan", "--raw").stderr


def test_a_start_key_does_not_pass_for_a_directory_or_a_prefix(node, tmp_path):
    store = Store("--data", tmp_path / "db")
    store("put", "--create", "b", "1")
    address = node.addresses["client"]
    for command in ("count", "scan", "du", "watch"):
        for argument, advice in (("db", "pass --data db"), (f"firn://{address}", "pass --endpoints")):
            assert advice in run(command, argument, cwd=tmp_path, FIRN_ENDPOINTS=address, exit_code=2).stderr
    run("count", "db", "--endpoints", address, *PATIENT, cwd=tmp_path)
    lone = store.run("scan", "a")
    assert lone.stdout == "b\t1\n" and "pass --prefix" in lone.stderr
    assert "is the start of a range" in lone.stderr
    for words in (["a", ""], ["a", "--limit", "9"], ["a", "--json"], []):
        assert store.run("scan", *words).stderr == ""
    shell = store.run("shell", lines="scan --prefix b\ncount --prefix a\nscan a c\n", exit_code=1)
    assert shell.stdout == "b  1\n0\n" and "takes a prefix and a count" in shell.stderr


def test_json_never_omits_an_expiry_that_cannot_be_read(tmp_path):
    store = Store("--data", tmp_path)
    store("put", "--create", "k", "old")
    store("flush")
    store("put", "--ttl", "1h", "k", "new")
    [table] = tmp_path.glob("*.sst")
    table.write_bytes(table.read_bytes().replace(b"old", b"odd", 1))
    refused = store.run("get", "k", "--json", exit_code=6)
    assert refused.stdout == "" and "omit --json" in refused.stderr
    assert store("get", "k") == "new"


def test_json_never_omits_a_lease_that_cannot_be_read():
    found = message_of("RangeResponse", {"kvs": [{"key": b"k", "value": b"v", "lease": 7}], "count": 1})
    only_range = grpc.method_handlers_generic_handler(
        "etcdserverpb.KV", {"Range": grpc.unary_unary_rpc_method_handler(lambda *_: found.SerializeToString())})
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        server = grpc.server(pool, [only_range])
        store = Store("--etcd-endpoint", f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}")
        server.start()
        try:
            refused = try_run("get", "k", "--json", *store.flags)
            assert refused.returncode != 0 and refused.stdout == "" and "omit --json" in refused.stderr
            assert store("get", "k") == "v"
        finally:
            server.stop(None).wait()


def test_a_miss_points_to_the_other_api(node):
    firn = Store("--endpoints", node.addresses["client"])
    etcd = Store(*firn.flags[:2], "--etcd")
    firn("put", "only/firn", "1")
    node_etcd = Store("--etcd-endpoint", node.address)
    node_etcd("put", "only/etcd", "1")
    assert firn.run("get", "only/etcd", exit_code=1).stderr == (
        "firn get: no such key\nfirn get: etcd's API has this key: pass --etcd\n")
    assert "firn.v1 has this key: omit --etcd" in etcd.run("get", "only/firn", exit_code=1).stderr
    assert firn.run("get", "only/", exit_code=1).stderr == "firn get: no such key\n"
    assert "has keys in this range" in firn.run("scan", "--prefix", "only/e").stderr
    assert firn.run("del", "only/etcd").stderr == "firn del: etcd's API has this key: pass --etcd\n"
    assert "omit --etcd" in etcd.run("del", "only/firn").stderr
    assert firn.run("del", "only/firn").stderr == ""


def test_the_wrong_port_is_explained(node):
    said = Store("--endpoints", node.address).run("put", "k", "v", exit_code=2).stderr
    assert "serves etcd's API" in said and "--etcd" in said
    said = Store("--etcd-endpoint", node.addresses["client"]).run("get", "k", exit_code=2).stderr
    assert "--etcd-listen" in said


def test_a_failure_at_an_etcd_endpoint_asks_no_other_node(node):
    with socket.create_server(("127.0.0.1", 0)) as bystander, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        nowhere = f"127.0.0.1:{closed.getsockname()[1]}"
        other = {"FIRN_ENDPOINTS": f"firn://127.0.0.1:{bystander.getsockname()[1]}?open_timeout=2s"}
        run("get", "k", "--etcd-endpoint", node.addresses["client"], exit_code=2, **other)
        said = run("get", "k", "--etcd-endpoint", nowhere, exit_code=3, **other).stderr
        assert "check --etcd-endpoint" in said
        assert try_run("etcd", "token", "--user", "ann:pw", "--endpoint", node.addresses["client"], **other).returncode
        assert not select.select([bystander], [], [], 0)[0]


def test_an_advertised_address_of_another_cluster_is_not_used(node):
    with Firn(tick="10ms", etcd_advertise=node.address) as other:
        store = Store("--etcd", "--endpoints", other.addresses["client"])
        assert "another cluster" in store.run("del", "--prefix", "a", exit_code=2).stderr


def test_mistakes_create_nothing_and_select_no_other_store(node, tmp_path):
    typo = Store("--data", tmp_path / "typo")
    for words in (["get", "k"], ["del", "k"], ["del", "--prefix", "k"], ["shell"]):
        assert "no such database" in typo.run(*words, exit_code=2).stderr
    assert "--create" in typo.run("put", "k", "v", exit_code=2).stderr
    assert "either" in typo.run("put", "--create", "--etcd", "k", "v", exit_code=2).stderr
    assert not os.listdir(tmp_path)
    for flag in ("--data", "--etcd-endpoint", "--keyspace"):
        run("del", flag, "", "--prefix", "k", FIRN_ENDPOINTS=node.addresses["client"], exit_code=2)
    cluster = Store("--endpoints", node.addresses["client"])
    said = cluster.run("put", "k", "v", "--keyspace", "typo", exit_code=2).stderr
    assert "not found: no such keyspace: typo; --create creates it" in said
    for words in ("put k v --create", "put k v --create --etcd --keyspace typo", "compact --keyspace typo",
                  "shell --read-only --create --keyspace typo"):
        cluster.run(*words.split(), exit_code=2)
    assert "not found" in run("keyspace", "drop", "typo", "--yes", *cluster.flags, exit_code=2).stderr


def test_a_directory_is_read_unchanged_while_another_process_writes(tmp_path):
    store = Store("--data", tmp_path)

    def start(*words):
        return subprocess.Popen([PROGRAM, "open", tmp_path, *words], stdin=subprocess.PIPE,
                                stdout=subprocess.PIPE, text=True, bufsize=1)

    def ask(shell, line):
        shell.stdin.write(line + "\n")
        return shell.stdout.readline()

    def state():
        return {path: (path.stat().st_mtime_ns, path.read_bytes()) for path in tmp_path.iterdir()}

    with start("--create", "--json") as writer:
        assert json.loads(ask(writer, "put k 1")) == {"revision": 1}
        assert store("get", "k", "--json") == '{"found":true,"value":"1"}\n'
        assert "stop that process" in store.run("put", "k", "3", exit_code=3).stderr
        with start("--read-only") as reader:
            assert ask(reader, "get k") == "1\n"
            ask(writer, "put k 2")
            assert ask(reader, "get k") == "2\n"
    before = state()
    assert store("scan") == "k\t2\n"
    assert "no such keyspace" in store.run("count", "--keyspace", "typo", exit_code=2).stderr
    assert state() == before
