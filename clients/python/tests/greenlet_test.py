# SPDX-License-Identifier: Apache-2.0
"""Tests calls that switch greenlets, as under gevent. Each program has its own interpreter."""
import os
import pathlib

import pytest

import misuse_test

SCHEDULER = """
        import greenlet, warnings
        hub = greenlet.getcurrent()
        def pause(result=None):
            hub.switch()
            return result
        def interleave(*functions):
            waiting = [greenlet.greenlet(function) for function in functions]
            while waiting:
                for each in waiting:
                    each.switch()
                waiting = [each for each in waiting if not each.dead]
        def pausing(method, result, base=object):
            return type("Pausing", (base,), {method: lambda *_: pause(result)})()
        def increment(transaction):
            transaction["n"] = str(pause(int(transaction.get("n", "0"))) + 1)
"""

CALLS = {
    "body": "database.transact(lambda transaction: transaction.put(pause(key), '1'))",
    "entries": "database.update(map(pause, [(key, '1')]))",
    "keys": "database[key] = database.multi_get(map(pause, ['k1']))[0][2:]",
    "number": "database.add(key, pausing('__index__', 1))",
    "duration": "database.put(key, '1', expire_after=pausing('total_seconds', 3600))",
    "path": "database.checkpoint(pausing('__fspath__', sys.argv[1] + key)), database.add(key, 1)",
    "comparison": "database.add(key, int(database != pausing('get', None, dict)))",
}


def run(program: str, path: pathlib.Path | str) -> None:
    """Greenlets share and copy the stack, so ASan must keep all its guarded frames elsewhere."""
    options = os.environ.get("ASAN_OPTIONS", "") + ":detect_stack_use_after_return=1:max_uar_stack_size_log=23"
    misuse_test.run(program, path, ASAN_OPTIONS=options)


@pytest.mark.parametrize("name", CALLS)
def test_calls_may_end_out_of_order(name, tmp_path):
    run(SCHEDULER + f"""
        def call(key):
            {CALLS[name]}
        interleave(lambda: call("a"), lambda: call("b"))
        assert database["a"] == database["b"] == b"1"
    """, tmp_path / "a.db")


def test_every_greenlet_commits_to_a_hot_key(tmp_path):
    run(SCHEDULER + """
        warnings.filterwarnings("ignore", ".*keeps retrying")
        interleave(*[lambda: database.transact(increment)] * 70)
        assert database["n"] == b"70"
    """, tmp_path / "a.db")


def test_transact_tells_other_greenlets_writes_from_its_own(tmp_path):
    run(SCHEDULER + """
        with warnings.catch_warnings(record=True) as warned:
            warnings.simplefilter("always")
            interleave(lambda: database.transact(increment),
                       lambda: [pause(database.add("n", 1)) for _ in range(50)])
        assert [each.category for each in warned] == [RuntimeWarning]
        assert "32 times and keeps retrying" in str(warned[0].message)
        assert database["n"] == b"51"
        try:
            interleave(lambda: database.transact(lambda t: (increment(t), database.add("n", 1))))
        except firn.Conflict:
            pass
        assert database["n"] == b"83"
    """, tmp_path / "a.db")


def test_a_killed_body_writes_nothing(tmp_path):
    run(SCHEDULER + """
        # After a C++ exception, ASan's next call frees all deeper frames, even another greenlet's.
        def deep_in_the_stack(levels):
            if levels > 0:
                return list(map(deep_in_the_stack, [levels - 1]))
            try:
                database.transact(lambda transaction: pause(transaction.put("a", "1")))
            finally:
                assert "a" not in database
        first, second = map(greenlet.greenlet, [deep_in_the_stack, database.transact])
        first.switch(200)
        second.switch(increment)
        first.throw()
        second.switch()
        assert database.multi_get(["a", "n"]) == [None, b"1"]
    """, tmp_path / "a.db")
