# SPDX-License-Identifier: Apache-2.0
"""Tests malformed input: each line gets a clear response or error report, and the node survives.

Every output line must also match Python's json module in separators, escapes and numbers.
"""
import json
import random

from firn_process import INIT, Node, line_of
from program import COMMAND_SECONDS_MAX


def converse(data):
    """Feeds `data` to a fresh node. Returns the response bodies and error reports."""
    with Node() as node:
        # The responses are small enough that a single-threaded exchange cannot block.
        output, _ = node.process.communicate(data, timeout=COMMAND_SECONDS_MAX)
        assert node.process.returncode == 0, node.report()
        lines = output.decode("ascii").splitlines()
        for line in lines:
            message = json.loads(line)
            assert json.dumps(message) == line, line[:200]
            assert list(message) == ["src", "dest", "body"], line[:200]
        return [json.loads(line)["body"] for line in lines], node.report().splitlines()


START = line_of({"msg_id": 1, **INIT})
END = line_of({"msg_id": 99, "type": "memtable_get", "key": "still there"})


def answer_to(line):
    """Returns the responses and reports for a line sent between init and a final message."""
    answers, reports = converse(START + line + b"\n" + END)
    assert answers[0]["type"] == "init_ok"
    assert answers[-1]["in_reply_to"] == 99
    assert [a["msg_id"] for a in answers] == list(range(len(answers)))
    return answers[1:-1], reports


def assert_refused(line, text):
    answers, reports = answer_to(line)
    assert [(a["type"], a["code"]) for a in answers] == [("error", 12)]
    assert text in answers[0]["text"]
    assert reports == []


def assert_reported(line, text):
    answers, reports = answer_to(line)
    assert answers == []
    assert len(reports) == 1, reports
    assert reports[0].startswith("firn node: line 2: "), reports
    assert text in reports[0]


def test_accepts_a_line_of_16_mebibytes():
    value = "v" * (16 << 20)
    answers, reports = converse(
        START + line_of({"msg_id": 2, "type": "memtable_put", "key": "k", "value": value}) +
        line_of({"msg_id": 3, "type": "memtable_get", "key": "k"}))
    assert answers[1]["type"] == "memtable_put_ok"
    assert answers[2]["value"] == value
    assert reports == []


def test_a_line_above_32_mebibytes_is_skipped():
    line = line_of({"msg_id": 2, "type": "memtable_put", "key": "k", "value": "v" * (33 << 20)})
    assert_reported(line.rstrip(), "longer than 33554432 bytes")


def test_garbage_is_reported():
    for line in (b"hello", b"{", b"\x00\x01", b"\xff\xfe", b"[" * 1_000_000, b"{}",
                 b'{"src": "c1", "body": {"type": "stats"}}'):
        assert_reported(line, "skipped")


def test_rejects_invalid_unicode():
    body = b'{"src": "c1", "dest": "n1", "body": {"type": "memtable_put", "msg_id": 2, '
    assert_refused(body + b'"key": "\xff", "value": ""}}', "not UTF-8 at byte")
    assert_refused(body + b'"key": "\xed\xa0\x80", "value": ""}}', "not UTF-8 at byte")
    assert_refused(body + b'"key": "\\ud800", "value": ""}}', "lone surrogate at byte")


def test_rejects_excessive_and_ambiguous_input():
    body = b'{"src": "c1", "dest": "n1", "body": {"type": "memtable_put", "msg_id": 2, '
    deep = b"[" * 500_000 + b"]" * 500_000
    assert_refused(body + b'"key": "k", "value": ' + deep + b"}}", "nested deeper")
    assert_refused(body + b'"key": "k", "key": "l", "value": ""}}', "appears twice")
    assert_refused(body + b'"key": "k", "value": [' + b"1," * 300_000 + b"1]}}",
                   "more than 262144 values")


def test_survives_random_input():
    noise = random.Random(5)
    line = line_of({"msg_id": 2, "type": "memtable_put", "key": "k\u00fc", "value": "v"})
    data = bytearray()
    for _ in range(2000):
        copy = bytearray(line)
        for _ in range(noise.randrange(1, 4)):
            copy[noise.randrange(len(copy))] = noise.randrange(256)
        data += copy
    answers, _ = converse(START + bytes(data) + b"\n" + END)
    assert answers[-1]["in_reply_to"] == 99
