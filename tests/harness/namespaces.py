# SPDX-License-Identifier: Apache-2.0
"""A private network, for tests that cannot choose their ports."""
import contextlib
import ctypes
import subprocess
from collections.abc import Iterator

import pytest

CLONE_NEWNET = 0x40000000


@contextlib.contextmanager
def private_network() -> Iterator[None]:
    """Moves this thread, and all that it starts, into a namespace that has only loopback."""
    libc = ctypes.CDLL(None, use_errno=True)
    with open("/proc/thread-self/ns/net", "rb") as original:
        if libc.unshare(CLONE_NEWNET) != 0:
            pytest.skip("needs root to create network namespaces")
        try:
            subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
            yield
        finally:
            if libc.setns(original.fileno(), CLONE_NEWNET) != 0:
                raise OSError(ctypes.get_errno(), "cannot leave the network namespace")
