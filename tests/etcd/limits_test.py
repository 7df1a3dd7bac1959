# SPDX-License-Identifier: Apache-2.0
"""Limits that operators raise, and those that a container sets."""
import os
import signal
import subprocess
import urllib.request

import grpc
import pytest

from program import PROGRAM
from servers import FirnAsEtcd
from waiting import SECONDS_MAX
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


def test_a_node_that_gets_no_more_threads_serves() -> None:
    if os.getuid() != 0:
        pytest.skip("needs root to run as another user")

    class Unprivileged(FirnAsEtcd):  # The limit does not apply to root.
        wrapper = ("setpriv", "--reuid=65534", "--inh-caps=+dac_override",
                   "--ambient-caps=+dac_override", "--pdeathsig=keep", "--")

    with Unprivileged() as server, Wire(server.address) as wire:
        subprocess.run([*server.wrapper, "prlimit", "--nproc=1", f"--pid={server.pid}"], check=True)
        for path, body in (("metrics", None), ("v3/kv/put", b'{"key":"YQ=="}'),
                           ("v3/auth/user/add", b'{"name":"ann","password":"secret"}'),
                           ("v3/kv/compaction", b'{"revision":1,"physical":true}')):
            urllib.request.urlopen(f"http://{server.address}/{path}", body, SECONDS_MAX).close()
        watch = wire.stream("Watch/Watch", iter([{"create_request": {"key": b"a", "start_revision": 2}}]))
        assert any("events" in response for response in watch)
        assert server.stop() == -signal.SIGTERM, server.log()  # As with etcd.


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
