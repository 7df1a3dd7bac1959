# SPDX-License-Identifier: Apache-2.0
"""Runs the example with passwords in docs/server/security.md verbatim, in a private network namespace."""
import os
import pathlib
import re
import subprocess

import pytest

from program import PROGRAM

PAGE = pathlib.Path(__file__).parents[2] / "docs/server/security.md"
SECONDS_MAX = 120


@pytest.mark.skipif(os.getuid() != 0, reason="needs root, for a network of its own")
def test_documented_commands_enable_authentication(tmp_path):
    [section] = re.findall(r"### Create a user with a password and access to a prefix\n(.*?)\n## ", PAGE.read_text("utf-8"), re.S)
    start, *steps = re.findall(r"```sh\n(.*?)```", section, re.S)
    commands = ("export FIRN_READY_FILE=ready\n" + start +
                "until [ -e ready ]; do sleep 0.1; done\n" + "".join(steps))
    script = tmp_path / "commands.sh"
    script.write_text("set -euo pipefail\nip link set lo up\n" + commands +
                      "\necho\nfirn get other/key && exit 1\nkill $(jobs -p)\n", encoding="utf-8")
    environment = {name: value for name, value in os.environ.items()
                   if not name.startswith(("FIRN_", "ETCD"))}
    ran = subprocess.run(
        ["unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", "bash", script],
        cwd=tmp_path,
        env={**environment, "PATH": f"{os.path.dirname(PROGRAM)}:{os.environ['PATH']}"},
        text=True, capture_output=True, timeout=SECONDS_MAX, check=False)
    assert ran.returncode == 0, ran.stdout + ran.stderr
    assert "hello" in ran.stdout.splitlines()
