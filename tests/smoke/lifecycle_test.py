# SPDX-License-Identifier: Apache-2.0
"""Tests a node's lifecycle: end of input, signals, its temporary directory and prompt responses."""
import os
import signal
import tempfile
import unittest

from firn_process import Node, SECONDS_MAX


class Lifecycle(unittest.TestCase):
    def setUp(self):
        parent = tempfile.TemporaryDirectory()
        self.addCleanup(parent.cleanup)
        self.parent = parent.name

    def temporary(self):
        return os.listdir(self.parent)

    def test_exits_and_cleans_up_at_end_of_input(self):
        with Node(TMPDIR=self.parent) as node:
            node.init()
            node.ask(type="memtable_put", key="a", value="1")
            node.ask(type="sstable_flush")
            self.assertEqual(len(self.temporary()), 1)
            self.assertEqual(node.finish(), 0, node.report())
            self.assertEqual(self.temporary(), [])
            self.assertEqual(node.report(), "")

    def test_exits_cleanly_on_signals(self):
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            with self.subTest(signal=number), Node(TMPDIR=self.parent) as node:
                node.init()
                node.ask(type="wal_append", payload="x")
                node.process.send_signal(number)
                self.assertEqual(node.process.wait(SECONDS_MAX), 0, node.report())
                self.assertEqual(self.temporary(), [])
                self.assertIsNone(node.receive())

    def test_signal_in_mid_stream_keeps_acknowledged_writes(self):
        directory = os.path.join(self.parent, "data")
        with Node(directory) as node:
            node.init()
            for i in range(1000):
                node.send(type="memtable_put", key=f"{i:04}", value="v")
            node.process.stdin.flush()
            answered = 0
            while answered < 10:
                self.assertEqual(node.receive()["type"], "memtable_put_ok")
                answered += 1
            node.process.send_signal(signal.SIGTERM)
            while node.receive() is not None:
                answered += 1
            self.assertEqual(node.process.wait(SECONDS_MAX), 0, node.report())
        with Node(directory) as node:
            node.init()
            entries = node.ask(type="memtable_scan")["entries"]
            self.assertEqual([entry["key"] for entry in entries],
                             [f"{i:04}" for i in range(answered)])

    def test_handles_a_signal_while_output_is_blocked(self):
        with Node(TMPDIR=self.parent) as node:
            node.init()
            node.ask(type="memtable_put", key="large", value="v" * (4 << 20))
            node.send(type="memtable_get", key="large")
            node.process.stdin.flush()
            # After one byte, the node is blocked on a response that exceeds the pipe buffer.
            self.assertEqual(node.process.stdout.read(1), b"{")
            node.process.send_signal(signal.SIGTERM)
            self.assertEqual(node.process.wait(SECONDS_MAX), 1)
            self.assertIn("unread replies", node.report())
            self.assertEqual(self.temporary(), [])

    def test_exits_with_an_error_when_output_is_closed(self):
        with Node(TMPDIR=self.parent) as node:
            node.init()
            node.process.stdout.close()
            node.send(type="lsm_level_info")
            node.process.stdin.flush()
            self.assertEqual(node.process.wait(SECONDS_MAX), 1)
            self.assertIn("write standard output", node.report())
            self.assertEqual(self.temporary(), [])

    def test_a_directory_in_use_is_refused(self):
        directory = os.path.join(self.parent, "data")
        with Node(directory) as first:
            first.init()
            with Node(directory) as second:
                self.assertEqual(second.process.wait(SECONDS_MAX), 1)
                self.assertIn("busy: ", second.report())
            self.assertEqual(first.ask(type="memtable_put", key="a", value="1")["size_bytes"], 2)

    def test_keeps_an_explicit_directory(self):
        directory = os.path.join(self.parent, "data")
        for expected in (None, "1", "1"):
            with Node(directory) as node:
                node.init()
                self.assertEqual(node.ask(type="memtable_get", key="a")["value"], expected)
                node.ask(type="memtable_put", key="a", value="1")
                self.assertEqual(node.finish(), 0, node.report())


if __name__ == "__main__":
    unittest.main()
