# SPDX-License-Identifier: Apache-2.0
"""A node whose wall clock jumps loses no key, and converts absolute times in all of its answers."""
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
