# SPDX-License-Identifier: Apache-2.0
"""The verbs of the command line against a cluster of real processes. What they write in every case
stands in docs/protocol/cli.md; here they have to agree with the nodes."""
import base64
import json
import os
import random
import subprocess

import pytest

from cluster import PROGRAM

SECONDS_MAX = 60
DONE, ANSWER_IS_NO, MAKES_NO_SENSE, REFUSED = 0, 1, 2, 4


@pytest.fixture(name="firn")
def _firn(cluster):
    """Runs a verb as JSON, through the node that knows least: the last. Returns exit code and
    what it wrote, one value a line."""
    def run(*arguments, given=b"", exit_code=DONE):
        done = subprocess.run([PROGRAM, *arguments, "--json"], input=given, capture_output=True,
                              timeout=SECONDS_MAX, check=False,
                              env={**os.environ, "FIRN_ENDPOINTS": cluster.endpoints[-1]})
        assert done.returncode == exit_code, (arguments, done.stdout, done.stderr)
        values = [json.loads(line) for line in done.stdout.splitlines()]
        return values[0] if len(values) == 1 else values
    return run


async def test_keys_are_put_read_compared_and_deleted(firn):
    assert firn("put", "user:1", "Alice")["revision"] > 0
    assert firn("get", "user:1")["value"] == "Alice"
    assert firn("get", "user:2", exit_code=ANSWER_IS_NO) == {"found": False}
    revision = firn("cas", "user:1", "--if-value", "Alice", "Bob")["revision"]
    assert not firn("cas", "user:1", "--if-absent", "x", exit_code=ANSWER_IS_NO)["applied"]
    assert firn("cas", "user:1", "--if-revision", str(revision), "--delete")["applied"]
    firn("get", "user:1", exit_code=ANSWER_IS_NO)
    firn("del", "user:1")


async def test_any_bytes_go_there_and_back(firn):
    value = bytes(range(256)) * 4
    firn("put", "--escaped", "any\\x00key", given=value)
    assert bytes.fromhex(firn("get", "--hex", b"any\0key".hex())["value"]) == value
    firn("put", "key", given=value)
    assert base64.b64decode(firn("get", "key")["value_base64"]) == value


async def test_arguments_are_taken_as_they_are_typed(firn):
    for text in ["-5", "-param", "--verbose", "-----BEGIN CERTIFICATE-----\nMIIB\n", "", "-",
                 "C:\\temp\\new", r"^\d+\.\w$", '{"text":"two\\nlines"}', "{}", "[1,2]", "Zoë\t"]:
        firn("put", "key", text)
        assert firn("get", "key")["value"] == text


async def test_what_a_scan_writes_is_read_back_byte_for_byte(firn, cluster):
    chance = random.Random(1)
    signs = [b"put", b"del", b"#", b" ", b"\t", b"\r", b"\n", b"\\", b"\xff", b"\xc3\xbc", b"{"]

    def text_of_signs():
        return b"".join(chance.choices(signs, k=6))
    entries = {b"k" + text_of_signs(): text_of_signs() for _ in range(12_000)}
    entries |= {sign: sign for sign in signs}
    pairs = [b"%s\t%s\n" % (key.hex().encode(), value.hex().encode())
             for key, value in sorted(entries.items())]
    assert firn("batch", "--hex", given=b"".join(pairs))["batches"] == 2

    def text(*arguments, given=b""):
        return subprocess.run([PROGRAM, *arguments, "--endpoints", cluster.endpoints[0]],
                              input=given, capture_output=True, timeout=SECONDS_MAX,
                              check=True).stdout
    for notation in [[], ["--escaped"], ["--base64"], ["--json"]]:
        scanned = text("scan", *notation)
        for sign in signs:
            firn("put", "--hex", sign.hex(), "00")
        text("batch", *notation, given=scanned)
        assert text("scan", "--hex").splitlines(keepends=True) == pairs


async def test_batches_are_scanned_in_order(firn):
    firn("batch", given=b"put a 1\nput b two\\x20words\nput c 3\ndel a\n")
    firn("batch", given=b"put a 1\nnonsense\n", exit_code=MAKES_NO_SENSE)
    assert firn("scan", "a", "d") == [{"key": "b", "value": "two words"},
                                      {"key": "c", "value": "3"}]
    assert firn("scan", "--reverse", "--keys-only", "--limit", "1") == {"key": "c"}
    assert firn("scan", "--prefix", "b", "--stale", "0")["key"] == "b"


async def test_a_long_scan_has_many_pages(firn):
    lines = [f"put key{i:05} {'v' * 500}" for i in range(20000)]
    for start in range(0, len(lines), 2000):
        firn("batch", given="\n".join(lines[start:start + 2000]).encode())
    assert [entry["key"] for entry in firn("scan", "--keys-only")] == [
        f"key{i:05}" for i in range(20000)]
    assert len(firn("scan", "--limit", "15000")) == 15000


async def test_stores_are_flushed_compacted_and_described(firn, cluster):
    firn("put", "a", "1")
    node = cluster.endpoints[0]
    assert firn("flush", "--node", node)["entries"] > 0
    assert firn("compact", "--node", node, "--all")["tables_read"] > 0
    levels = firn("levels", "--node", node)["levels"]
    assert len(levels) == 7 and not levels[0]["sstables"]
    assert firn("stats", "--node", node)["memory_budget"] > 0


async def test_a_node_that_is_named_is_asked_alone_for_writes_too(cluster, find_leader):
    leader = (await find_leader(cluster)).leader
    done = subprocess.run([PROGRAM, "put", "k", "v", "--node", leader], timeout=SECONDS_MAX,
                          check=False, env={**os.environ, "FIRN_ENDPOINTS": "nowhere"})
    assert done.returncode == DONE


async def test_the_cluster_is_described_and_changed(firn, cluster):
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


async def test_the_leader_is_replaced_in_one_step(firn, cluster):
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
