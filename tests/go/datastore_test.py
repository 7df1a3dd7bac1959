# SPDX-License-Identifier: Apache-2.0
"""The Go client passes the suite of github.com/ipfs/go-datastore, through the adapter in datastore/."""
import pathlib

from go_toolchain import run_go_tests

MODULE = pathlib.Path(__file__).parent / "datastore"


def test_passes_with_the_race_detector() -> None:
    assert any("RunBatchTest" in name for name in run_go_tests(MODULE, "-race"))


def test_passes_with_all_combinations_of_queries() -> None:
    """They take minutes, and the suite leaves them out under the race detector."""
    assert any("SubtestCombinations" in name for name in run_go_tests(MODULE, "-timeout=1h"))
