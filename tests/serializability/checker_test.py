# SPDX-License-Identifier: Apache-2.0
"""The checker rejects each anomaly, and accepts a history that differs only in its last line."""
import pytest

from porcupine import HistoryChecker


@pytest.fixture(name="checker", scope="module")
def checker_fixture(tmp_path_factory):
    return HistoryChecker(tmp_path_factory.mktemp("checker"))


def at(call, *steps, until=None, **fields):
    return {"call": call, "return": until or call, **fields,
            "reads": [step for step in steps if "op" not in step],
            "writes": [step for step in steps if "op" in step]}


def put(key, value="1", op="put", **fields):
    return {"op": op, "key": key, "value": value, **fields}


def get(key, value=None, **fields):
    return {"key": key, "rows": {} if value is None else {key: value}, **fields}


def scan(**rows):
    return {"rows": rows}


BOTH = at(0, put("a"), put("b"))
EXPIRING = at(0, put("a", expires=[10, 20]))
UNKNOWN = at(5, put("a", op="add"), unknown=True)
OPTIONAL = at(5, put("a", op="add"), until=7, optional=True)
DROP = at(5, {"op": "drop", "keyspace": "k"})
# The common lines, a valid last line, and an invalid one.
ANOMALIES = {
    "stale read": ([BOTH], at(0, get("a")), at(1, get("a"))),
    "half a commit": ([BOTH], at(0, scan(a="1", b="1")), at(0, scan(a="1"))),
    "lost update": ([at(0, get("a"), put("a"))], at(0, get("a", "1"), put("a")), at(0, get("a"), put("a"))),
    "write skew": ([at(0, get("a"), put("b"))], at(0, get("b"), put("c")), at(0, get("b"), put("a"))),
    "long fork": ([at(0, put("a")), at(0, put("b")), at(0, scan(a="1"))], at(0, scan()), at(0, scan(b="1"))),
    "phantom": ([at(0, scan(), put("b"))], at(0, {"end": "b", "count": 0}, put("a")),
                at(0, {"start": "b", "count": 0}, put("a"))),
    "missed delete": ([BOTH, at(1, {"count": 2}, put("a", op="delete"))],
                      at(1, {"count": 1}, put("b", op="delete")), at(1, {"count": 2}, put("b", op="delete"))),
    "range delete": ([BOTH, at(1, {"op": "delete", "start": "a", "end": "b"})], at(2, scan(b="1")), at(2, scan())),
    "appended twice": ([BOTH, at(1, put("a", "x", "append"))], at(2, get("a", "1x")), at(2, get("a", "1xx"))),
    "added to text": ([at(0, put("a", "1x"))], at(1, put("a", "3", "unchecked_add")), at(1, put("a", "3", "add"))),
    "text counted": ([at(0, put("a", " 1"), put("a", "-3", "unchecked_add"))],
                     at(1, get("a", "-3")), at(1, get("a", "-2"))),
    "wrong sum": ([at(0, put("a", " +1 "))], at(1, put("a", "3", "add", sum="4")), at(1, put("a", "3", "add", sum="3"))),
    "unknown, twice": ([UNKNOWN, at(6, get("a"))], at(9, get("a", "1")), at(9, get("a", "2"))),
    "unknown, early": ([UNKNOWN], at(9, get("a")), at(4, get("a", "1"))),
    "unknown, undone": ([UNKNOWN, at(6, get("a", "1"))], at(5, get("a")), at(7, get("a"))),
    "unknown, in conflict": ([BOTH, at(1, get("a"), put("c"), unknown=True)], at(2, get("c")), at(2, get("c", "1"))),
    "optional, twice": ([OPTIONAL], at(9, get("a", "1")), at(9, get("a", "2"))),
    "optional, late": ([OPTIONAL, at(8, get("a"))], at(9, get("a")), at(9, get("a", "1"))),
    "mixed keyspaces": ([BOTH], at(1, get("a", keyspace="k")), at(1, get("a", "1", keyspace="k"))),
    "write after a drop": ([DROP], at(4, put("a", keyspace="k")), at(6, put("a", keyspace="k"))),
    "read after a drop": ([DROP], at(4, get("a", keyspace="k")), at(6, get("a", keyspace="k"))),
    "refusal before a drop": ([DROP], at(6, dropped=["j", "k"]), at(4, dropped=["k"])),
    "early expiry": ([EXPIRING], at(9, get("a"), until=10), at(9, get("a"))),
    "late expiry": ([EXPIRING], at(20, get("a", "1")), at(21, get("a", "1"))),
    "expiry undone": ([EXPIRING, at(12, {"count": 0})], at(11, {"count": 1}), at(13, {"count": 1})),
    "expired at once": ([at(30, put("a", expires=[10, 20]), put("a", "2", "add"))],
                        at(31, get("a", "2")), at(31, get("a"))),
    "expiry lost by an add": ([EXPIRING, at(15, put("a", "2", "add"))], at(21, get("a", "2")), at(21, get("a", "3"))),
}


@pytest.mark.parametrize("name", ANOMALIES)
def test_rejects_only_the_anomaly(checker, name):
    common, valid, invalid = ANOMALIES[name]
    assert checker.check([*common, valid]) == ""
    assert "not strictly serializable" in checker.check([*common, invalid])


def test_names_the_line_that_no_order_explains(checker):
    assert "line 2 stale" in checker.check([BOTH, at(1, scan(), note="stale"), at(2, put("c"))])


@pytest.mark.parametrize("history", [
    [], [at(0, typo=1)], [at(2, until=1)], [at(0, {"key": "a"})], [at(0, {"op": "put"})]])
def test_refuses_a_malformed_history(checker, history):
    assert "line 1 is malformed" in checker.check(history)
