# SPDX-License-Identifier: Apache-2.0
"""Tests a node's lifecycle: end of input, signals, its temporary directory and prompt responses."""
import os
import signal

import pytest

from firn_process import Node
from program import COMMAND_SECONDS_MAX


def test_exits_and_cleans_up_at_end_of_input(directory):
    with Node(TMPDIR=directory) as node:
        node.init()
        node.ask(type="memtable_put", key="a", value="1")
        node.ask(type="sstable_flush")
        assert len(os.listdir(directory)) == 1
        assert node.finish() == 0, node.report()
        assert os.listdir(directory) == []
        assert node.report() == ""


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_exits_cleanly_on_signals(directory, number):
    with Node(TMPDIR=directory) as node:
        node.init()
        node.ask(type="wal_append", payload="x")
        node.process.send_signal(number)
        assert node.process.wait(COMMAND_SECONDS_MAX) == 0, node.report()
        assert os.listdir(directory) == []
        assert node.receive() is None


def test_signal_in_mid_stream_keeps_acknowledged_writes(directory):
    data = os.path.join(directory, "data")
    with Node(data) as node:
        node.init()
        for i in range(1000):
            node.send(type="memtable_put", key=f"{i:04}", value="v")
        node.process.stdin.flush()
        answered = 0
        while answered < 10:
            assert node.receive()["type"] == "memtable_put_ok"
            answered += 1
        node.process.send_signal(signal.SIGTERM)
        while node.receive() is not None:
            answered += 1
        assert node.process.wait(COMMAND_SECONDS_MAX) == 0, node.report()
    with Node(data) as node:
        node.init()
        entries = node.ask(type="memtable_scan")["entries"]
        assert [entry["key"] for entry in entries] == [f"{i:04}" for i in range(answered)]


def test_handles_a_signal_while_output_is_blocked(directory):
    with Node(TMPDIR=directory) as node:
        node.init()
        node.ask(type="memtable_put", key="large", value="v" * (4 << 20))
        node.send(type="memtable_get", key="large")
        node.process.stdin.flush()
        # After one byte, the node is blocked on a response that exceeds the pipe buffer.
        assert node.process.stdout.read(1) == b"{"
        node.process.send_signal(signal.SIGTERM)
        assert node.process.wait(COMMAND_SECONDS_MAX) == 1
        assert "unread replies" in node.report()
        assert os.listdir(directory) == []


def test_exits_with_an_error_when_output_is_closed(directory):
    with Node(TMPDIR=directory) as node:
        node.init()
        node.process.stdout.close()
        node.send(type="lsm_level_info")
        node.process.stdin.flush()
        assert node.process.wait(COMMAND_SECONDS_MAX) == 1
        assert "write standard output" in node.report()
        assert os.listdir(directory) == []


def test_a_directory_in_use_is_refused(directory):
    data = os.path.join(directory, "data")
    with Node(data) as first:
        first.init()
        with Node(data) as second:
            assert second.process.wait(COMMAND_SECONDS_MAX) == 1
            assert "busy: " in second.report()
        assert first.ask(type="memtable_put", key="a", value="1")["size_bytes"] == 2


def test_keeps_an_explicit_directory(directory):
    data = os.path.join(directory, "data")
    for expected in (None, "1", "1"):
        with Node(data) as node:
            node.init()
            assert node.ask(type="memtable_get", key="a")["value"] == expected
            node.ask(type="memtable_put", key="a", value="1")
            assert node.finish() == 0, node.report()
