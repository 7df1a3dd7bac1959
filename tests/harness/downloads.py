# SPDX-License-Identifier: Apache-2.0
"""Lets tests that run side by side share a folder of downloads."""
import contextlib
import fcntl
import pathlib
from collections.abc import Iterator


@contextlib.contextmanager
def exclusively(folder: pathlib.Path) -> Iterator[None]:
    """Waits until no other test fills `folder`. The lock lies beside it, so it need not exist."""
    folder.parent.mkdir(parents=True, exist_ok=True)
    with open(f"{folder}.lock", "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield
