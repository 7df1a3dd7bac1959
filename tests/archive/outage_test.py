# SPDX-License-Identifier: Apache-2.0
"""Kills and restarts real servers under a database that archives to them. FIRN_ARCHIVE_LOAD is the
program that writes, and that compares restores with its model."""
import json
import os
import random
import subprocess

import pytest

from object_stores import S3_SERVERS, client_environment
from servers import KILL_WITH_PARENT
from waiting import until

KILLS = 4
WRITES_PER_PHASE = 5000


class Load(subprocess.Popen):
    def status(self):
        self.stdin.write("\n")
        self.stdin.flush()
        line = self.stdout.readline()
        assert line, f"the load ended with {self.wait()}"
        return json.loads(line)

    def await_progress(self, figure, writes, server):
        goal = self.status()["written"] + writes
        until(lambda: self.status()[figure] >= goal, f"{goal} entries are {figure}", server)


@pytest.mark.parametrize("kind", S3_SERVERS)
def test_every_restore_equals_the_model_after_the_store_was_killed(kind, tmp_path):
    if reason := kind.missing():
        pytest.skip(reason)
    seed = random.randrange(1 << 32)
    print("seed", seed)
    with kind() as server, Load(
            [*KILL_WITH_PARENT, os.environ["FIRN_ARCHIVE_LOAD"], tmp_path, server.url("db"), str(seed)],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
            env=client_environment()) as load:
        try:
            for kill in range(KILLS):
                load.await_progress("archived", WRITES_PER_PHASE, server)
                server.kill()
                if kill % 2 == 0:  # Otherwise the client's retries may hide the outage.
                    until(lambda: load.status()["is_failing"], "the status shows the outage")
                    load.await_progress("written", WRITES_PER_PHASE // 5, server)
                server.start()
            load.await_progress("archived", WRITES_PER_PHASE, server)
            until(lambda: load.status()["cold_bytes"] > 0, "tables leave the disk")
            load.stdin.close()
            assert load.wait(900) == 0
        finally:
            load.kill()
