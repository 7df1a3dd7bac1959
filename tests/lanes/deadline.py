#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""usage: deadline.py SECONDS PID MARK

Unless the process PID exits within SECONDS, creates the file MARK and ends that process and its
descendants. `timeout` would need a process group, which takes Ctrl-C and sudo's prompt from a lane,
and misses the compilers and servers that have groups of their own.
"""

import contextlib
import ctypes
import os
import pathlib
import select
import signal
import sys

GRACE_SECONDS = 20
# A Python that was built for an old C library lacks os.pidfd_open, as conda-forge's does.
LIBC = ctypes.CDLL(None, use_errno=True)


def handle_of(pid: int) -> int:
    handle: int = LIBC.pidfd_open(pid, 0)
    if handle < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return handle


def tree_of(root: int) -> dict[int, str]:
    """Returns the names of the processes, parents first, without this one."""
    processes: dict[int, tuple[int, str]] = {}
    for stat in pathlib.Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            head, _, tail = stat.read_text(errors="replace").rpartition(") ")
            processes[int(stat.parent.name)] = int(tail.split()[1]), head.partition("(")[2]
    found = [root] if root in processes else []
    for parent in found:
        found += [pid for pid, (its_parent, _) in processes.items()
                  if its_parent == parent and pid != os.getpid()]
    return {pid: processes[pid][1] for pid in found}


def has_exited(handle: int, seconds: float) -> bool:
    waiting = select.poll()
    waiting.register(handle, select.POLLIN)
    return bool(waiting.poll(seconds * 1000))


def send(handle: int, number: signal.Signals) -> None:
    LIBC.pidfd_send_signal(handle, number, None, 0)  # It fails if the process is gone, or is root's.


def end_tree(root: int) -> None:
    handles: dict[int, int] = {}
    # A stopped process starts no other, and does not exit, which would hide its children.
    while running := [pid for pid in tree_of(root) if pid not in handles]:
        for pid in running:
            with contextlib.suppress(ProcessLookupError):
                handles[pid] = handle_of(pid)
                send(handles[pid], signal.SIGSTOP)
    lane = handles.pop(root, None)
    for handle in handles.values():
        send(handle, signal.SIGTERM)
        send(handle, signal.SIGCONT)
    grace = GRACE_SECONDS
    for handle in handles.values():
        if not has_exited(handle, grace):
            grace = 0
            send(handle, signal.SIGKILL)
    if lane is not None:  # Last, because its end lets the soak go on.
        send(lane, signal.SIGKILL)


def main(seconds: float, root: int, mark: pathlib.Path) -> None:
    try:
        lane = handle_of(root)
    except ProcessLookupError:
        return
    while not has_exited(lane, seconds):
        if "apt-get" not in tree_of(root).values():  # It would leave packages half installed.
            mark.touch()
            end_tree(root)
            return
        seconds = 1


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # It ends with the lane.
    main(float(sys.argv[1]), int(sys.argv[2]), pathlib.Path(sys.argv[3]))
