# SPDX-License-Identifier: Apache-2.0
"""Commands whose work has no bound outlast their token, their certificate and a slow link."""
import asyncio
import concurrent.futures
import contextlib
import os
import socket
import subprocess

import pytest

from faulty_machine import FaultyMachine, build_library
from program import COMMAND_SECONDS_MAX, PROGRAM, clean_environment, run
from servers import Firn, Server

PATIENT = ("--timeout", "60")
APIS = ([], ["--etcd"])
LINK_BYTES_PER_SECOND = 100_000
LARGE_VALUE = os.urandom(600_000).hex()  # Takes 12 seconds, which exceeds every default timeout.


class Watch(Server):
    def __init__(self, *flags):
        super().__init__()
        self.launch([PROGRAM, "watch", "--limit=1", "--prefix=news", *flags])
        self.await_log("watching from revision")


@pytest.mark.parametrize("kind", ["simple", "jwt,sign-method=HS256,priv-key={},ttl=10m"])
def test_a_password_renews_the_token(tmp_path, kind):
    (tmp_path / "key").write_text("a shared secret!" * 4)
    machine = FaultyMachine(build_library(tmp_path), tmp_path / "faults")

    class Node(Firn):
        wrapper = machine.wrapper

    with (Node(tick="10ms", etcd_token_ttl="10m", etcd_auth_token=kind.format(tmp_path / "key")) as node,
          contextlib.ExitStack() as stack):
        address = node.addresses["client"]
        rows = "".join(f"put row{number:05} {os.urandom(200).hex()}\n" for number in range(6_000))
        for api in APIS:
            run("batch", "--at-once=128", *api, "--endpoints", address, *PATIENT, given=rows)
        for line in ("flush --keep-changes 1h", "user add root", "user grant root root", "auth enable"):
            run(*line.split(), "--endpoints", address, *PATIENT, given="pw\n")
        url = ("--endpoints", f"firn://root:pw@{address}", *PATIENT)
        user = ("--endpoint", node.address, "--user", "root:pw", *PATIENT)
        watches = [stack.enter_context(Watch(*api, *url)) for api in APIS]
        commands = [stack.enter_context(subprocess.Popen(
            [PROGRAM, *words], stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=clean_environment()))
            for words in (["dump", "--no-etcd", *url], ["scan", *url], ["scan", "--etcd", *url],
                          ["etcd", "export", "-", "--only-etcd", *user])]
        for command in commands:
            assert command.stdout.read(1)  # It now waits for room in the pipe.
        later = run("etcd", "token", *user).stdout.strip()
        machine.shift_clock(1800)
        run("get", "row00000", "--endpoints", address, "--token", later, exit_code=4)
        for command in commands:
            said = command.communicate(timeout=COMMAND_SECONDS_MAX)[1].decode()
            assert command.returncode == 0 and "token" not in said, (command.args, said)
        for api, watch in zip(APIS, watches):
            run("put", *api, *url, "news", "1")
            assert watch.wait() == 0, watch.log()


def test_each_connection_reads_the_current_certificates(tmp_path):
    used, renewed = tmp_path / "used", tmp_path / "renewed"
    for folder in (used, renewed):
        run("cert", "dev", "--directory", folder, "--nodes", "1")
    with Firn(tick="10ms", tls_certificate=used / "node-1.pem", tls_key=used / "node-1.key",
              tls_client_ca=used / "ca.pem", tls_client_certificates="required") as node:
        flags = ["--endpoints", node.addresses["client"], "--tls-ca", used / "ca.pem",
                 "--tls-cert", used / "client.pem", "--tls-key", used / "client.key", *PATIENT]
        run("flush", "--keep-changes", "1h", *flags)
        with Watch(*flags) as own, Watch("--etcd", *flags) as etcd:
            for file in renewed.iterdir():
                file.replace(used / file.name)
            node.stop()
            node.start()
            for api, watch in zip(APIS, (own, etcd)):
                run("put", *api, *flags, "news", "1")
                assert watch.wait() == 0, watch.log()
        for pipe in ("-", "/dev/stdin"):
            run("get", "news", *[pipe if flag == used / "client.key" else flag for flag in flags],
                given=(used / "client.key").read_text())


@contextlib.asynccontextmanager
async def slow_link(target):
    """Yields the address of a proxy that limits each direction of each connection."""
    async def copy(source, sink):
        with contextlib.suppress(OSError):
            while data := await loop.sock_recv(source, 4_096):
                await loop.sock_sendall(sink, data)
                await asyncio.sleep(len(data) / LINK_BYTES_PER_SECOND)

    async def serve(stack):
        host, port = target.rsplit(":", 1)
        while True:
            near = stack.enter_context((await loop.sock_accept(listener))[0])
            far = stack.enter_context(socket.create_connection((host, int(port))))
            far.setblocking(False)
            tasks.extend([loop.create_task(copy(near, far)), loop.create_task(copy(far, near))])

    loop = asyncio.get_running_loop()
    with socket.socket() as listener, contextlib.ExitStack() as sockets:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16_384)  # An upload stays with its sender.
        listener.bind(("127.0.0.1", 0))
        listener.listen()
        listener.setblocking(False)
        tasks = [loop.create_task(serve(sockets))]
        try:
            yield f"127.0.0.1:{listener.getsockname()[1]}"
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)


async def run_on_slow_links(node, first_revision):
    async with slow_link(node.addresses["client"]) as own, slow_link(node.address) as etcd:
        own, etcd = ["--endpoints", own], ["--etcd-endpoint", etcd]
        watch = ["watch", "--prefix=large", "--limit=1", "--from-revision"]
        reads = [["get", "large", *own], ["scan", "--prefix=large", *own],
                 ["dump", "--no-etcd", "--prefix=large", *own],
                 [*watch, first_revision, *own, "--timeout=1"], ["scan", *etcd], [*watch, 2, *etcd]]
        asyncio.get_running_loop().set_default_executor(concurrent.futures.ThreadPoolExecutor(16))
        *outputs, _, _, _, _ = await asyncio.gather(
            *[asyncio.to_thread(run, *words) for words in reads],
            asyncio.to_thread(run, "etcd", "export", "-", "--only-etcd", *etcd, "--timeout=5", text=False),
            asyncio.to_thread(run, "load", "-", *own, given=f'{{"key": "loaded", "value": "{LARGE_VALUE}"}}\n'),
            asyncio.to_thread(run, "get", "large", *own, "--timeout=3", exit_code=3),
            asyncio.to_thread(run, "get", "large", "--endpoints", f"firn://{own[1]}?timeout=3s", exit_code=3))
    for words, done in zip(reads, outputs):
        assert LARGE_VALUE in done.stdout and "reconnecting" not in done.stderr, (words, done.stderr)


def test_a_transfer_that_moves_is_no_outage():
    with Firn(tick="10ms") as node:
        flags = ("--endpoints", node.addresses["client"], *PATIENT)
        run("flush", "--keep-changes", "1h", *flags)
        revision = run("put", "large", *flags, given=LARGE_VALUE).stdout.split()[1]
        run("put", "--etcd", "large", *flags, given=LARGE_VALUE)
        asyncio.run(run_on_slow_links(node, revision))
        assert run("get", "loaded", *flags).stdout.strip() == LARGE_VALUE
