# SPDX-License-Identifier: Apache-2.0
"""Synced writes of a node and of the library on ext4 with its journal, where the log prewrites
zeros. Needs root and a loop device."""
import contextlib
import os
import pathlib
import random
import subprocess
from collections.abc import Callable, Iterator

import pytest

import firn
from servers import FirnWithStubs

PUTS = 150
Opener = Callable[[pathlib.Path], contextlib.AbstractContextManager[firn.Database]]


@contextlib.contextmanager
def mounted(image: pathlib.Path) -> Iterator[pathlib.Path]:
    """Only syncs commit the journal of this mount."""
    disk = image.with_suffix("")
    disk.mkdir()
    subprocess.run(["mount", "-o", "loop,commit=600", image, disk], check=True)
    try:
        yield disk
    finally:
        subprocess.run(["umount", "--lazy", disk], check=True)


@pytest.fixture(name="image")
def _image(mounts: None, tmp_path: pathlib.Path) -> pathlib.Path:
    if not os.path.exists("/dev/loop-control"):
        pytest.skip("mounting an image needs a loop device")
    image = tmp_path / "disk.image"
    subprocess.run(["/sbin/mkfs.ext4", "-q", "-E", "lazy_itable_init=0", image, "1G"], check=True)
    return image


def count_flushes(disk: pathlib.Path) -> int:
    device = disk.stat().st_dev
    counters = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    return int(counters.read_text().split()[15])


def open_library(disk: pathlib.Path) -> firn.Database:
    return firn.open(disk / "data")


@contextlib.contextmanager
def open_node(disk: pathlib.Path) -> Iterator[firn.Database]:
    with FirnWithStubs(disk, tick="100ms") as node:
        with firn.open(f"firn://{node.addresses['client']}") as database:
            yield database


@pytest.mark.parametrize("value_bytes", [4096, 40_000])
@pytest.mark.parametrize("open_database", [open_library, open_node])
def test_a_synced_put_takes_one_flush_and_survives_power_loss(
        image: pathlib.Path, open_database: Opener, value_bytes: int) -> None:
    values = [random.Random(number).randbytes(value_bytes) for number in range(PUTS)]
    after_power_loss = image.with_stem("copy")  # It lacks what is only in the page cache.
    with mounted(image) as disk, open_database(disk) as database:
        flushes = []
        for number, value in enumerate(values):
            before = count_flushes(disk)
            database.put(str(number), value, durability="disk")
            flushes.append(count_flushes(disk) - before)
        subprocess.run(["cp", "--sparse=always", image, after_power_loss], check=True)
    # The others start one of the first, small segments, or prewrite.
    assert flushes.count(1) > 0.7 * PUTS, flushes
    with mounted(after_power_loss) as disk, open_database(disk) as database:
        for number, value in enumerate(values):
            assert database.get(str(number)) == value, number
