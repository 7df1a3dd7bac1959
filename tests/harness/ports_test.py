# SPDX-License-Identifier: Apache-2.0
"""Tests the reservation of ports."""
import os
import socket

import pytest

from ports import RESERVATIONS_MAX, free_port


def test_the_kernel_does_not_choose_a_reserved_port():
    reserved = {free_port() for _ in range(RESERVATIONS_MAX)}
    assert len(reserved) == RESERVATIONS_MAX
    for _ in range(2000):
        with socket.socket() as other:
            other.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            other.bind(("127.0.0.1", 0))
            assert other.getsockname()[1] not in reserved


def test_a_server_can_listen_on_it_repeatedly():
    address = ("127.0.0.1", free_port())
    for _ in range(2):
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection(address)
        with socket.create_server(address):
            socket.create_connection(address).close()


def test_descriptors_are_limited():
    before = len(os.listdir("/proc/self/fd"))
    for _ in range(3 * RESERVATIONS_MAX):
        free_port()
    assert len(os.listdir("/proc/self/fd")) <= before + RESERVATIONS_MAX
