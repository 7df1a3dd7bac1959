# SPDX-License-Identifier: Apache-2.0
"""The rule for flat resources accepts sawtooths and peaks, and finds planted leaks."""
import os
import socket
import subprocess

import pytest

from resources import (ALLOWANCES, BUCKET_ALLOWANCE, Sample, bucket_costs, connections_of, exceeds, leaks, levels,
                       usage_of)

SECONDS = 2000  # About the steady stretch of an hour's run.
TROUGHS = {"resident MiB": 70, "anonymous MiB": 40, "descriptors": 50, "threads": 70, "disk MiB": 20,
           "files": 40}


def curves(name=None, added=lambda second: 0):
    """Each resource has a sawtooth of a minute, and a peak in every fifth."""
    return levels([Sample(second, {
        each: trough * (1 + second % 60 / 600 + (second // 60 % 5 == 0)) + (each == name) * added(second)
        for each, trough in TROUGHS.items()}) for second in range(0, SECONDS, 3)], 0, SECONDS)


def test_sawtooths_and_peaks_are_flat():
    assert leaks({"one": curves(), "two": curves()}, "one") == []


@pytest.mark.parametrize("name, per_minute", [
    ("resident MiB", 0.6), ("anonymous MiB", 0.35), ("descriptors", 0.25), ("threads", 0.15),
    ("disk MiB", 0.5), ("files", 1.6)])
def test_a_slow_leak_is_found(name, per_minute):
    leaking = curves(name, lambda second: per_minute * second / 60)
    [found] = leaks({"one": leaking, "two": curves()}, "one")
    assert found.startswith(f"{name} of one rose")


@pytest.mark.parametrize("name, rise, is_found", [
    ("anonymous MiB", 20, False), ("anonymous MiB", 70, True), ("disk MiB", 12, True)])
def test_a_member_that_restarts_may_warm_up_but_not_fill_its_disk(name, rise, is_found):
    restarting = curves(name, lambda second: rise * (second > SECONDS / 2))
    assert bool(leaks({"one": curves(), "two": restarting}, "one")) == is_found


def test_missing_samples_are_not_flat():
    with pytest.raises(AssertionError, match="only 0 samples"):
        levels([Sample(second, TROUGHS) for second in range(100)], 0, SECONDS)


@pytest.mark.parametrize("power, is_found", [(1, False), (1.5, True)])
def test_a_bucket_may_not_grow_ever_faster(power, is_found):
    early, late = bucket_costs([(written, 3 * written ** power) for written in range(100)])
    assert exceeds(late, early, BUCKET_ALLOWANCE) == is_found


def test_a_connection_that_its_client_has_closed_is_not_of_the_pool():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        address = "{}:{}".format(*listener.getsockname())
        with socket.create_connection(listener.getsockname()) as client, listener.accept()[0]:
            assert connections_of(os.getpid())[address] == 1
            assert connections_of(os.getppid())[address] == 0
            client.close()
            assert connections_of(os.getpid())[address] == 0


def test_a_deleted_table_that_stays_open_counts_as_a_descriptor(tmp_path):
    table = tmp_path / "L0_001.sst"
    table.write_bytes(os.urandom(1 << 20))
    with table.open() as file, subprocess.Popen(
            ["cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0,
            pass_fds=[file.fileno()]) as process:
        process.stdin.write(b"started\n")
        process.stdout.readline()
        before = usage_of(process.pid, tmp_path)
        table.unlink()
        after = usage_of(process.pid, tmp_path)
    assert before.keys() == ALLOWANCES.keys()
    assert (before["files"], after["files"], after["disk MiB"]) == (1, 0, 0)
    assert after["descriptors"] == before["descriptors"] + 1
    assert usage_of(process.pid, tmp_path) is None
