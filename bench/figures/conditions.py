# SPDX-License-Identifier: Apache-2.0
"""The conditions of a measurement: committed sources, a quiet machine, and room on its disk."""
import contextlib
import hashlib
import os
import pathlib
import platform
import re
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import Any

from .results import FiguresError

PRODUCT = ("CMakeLists.txt", "CMakePresets.json", "clients/go", "cmake", "include", "proto", "src")
OTHER_CORES_MAX = 0.15  # The CPU time that other programs may take, in cores.
QUIET_SECONDS = 2
QUIET_ATTEMPTS = 15  # The disk may still be busy with the previous part.


def git(root: pathlib.Path, *words: str) -> str:
    return subprocess.check_output(["git", "-C", root, *words], text=True).rstrip()


def product_digest(root: pathlib.Path) -> str:
    return hashlib.sha256(git(root, "ls-tree", "HEAD", *PRODUCT).encode()).hexdigest()[:12]


def require_committed_product(root: pathlib.Path) -> None:
    if changes := git(root, "status", "--porcelain", "--", *PRODUCT):
        raise FiguresError(f"the product's sources are modified; commit or undo this:\n{changes}")


def describe_journal(folder: pathlib.Path) -> str:
    device = folder.stat().st_dev
    name = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}").resolve().name
    try:
        task = pathlib.Path(f"/sys/fs/ext4/{name}/journal_task").read_text()
    except OSError:
        return "whose journal is unknown"
    return "without a journal" if "none" in task else "with a journal"


def describe_machine(folder: pathlib.Path) -> dict[str, Any]:
    model = re.search(r"model name\s*: (.*)", pathlib.Path("/proc/cpuinfo").read_text())
    mounts = subprocess.check_output(["df", "--output=fstype", folder], text=True)
    return {"cpu": model[1] if model else platform.machine(),
            "cores": len(os.sched_getaffinity(0)),
            "memory_gib": round(os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30),
            "file_system": mounts.split()[-1],
            "journal": describe_journal(folder),
            "system": platform.freedesktop_os_release()["PRETTY_NAME"]}


def require_disk(folder: pathlib.Path, gigabytes: float) -> None:
    if describe_machine(folder)["file_system"] == "tmpfs":
        raise FiguresError(f"{folder} is in memory, where syncs cost nothing: use a disk")
    if (free := shutil.disk_usage(folder).free / 1e9) < gigabytes:
        raise FiguresError(f"{folder} has {free:.0f} GB free, and needs {gigabytes:.0f} GB")


def busy_cores() -> float:
    """Samples all programs, including those outside this container."""
    def busy_ticks() -> int:
        user, nice, system, _idle, _iowait, *others = map(
            int, pathlib.Path("/proc/stat").read_text().split()[1:9])
        return user + nice + system + sum(others)

    before = busy_ticks()
    time.sleep(QUIET_SECONDS)
    return (busy_ticks() - before) / os.sysconf("SC_CLK_TCK") / QUIET_SECONDS


def require_quiet_machine(sample: Callable[[], float] = busy_cores) -> None:
    os.sync()
    for _ in range(QUIET_ATTEMPTS):
        if (cores := sample()) <= OTHER_CORES_MAX:
            return
    raise FiguresError(f"the machine is busy: other programs use {cores:.1f} cores. "
                       "Stop them, and run this again")


def other_cpu_seconds() -> float:
    """Sums all processes but this one, with the children that they have reaped.

    Kernel threads are left out, because they write back the benchmark's own files."""
    kernel_thread, ticks = 0x200000, 0
    for path in pathlib.Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):  # The process has ended.
            fields = path.read_text(errors="replace").rpartition(")")[2].split()
            if int(path.parent.name) != os.getpid() and not int(fields[6]) & kernel_thread:
                ticks += sum(map(int, fields[11:15]))
    return ticks / os.sysconf("SC_CLK_TCK")


@contextlib.contextmanager
def undisturbed(other_seconds: Callable[[], float] = other_cpu_seconds) -> Iterator[None]:
    """Fails afterwards if other programs ran meanwhile. The body must wait for its children."""
    start, before = time.monotonic(), other_seconds()
    yield
    if (cores := (other_seconds() - before) / (time.monotonic() - start)) > OTHER_CORES_MAX:
        raise FiguresError(f"other programs used {cores:.1f} cores meanwhile, "
                           "so these figures are discarded")
