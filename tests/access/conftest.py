# SPDX-License-Identifier: Apache-2.0
"""Fixtures that start servers and stop them after the test."""
import contextlib

import pytest

from certificates import Certificates
from guarded import Guarded
from servers import Firn
from waiting import until


@pytest.fixture(name="start_server")
def _start_server():
    """Starts a server of the given class. A failed test shows the latest servers' logs."""
    with contextlib.ExitStack() as servers:
        def start(kind, **settings):
            server = servers.enter_context(kind(**settings))
            servers.callback(lambda: server.directory.exists() and
                             print(f"--- {server.address}\n{server.log()[-4000:]}"))
            return server
        yield start


@pytest.fixture(name="start_node")
def _start_node(start_server):
    """Starts a Firn node with these settings. A short tick speeds up the election."""
    def start(machine=None, **settings):
        class Node(Firn):
            wrapper = machine.wrapper if machine else ()

        return start_server(Node, **{"tick": "10ms", "memory": "64MiB",
                                     "http_listen": "127.0.0.1:0", **settings})
    return start


@pytest.fixture(name="start_guarded")
def _start_guarded(start_node):
    """Starts a node seeded with users, roles and keys. `tls` configures root's Caller."""
    def start(has_users=True, tls=None, **settings):
        return Guarded([start_node(**settings)], has_users, **tls or {})
    return start


@pytest.fixture(name="start_members")
def _start_members(start_node):
    """Like start_guarded, with three members."""
    def start():
        first = start_node(tick="50ms")
        join = {"join": first.addresses["client"], "tick": "50ms"}
        guarded = Guarded([first, start_node(**join), start_node(**join)], has_users=False)
        until(lambda: guarded.voters() == 3, "three voters")
        guarded.enable_users()
        return guarded
    return start


@pytest.fixture(name="certificates", scope="session")
def _certificates(tmp_path_factory):
    return Certificates(tmp_path_factory.mktemp("certificates"))
