# SPDX-License-Identifier: Apache-2.0
"""Members whose cold tables have lost their objects."""
import contextlib
import pathlib
from collections.abc import Iterator

import grpc
import pytest

from archiving import Member, noise, restored
from program import run
from waiting import SECONDS_MAX, until

SETTINGS = {"archive_local_limit": "1MiB", "memory": "8MiB", "memtable": "512KiB", "drain": "1s"}
KEYS = noise(500, 3_000)
CHANGE = {"k000250": "changed"}
VALUE = 3  # A target of etcd's comparisons.


def has_changed(member: Member) -> bool:
    """Every member must read the old value to apply this write."""
    with contextlib.suppress(grpc.RpcError):
        member.etcd("KV/Txn", compare=[{"key": b"k000250", "target": VALUE, "value": b""}],
                    failure=[{"request_put": {"key": b"k000250", "value": b"changed"}}])
        return True
    return False


def await_keys(member: Member, wanted: dict[str, str]) -> None:
    def has_them() -> bool:
        with contextlib.suppress(grpc.RpcError):
            return member.etcd_keys() == wanted
        return False
    until(has_them, "the keys", member, interval=0.5)


def folder_of(member: Member) -> str:
    return f"{member.addresses['cluster']}-{member.addresses['node']}"


def drop_tables(*members: Member) -> dict[pathlib.Path, bytes]:
    objects = {path: path.read_bytes() for member in members
               for path in (member.settings["archive"] / folder_of(member)).glob("tables/*.sst")}
    assert objects
    for path in objects:
        path.unlink()
    return objects


@pytest.fixture(name="members")
def _members(tmp_path: pathlib.Path) -> Iterator[list[Member]]:
    """Three voters with cold keys and empty caches."""
    with contextlib.ExitStack() as stack:
        members = [stack.enter_context(Member(tmp_path / name, tmp_path / "archive", **SETTINGS))
                   for name in "abc"]
        seed = members[0].start()
        for member in members[1:]:
            member.start(join=seed.addresses["client"])
        until(lambda: seed.firn("members").stdout.count("voter") == 3, "the voters", *members)
        seed.etcd_put(KEYS)
        for member in members:
            await_keys(member, KEYS)
            run("flush", "--node", member.addresses["client"])
            run("compact", "--all", "--node", member.addresses["client"], "--timeout", SECONDS_MAX)
            until(lambda it=member: it.archive()["cold_bytes"] > 1e6, "eviction", member)
        for member in members:
            assert member.stop() == 0
            member.start()
        yield members


@pytest.mark.parametrize("restarts", [False, True])
def test_a_member_gets_the_store_of_another(members: list[Member], tmp_path: pathlib.Path,
                                            restarts: bool) -> None:
    victim = members[-1]
    drop_tables(victim)
    if restarts:
        victim.kill()
        victim.start()
    until(lambda: has_changed(members[0]), "a write to a cold key", *members)
    await_keys(victim, KEYS | CHANGE)
    victim.await_archived()
    assert restored(tmp_path / "restored", tmp_path / "archive", "--from",
                    folder_of(victim)) == ({}, KEYS | CHANGE)


@pytest.mark.parametrize("restarts", [False, True])
def test_members_that_all_lack_objects_resume_once_they_are_back(members: list[Member],
                                                                restarts: bool) -> None:
    objects = drop_tables(*members)
    until(lambda: not has_changed(members[0])
          and all("put it back if you can" in it.log() for it in members),
          "the reports", *members, interval=0.5)
    if restarts:
        for member in members:
            member.kill()
        for member in members:
            member.serve(member.settings)
        until(lambda: all("no other member leads" in it.log() for it in members),
              "the waits", *members)
    for path, content in objects.items():
        path.write_bytes(content)
    for member in members:
        member.await_ready()
    until(lambda: has_changed(members[0]), "a write to a cold key", *members)
    for member in members:
        await_keys(member, KEYS | CHANGE)
        member.await_archived()
