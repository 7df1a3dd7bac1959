# SPDX-License-Identifier: Apache-2.0
"""Keyspaces, expiry and changes of a cluster on the command line: dumps, loads, undos, roles and
mixed releases. tests/smoke has what every kind of store shares."""
import concurrent.futures
import contextlib
import json
import pathlib
import re
import subprocess

import grpc
import pytest

from archiving import Member, cluster_of, moment
from faulty_machine import FaultyMachine, build_library
from firn.v1 import database_pb2, database_pb2_grpc
from program import PROGRAM, clean_environment, run, try_run
from waiting import SECONDS_MAX, until

LATER = 4_102_444_800_123
MARK = "//FSTqc8m+Q="
NUMBER_ROWS = ("load", "-", "--format", "csv", "--number-rows", "--value", "n")


def lines_of(*rows):
    return "".join(json.dumps(row, separators=(",", ":")) + "\n" for row in rows)


DUMP = lines_of(
    {"keyspace": "empty", "compression": "none"},
    {"keyspace": "sessions", "expire_after_ms": 7_200_000},
    {"keyspace": "users", "compression": "zstd"},
    {"keyspace_base64": "/wA=", "compression": "dense"},
    {"key": "plain", "value": ""},
    {"key": "token", "value": "1", "expires_at_ms": LATER},
    {"key_base64": "//8=", "value": "after the keyspaces"},
    {"keyspace": "sessions", "key": "7", "value": "open", "expires_at_ms": LATER},
    {"keyspace": "sessions", "key": "permanent", "value": "open"},
    {"keyspace": "users", "key": "", "value": "no name"},
    {"keyspace": "users", "key_base64": MARK, "value_base64": "gA=="},
    {"keyspace": "users", "key_base64": "//////////8=", "value": "last"},
    {"keyspace_base64": "/wA=", "key": "k", "value": "v"})


@pytest.fixture(name="node")
def _node(tmp_path):
    with Member(tmp_path / "node", tmp_path / "archive", value_max="64KiB", batch_max="256KiB",
                batch_operations_max=100) as node:
        yield node.start()


def commit(node, *mutations):
    """Writes what no command can, in the default keyspace."""
    request = database_pb2.CommitRequest(mutations=mutations, may_apply_twice=True)
    for mutation in request.mutations:
        mutation.keyspace.SetInParent()
    with grpc.insecure_channel(node.addresses["client"]) as channel:
        database_pb2_grpc.DatabaseServiceStub(channel).Commit(request, timeout=SECONDS_MAX)


@contextlib.contextmanager
def relay_to(node, observe):
    """Yields the flags of an endpoint that shows each Read and Commit to `observe` first."""
    types = {"Read": database_pb2.ReadRequest, "Commit": database_pb2.CommitRequest}

    class Relay(grpc.GenericRpcHandler):
        def service(self, handler_call_details):
            path = handler_call_details.method

            def forward(request, context):
                if (method := path.split("/")[-1]) in types:
                    observe(method, types[method].FromString(request))
                try:
                    return channel.unary_unary(path)(request, timeout=SECONDS_MAX)
                except grpc.RpcError as error:
                    context.set_trailing_metadata(error.trailing_metadata())
                    return context.abort(error.code(), error.details())
            return grpc.unary_unary_rpc_method_handler(forward)

    with (grpc.insecure_channel(node.addresses["client"]) as channel,
          concurrent.futures.ThreadPoolExecutor(8) as pool):
        server = grpc.server(pool, [Relay()])
        port = server.add_insecure_port("127.0.0.1:0")
        server.start()
        try:
            yield "--endpoints", f"127.0.0.1:{port}"
        finally:
            server.stop(None).wait()


def log_in(node, **grants):
    """Returns the flags of root and of each user, whose role has those grants."""
    lines = ["user add root", "user grant root root"]
    for name, granted in grants.items():
        lines += [f"user add {name}", f"role add {name}", f"user grant {name} {name}",
                  *(f"role grant {name} {grant}" for grant in granted)]
    flags = ("--endpoints", node.addresses["client"])
    for line in (*lines, "auth enable"):
        run(*line.split(), *flags, given="password")
    return [("--token", run("etcd", "token", *flags, "--user", name, given="password").stdout.strip())
            for name in ("root", *grants)]


def test_a_dump_goes_into_a_cluster_and_back_unchanged(node, tmp_path):
    data = ("--data", tmp_path / "db")
    assert node.firn("load", "-", given=DUMP).stdout == "loaded 9 keys\n"
    dumped = node.firn("dump", "--strict")
    assert (dumped.stdout, dumped.stderr) == (DUMP, "")
    run("load", "-", *data, given=DUMP)
    for words in ("dump", "dump --no-keyspaces", "dump --keyspace sessions", "dump --no-expiry",
                  "dump --prefix p", "dump --start z --end a", "keyspace list", "scan", "count",
                  r"dump --escaped --prefix \xff\xff\xff\xff", "scan --reverse --keyspace users"):
        assert run(*words.split(), "--endpoints", node.addresses["client"]).stdout \
            == run(*words.split(), *data).stdout, words
    lines = 'keyspaces\nuse users\nget ""\ncount\nuse\ncount\n'
    assert node.firn("shell", given=lines).stdout == run("shell", *data, given=lines).stdout


def test_a_dump_is_one_snapshot_of_all_keyspaces(node):
    dump = lines_of({"keyspace": "a"}, {"keyspace": "b"},
                    *({"keyspace": name, "key": f"{n:03}", "value": "v" * 9_000}
                      for name in "ab" for n in range(300)))
    node.firn("load", "-", given=dump)
    flags = ("--endpoints", node.addresses["client"])
    with subprocess.Popen([PROGRAM, "dump", *flags], stdout=subprocess.PIPE, text=True,
                          env=clean_environment()) as dumping:
        first = dumping.stdout.readline()  # The full pipe now holds the dump up.
        node.firn("put", "--keyspace", "a", "299", "later")
        run("keyspace", "drop", "b", "--yes", *flags)
        assert first + dumping.stdout.read() == dump


def test_what_a_cluster_cannot_hold_is_refused_before_any_write(node):
    marked = lines_of({"key_base64": MARK, "value": ""})
    for dump in (DUMP + marked, marked + DUMP, *(DUMP + lines_of(row) for row in (
            {"key": "", "value": ""}, {"keyspace": "n" * 1_025},
            {"keyspace": "z", "key": "k", "value": "v" * 70_000},
            {"keyspace": "z", "key": "k" * 65_530, "value": ""},
            {"key": "z", "value": "v" * 70_000, "expires_at_ms": LATER}))):
        assert "line " in node.firn("load", "-", given=dump, exit_code=2).stderr
    node.firn("load", "-", "--dry-run", given=DUMP)
    assert node.firn("dump").stdout == ""
    node.firn("load", "-", given=marked)
    assert "written: no keys" in node.firn("load", "-", given=DUMP, exit_code=4).stderr
    expiring = lines_of({"key": "z", "value": "v" * 99, "expires_at_ms": LATER}, {"keyspace": "a"})
    node.firn("load", "-", given=expiring, exit_code=4)
    assert node.firn("dump").stdout == marked
    node.firn("del", "--base64", MARK)
    node.firn("load", "-", given=DUMP)
    node.firn("load", "-", given=lines_of({"key": "a", "value": ""}) + marked, exit_code=2)
    assert node.firn("dump").stdout == DUMP


def test_a_refused_load_creates_no_keyspace(tmp_path):
    with Member(tmp_path / "node", etcd_listen="", value_max="64KiB") as node:
        node.start()
        for keyspace in ("", "a"):
            node.firn("load", "-", exit_code=2, given=lines_of(
                {"keyspace": "a", "key": "k" * 2_000, "value": ""},
                {"keyspace": keyspace, "key": "k", "value": "v" * 70_000}))
        assert node.firn("dump").stdout == ""


def test_a_batch_of_a_load_spans_keyspaces(node):
    names = [f"{n:03}" for n in range(130)]
    dump = lines_of(*({"keyspace": name} for name in names),
                    *({"keyspace": name, "key": "k", "value": name} for name in names))
    methods = []
    with relay_to(node, lambda method, _: methods.append(method)) as flags:
        run("load", "-", *flags, given=dump)
    assert methods.count("Commit") < 10 and node.firn("dump").stdout == dump


def test_a_dump_keeps_permanent_keys_and_its_expired_rows_delete_nothing(node, tmp_path):
    for target in (("--endpoints", node.addresses["client"]), ("--data", tmp_path / "db")):
        load = ("load", "-", *target)
        for _ in range(2):
            run(*load, "--strict", given=DUMP)
        rows = run("dump", *target, "--keyspace", "sessions").stdout
        run(*load, "--strict", "--keyspace", "sessions", given=rows)
        expired = lines_of({"key": "plain", "value": "old", "expires_at_ms": 1})
        run(*load, "--strict", given=expired, exit_code=2)
        done = run(*load, given=expired)
        assert done.stdout == "loaded 0 keys, ignored 1 expired row\n"
        assert '"plain", which a load leaves out' in done.stderr
        assert run("dump", *target).stdout == DUMP
        run(*load, "--keyspace", "sessions", "--key", "key", "--value", "value",
            given=rows.split("\n", 1)[1])
        assert run("dump", *target, "--keyspace", "sessions").stdout.count("expires_at_ms") == 2


def test_a_load_and_an_undo_judge_expiry_by_the_clock_of_the_cluster(node: Member, tmp_path: pathlib.Path) -> None:
    machine = FaultyMachine(build_library(tmp_path), tmp_path / "faults")
    target = ("--endpoints", node.addresses["client"])
    token = lines_of({"key": "token", "value": "1", "expires_at_ms": LATER})
    machine.shift_clock(LATER // 1000)
    run("load", "-", "--strict", *target, given=token, **machine.environment)
    revision = node.firn("put", "mark", "1").stdout.split()[1]
    node.firn("del", "token")
    run("undo", "--prefix", "token", "--revision", revision, *target, **machine.environment)
    machine.shift_clock(-LATER // 1000 - 10**9)
    old = lines_of({"key": "token", "value": "old", "expires_at_ms": 1_700_000_000_000})
    assert "1 expired row" in run("load", "-", *target, given=old, **machine.environment).stdout
    assert node.firn("dump", "--prefix", "token").stdout == token


def test_a_load_resumes_in_its_keyspace(node):
    node.firn("load", "-", given="".join(DUMP.splitlines(keepends=True)[:4]))
    root, ann = log_in(node, ann=["write --all", "write --keyspace sessions --all",
                                  "read --keyspace users --all"])
    rows = lines_of(*({"keyspace": name, "key": key, "value": "v"}
                      for name in ("sessions", "users") for key in ("", "z")))
    said = node.firn("load", "-", *ann, given=rows, exit_code=4).stderr
    assert 'not written: 2 keys, from "" of keyspace "users" (line 3) on' in said
    resume = re.search(r"--resume-from \S+", said)[0].split()
    assert node.firn("load", "-", *root, *resume, given=rows).stdout == "loaded 2 keys\n"
    assert node.firn("count", *root, "--keyspace", "users").stdout == "2\n"
    node.firn("load", "-", *root, "--resume-from", "78:", given=rows, exit_code=2)


def test_appended_rows_continue_and_get_the_lifetime_of_their_keyspace(node):
    node.firn("load", "-", given=lines_of({"keyspace": "log", "expire_after_ms": 7_200_000}))
    for keyspace in ("log", "new"):
        for _ in range(2):
            node.firn(*NUMBER_ROWS, "--append", "--keyspace", keyspace, given="n\n" + "x\n" * 150)
        rows = map(json.loads, node.firn("dump", "--keyspace", keyspace).stdout.splitlines())
        assert [(int(row["key"]), "expires_at_ms" in row) for row in rows if "key" in row] \
            == [(number, keyspace == "log") for number in range(1, 301)]
    said = node.firn(*NUMBER_ROWS, "--keyspace", "log", given="n\nx\n", exit_code=2).stderr
    assert "would replace stored" in said
    assert node.keys() == {}


def test_one_of_several_comparisons_wins(node):
    revision = node.firn("put", "--keyspace", "a", "--create", "k", "0").stdout.split()[1]
    for key, *condition in (("k", "--if-revision", revision), ("new", "--if-absent")):
        words = ("cas", "--endpoints", node.addresses["client"], "--keyspace", "a", *condition, key)
        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            runs = [pool.submit(try_run, *words, value) for value in range(6)]
        assert sorted(done.result().returncode for done in runs) == [0, 1, 1, 1, 1, 1]


def test_a_comparison_takes_a_hold_after_two_conflicts_and_ends_it(node):
    values, requests = [], []

    def disturb(method, request):
        requests.append(request)
        if method == "Commit" and values:
            commit(node, {"put": {"key": b"k", "value": values.pop()}})

    with relay_to(node, disturb) as flags:
        for last, exit_code, field in ((b"0", 0, "hold_id"), (b"2", 1, "release_hold_id")):
            node.firn("put", "k", "0")
            values += [last, b"0"]
            run("cas", *flags, "--ttl", "1h", "--if-value", "0", "k", "1", exit_code=exit_code)
            assert requests[-2].hold.id == getattr(requests[-1], field) != 0


def test_an_undo_reads_many_keys_at_once(node):
    def load(size):
        node.firn("load", "-", given=lines_of(
            *({"keyspace": "a", "key": f"{n:02}", "value": "v" * (size if n % 4 else n)}
              for n in range(60))))

    load(1)
    before = moment()
    load(60_000)  # These need several pages.
    methods = []
    with relay_to(node, lambda method, _: methods.append(method)) as flags:
        done = run("undo", *flags, "--keyspace", "a", "--prefix", "", "--to", before, "--overwrite")
    assert "45 reverted" in done.stdout and "15 unchanged" in done.stdout
    assert 2 < methods.count("Read") < 30


def test_an_undo_adapts_to_a_low_limit_of_operations(tmp_path):
    with Member(tmp_path / "node", tmp_path / "archive", batch_operations_max=8) as node:
        node.start().firn(*NUMBER_ROWS, given="n\n" + "x\n" * 40)
        before = moment()
        node.firn("put", "later", "1")
        assert "40 unchanged" in node.firn("undo", "--prefix", "", "--to", before).stdout


def test_a_dump_says_what_its_user_may_not_read(node):
    root, ann, bob = log_in(node, ann=["read --all"],
                            bob=["read --all", "read --keyspace sessions --key 7"])
    node.firn("put", "token", "1", "--ttl", "1h", *root)
    assert node.firn("dump", "--strict", *ann).stderr == ""
    node.firn("load", "-", *root, given=DUMP)
    assert node.firn("dump", "--strict", *root).stdout == DUMP
    done = node.firn("dump", *ann, exit_code=2)
    assert "keyspaces that this user may not read" in done.stderr and done.stdout == ""
    assert node.firn("dump", "--no-keyspaces", *ann).stdout == node.firn("dump", "--no-keyspaces", *root).stdout
    assert "permission denied" in node.firn("dump", "--keyspace", "sessions", *bob, exit_code=4).stderr


def test_an_undo_keeps_keyspaces_apart_and_restores_expiry_and_counters(node):
    node.firn("load", "-", given=DUMP)
    commit(node, *[{"add": {"key": b"visits", "delta": 3}, "expire_after_ms": 3_600_000}] * 2)
    node.firn("put", "brief", "later")
    wanted = node.firn("dump").stdout
    assert '"visits","value":"6","expires_at_ms"' in wanted
    node.firn("put", "brief", "expires", "--ttl", "1")
    undo = ("undo", "--prefix", "", "--to", moment())
    until(lambda: "brief" not in node.keys(), "the expiry", node)
    node.firn("shell", given='del --prefix "" --yes\nput brief later\nput token 1\n'
                             'use users\ndel --prefix "" --yes\n')
    run("keyspace", "drop", "sessions", "--yes", "--endpoints", node.addresses["client"])

    assert "--keyspace selects" in node.firn(*undo, "--overwrite", exit_code=2).stderr
    done = node.firn(*undo, "--overwrite", "--no-keyspaces")
    assert done.stdout == "firn: 4 keys in the archive\n  3 recreated\n  1 reverted\n"
    assert "2 would be recreated" in node.firn(*undo, "--keyspace", "sessions", "--dry-run").stdout
    assert node.firn("count", "--keyspace", "users").stdout == "0\n"
    node.firn("count", "--keyspace", "sessions", exit_code=2)
    node.firn(*undo, "--keyspace", "typo", exit_code=2)
    for outcome in ("recreated", "unchanged"):
        for keyspace, keys in (("sessions", 2), ("users", 3)):
            done = node.firn(*undo, "--keyspace", keyspace)
            assert f"{keys} {outcome}" in done.stdout
            assert ("must open it again" in done.stderr) == (
                (keyspace, outcome) == ("sessions", "recreated"))
    assert node.firn("dump").stdout == wanted


def test_a_watch_prints_operands_and_ranges(node):
    node.firn("flush", "--keep-changes", "1h")
    first = node.firn("put", "--keyspace", "other", "--create", "k", "v").stdout.split()[1]
    commit(node, {"add": {"key": b"n", "delta": -3}}, {"append": {"key": b"log", "value": b"x"}})
    node.firn("shell", given='del --prefix l\ndel --prefix "" --yes\n')
    printed = node.firn("watch", "--from-revision", first, "--limit", 4).stdout
    assert [line.split("\t")[1:] for line in printed.splitlines()] == [
        ["add", "n", "-3"], ["append", "log", "x"], ["del-range", "l", "m"], ["del-range", ""]]


def test_a_stale_read_of_a_keyspace_needs_no_leader(tmp_path):
    with cluster_of(2, tmp_path, None) as (first, second):
        first.firn("put", "--keyspace", "a", "--create", "k", "v")
        second.kill()
        for words, output in ((["get", "k"], "v"), (["scan"], "k\tv\n"), (["count"], "1\n")):
            assert first.firn(*words, "--keyspace", "a", "--stale", 0).stdout == output


def test_a_stopped_nodes_store_is_read_and_never_rewritten(node, tmp_path):
    node.firn("load", "-", given=DUMP)
    node.firn("flush", "--keep-changes", "1h")
    node.firn("backup", tmp_path / "backup")
    assert node.stop() == 0
    run("restore", tmp_path / "backup", "--data", tmp_path / "restored")
    for directory in (node.data, tmp_path / "restored"):
        store = directory / "store-1"
        repaired = tmp_path / f"{directory.name}.repaired"
        run("repair", store, "--to", repaired, exit_code=3)
        assert set(run("dump", "--data", repaired).stdout.splitlines()) >= set(DUMP.splitlines())
        assert run("get", "--data", repaired, "--keyspace", "users", "").stdout == "no name"
        run("verify", "--data", directory)
        for words in ("compact", "flush", "keyspace drop users --yes", "put k v", "load -", "watch"):
            for path in (directory, store):
                assert "belongs to a node" in run(*words.split(), "--data", path, exit_code=2).stderr
