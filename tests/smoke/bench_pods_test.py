# SPDX-License-Identifier: Apache-2.0
"""bench/pods: it reports every figure, reuses a store, and rejects wrong flags."""
import contextlib
import pathlib
import socket
import subprocess

import pytest

from go_toolchain import find_go
from program import PROGRAM

SOURCE = pathlib.Path(__file__).resolve().parents[2] / "bench/pods"
SMALL = ["--leases=50", "--in-flight=8", "--garbage=50", "--duration=400ms", "--quiet=200ms",
         "--compact-every=300ms", "--memory=32MiB"]


@pytest.fixture(scope="module")
def pods(tmp_path_factory):
    program = tmp_path_factory.mktemp("build") / "pods"
    subprocess.run([find_go(), "build", "-buildvcs=false", "-o", program], cwd=SOURCE, check=True)
    return lambda *words: subprocess.run([program, *SMALL, *words, PROGRAM], capture_output=True,
                                         text=True, timeout=300, check=False)


def test_reports_every_figure(pods, tmp_path):
    done = pods("--pods=600", f"--data={tmp_path}")
    assert done.returncode == 0, done.stderr
    figures = {name.strip(): float(cell.split()[0]) for _, name, cell, _ in
               (line.split("|") for line in done.stdout.splitlines()[2:])}
    for name in ("updates a second", "events a second", "paced: watch lag p99, ms",
                 "restart after kill -9, s", "first page, median of 5, ms", "on disk, MB",
                 "lease update: CPU of the busiest thread, µs", "first byte of a snapshot, s",
                 "peak RSS, MiB"):
        assert figures[name] > 0, name
    assert figures["paced: events that never arrived"] == 0
    assert "Compact: MB read" in figures


def test_grows_a_kept_store_but_does_not_shrink_it(pods, tmp_path):
    for count in (100, 200):
        done = pods(f"--pods={count}", "--steps=list", f"--data={tmp_path}")
        assert done.returncode == 0, done.stderr
    done = pods("--pods=150", f"--data={tmp_path}")
    assert done.returncode == 1 and "use another --data" in done.stderr


def test_a_member_joins_and_leaves_the_store_as_it_was(pods, tmp_path):
    done = pods("--pods=100", "--steps=join,restart,join", "--rate=100", f"--data={tmp_path}")
    assert done.returncode == 0, done.stderr
    assert done.stderr.count("join: time to catch up") == 2
    assert not (tmp_path / "firn-learner").exists()


def test_a_kept_store_does_not_need_its_former_ports(pods, tmp_path):
    assert pods("--pods=100", "--steps=list", f"--data={tmp_path}").returncode == 0
    former = (tmp_path / "firn/ADDRESSES").read_text().splitlines()[0]
    with contextlib.ExitStack() as stack:
        with contextlib.suppress(OSError):  # Another test has taken it already.
            stack.enter_context(socket.create_server(("127.0.0.1", int(former.rpartition(":")[2]))))
        done = pods("--pods=100", "--steps=join", "--rate=100", f"--data={tmp_path}")
    assert done.returncode == 0, done.stderr


def test_does_not_time_the_restart_of_a_leftover_member_as_a_join(pods, tmp_path):
    (tmp_path / "firn-learner").mkdir()
    done = pods("--pods=100", "--steps=join", f"--data={tmp_path}")
    assert done.returncode == 1 and "an interrupted run left" in done.stderr


def test_says_why_a_server_exited(pods, tmp_path):
    (tmp_path / "firn").touch()
    done = pods("--pods=100", f"--data={tmp_path}")
    assert done.returncode == 1 and "firn serve:" in done.stderr


@pytest.mark.parametrize("flag", ["--steps=dance", "--disks=wet", "--pods=3", "--duration=0s"])
def test_rejects_wrong_flags(pods, flag):
    done = pods(flag)
    assert done.returncode == 2 and flag.split("=")[0] in done.stderr
