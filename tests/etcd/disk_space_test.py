# SPDX-License-Identifier: Apache-2.0
"""The size of the store and of the data directory under updates and compactions."""
import contextlib
import pathlib
import random

from servers import Firn
from waiting import until
from wire import Wire

MIB = 1 << 20
VALUE_BYTES = 8 << 10
KEYS = 10 * MIB // VALUE_BYTES
KEYS_PER_TXN = 32


def sizes(wire: Wire) -> tuple[int, int]:
    status = wire.call("Maintenance/Status", {})
    return int(status["dbSize"]), int(status["dbSizeInUse"])


def file_bytes(directory: pathlib.Path, pattern: str) -> int:
    total = 0
    for path in directory.rglob(pattern):
        with contextlib.suppress(FileNotFoundError):
            total += path.stat().st_size
    return total


def stored_bytes(directory: pathlib.Path) -> int:
    return file_bytes(directory, "*.sst") + file_bytes(directory, "*.blob")


def update(wire: Wire, first: int, rng: random.Random) -> int:
    """Writes incompressible values and returns the revision."""
    puts = [{"request_put": {"key": b"key%d" % (key % KEYS), "value": rng.randbytes(VALUE_BYTES)}}
            for key in range(first, first + KEYS_PER_TXN)]
    return int(wire.call("KV/Txn", {"success": puts})["header"]["revision"])


def test_ten_mebibytes_under_updates_stay_below_sixty_on_every_member() -> None:
    rng = random.Random(1)
    with (Firn() as leader, Firn(join=leader.addresses["client"]) as follower,
          Wire(leader.address) as wire, Wire(follower.address) as follower_wire):
        samples = []
        previous = 1
        for first in range(0, 25 * KEYS, KEYS_PER_TXN):
            revision = update(wire, first, rng)
            if first % (KEYS // 2) == 0:  # Like Kubernetes, keeps one interval of history.
                wire.call("KV/Compact", {"revision": previous})
                previous = revision
            samples += [(*sizes(connection), stored_bytes(member.directory),
                         file_bytes(member.directory, "*"))
                        for member, connection in ((leader, wire), (follower, follower_wire))]
        total, in_use, tables, directory = (max(column) / MIB for column in zip(*samples))
        print(f"peaks in MiB: dbSize {total:.0f}, dbSizeInUse {in_use:.0f}, tables {tables:.0f}, "
              f"data directory {directory:.0f}")
        assert 10 <= in_use <= total <= 60
        assert 10 <= tables <= 60
        assert directory <= 200


def test_compaction_lowers_the_size_in_use_and_defragmentation_the_total() -> None:
    rng = random.Random(1)
    with Firn() as server, Wire(server.address) as wire:
        assert 0 < sizes(wire)[0] < 8 << 10
        revisions = [update(wire, 0, rng) for _ in range(8)]
        assert min(sizes(wire)) > 2 * MIB
        wire.call("KV/Compact", {"revision": revisions[-1]})
        until(lambda: sizes(wire)[1] < MIB // 3, "the size in use drops")
        wire.call("Maintenance/Defragment", {})
        assert MIB // 4 < sizes(wire)[0] < MIB // 3
        until(lambda: stored_bytes(server.directory) < MIB // 3, "old tables are deleted")
