# SPDX-License-Identifier: Apache-2.0
"""`firn undo` restores keyspaces and the lifetimes of keys, in a directory as in a cluster."""
import json
import pathlib
import subprocess
from collections.abc import Iterator

import pytest

import firn
from archiving import Member
from program import run

LATER = 4_102_444_800_123


class Target:
    """A directory or a node that has an archive, and its keyspace "s"."""

    def __init__(self, *flags: object) -> None:
        self.flags = flags
        self.revision = ""

    def firn(self, *words: str, given: str = "") -> subprocess.CompletedProcess[str]:
        return run(*words, *self.flags, given=given)

    def load(self, *rows: dict[str, object]) -> None:
        self.firn("load", "-", given="".join(json.dumps({"keyspace": "s", **row}) + "\n" for row in rows))

    def dump(self) -> str:
        return self.firn("dump").stdout

    def mark(self) -> str:
        """Makes the present state the moment of later undos, and returns its dump."""
        self.revision = self.firn("put", "mark", "1").stdout.split()[1]
        return self.dump()

    def undo(self, *flags: str, prefix: str = "") -> str:
        done = self.firn("undo", "--revision", self.revision, "--keyspace", "s", "--prefix", prefix, *flags)
        return done.stdout + done.stderr


@pytest.fixture(name="target", params=["directory", "cluster"])
def _target(request: pytest.FixtureRequest, tmp_path: pathlib.Path) -> Iterator[Target]:
    if request.param == "directory":
        firn.open(tmp_path / "db", archive=str(tmp_path / "archive")).close()
        yield Target("--data", tmp_path / "db", "--archive", tmp_path / "archive")
    else:
        with Member(tmp_path / "node", tmp_path / "archive") as node:
            yield Target("--endpoints", node.start().addresses["client"])


def test_keys_get_their_former_lifetimes(target: Target) -> None:
    target.load({"expire_after_ms": 3_600_000, "compression": "zstd"}, {"key": "", "value": "v"},
                {"key": "permanent", "value": "v"}, {"key": "token", "value": "v", "expires_at_ms": LATER})
    before = target.mark()
    for key in ("permanent", "token"):
        target.firn("put", key, "v", "--keyspace", "s")
    assert "2 changed since" in target.undo()
    assert "2 reverted" in target.undo("--overwrite")
    assert target.dump() == before
    target.firn("keyspace", "drop", "s", "--yes")
    assert "3 recreated" in target.undo()
    assert target.dump() == before
    undo = ("undo", "--revision", target.revision, *target.flags, "--prefix")
    assert "--keyspace selects" in run(*undo, "", exit_code=2).stderr
    assert "warning: this undo leaves out" in run(*undo, "mark").stderr
    run(*undo, "mark", "--strict", exit_code=2)
    assert "1 unchanged" in run(*undo, "", "--no-keyspaces", "--strict").stdout


def test_only_an_overwrite_of_the_whole_keyspace_reverts_its_options(target: Target) -> None:
    target.load({"compression": "zstd"}, {"key": "k", "value": "v"})
    before = target.mark()
    target.firn("keyspace", "drop", "s", "--yes")
    target.load({"expire_after_ms": 3_600_000, "compression": "none"})
    assert ("another default lifetime and compression now, which the undo keeps; "
            "--prefix '' --overwrite reverts the whole keyspace") in target.undo()
    assert "the undo keeps" in target.undo("--overwrite", prefix="k")
    assert "would revert" in target.undo("--overwrite", "--dry-run")
    options, *keys = target.dump().splitlines()
    assert "3600000" in options and keys == before.splitlines()[1:]
    assert "the undo reverts" in target.undo("--overwrite")
    assert target.dump() == before
    assert "which the undo" not in target.undo()


def test_a_keyspace_without_keys_comes_back(target: Target) -> None:
    target.load({"expire_after_ms": 3_600_000})
    before = target.mark()
    target.firn("keyspace", "drop", "s", "--yes")
    assert "would create" in target.undo("--dry-run")
    assert "creates it" in target.undo()
    assert target.dump() == before


def test_another_lease_is_a_change_unless_the_former_one_has_ended(tmp_path: pathlib.Path) -> None:
    with Member(tmp_path / "node", tmp_path / "archive") as node:
        node.start()
        for lease in (1, 2, 3):
            node.etcd("Lease/LeaseGrant", ID=lease, TTL=3600)
        keys = ("permanent", "alive", "ended")
        revision = max(node.etcd_put({key: "v"}, lease) for lease, key in enumerate(keys))
        node.etcd_put(dict.fromkeys(keys, "v"), 3)
        node.etcd("Lease/LeaseRevoke", ID=2)
        undo = ("undo", "--prefix", "", "--etcd-revision", revision)
        assert "2 changed since" in node.firn(*undo).stdout
        assert "2 reverted" in node.firn(*undo, "--overwrite", "--expired").stdout
        rows = [node.etcd("KV/Range", key=key.encode())["kvs"][0] for key in keys]
        assert [int(row.get("lease", 0)) for row in rows] == [0, 1, 3]


def test_a_handle_says_how_to_go_on_after_the_undo_of_its_keyspace(tmp_path: pathlib.Path) -> None:
    with Member(tmp_path / "node", tmp_path / "archive") as node:
        address = node.start().addresses["client"]
        target = Target("--endpoints", address)
        with firn.open(f"firn://{address}/s") as db:
            db["k"] = "v"
            target.mark()
            db.drop_keyspace("s")
            assert "1 recreated" in target.undo()
            with pytest.raises(firn.NotFound, match="'firn undo': open the keyspace or its URL again"):
                db.get("k")
            assert db.keyspace("s")["k"] == b"v"
        with firn.open(f"firn://{address}/s") as db:
            assert db["k"] == b"v"


def test_a_keyspace_keeps_a_compression_that_it_got_later(target: Target) -> None:
    target.load({"key": "k", "value": "v"})
    target.mark()
    target.load({"compression": "zstd"})
    assert "has its own compression now" in target.undo("--overwrite")
