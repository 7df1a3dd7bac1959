# SPDX-License-Identifier: Apache-2.0
"""A small in-memory file system for disk-full tests, with a ballast file that can be removed to
free space.

It is mounted in the test's private namespace, and disappears with the process. Needs root."""
import contextlib
import ctypes
import os
import pathlib

CLONE_NEWNS = 0x00020000
MS_PRIVATE_AND_BELOW = 1 << 18 | 0x4000
MNT_DETACH = 2
_LIBC = ctypes.CDLL(None, use_errno=True)


class Unavailable(Exception):
    """File systems cannot be mounted here. The message says why."""


def _call(function, *arguments):
    if function(*arguments) != 0:
        raise Unavailable(f"mounting needs root: {os.strerror(ctypes.get_errno())}")


def mount_apart():
    """Makes later mounts private to this process and its children. Call it before starting
    threads."""
    _call(_LIBC.unshare, CLONE_NEWNS)
    _call(_LIBC.mount, b"none", b"/", None, ctypes.c_ulong(MS_PRIVATE_AND_BELOW), None)


class SmallDisk:
    def __init__(self, directory, size, free):
        """The ballast file fills all but `free` of `size` bytes."""
        self.directory = pathlib.Path(directory)
        self.directory.mkdir(exist_ok=True)
        _call(_LIBC.mount, b"tmpfs", str(self.directory).encode(), b"tmpfs", ctypes.c_ulong(0),
              f"size={size}".encode())
        self._other = self.directory / "other"
        self._other.write_bytes(bytes(size - free))

    def free(self):
        status = os.statvfs(self.directory)
        return status.f_bavail * status.f_frsize

    def fill(self):
        """Takes every byte that is free."""
        with self._other.open("ab", buffering=0) as other, contextlib.suppress(OSError):
            while other.write(bytes(4096)):
                pass

    def make_space(self):
        self._other.unlink()

    def end(self):
        """Unmounts, even if a killed process still has a file open."""
        _call(_LIBC.umount2, str(self.directory).encode(), MNT_DETACH)
