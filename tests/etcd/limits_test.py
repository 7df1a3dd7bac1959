# SPDX-License-Identifier: Apache-2.0
"""Limits that operators raise, and those that a container sets."""
import os
import subprocess

import grpc
import pytest

from program import PROGRAM
from servers import FirnAsEtcd
from wire import Wire


def test_limits_may_be_far_above_any_request() -> None:
    puts = [{"request_put": {"key": b"%d" % n, "value": b"v"}} for n in range(12_000)]
    with FirnAsEtcd("--max-txn-ops=102400", "--max-request-bytes=104857600",
                    "--firn-memory=16MiB") as server, Wire(server.address) as wire:
        assert "--max-request-bytes is lowered to 3584KiB" in server.log()
        assert len(wire.call("KV/Txn", {"success": puts})["responses"]) == len(puts)
        wire.call("KV/Put", {"key": b"k", "value": bytes(3 << 20)})
        with pytest.raises(grpc.RpcError, match="request is too large"):
            wire.call("KV/Put", {"key": b"k", "value": bytes(3584 << 10)})


@pytest.mark.parametrize("command", ("config show", "etcd serve --dry-run"))
def test_the_default_memory_follows_the_cgroup(command: str) -> None:
    """Files in a private mount stand in for the kernel's, in v1 and in v2."""
    if os.getuid() != 0:
        pytest.skip("needs root to create a mount namespace")
    script = ("mount -t tmpfs none /sys/fs/cgroup && cd /sys/fs/cgroup && mkdir memory && "
              'echo 209715200 | tee memory.max >memory/memory.limit_in_bytes && exec "$@"')
    shown = subprocess.check_output(["unshare", "--mount", "sh", "-c", script, "sh",
                                     os.path.abspath(PROGRAM), *command.split()], text=True)
    assert '\nmemory = "50MiB"' in shown and '\nrequest-memory = "50MiB"' in shown
