# SPDX-License-Identifier: Apache-2.0
"""The skips of each test runner are found."""
import subprocess
import sys

import pytest

import skips

GOOGLETEST = """\
[ RUN      ] Log.Syncs
log_test.cc:47: Skipped
no disk
[  SKIPPED ] Log.Syncs (0 ms)
[ RUN      ] Log.Replays
[       OK ] Log.Replays (1 ms)
[ RUN      ] Sizes/Log.Grows/0
log_test.cc:52: Skipped
[  SKIPPED ] Sizes/Log.Grows/0 (0 ms)
[  SKIPPED ] 2 tests, listed below:
[  SKIPPED ] Log.Syncs
[  SKIPPED ] Sizes/Log.Grows/0, where GetParam() = 1
"""
PYTHON_TESTS = """\
import pytest
def test_reads(): pass
@pytest.mark.skip("needs root")
def test_fills(): pass
"""


@pytest.mark.parametrize("output, found", [
    (GOOGLETEST, [("Log.Syncs", "no disk"), ("Sizes/Log.Grows/0", skips.NO_REASON)]),
    ("ok 1 opens\nok 2 locks # SKIP needs root\n# SKIP closes\n",
     [("locks", "needs root"), ("", "closes")]),
    ("  YOU HAVE 2 DISABLED TESTS\n", [("(2 unnamed)", "disabled")]),
    ("1 passed, 3 skipped in 0.10s\n", [("(3 unnamed)", skips.NO_REASON)]),
    ("[==========] 0 tests from 0 test suites ran. (0 ms total)\n", [("", "it ran no case")]),
    ("[       OK ] Changes.AreNotSkipped (1 ms)\nline 4: skipped\n4 passed in 1.00s\n", []),
])
def test_output_is_understood(output, found):
    assert list(skips.skips_in_output(output)) == found


def test_skips_of_python_are_found_in_the_log_of_ctest(tmp_path):
    (tmp_path / "disk_test.py").write_text(PYTHON_TESTS)
    (tmp_path / "CTestTestfile.cmake").write_text(f"""
        add_test(pytest {sys.executable} -m pytest -q -rs disk_test.py)
        add_test(quiet {sys.executable} -m pytest -q disk_test.py)""")
    subprocess.run(["ctest"], cwd=tmp_path, check=True, capture_output=True)
    assert sorted(skips.skips_in_log(tmp_path / "Testing/Temporary/LastTest.log")) == [
        "LastTest pytest disk_test.py: needs root",
        "LastTest quiet (1 unnamed): no reason given"]
