# SPDX-License-Identifier: Apache-2.0
"""Samples what the members and the bucket use, and decides whether that is flat.

Flushes, compactions and uploads make every curve a sawtooth, and faults add peaks. A leak raises the
troughs too. So the *level* of a period is its 10th percentile, and a resource is flat if its level in
the last third of the steady stretch exceeds that in the first by no more than its allowance."""
import collections
import contextlib
import csv
import os
import pathlib
import re
import socket
import statistics
import struct
import threading
import time

MIB = 1 << 20
SAMPLE_SECONDS, BUCKET_SAMPLE_SECONDS = 1, 15
SAMPLES_MIN = 10  # In a third.
PROCESS_ENDED = FileNotFoundError, ProcessLookupError, PermissionError
TCP_ESTABLISHED = "01"

Allowance = collections.namedtuple("Allowance", "amount share")  # The share is of the early level.
ALLOWANCES = {
    "resident MiB": Allowance(4, 0.1),
    "anonymous MiB": Allowance(2, 0.1),  # Without the pages of the program and of mapped files.
    # Without one for each table and blob file that exists, and for each connection of the balancer's pool.
    "descriptors": Allowance(4, 0),
    "threads": Allowance(2, 0),
    "disk MiB": Allowance(4, 0.25),
    "files": Allowance(20, 0.25),
}
ON_DISK = ("disk MiB", "files")
BUCKET_ALLOWANCE = Allowance(0, 0.5)

Sample = collections.namedtuple("Sample", "time usage")
Levels = collections.namedtuple("Levels", "early late peak")


def exceeds(late, early, allowance):
    return late > early * (1 + allowance.share) + allowance.amount


def levels(samples, start, end):
    """Returns each resource's level in the first third of the period and in the last, and its peak
    at any time."""
    def level(begin):
        usages = [each.usage for each in samples if begin <= each.time <= begin + (end - start) / 3]
        assert len(usages) >= SAMPLES_MIN, f"only {len(usages)} samples"
        return {name: statistics.quantiles([usage[name] for usage in usages], n=10)[0]
                for name in ALLOWANCES}
    return Levels(level(start), level(end - (end - start) / 3),
                  {name: max(each.usage[name] for each in samples) for name in ALLOWANCES})


def leaks(levels_by_member, survivor):
    """The level of a process that restarts depends on its age, so its limit is the survivor's peak."""
    found = []
    for member, (early, late, _) in levels_by_member.items():
        for name, allowance in ALLOWANCES.items():
            restarts = member != survivor and name not in ON_DISK
            base = levels_by_member[survivor].peak[name] if restarts else early[name]
            if exceeds(late[name], base, allowance):
                found.append(f"{name} of {member} rose from {early[name]:.1f} to {late[name]:.1f}")
    return found


def bucket_costs(sizes):
    """Takes pairs of the bytes that clients have written and the bucket's size. Returns its growth for
    each byte written in the first half, and in the second. It cannot be flat itself, because objects
    outlive any retention by an hour."""
    first, middle, last = sizes[0], sizes[len(sizes) // 2], sizes[-1]
    return tuple((end[1] - start[1]) / (end[0] - start[0])
                 for start, end in ((first, middle), (middle, last)))


def file_statuses(folder):
    for parent, _, names in os.walk(folder):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                yield os.stat(os.path.join(parent, name))


def descriptor_targets(pid):
    for descriptor in pathlib.Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            yield os.readlink(descriptor)


def connections_of(pid):
    """Counts the established IPv4 connections of a process by their remote address. One that only the
    other side has kept open is not among them."""
    counts = collections.Counter()
    with contextlib.suppress(*PROCESS_ENDED):
        targets = set(descriptor_targets(pid))
        for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()[1:]:
            _, _, remote, state, _, _, _, _, _, inode, *_ = line.split()
            if state == TCP_ESTABLISHED and f"socket:[{inode}]" in targets:
                host, port = (int(part, 16) for part in remote.split(":"))
                counts[f"{socket.inet_ntoa(struct.pack('=I', host))}:{port}"] += 1
    return counts


def usage_of(pid, folder):
    """Returns None if the process has ended or is paused."""
    try:
        targets = list(descriptor_targets(pid))
        status = dict(re.findall(r"(?m)^(\w+):\s+(\w+)", pathlib.Path(f"/proc/{pid}/status").read_text()))
    except PROCESS_ENDED:
        return None
    if "VmRSS" not in status or status["State"] == "T":
        return None
    blocks = {each.st_ino: each.st_blocks for each in file_statuses(folder)}
    return {"resident MiB": (int(status["VmRSS"]) + int(status["VmSwap"])) / 1024,
            "anonymous MiB": (int(status["RssAnon"]) + int(status["VmSwap"])) / 1024,
            "descriptors": len(targets) - len({each for each in targets if each.endswith((".sst", ".blob"))}),
            "threads": int(status["Threads"]),
            "disk MiB": sum(blocks.values()) * 512 / MIB,
            "files": len(blocks)}


class Sampler:
    """Samples in a thread while it is entered, and also writes the members' samples to a file."""

    def __init__(self, members, balancer, bucket_folder, written_bytes, path):
        self.samples = {member.name: [] for member in members}
        self.bucket_sizes = []
        self._members, self._bucket_folder, self._written_bytes = members, bucket_folder, written_bytes
        self._balancer, self._path = balancer, path
        self._stops = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)

    def __enter__(self):
        self._thread.start()
        return self

    def __exit__(self, *_):
        self._stops.set()
        self._thread.join()

    def _run(self):
        began = bucket_due = time.monotonic()
        with self._path.open("w", buffering=1) as file:
            table = csv.writer(file)
            table.writerow(["second", "member", "pid", *ALLOWANCES])
            while not self._stops.wait(SAMPLE_SECONDS):
                now = time.monotonic()
                usages = {member: usage_of(member.pid, member.data) for member in self._members}
                if all(usages.values()):  # Without a peer, a member has fewer connections.
                    pooled = connections_of(self._balancer.pid)
                    for member, usage in usages.items():
                        usage["descriptors"] -= pooled[member.addresses["client"]]
                        self.samples[member.name].append(Sample(now, usage))
                        table.writerow([round(now - began), member.name, member.pid,
                                        *(round(usage[name], 2) for name in ALLOWANCES)])
                if now >= bucket_due:
                    bucket_due = now + BUCKET_SAMPLE_SECONDS
                    self.bucket_sizes.append((self._written_bytes(), sum(
                        each.st_size for each in file_statuses(self._bucket_folder))))
