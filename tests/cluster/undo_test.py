# SPDX-License-Identifier: Apache-2.0
"""Runs `firn undo` against a live node, through both APIs."""
import json
import re
import signal
import subprocess

import pytest

from archiving import Member, moment, noise, outage
from program import PROGRAM, clean_environment, run
from waiting import SECONDS_MAX, until


@pytest.fixture(name="node")
def _node(tmp_path):
    with Member(tmp_path / "node", tmp_path / "archive", memtable="256KiB") as node:
        yield node.start()
        print(node.log())


def undo(node, *arguments, **options):
    """Returns the counts that are not 0, for each API."""
    result = json.loads(node.firn("undo", "--json", *arguments, **options).stdout.splitlines()[-1])
    return [{name: count for name, count in result.get(api, {}).items() if count and name != "keys"}
            for api in ("firn", "etcd")]


def test_only_missing_keys_come_back_unless_told_otherwise(node):
    old = {"a": "x", "app/deleted": "1", "app/large": "l" * 5_000, "app/rewritten": "2",
           "app/same": "3", "app0": "x"}
    newer = {"app/rewritten": "newer", "app/new": "4"}
    node.put(old)
    node.etcd_put(old)
    before = moment()
    node.delete(old)
    node.etcd_delete("a")
    for put in (node.put, node.etcd_put):
        put({**newer, "app/same": "3"})
    damaged = node.state()
    flags = ("--prefix", "app/", "--to", before)

    plan = node.firn("undo", *flags, "--dry-run").stdout
    for api in ("firn", "etcd"):
        assert f"{api}\trecreate\tapp/deleted\n" in plan
        assert f"{api}\tkeep (changed since)\tapp/rewritten\n" in plan
    assert node.state() == damaged

    assert undo(node, *flags, "--api", "firn") == [{"recreated": 2, "unchanged": 1, "changed": 1}, {}]
    assert undo(node, *flags) == [{"unchanged": 3, "changed": 1},
                                  {"recreated": 2, "unchanged": 1, "changed": 1}]
    undone = {**{key: old[key] for key in old if key.startswith("app/")}, **newer}
    assert node.state() == (undone, undone)
    assert undo(node, *flags, "--overwrite") == [{"unchanged": 3, "reverted": 1}] * 2
    assert node.state() == ({**undone, "app/rewritten": "2"},) * 2
    assert undo(node, "--prefix", "", "--to", before) == [{"recreated": 2, "unchanged": 4}] * 2


def test_a_key_keeps_a_lease_that_is_alive(node):
    for lease in (1, 2):
        node.etcd("Lease/LeaseGrant", ID=lease, TTL=3600)
        revision = node.etcd_put({f"lock/{lease}": "held"}, lease)
    node.etcd_delete("lock/")
    node.etcd("Lease/LeaseRevoke", ID=2)
    flags = ("--prefix", "lock/", "--etcd-revision", revision)
    assert undo(node, *flags)[1] == {"recreated": 1, "leases_kept": 1, "lease_ended": 1}
    assert undo(node, *flags, "--expired")[1] == {"recreated": 1, "leases_dropped": 1,
                                                  "unchanged": 1}
    node.etcd("Lease/LeaseRevoke", ID=1)
    assert node.etcd_keys() == {"lock/2": "held"}


def test_an_interrupted_undo_is_finished_and_spares_concurrent_writes(node, tmp_path):
    old = noise(3_000, 400)
    node.put(old)
    node.etcd_put(old)
    before = moment()
    node.delete(old)
    node.etcd_delete("k")
    words = [PROGRAM, "undo", "--endpoints", node.addresses["client"], "--prefix", "k", "--to", before]
    # A coverage build locks its counters while it exits. If paused then, it would block all others.
    environment = {**clean_environment(), "GCOV_PREFIX": str(tmp_path / "counters")}
    newer = {}
    for api, put, keys in (("firn", node.put, node.keys), ("etcd", node.etcd_put, node.etcd_keys)):
        with subprocess.Popen([*words, "--api", api], env=environment) as killed:
            until(keys, "the first keys", node)
            killed.kill()
        with subprocess.Popen([*words, "--api", api], env=environment) as repeated:
            for round_ in range(10):  # While it is paused, some keys are between its read and write.
                repeated.send_signal(signal.SIGSTOP)
                try:
                    present = keys()
                    missing = [key for key in old if key not in present][:100:7]
                    if missing:
                        put(written := dict.fromkeys(missing, f"newer{round_}"))
                        newer[api] = {**newer.get(api, {}), **written}
                finally:
                    repeated.send_signal(signal.SIGCONT)
                until(lambda: repeated.poll() is not None or len(keys()) > len(present) + 15,
                      "progress", node)
        assert repeated.returncode == 0
        assert keys() == {**old, **newer.get(api, {})}


def test_batches_fit_the_limits_of_the_cluster(node):
    old = {**noise(100, 1_000), "large": "l" * 50_000}
    revision = node.etcd_put(old)
    node.etcd_delete("k")
    node.etcd_delete("l")
    assert node.stop() == 0
    node.start(etcd_operations_max=10, etcd_request_max="4KiB")
    assert undo(node, "--prefix", "", "--etcd-revision", revision,
                exit_code=4)[1] == {"recreated": 100, "too_large": 1}
    assert {**node.etcd_keys(), "large": old["large"]} == old


def test_users_and_roles_apply(node):
    def etcdctl(*arguments):
        subprocess.run(["etcdctl", "--endpoints", node.address, *arguments], check=True,
                       env=clean_environment(), capture_output=True)

    old = {"ann/a": "1", "bob/b": "2"}
    node.put(old)
    node.etcd_put(old)
    before = moment()
    node.delete(old)
    node.etcd_delete("ann/")
    node.etcd_delete("bob/")
    for command in ("user add root:secret", "user grant-role root root", "user add ann:secret",
                    "role add ann", "role grant-permission ann readwrite ann/ --prefix",
                    "role grant-permission ann read bob/ --prefix", "user grant-role ann ann",
                    "auth enable"):
        etcdctl(*command.split())
    token = run("etcd", "token", "--endpoint", node.address, "--user", "ann:secret").stdout.strip()
    for api in ("firn", "etcd"):
        flags = ("undo", "--to", before, "--api", api, "--prefix")
        assert "--token" in node.firn(*flags, "ann/", exit_code=4).stderr
        assert "denied" in node.firn(*flags, "bob/", "--token", token, exit_code=4).stderr
        assert "1 recreated" in node.firn(*flags, "ann/", "--token", token).stdout
        assert "1 would be recreated" in node.firn(*flags, "bob/", "--token", token,
                                                   "--dry-run").stdout
    node.await_condition(lambda: node.archive()["lag_ms"] == 0, "archived")
    signing_key = max((node.data / "NODE-KEY").read_bytes().splitlines(), key=len)
    assert not [path for path in node.settings["archive"].rglob("*")
                if path.is_file() and signing_key in path.read_bytes()]


def test_mistakes_are_refused_before_anything_is_written(node, tmp_path):
    node.put({"app/a": "1"})
    node.await_archived()
    before = moment()
    node.delete(["app/a"])
    assert "--to" in node.firn("undo", "--prefix", "app/", exit_code=2).stderr
    assert "no key had this prefix" in node.firn("undo", "--prefix", "ap/", "--to", before,
                                                 exit_code=1).stderr
    assert "ends before that moment" in node.firn("undo", "--prefix", "app/", "--to", moment(),
                                                  exit_code=6).stderr
    archive = node.settings["archive"]
    with outage(archive):
        assert str(archive) in node.firn("undo", "--prefix", "app/", "--to", before,
                                         exit_code=6).stderr
    assert node.keys() == {}
    with Member(tmp_path / "other") as other:
        flags = ("undo", "--prefix", "app/", "--to", before)
        assert "--archive" in other.start().firn(*flags, exit_code=2).stderr
        assert "--from" in other.firn(*flags, "--archive", archive, exit_code=2).stderr
        other.firn(*flags, "--archive", archive, "--from", node.addresses["cluster"])
        assert other.keys() == {"app/a": "1"}


def test_a_small_prefix_costs_the_same_in_ten_times_the_data(node):
    def bytes_read_by_undo(keys):
        node.put(noise(keys, 1_000, f"bulk{keys}/"))
        node.firn("flush")
        node.firn("compact", "--all", "--timeout", SECONDS_MAX)
        node.kill()  # The restart uploads the tables.
        node.start().await_archived()
        revision = node.put({"small": "1"})
        node.delete(["bulk1000/000007", "small"])
        counters = subprocess.run(
            ["sh", "-c", '"$@" && cat /proc/$$/io', "sh", PROGRAM, "undo", "--prefix",
             "bulk1000/00000", "--revision", str(revision), "--endpoints", node.addresses["client"]],
            env=clean_environment(), capture_output=True, text=True, check=True).stdout
        assert "1 recreated" in counters
        return int(re.search(r"rchar: (\d+)", counters)[1])

    small, large = bytes_read_by_undo(1_000), bytes_read_by_undo(10_000)
    print(f"bytes read: {small} and {large}")
    assert large < small + 500_000
