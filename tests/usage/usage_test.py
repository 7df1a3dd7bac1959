# SPDX-License-Identifier: Apache-2.0
"""Runs `firn du` and `firn top` against real servers. Rates depend on the machine, so the tests
check who is listed, and the bytes for each request."""
import base64
import concurrent.futures
import contextlib
import http.client
import json
import os
import pty
import queue
import random
import re
import signal
import subprocess
import termios
import threading
import urllib.request

import grpc
import pytest

import firn
from database_sample import DatabaseCalls, everything_in
from etcd import rpc_pb2
from firn.v1 import cluster_pb2, cluster_pb2_grpc, kv_pb2, kv_pb2_grpc
from program import PROGRAM, clean_environment, run, try_run
from servers import ANY_PORT, Firn, FirnWithStubs
from waiting import SECONDS_MAX, until
from wire import Wire, message_of

SETTINGS = {"tick": "50ms", "memory": "64MiB"}
CONTROL = b"\x1b[2J\x07\xc2\x9b\xff/"
noise = random.Random(1).randbytes


def ask(node, *words, token=""):
    """Returns the output of a command that must succeed, parsed if it is JSON."""
    endpoints = ["--endpoints", node.addresses["client"]] if node else []
    done = run(*words, *endpoints, *(["--token", token] if token else []))
    return json.loads(done.stdout) if "--json" in words else done.stdout


def prefixes(report, area):
    found, = (each for each in report["areas"] if each.get("keyspace", each["area"]) == area)
    return {row.get("prefix"): row for row in found["prefixes"]}


def rows(report, by):
    return {(row["api"], row.get(by)) if by == "prefix" else row[by]: row
            for row in report[f"by_{by}"]["rows"]}


def per_request(row, direction):
    return row[f"bytes_{direction}_per_second"] / row["requests_per_second"]


def stub_of(node):
    return kv_pb2_grpc.KVServiceStub(grpc.insecure_channel(node.addresses["client"]))


def call(node, method, name, fields, token=""):
    """Calls a method of etcd's API."""
    with grpc.insecure_channel(node.address) as channel:
        response = channel.unary_unary(f"/etcdserverpb.{method}")(
            message_of(name + "Request", fields).SerializeToString(), timeout=SECONDS_MAX,
            metadata=[("token", token)] if token else [])
    return getattr(rpc_pb2, name + "Response").FromString(response)


def page(node, path, token=""):
    request = urllib.request.Request(f"http://{node.addresses['http']}{path}",
                                     headers={"Authorization": f"Bearer {token}"} if token else {})
    with urllib.request.urlopen(request, timeout=SECONDS_MAX) as response:
        return response.read().decode()


@contextlib.contextmanager
def repeating(*requests):
    """Repeats each request on a thread of its own."""
    ends = threading.Event()

    def repeat(request):
        while not ends.is_set():
            request()

    with concurrent.futures.ThreadPoolExecutor(len(requests)) as pool:
        running = [pool.submit(repeat, request) for request in requests]
        try:
            yield
        finally:
            ends.set()
        for each in running:
            each.result()


def top_until(holds, node, *words, token=""):
    """Measures until all the load shows, which a busy machine may delay."""
    reports = []

    def measure():
        reports.append(ask(node, "top", "--json", "--interval", "0.5", *words, token=token))
        return holds(reports[-1])

    until(measure, lambda: f"the load in {reports}", node)
    return reports[-1]


@pytest.fixture(name="node", scope="module")
def _node():
    """Has 40 pods in three versions, 100 events, and keys of firn.v1."""
    with Firn(**SETTINGS) as node, Wire(node.address) as wire:
        for number in range(120):
            wire.call("KV/Put", {"key": b"/registry/pods/%d" % (number % 40), "value": noise(6000)})
        for number in range(100):
            wire.call("KV/Put", {"key": b"/registry/events/%d" % number, "value": noise(3000)})
        batch = kv_pb2.BatchWriteRequest()
        for number in range(100):
            for prefix, size in (b"mine/", 1000), (b"secret/", 2000), (CONTROL, 500):
                batch.operations.add(put={"key": prefix + b"%d" % number, "value": noise(size)})
        stub_of(node).BatchWrite(batch, timeout=SECONDS_MAX)
        yield node


def test_du_shows_both_apis_and_history_in_memory_in_tables_and_in_the_directory(node):
    reports = [ask(node, "du", "--json")]
    ask(node, "flush")
    reports += [ask(node, "du", "--json"),
                ask(None, "du", "--json", "--data", node.directory / "data/store-1")]
    for report in reports:
        pods, events = (prefixes(report, "etcd")[f"/registry/{kind}/"]
                        for kind in ("pods", "events"))
        assert (pods["keys"], events["keys"]) == (40, 100)
        assert (pods["bytes"], pods["old_bytes"]) == pytest.approx((720_000, 480_000), rel=0.05)
        assert (events["bytes"], events["old_bytes"]) == pytest.approx((300_000, 0), rel=0.05)
        assert prefixes(report, "firn.v1")["secret/"]["bytes"] == pytest.approx(200_000, rel=0.05)
    assert [area["area"] for area in ask(node, "du", "--json", "--etcd")["areas"]] == ["etcd"]
    assert [area["area"] for area in ask(node, "du", "--json", "--firn")["areas"]] == ["firn.v1"]
    assert ask(node, "du", "--json", "/registry/pods/1")["areas"][0]["keys"] == 11
    assert "no such data" in ask(node, "du", "nothing/")


def test_the_python_client_has_both_methods(node):
    with firn.SyncClient([node.addresses["client"]]) as client:
        assert client.GetSpaceUsage(prefix="mine/").apis[0].total.keys == 100
        since = client.GetLoad().until_ns
        client.Get(key="mine/7")
        assert [sample.key for sample in client.GetLoad(since_ns=since).samples] == [b"mine/7"]


def test_du_escapes_keys_and_says_that_it_estimates(node):
    text = ask(node, "du")
    assert r"\x1b[2J\x07\xc2\x9b\xff/" in text and "estimates" in text
    assert text.replace("\n", "").isprintable()
    assert base64.b64encode(CONTROL).decode() in json.dumps(ask(node, "du", "--json"))


@pytest.mark.parametrize("words", [
    ["du", "--depth", "0"], ["du", "--limit", "1001"], ["du", "--etcd", "--firn"],
    ["top", "--by", "colour"], ["top", "--interval", "0"], ["top", "--interval", "nan"]])
def test_a_bad_flag_is_a_usage_error(node, words):
    assert try_run(*words, "--endpoints", node.addresses["client"]).returncode == 2


def test_du_reads_a_directory_with_keyspaces_while_another_process_has_it_open(tmp_path):
    database = tmp_path / "db"
    assert try_run("du", "--data", database).returncode != 0 and not database.exists()
    ask(None, "put", "--data", database, "--create", "--keyspace", "users", "u:1", "x" * 900)
    with subprocess.Popen([PROGRAM, "open", database], stdin=subprocess.PIPE,
                          stdout=subprocess.DEVNULL, env=clean_environment()) as writer:
        writer.stdin.write(b"put log/1 one\nput log/2 two\n")
        writer.stdin.flush()
        until(lambda: "log/" in ask(None, "du", "--data", database), "the writer's keys")
        assert list(prefixes(ask(None, "du", "--json", "--data", database), "users"))[0] == "u:"
        only = ask(None, "du", "--json", "--data", database, "--keyspace", "users")
        assert [area["keyspace"] for area in only["areas"]] == ["users"]
        assert 'keyspace "typo" does not exist' in try_run(
            "du", "--data", database, "--keyspace", "typo").stderr


def test_a_store_without_dense_files_shows_no_saving(node):
    ask(node, "flush")
    for command in "du", "levels":
        assert "files" not in ask(node, command, "--json")
        assert "saves" not in ask(node, command)
    assert "SAVED" not in ask(node, "levels")


def test_an_idle_node_of_firn_v1_turns_dense_and_commands_show_the_saving(tmp_path):
    choose = random.Random(2).choice
    fields = [b'"%s":true,' % noise(10).hex().encode() for _ in range(500)]
    values = [b"".join(choose(fields) for _ in range(50)) for _ in range(1000)]
    with FirnWithStubs(tmp_path) as node:
        node.put(b"first", b"")
        batch = kv_pb2.BatchWriteRequest()
        for number, value in enumerate(values):
            batch.operations.add(put={"key": b"doc/%d" % number, "value": value})
        node.kv.BatchWrite(batch, timeout=SECONDS_MAX)
        assert re.search(r"\ncluster level (\d+) of \1\n", ask(node, "status"))
        ask(node, "flush")
        until(lambda: "files" in ask(node, "levels", "--json"), "dense tables", node)
        assert node.get(b"doc/7").value == values[7]
        texts = [ask(node, "levels"), ask(node, "du")]
        reports = [ask(node, "levels", "--json"), ask(node, "du", "--json")]
        assert node.stop() == 0
    store = tmp_path / "data/store-1"
    texts += [ask(None, "levels", store), ask(None, "du", "--data", store)]
    reports += [ask(None, "levels", store, "--json"), ask(None, "du", "--data", store, "--json")]
    for text in texts:
        assert re.search(r"All files hold 1.3 MiB in .* saves about .* \(\d\d%\) against", text)
    for text in texts[::2]:
        assert re.search(r"TABLE +SIZE +UNCOMPRESSED +SAVED +ENTRIES", text)
    for report in reports:
        files = report["files"]
        assert files["uncompressed_bytes"] == pytest.approx(sum(map(len, values)), rel=0.02)
        assert files["saved_bytes"] > files["stored_bytes"] > 0
    assert reports[1]["bytes"] == pytest.approx(reports[1]["files"]["stored_bytes"], rel=0.02)
    table = max((table for level in reports[0]["levels"] for table in level["sstables"]),
                key=lambda table: table["saved_bytes"])
    whole, saved = table["uncompressed_bytes"], table["saved_bytes"]
    assert [(each["uncompressed_bytes"], each["saved_bytes"]) for step in reports[2]["steps"]
            for each in step["added"] if each["name"] == table["name"]][-1] == (whole, saved)
    assert re.search(rf"uncompressed bytes {whole}\nsaved bytes +about {saved} against LZ4\n"
                     r"dictionary +phrases \w{16}\nsettled +yes\n",
                     ask(None, "inspect", "table", store / table["name"]))
    assert re.search(rf"{whole} bytes uncompressed, about {saved} saved against LZ4, "
                     r"dictionary phrases \w{16}, settled\n",
                     ask(None, "inspect", "manifest", max(store.glob("MANIFEST-*"))))


def test_top_counts_scans_watches_and_json_by_client_and_prefix(node):
    stub = stub_of(node)
    gateway = http.client.HTTPConnection(node.address, source_address=("127.0.0.7", 0))
    put = json.dumps({"key": base64.b64encode(b"/busy/1").decode(),
                      "value": base64.b64encode(bytes(700)).decode()})

    def put_json():
        gateway.request("POST", "/v3/kv/put", put)
        assert b"header" in gateway.getresponse().read()

    def scan():
        list(stub.ScanStream(kv_pb2.ScanRequest(start=b"mine/", end=b"mine0")))

    # Both watches share a stream, and begin before the measurement.
    watches = queue.Queue()
    for key in b"/busy/", b"/idle/":
        watches.put({"create_request": {"key": key, "range_end": key + b"\xff"}})
    with Wire(node.address) as wire:
        events = wire.stream("Watch/Watch", iter(watches.get, None), timeout=None)
        assert next(events)["created"] and next(events)["created"]
        with repeating(lambda: (put_json(), next(events)), scan,
                       lambda: stub.Get(kv_pb2.GetRequest(key=CONTROL + b"1"))):
            report = top_until(
                lambda report: len(rows(report, "method")) == 4 and all(
                    rows(report, "method")[method]["requests_per_second"] * 0.5 >= 5
                    for method in ("etcdserverpb.KV/Put", "firn.v1.KVService/ScanStream")),
                node, "--by", "client,prefix,method", "--depth", "1")
            text = ask(node, "top", "--interval", "0.3")
            only = top_until(lambda report: rows(report, "client"), node, "--etcd", "/busy/1")
        watches.put(None)
    writer = rows(report, "client")["127.0.0.7"]
    assert per_request(writer, "in") == pytest.approx(712, abs=5)
    assert writer["ms_per_second"] > 0
    by_prefix = rows(report, "prefix")
    scans, busy = by_prefix["firn.v1", "mine/"], by_prefix["etcd", "/busy/"]
    assert per_request(scans, "out") == pytest.approx(100_000, rel=0.3)
    assert per_request(busy, "out") == pytest.approx(800, rel=0.3)
    assert ("etcd", "/idle/") not in by_prefix
    assert list(rows(only, "client")) == ["127.0.0.7"]
    assert text.replace("\n", "").isprintable() and text.count("CLIENT") == 1


@pytest.mark.parametrize("code", [0, -signal.SIGTERM])
def test_top_refreshes_on_a_terminal_and_restores_it_after_q_or_a_signal(node, code):
    ours, theirs = pty.openpty()
    before = termios.tcgetattr(theirs)
    words = [PROGRAM, "top", "--interval", "0.1", "--endpoints", node.addresses["client"]]
    with subprocess.Popen(words, stdin=theirs, stdout=theirs, env=clean_environment()) as top:
        try:
            screen = b""
            while screen.count(b"\x1b[2J") < 3:
                screen += os.read(ours, 4096)
            if code == 0:
                os.write(ours, b"q")
            else:
                top.send_signal(-code)
            assert top.wait(SECONDS_MAX) == code
            assert termios.tcgetattr(theirs) == before
        finally:
            top.kill()
            os.close(theirs)
            os.close(ours)


def test_du_top_and_the_page_name_keyspaces():
    with Firn(**SETTINGS, http_listen=ANY_PORT) as node:
        calls = DatabaseCalls(node)
        calls.call("Keyspace", configure={"keep_changes_for_ms": 3_600_000})
        users, brief = calls.open(b"users"), calls.open(b"brief", expire_after_ms=1)
        dropped = calls.open(b"dropped")
        for keyspace, count in (brief, 20), (users, 50), (dropped, 5), ({}, 10):
            calls.commit(keyspace, *({"put": {"key": b"k/%d" % number, "value": noise(1000)}}
                                     for number in range(count)))
        calls.call("Keyspace", drop=dropped)
        until(lambda: calls.read(everything_in(brief)).results[0].count == 0, "the expiry")
        for report in ask(node, "du", "--json"), json.loads(page(node, "/api/v1/keys"))["space"]:
            assert [(area.get("keyspace", area["area"].removesuffix(".v1")), area["keys"])
                    for area in report["areas"]] == [
                ("changes", 0), ("users", 50), ("brief", 0), ("firn", 10), ("internal", 0)]
            assert prefixes(report, "users")["k/"]["bytes"] == pytest.approx(50_000, rel=0.05)
        ask(node, "flush")
        for source, words in (node, []), (None, ["--data", node.directory / "data/store-1"]):
            only, = ask(source, "du", "--json", "--keyspace", "users", "k/1", *words)["areas"]
            assert (only["keyspace"], only["keys"]) == ("users", 11)
        assert 'keyspace "dropped" does not exist' in try_run(
            "du", "--keyspace", "dropped", "--endpoints", node.addresses["client"]).stderr

        with repeating(lambda: calls.read({"keyspace": users, "key": b"k/1"}),
                       lambda: calls.commit(brief, {"add": {"key": b"hits/1", "delta": 1}})):
            report = top_until(lambda report: {"users", "brief"} <= set(rows(report, "keyspace")),
                               node, "--by", "keyspace,prefix", "--depth", "1")
        assert {(row["keyspace"], row["prefix"]) for row in report["by_prefix"]["rows"]} == {
            ("users", ""), ("users", "k/"), ("brief", ""), ("brief", "hits/")}


def keyspace_bytes(node, token=""):
    """Returns the name and the size of each keyspace in the metrics, by its number."""
    return {int(number): (name, float(size)) for number, name, size in re.findall(
        r'(?m)^firn_keyspace_bytes\{id="(\d+)",keyspace="(.*)"\} (\S+)$',
        page(node, "/metrics", token))}


def test_metrics_give_the_largest_keyspaces_in_memory_and_in_shared_files():
    def await_largest(number, count=20):
        def sizes():
            found = keyspace_bytes(node)
            return next(iter(found), None) == number and len(found) == count and found
        return until(sizes, f"keyspace {number} first", node)

    with Firn(**SETTINGS, http_listen=ANY_PORT) as node:
        calls = DatabaseCalls(node)
        names = [b"large", b'"\\\n\xff', *(b"small%d" % number for number in range(28))]
        keyspaces = [calls.open(name) for name in names]

        def fill(keyspace, count):
            calls.commit(keyspace, *({"put": {"key": b"%d" % number, "value": noise(1000)}}
                                     for number in range(count)))

        fill(keyspaces[0], 600)
        fill(keyspaces[1], 300)
        in_memory = await_largest(1, count=2)
        ask(node, "flush")  # A table has only some dozen samples, which are too few for all 30 keyspaces.
        for keyspace in keyspaces[2:]:
            fill(keyspace, 30)
        await_largest(1)
        ask(node, "flush")
        assert node.stop() == 0
        node.start()
        for sizes in in_memory, await_largest(1):
            assert sizes[1] == ("large", pytest.approx(600_000, rel=0.15))
            assert sizes[2] == (r'\"\\\\\\x0a\\xff', pytest.approx(300_000, rel=0.15))
        with urllib.request.urlopen(f"http://{node.address}/metrics", timeout=SECONDS_MAX) as etcd:
            assert 'firn_keyspace_bytes{id="1",keyspace=""}' in etcd.read().decode()
        calls.call("Keyspace", drop=keyspaces[0])
        assert 1 not in await_largest(2)


def test_metrics_forget_a_keyspace_that_is_replaced_between_two_scrapes():
    with Firn(**SETTINGS, http_listen=ANY_PORT) as node:
        calls = DatabaseCalls(node)
        logs = calls.open(b"logs")
        calls.commit(logs, {"put": {"key": b"k", "value": noise(1000)}})
        until(lambda: keyspace_bytes(node), "the size of the keyspace", node)
        calls.call("Keyspace", drop=logs)
        calls.open(b"logs")
        until(lambda: not keyspace_bytes(node), "the end of the dropped keyspace's series", node)


def test_metrics_count_commits_conflicts_snapshots_polls_holds_and_keyspaces():
    def await_metrics(*lines):
        def are_shown():
            calls.call("Read", hold={"id": 7, "timeout_ms": 5000})  # Renews it, unless released.
            return set(lines) <= set(page(node, "/metrics").splitlines())
        until(are_shown, str(lines), node)

    with (concurrent.futures.ThreadPoolExecutor() as pool,
          Firn(**SETTINGS, http_listen=ANY_PORT) as node):
        calls = DatabaseCalls(node)
        calls.call("Keyspace", configure={"keep_changes_for_ms": 3_600_000})
        keyspace = calls.open(b"users")
        assert node.stop() == 0
        node.start()  # Counts the keyspaces at once.
        span = everything_in(keyspace)
        read = calls.call("Read", queries=[{"span": span}], open_snapshot="OPEN_SNAPSHOT_ALWAYS",
                          hold={"id": 7, "spans": [span], "timeout_ms": 5000})
        poll = pool.submit(calls.call, "Changes", span=span, after_revision=read.point.revision,
                           wait_ms=30_000)
        write = pool.submit(calls.commit, keyspace, {"put": {"key": b"k"}})
        await_metrics("firn_open_snapshots 1", "firn_change_polls 1", "firn_keyspaces 1",
                      'firn_holds{state="granted"} 1', "firn_held_writes 1")
        calls.call("Read", release_hold_id=7, release_snapshots=[read.snapshot])
        assert poll.result().changes[0].revision == write.result()
        assert calls.refusal("Commit", read_sets=[read.read_set]) == "CONFLICT"
        await_metrics("firn_commits_total 1", "firn_commit_conflicts_total 1",
                      "firn_open_snapshots 0", "firn_change_polls 0", "firn_held_writes 0")


def test_users_see_only_their_prefixes_and_only_root_sees_the_load():
    with Firn(**SETTINGS, http_listen=ANY_PORT) as node:
        stub, calls = stub_of(node), DatabaseCalls(node)
        for key in b"/apps/mine/1", b"/apps/secret/1":
            call(node, "KV/Put", "Put", {"key": key, "value": bytes(1000)})
            stub.Put(kv_pb2.PutRequest(key=key, value=bytes(1000)))
        for name in b"shared", b"secrets":
            calls.commit(calls.open(name), *({"put": {"key": key, "value": bytes(500)}}
                                             for key in (b"open/1", b"/apps/mine/secret")))
        for user in "root", "ann":
            call(node, "Auth/UserAdd", "AuthUserAdd", {"name": user, "password": "password"})
            call(node, "Auth/RoleAdd", "AuthRoleAdd", {"name": user})
            call(node, "Auth/UserGrantRole", "AuthUserGrantRole", {"user": user, "role": user})
        call(node, "Auth/RoleGrantPermission", "AuthRoleGrantPermission",
             {"name": "ann", "perm": {"key": b"/apps/mine/", "range_end": b"/apps/mine0"}})
        ask(node, "role", "grant", "ann", "read", "--prefix", "open/", "--keyspace", "shared")
        call(node, "Auth/AuthEnable", "AuthEnable", {})
        root, ann = (call(node, "Auth/Authenticate", "Authenticate",
                          {"name": user, "password": "password"}).token for user in ("root", "ann"))

        assert "/apps/secret/" in ask(node, "du", token=root)
        for words in [], ["--depth", "32"], ["--separator", "spectrum"]:
            assert "secre" not in ask(node, "du", *words, token=ann)
        report = ask(node, "du", "--json", token=ann)
        for area in report["areas"][:2]:
            assert area["prefixes"][0]["prefix"] == "/apps/mine/" and area["other"]["keys"] == 1
        assert "/apps/mine/1" in ask(node, "du", "/apps/mine/", token=ann)
        shown = {token: page(node, "/api/v1/keys", token) for token in (root, ann, "")}
        assert "secrets" in shown[root] and "secre" not in shown[ann] + shown[""]
        assert "shared" not in shown[""]
        until(lambda: len(keyspace_bytes(node, root)) == 2, "the sizes of both keyspaces")
        for token, names in (root, ["secrets", "shared"]), (ann, ["", "shared"]), ("", ["", ""]):
            assert sorted(name for name, _ in keyspace_bytes(node, token).values()) == names
        for each in (report, json.loads(shown[ann])["space"],
                     ask(node, "du", "--json", "--keyspace", "shared", token=ann)):
            assert list(prefixes(each, "shared"))[0] == "open/"
        for words in (["du", "/apps/s", "--token", ann], ["du", "/absent", "--token", ann], ["du"],
                      *(["du", "--token", ann, "--keyspace", *more]
                        for more in (["secrets"], ["absent"], ["shared", "/apps/mine/"])),
                      ["top", "--token", ann], ["top"]):
            refused = try_run(*words, "--endpoints", node.addresses["client"])
            assert (refused.returncode, refused.stdout) == (4, ""), refused.stderr

        def scan():
            list(stub.ScanStream(kv_pb2.ScanRequest(start=b"/apps/mine/", end=b"/apps/mine0"),
                                 metadata=[("token", ann)]))

        with repeating(scan, lambda: call(node, "KV/Range", "Range", {"key": b"x"}, root)):
            report = top_until(lambda report: len(rows(report, "user")) == 2, node, token=root)
        assert sorted(rows(report, "user")) == ["ann", "root"]
        assert rows(report, "user")["ann"]["bytes_out_per_second"] > 0


def test_top_sums_the_members_and_names_one_that_is_down_or_older():
    with contextlib.ExitStack() as stack:
        first = stack.enter_context(Firn(**SETTINGS))
        second, third = (stack.enter_context(Firn(**SETTINGS, join=first.addresses["client"]))
                         for _ in range(2))
        cluster = cluster_pb2_grpc.ClusterServiceStub(
            grpc.insecure_channel(first.addresses["client"]))
        until(lambda: sum(not member.is_learner for member in
                          cluster.GetStatus(cluster_pb2.GetStatusRequest()).members) == 3, "voters")
        third.kill()

        def read(node, key):
            return lambda: call(node, "KV/Range", "Range", {"key": key, "serializable": True})

        with repeating(read(first, b"app/first"), read(second, b"app/second")):
            report = top_until(lambda report: len(rows(report, "prefix")) == 3, first)
            alone = top_until(lambda report: rows(report, "prefix"), first, "--node",
                              second.addresses["client"])
        rates = {prefix: row["requests_per_second"]
                 for (_, prefix), row in rows(report, "prefix").items()}
        assert rates["app/"] == pytest.approx(rates["app/first"] + rates["app/second"], abs=0.1)
        assert "error" in report["members"][2]
        assert len(alone["members"]) == 1 and ("etcd", "app/first") not in rows(alone, "prefix")

        # Like an earlier release, this server knows neither method.
        older = grpc.server(concurrent.futures.ThreadPoolExecutor(1))
        older.add_insecure_port(third.addresses["client"])
        older.start()
        stack.callback(older.stop, 0)
        text = ask(first, "top", "--interval", "0.1")
        assert "node 3 is missing" in text and "too old" in text and "of 3 members" in text
        assert "too old" in try_run("du", "--node", third.addresses["client"]).stderr
