# SPDX-License-Identifier: Apache-2.0
"""bench/rivals: each system runs its rows, and the verification notices wrong balances."""
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

import pytest

from go_toolchain import find_go
from program import PROGRAM
from servers import FirnWithStubs
from waiting import SECONDS_MAX

SOURCE = pathlib.Path(__file__).resolve().parents[2] / "bench/rivals"
BUILD = pathlib.Path(PROGRAM).parents[1]


def measure(*flags):
    """Returns the cells of the table's rows."""
    output = subprocess.check_output([sys.executable, SOURCE / "measure.py", f"--build={BUILD}",
                                      "--seconds=0.3", "--rounds=1", *flags], text=True)
    return [line[2:-2].split(" | ") for line in output.splitlines() if line.startswith("| ")][1:]


def test_firn_runs_every_row():
    rows = measure("--systems=firn")
    assert [row[0] for row in rows] == [
        "python-gets", "python-gets-tuned", "transfers", "hot-transfers"]
    for *_, attempts, _, client_cpu, server_cpu in rows:
        assert float(attempts) >= 1 and "0.0" not in (client_cpu, server_cpu)


@pytest.mark.parametrize("changes, message", [((1, 0), "off by 1"), ((1, -1), "do not match")])
def test_wrong_balances_fail_the_verification(tmp_path, changes, message):
    with FirnWithStubs(tmp_path) as node, subprocess.Popen(
            [BUILD / "bin/firn-bench-transfers", f"firn://{node.addresses['client']}", "2", "1"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
            text=True) as client:
        print(0.01, file=client.stdin, flush=True)
        assert client.stdout.readline(), client.stderr.read()
        for key, change in zip((b"00000000", b"00000001"), changes):
            node.put(key, b"%d" % (int(node.get(key).value) + change))
        assert message in client.communicate(timeout=SECONDS_MAX)[1]
        assert client.returncode == 1


def test_installed_rivals_get_a_ratio(monkeypatch):
    if not shutil.which("micromamba"):
        pytest.skip("the rivals come from conda-forge: install micromamba")
    monkeypatch.setenv("PATH", os.path.dirname(find_go()), prepend=os.pathsep)
    with tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o755)  # PostgreSQL may run as another user.
        subprocess.run([SOURCE / "install.sh", f"{folder}/rivals"], check=True)
        rows = measure(f"--rivals={folder}/rivals")
    assert [row[1] for row in rows if row[3]] == ["valkey", "valkey", "postgres", "etcd", "postgres"]
