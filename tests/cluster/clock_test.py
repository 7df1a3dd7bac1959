# SPDX-License-Identifier: Apache-2.0
"""A database whose wall clock jumps loses no key, and converts absolute times in all of its answers."""
import datetime
import json
import pathlib
from collections.abc import Iterator

import pytest

import firn
from archiving import Member
from faulty_machine import FaultyMachine, build_library
from program import run
from waiting import until

DAY = 86_400
YEAR = 365 * DAY
LATER = 4_102_444_800_123


@pytest.fixture(name="machine")
def _machine(tmp_path: pathlib.Path) -> FaultyMachine:
    return FaultyMachine(build_library(tmp_path), tmp_path / "faults")


@pytest.fixture(name="node")
def _node(tmp_path: pathlib.Path, machine: FaultyMachine) -> Iterator[Member]:
    with Member(tmp_path / "node", tmp_path / "archive", machine.environment) as node:
        yield node


def expiry_of(key: str, *target: object) -> int:
    return int(json.loads(run("dump", "--prefix", key, *target).stdout)["expires_at_ms"])


def jump(node: Member, machine: FaultyMachine, seconds: int) -> None:
    """Returns once the expiry time of "voucher" has moved with the clock."""
    target = ("--endpoints", node.addresses["client"])
    moved = expiry_of("voucher", *target) + 1000 * seconds
    machine.shift_clock(seconds)
    until(lambda: abs(expiry_of("voucher", *target) - moved) < 1000, "the new expiry time", node)


def test_a_clock_that_is_ahead_destroys_nothing(node: Member, machine: FaultyMachine) -> None:
    node.start().firn("put", "voucher", "50", "--ttl", "30d")
    jump(node, machine, YEAR)
    assert node.firn("increment", "voucher").stdout.strip() == "51"
    node.firn("compact")
    assert node.stop() == 0
    node.start().firn("compact")
    jump(node, machine, -YEAR)
    assert node.firn("get", "voucher").stdout.strip() == "51"


def test_times_are_right_once_a_clock_that_was_behind_is_corrected(
        node: Member, machine: FaultyMachine, tmp_path: pathlib.Path) -> None:
    machine.shift_clock(-YEAR)
    node.start().firn("put", "voucher", "50", "--ttl", "30d")
    url = f"firn://{node.addresses['client']}"
    with firn.open(url + "?mirror=1h") as mirror:
        assert mirror.get("voucher") == b"50"
        jump(node, machine, YEAR)
        row = json.dumps({"key": "token", "value": "1", "expires_at_ms": LATER}) + "\n"
        node.firn("load", "-", given=row)
        until(lambda: mirror.get("token") and mirror.get("voucher"), "the mirror's new copy", node)
    target = ("--endpoints", node.addresses["client"])
    voucher = expiry_of("voucher", *target)
    assert round((voucher / 1000 - datetime.datetime.now(datetime.UTC).timestamp()) / DAY) == 30
    assert expiry_of("token", *target) == LATER

    revision = node.firn("put", "mark", "1").stdout.split()[1]
    node.firn("del", "voucher")
    node.firn("undo", "--prefix", "voucher", "--revision", revision)
    assert expiry_of("voucher", *target) == voucher

    node.firn("backup", tmp_path / "backup")
    with Member(tmp_path / "restored") as restored:
        run("restore", tmp_path / "backup", "--data", restored.data)
        restored.start().firn("put", "mark", "2")
        assert expiry_of("token", "--endpoints", restored.addresses["client"]) == LATER
        assert restored.firn("get", "voucher").stdout.strip() == "50"

    run("repair", restored.data / "store-1", "--to", tmp_path / "salvaged", exit_code=3)
    assert expiry_of("token", "--data", tmp_path / "salvaged") == LATER
    assert expiry_of("voucher", "--data", tmp_path / "salvaged") == voucher


@pytest.mark.parametrize("is_cold", [False, True])
def test_a_moment_before_a_jump_has_its_keys(
        node: Member, machine: FaultyMachine, tmp_path: pathlib.Path, is_cold: bool) -> None:
    machine.shift_clock(-YEAR)
    revision = node.start().firn("put", "voucher", "50", "--ttl", "30d").stdout.split()[1]
    jump(node, machine, YEAR)
    target = ("--endpoints", node.addresses["client"])
    voucher = expiry_of("voucher", *target)
    node.firn("del", "voucher")
    node.await_archived()
    node.firn("undo", "--prefix", "voucher", "--revision", revision)
    assert expiry_of("voucher", *target) == voucher

    archive = tmp_path / "archive"
    with Member(tmp_path / "restored", archive if is_cold else None) as restored:
        run("restore", archive, "--revision", revision, "--data", restored.data, *["--cold"] * is_cold)
        restored.start(archive_local_limit="1MiB" if is_cold else None).firn("put", "mark", "1")
        assert expiry_of("voucher", "--endpoints", restored.addresses["client"]) == voucher


@pytest.mark.parametrize("is_jump_archived", [False, True])
def test_a_moment_of_a_directory_has_its_keys_after_a_jump_and_a_reboot(
        machine: FaultyMachine, tmp_path: pathlib.Path, is_jump_archived: bool) -> None:
    def on_machine(*words: object) -> str:
        return str(run(*words, **machine.environment).stdout)

    data, archive = ("--data", tmp_path / "db"), ("--archive", tmp_path / "archive")
    firn.open(tmp_path / "db", archive=str(tmp_path / "archive")).close()
    machine.skip(DAY)
    revision = on_machine("put", "voucher", "50", "--ttl", "30d", *data, *archive).split()[1]
    on_machine("del", "voucher", *data, *archive)
    on_machine("flush", *data, *archive)
    machine.shift_clock(YEAR)
    on_machine("put", "mark", "1", *data, *(archive if is_jump_archived else ()))
    machine.skip(-DAY)  # An uptime that has gone back is a reboot.
    machine.shift_clock(DAY)

    if is_jump_archived:
        on_machine("restore", tmp_path / "archive", "--revision", revision, "--data", tmp_path / "restored")
        assert on_machine("get", "voucher", "--data", tmp_path / "restored") == "50"
    on_machine("undo", "--prefix", "voucher", "--revision", revision, *data)
    expires = json.loads(on_machine("dump", "--prefix", "voucher", *data))["expires_at_ms"] / 1000
    assert round((expires - YEAR - DAY - datetime.datetime.now(datetime.UTC).timestamp()) / DAY) == 30
