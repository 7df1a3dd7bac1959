# SPDX-License-Identifier: Apache-2.0
"""firn demo: scripts, reported totals and process cleanup."""
import os
import re
import signal
import subprocess
import urllib.request

import pytest

from program import COMMAND_SECONDS_MAX, PROGRAM, try_run
from waiting import until


def processes_of(directory):
    """Returns the processes whose command line contains the directory."""
    found = []
    for process in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{process}/cmdline", "rb") as command:
                if directory.encode() in command.read() and int(process) != os.getpid():
                    found.append(int(process))
        except OSError:
            pass  # The process has exited.
    return found


@pytest.fixture(name="data")
def _data(directory):
    data = os.path.join(directory, "demo")
    yield data
    assert processes_of(data) == []


def test_failover_loses_no_writes(data):
    done = try_run("demo", "--data", data, "--nodes", "3", "--script",
                   "wait 1; kill leader; wait 2; restart; pause leader; wait 2; restart; wait 1")
    assert done.returncode == 0, done.stdout + done.stderr
    assert re.search(r"node \d, the leader, was killed\n", done.stdout)
    last = done.stdout.splitlines()[-1]
    figures = re.match(r"acknowledged (\d+), lost 0, unavailable (\d+) ms", last)
    assert figures is not None, last
    assert int(figures[1]) > 0
    assert int(figures[2]) > 0  # Replacing the paused leader takes a timeout.
    assert last.endswith("PASSED: the cluster has every acknowledged write")
    assert re.search(r", \d+ writes/s\n", done.stdout) and "no quorum" not in done.stdout


def test_says_when_the_quorum_is_lost_and_back(data):
    done = try_run("demo", "--data", data, "--nodes", "3", "--script", "kill 1; pause 2; wait 1.5; restart; wait 1")
    assert done.returncode == 0, done.stdout + done.stderr
    assert re.search(r"(?s)no quorum: 1 of 3 nodes run, and writes wait for 2\n.*the quorum is back: 3 of 3", done.stdout)


def test_interrupt_stops_all_nodes(data):
    demo = subprocess.Popen([PROGRAM, "demo", "--data", data, "--nodes", "3"],
                            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True)
    with demo:
        for line in demo.stdout:
            if line.startswith("the live page: "):
                with urllib.request.urlopen(line.split()[-1], timeout=COMMAND_SECONDS_MAX) as response:
                    page = response.read()
            if "acknowledged" in line:
                break
        assert len(processes_of(data)) == 4
        demo.send_signal(signal.SIGINT)
        rest = demo.stdout.read()
        assert demo.wait(COMMAND_SECONDS_MAX) == 0, rest
        assert "lost 0" in rest and "NOT VERIFIED: interrupted" in rest
        assert page.startswith(b"firn node")


def test_killing_the_demo_kills_its_nodes(data):
    demo = subprocess.Popen([PROGRAM, "demo", "--data", data, "--nodes", "1"],
                            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True)
    with demo:
        assert "node 1 serves" in demo.stdout.readline()
        assert len(processes_of(data)) == 2
        demo.kill()
        demo.wait(COMMAND_SECONDS_MAX)
        until(lambda: not processes_of(data), "the node has exited")


def test_rejects_invalid_arguments(data):
    for arguments in (["--script", "kill nobody"], ["--nodes", "0"], ["--nodes", "10"],
                      ["--writers", "0"], ["--seconds", "-1"], ["extra"]):
        done = try_run("demo", "--data", data, *arguments)
        assert done.returncode == 2, arguments
        assert done.stdout == "", arguments
