# SPDX-License-Identifier: Apache-2.0
"""The verdict on a release's tests hides neither a failure nor an outdated exception."""
from run import complaints
from suites import read_tap


def test_exactly_the_listed_tests_must_fail():
    outcomes = {"good": True, "bad": False}
    assert complaints(outcomes, {"bad"}) == []
    assert complaints(outcomes, set()) == ["FAIL bad"]
    assert len(complaints(outcomes, {"bad", "good", "gone"})) == 2


def test_a_failed_assertion_or_an_early_end_fails_a_file_of_node_js():
    output = "# one\nnot ok 1 x\nok 2 y\n# two\nok 3 z\n"
    assert read_tap("f", output) == {"f (ends)": False, "f one": False, "f two": True}
    assert read_tap("f", output + "1..3\n")["f (ends)"]
