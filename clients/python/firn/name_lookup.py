# SPDX-License-Identifier: Apache-2.0
"""Finds the addresses of an endpoint's name, so that a new connection can start at the next one."""
import contextlib
import ipaddress
import socket
import threading
import time

# After this time, the new connection leaves the name to gRPC.
LOOKUP_TIME_MAX = 1.0


def _is_name(host: str) -> bool:
    try:
        ipaddress.ip_address(host.strip("[]"))
    except ValueError:
        return True
    return False


class NameLookup:
    """Runs on a thread of its own, because getaddrinfo has no timeout."""

    def __init__(self, endpoint: str) -> None:
        self.addresses: list[str] = []  # In the resolver's order. Empty after a failure.
        self._done = threading.Event()
        self._deadline = 0.0
        host, _, port = endpoint.rpartition(":")
        if port.isdigit() and _is_name(host):
            with contextlib.suppress(RuntimeError):  # Python may start no thread during its exit.
                threading.Thread(target=self._run, args=(host,), name="firn", daemon=True).start()
                self._deadline = time.monotonic() + LOOKUP_TIME_MAX

    def _run(self, host: str) -> None:
        with contextlib.suppress(OSError, UnicodeError):
            found = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)
            self.addresses = list(dict.fromkeys(str(each[4][0]) for each in found))
        self._done.set()

    @property
    def is_pending(self) -> bool:
        return not self._done.is_set() and time.monotonic() < self._deadline

    def wait(self, deadline: float) -> None:
        self._done.wait(min(deadline, self._deadline) - time.monotonic())


def next_order(found: list[str], previous: list[str]) -> list[str]:
    """Returns the order in which the next connection tries a name's addresses, or nothing if there
    is no choice. It starts after the first address of the previous connection, which is the
    resolver's first if gRPC chose. The cycle is sorted, because resolvers shuffle their answers."""
    if len(found) < 2:
        return []
    failed = (previous or found)[0]
    return sorted(found, key=lambda address: (address <= failed, address))


def target_of(endpoint: str, addresses: list[str]) -> str:
    """Returns gRPC's name for these addresses, with the endpoint's port. Its list has one family,
    but it reaches a mapped IPv4 address even on a host without IPv6."""
    port = endpoint.rpartition(":")[2]
    return "ipv6:" + ",".join(f"[{'' if ':' in address else '::ffff:'}{address}]:{port}"
                              for address in addresses)
