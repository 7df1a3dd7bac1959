# SPDX-License-Identifier: Apache-2.0
"""Reserves ports for servers whose address must be known before they start."""
import collections
import socket

RESERVATIONS_MAX = 200  # Each needs a descriptor. The oldest ends first.
_reservations: collections.deque[socket.socket] = collections.deque()


def free_port() -> int:
    """Returns a port of 127.0.0.1 that refuses connections until a server listens on it.

    A socket stays bound to it, so Linux does not choose it for another process. The server must
    set SO_REUSEADDR, as most do."""
    held = socket.socket()
    held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    held.bind(("127.0.0.1", 0))
    _reservations.append(held)
    if len(_reservations) > RESERVATIONS_MAX:
        _reservations.popleft().close()
    return int(held.getsockname()[1])


def free_address() -> str:
    return f"127.0.0.1:{free_port()}"
