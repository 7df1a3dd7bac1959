# SPDX-License-Identifier: Apache-2.0
"""Fixtures that start nodes and stop them after the test."""
import contextlib
from collections.abc import Iterator

import pytest

from database_client import Client, status_of
from mirrors import Mirrors
from servers import Firn
from users import Users
from waiting import until


@pytest.fixture(name="start")
def _start():
    """Starts a node with these settings, and returns a client of it."""
    with contextlib.ExitStack() as stack:
        def start(**settings):
            node = Firn(**{"tick": "10ms", "memory": "64MiB", "durability": "process", **settings})
            return stack.enter_context(Client(stack.enter_context(node)))
        yield start


@pytest.fixture(name="db")
def _db(start):
    return start()


@pytest.fixture(name="users")
def _users(db):
    return Users(db)


@pytest.fixture(name="members")
def _members(start):
    """The first one leads."""
    first = start(tick="100ms")
    others = [start(tick="100ms", join=first.node.addresses["client"]) for _ in range(2)]
    until(lambda: sum(not each.is_learner for each in status_of(first).members) == 3, "voters")
    return first, *others


@pytest.fixture(name="mirrors")
def _mirrors(start: object) -> Iterator[Mirrors]:  # pylint: disable=unused-argument
    """They end before the nodes."""
    with Mirrors() as mirrors:
        yield mirrors
