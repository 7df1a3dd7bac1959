# SPDX-License-Identifier: Apache-2.0
"""Runs `firn node` and speaks its line protocol. A node that outlives its test is killed."""
import contextlib
import json
import os
import subprocess
import tempfile

from program import COMMAND_SECONDS_MAX, PROGRAM

INIT = {"type": "init", "node_id": "n1", "node_ids": ["n1"]}


def line_of(body):
    """Encodes `body` as a protocol line."""
    message = {"src": "c1", "dest": "n1", "body": body}
    return json.dumps(message, separators=(",", ":")).encode() + b"\n"


class Node:
    """A running node. This class assigns the message ids."""

    def __init__(self, directory=None, **environment):
        arguments = [PROGRAM, "node"] + (["--data", directory] if directory else [])
        self.reports = tempfile.TemporaryFile()
        self.process = subprocess.Popen(arguments, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        stderr=self.reports, env={**os.environ, **environment})
        self.next_id = 0

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait(COMMAND_SECONDS_MAX)
        with contextlib.suppress(BrokenPipeError):
            self.process.stdin.close()
        self.process.stdout.close()
        self.reports.close()

    def send(self, **body):
        """Sends one message without waiting for the response, and returns its id."""
        self.next_id += 1
        self.process.stdin.write(line_of({"msg_id": self.next_id, **body}))
        return self.next_id

    def receive(self):
        """The body of the next answer, or None at the end of the output."""
        line = self.process.stdout.readline()
        return json.loads(line)["body"] if line.endswith(b"\n") else None

    def ask(self, **body):
        """Sends one message and returns the body of its answer."""
        number = self.send(**body)
        self.process.stdin.flush()
        answer = self.receive()
        assert answer is not None, "the node ended: " + self.report()
        assert answer["in_reply_to"] == number, answer
        return answer

    def init(self):
        assert self.ask(**INIT)["type"] == "init_ok"
        return self

    def finish(self):
        """Closes the input and returns the exit code."""
        self.process.stdin.close()
        return self.process.wait(COMMAND_SECONDS_MAX)

    def report(self):
        """What the node has written to standard error so far."""
        self.reports.seek(0)
        return self.reports.read().decode()


def write_level0(directory, *tables):
    """Adds a level 0 table for each dict. `firn open` would compact them as soon as it is idle,
    whereas `firn node` waits for the fourth."""
    with Node(directory) as node:
        node.init()
        for table in tables:
            for key, value in table.items():
                node.ask(type="memtable_put", key=key, value=value)
            assert node.ask(type="sstable_flush")["entries"] == len(table)
        assert node.finish() == 0, node.report()
