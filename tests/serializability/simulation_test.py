# SPDX-License-Identifier: Apache-2.0
"""Porcupine judges the simulation's histories, without the revisions that order them there."""
import json
import os
import subprocess

from porcupine import HistoryChecker


def test_simulated_histories_are_strictly_serializable(tmp_path):
    subprocess.run([os.environ["SIMULATION_TEST"], "--gtest_filter=Simulation.*First*"], check=True,
                   env={"FIRN_SIMULATION_SEEDS": "1-36", **os.environ,
                        "FIRN_SIMULATION_HISTORIES": str(tmp_path)})
    paths = sorted(tmp_path.glob("*.jsonl"))
    checker = HistoryChecker(tmp_path)
    assert checker.check_files(*paths) == ""

    history = [json.loads(line) for line in paths[0].read_text().splitlines()]
    doubled = [{**each, "writes": each.get("writes", []) * 2} for each in history]
    assert "not strictly serializable" in checker.check(doubled)
