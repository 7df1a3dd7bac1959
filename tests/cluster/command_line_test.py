# SPDX-License-Identifier: Apache-2.0
"""Runs the client commands against real nodes. src/cli/testdata has their exact output."""
import base64
import json
import random

import pytest

from program import run, try_run

SUCCESS, NO_MATCH, USAGE_ERROR, REFUSED = 0, 1, 2, 4


@pytest.fixture(name="firn")
def _firn(cluster):
    """Runs a command with --json through the newest node, checks the exit code and returns the
    parsed output."""
    def firn(*arguments, stdin=b"", exit_code=SUCCESS):
        done = run(arguments[0], "--json", *arguments[1:], given=stdin, exit_code=exit_code,
                   FIRN_ENDPOINTS=cluster.endpoints[-1])
        values = [json.loads(line) for line in done.stdout.splitlines()]
        return values[0] if len(values) == 1 else values
    return firn


async def test_put_get_cas_and_del(firn):
    assert firn("put", "user:1", "Alice")["revision"] > 0
    assert firn("get", "user:1")["value"] == "Alice"
    assert firn("get", "user:2", exit_code=NO_MATCH) == {"found": False}
    revision = firn("cas", "user:1", "--if-value", "Alice", "Bob")["revision"]
    assert not firn("cas", "user:1", "--if-absent", "x", exit_code=NO_MATCH)["applied"]
    assert firn("cas", "user:1", "--if-revision", str(revision), "--delete")["applied"]
    firn("get", "user:1", exit_code=NO_MATCH)
    firn("del", "user:1")


async def test_binary_data_round_trips(firn):
    value = bytes(range(256)) * 4
    firn("put", "--escaped", "any\\x00key", stdin=value)
    assert bytes.fromhex(firn("get", "--hex", b"any\0key".hex())["value"]) == value
    firn("put", "key", stdin=value)
    assert base64.b64decode(firn("get", "key")["value_base64"]) == value


async def test_arguments_are_taken_literally(firn):
    for text in ["-5", "-----BEGIN CERTIFICATE-----\nMIIB\n", "", "-",
                 "C:\\temp\\new", r"^\d+\.\w$", '{"text":"two\\nlines"}', "{}", "[1,2]", "Zoë\t"]:
        firn("put", "key", text)
        assert firn("get", "key")["value"] == text
    for text in ["-param", "--verbose"]:
        firn("put", "key", "--", text)
        assert firn("get", "key")["value"] == text


async def test_scan_output_round_trips_through_batch(firn, cluster):
    rng = random.Random(1)
    tokens = [b"put", b"del", b"#", b" ", b"\t", b"\r", b"\n", b"\\", b"\xff", b"\xc3\xbc", b"{"]

    def random_text():
        return b"".join(rng.choices(tokens, k=6))
    entries = {b"k" + random_text(): random_text() for _ in range(12_000)}
    entries |= {token: token for token in tokens}
    pairs = [b"%s\t%s\n" % (key.hex().encode(), value.hex().encode())
             for key, value in sorted(entries.items())]
    assert firn("batch", "--no-expiry", "--hex", "--at-once", "10000", stdin=b"".join(pairs))["batches"] == 2

    def text(*arguments, stdin=b""):
        return run(*arguments, "--endpoints", cluster.endpoints[0], given=stdin, text=False).stdout
    for notation in [[], ["--escaped"], ["--base64"], ["--json"]]:
        scanned = text("scan", *notation)
        for token in tokens:
            firn("put", "--hex", token.hex(), "00")
        text("batch", "--no-expiry", *notation, stdin=scanned)
        assert text("scan", "--hex").splitlines(keepends=True) == pairs


async def test_scan_returns_batched_writes_in_order(firn):
    firn("batch", stdin=b"put a 1\nput b two\\x20words\nput c 3\ndel a\n")
    firn("batch", stdin=b"put a 1\nnonsense\n", exit_code=USAGE_ERROR)
    assert firn("scan", "a", "d") == [{"key": "b", "value": "two words"},
                                      {"key": "c", "value": "3"}]
    assert firn("scan", "--reverse", "--keys-only", "--limit", "1") == {"key": "c"}
    assert firn("scan", "--prefix", "b", "--stale", "0")["key"] == "b"


async def test_a_long_scan_spans_pages(firn):
    lines = [f"put key{i:05} {'v' * 500}" for i in range(20000)]
    for start in range(0, len(lines), 2000):
        firn("batch", "--no-final-newline", stdin="\n".join(lines[start:start + 2000]).encode())
    assert [entry["key"] for entry in firn("scan", "--keys-only")] == [
        f"key{i:05}" for i in range(20000)]
    assert len(firn("scan", "--limit", "15000")) == 15000


async def test_flush_compact_levels_and_stats(firn, cluster):
    firn("put", "a", "1")
    node = cluster.endpoints[0]
    assert firn("flush", "--node", node)["entries"] > 0
    assert firn("compact", "--node", node, "--all")["tables_read"] > 0
    levels = firn("levels", "--node", node)["levels"]
    assert len(levels) == 7 and not levels[0]["sstables"]
    assert firn("stats", "--node", node)["memory_budget"] > 0


async def test_node_flag_overrides_endpoints_for_writes(cluster, find_leader):
    leader = (await find_leader(cluster)).leader
    done = try_run("put", "k", "v", "--node", leader, FIRN_ENDPOINTS="nowhere")
    assert done.returncode == SUCCESS


async def test_status_transfer_and_membership_changes(firn, cluster):
    size = len(cluster.nodes)
    status = firn("status")
    assert len(status["nodes"]) == size and all(node["reachable"] for node in status["nodes"])
    members = firn("members")
    assert sorted(member["client_address"] for member in members["members"]) == sorted(
        cluster.endpoints)
    leader = members["leader_id"]
    if size == 1:
        firn("transfer", exit_code=REFUSED)
        return
    other = next(member["node_id"] for member in members["members"] if member["node_id"] != leader)
    assert firn("transfer", str(other)) == {"leader_id": other}
    firn("remove-member", str(leader))
    assert len(firn("members")["members"]) == size - 1
    firn("promote", str(leader), exit_code=REFUSED)
    firn("put", "still", "works")


async def test_promote_replaces_the_leader_in_one_step(firn, cluster):
    size = len(cluster.nodes)
    await cluster.add(learner=True)
    leader = cluster.nodes.index(await cluster.leader()) + 1
    replace = ("promote", str(size + 1), "--replace", str(leader))
    if size == 1:
        firn(*replace, exit_code=REFUSED)
        return
    assert firn(*replace) == {"node_id": size + 1, "replaced": leader}
    cluster.nodes[leader - 1].kill()
    voters = {member["node_id"] for member in firn("members")["members"] if not member["learner"]}
    assert voters == set(range(1, size + 2)) - {leader}
    firn("put", "still", "works")
