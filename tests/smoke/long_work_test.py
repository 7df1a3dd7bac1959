# SPDX-License-Identifier: Apache-2.0
"""Work that grows with the data shows progress, has no deadline by default, and is reported truly."""
import base64
import contextlib
import json
import os
import re
import subprocess

import pytest

from program import COMMAND_SECONDS_MAX, PROGRAM, clean_environment, run
from servers import Firn


@contextlib.contextmanager
def node_with_tables(rate):
    """Yields a node that writes 1.5 MiB at this rate when it compacts, and the flags that name it."""
    with Firn(tick="10ms", background_rate=rate, compression="lz4", compact_when_idle="false") as node:
        flags = ("--endpoints", node.addresses["client"])
        lines = "".join(f"put k{number} {base64.b64encode(os.urandom(768)).decode()}\n" for number in range(1536))
        for _ in range(2):
            run("batch", *flags, "--timeout", 60, given=lines)
            run("flush", *flags)
        yield node, flags


def test_a_compaction_outlasts_the_usual_deadline():
    with node_with_tables("100KiB") as (node, flags):
        done = run("compact", "--all", "--progress", *flags)
        address = node.addresses["client"]
        assert done.stdout.endswith(f" on the node at {address}\n")
        assert re.fullmatch(rf"(compacting {address} \d+%, \d+ s\n)+", done.stderr)
        assert not json.loads(run("levels", "--json", *flags).stdout)["levels"][0]["sstables"]
        assert json.loads(run("compact", "--json", *flags).stdout)["node"] == address


def test_a_timeout_does_not_claim_that_nothing_was_applied():
    with node_with_tables("64KiB") as (_, flags):
        said = run("compact", *flags, "--timeout", 3, exit_code=5).stderr
        assert "it finishes the work" in said and "not applied" not in said


def test_the_timeout_of_a_url_does_not_end_the_work():
    with node_with_tables("64KiB") as (_, flags):
        with subprocess.Popen([PROGRAM, "compact", "--progress", "--data", f"firn://{flags[1]}?timeout=3s"],
                              stderr=subprocess.PIPE, text=True, env=clean_environment()) as compact:
            try:
                assert any(line.endswith(" 4 s\n") for line in compact.stderr)
            finally:
                compact.kill()


@pytest.mark.parametrize("fault", ["kill", "pause"])
def test_a_node_that_fails_ends_the_wait(fault):
    with node_with_tables("64KiB") as (node, flags):
        with subprocess.Popen([PROGRAM, "compact", "--progress", *flags], stderr=subprocess.PIPE, text=True,
                              env=clean_environment()) as compact:
            assert compact.stderr.readline().startswith("compacting")
            getattr(node, fault)()
            said = compact.communicate(timeout=COMMAND_SECONDS_MAX)[1]
        assert compact.returncode == 5 and "not applied" not in said, said
        assert "not applied" in run("compact", *flags, exit_code=3).stderr


def test_the_help_of_maintenance_does_not_explain_keys():
    for command in ("compact", "flush"):
        assert "--hex" not in run(command, "--help").stdout
