# SPDX-License-Identifier: Apache-2.0
"""Call termination: client deadlines and server shutdown."""
import pathlib
import re
import shutil
import socket
import subprocess
import threading

import grpc
import pytest

from servers import Firn
from wire import Wire, message_of


def frame(message):
    content = message.SerializeToString()
    return b"\0" + len(content).to_bytes(4, "big") + content


@pytest.mark.skipif(shutil.which("curl") is None, reason="curl is not installed")
def test_server_does_not_enforce_client_deadlines():
    """etcd's Go client retries even a put if the server reports the deadline just before the
    client's own timer fires."""
    with Firn() as server, Wire(server.address) as wire:
        put = message_of("PutRequest", {"key": b"a", "value": b"1"})
        said = subprocess.run(
            ["curl", "-sS", "--http2-prior-knowledge", "--dump-header", "-", "--output",
             "/dev/null", "--data-binary", "@-", "-H", "content-type: application/grpc",
             "-H", "te: trailers", "-H", "grpc-timeout: 1n",
             f"http://{server.address}/etcdserverpb.KV/Put"],
            input=frame(put), capture_output=True, check=True).stdout.decode()
        assert "grpc-status: 0" in said, said
        assert wire.call("KV/Range", {"key": b"a"})["kvs"][0]["version"] == "1"


def test_node_stops_while_clients_keep_watching():
    """Clients reopen their watches on the same connection until it is closed."""
    has_begun = threading.Event()

    def watch(wire):
        while True:
            try:
                for _ in wire.stream("Watch/Watch", iter([{"create_request": {"key": b"a"}}])):
                    has_begun.set()
            except grpc.RpcError as error:
                if "server stopped" not in error.details():
                    return

    with Firn() as server, Wire(server.address) as wire:
        watcher = threading.Thread(target=watch, args=[wire])
        watcher.start()
        assert has_begun.wait(60)
        exit_code, log = server.stop(), server.log()
        watcher.join()
        assert exit_code == 0
        assert "forcing exit" not in log


def http2_frame(kind, flags, stream, payload=b""):
    return len(payload).to_bytes(3) + bytes([kind, flags]) + stream.to_bytes(4) + payload


def http2_call(stream, method, message):
    fields = {b":authority": b"a", b":path": b"/etcdserverpb." + method,
              b"content-type": b"application/grpc"}
    block = b"".join(b"\0%c%s%c%s" % (len(name), name, len(value), value)
                     for name, value in fields.items())
    return (http2_frame(1, 4, stream, b"\x83\x86" + block)  # POST, http.
            + http2_frame(0, 1, stream, frame(message)))


def test_stalled_client_blocks_neither_others_nor_shutdown():
    """The client requests 3 GB with large flow-control windows, so only the socket applies
    backpressure."""
    window = (1 << 30).to_bytes(4)
    watch = message_of("WatchRequest", {"create_request": {"key": b"a"}})
    get = message_of("RangeRequest", {"key": b"a"})
    with Firn() as server, Wire(server.address) as wire, \
            socket.create_connection(server.address.split(":")) as stalled:
        wire.call("KV/Put", {"key": b"a", "value": b"x" * 1_000_000})
        stalled.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + http2_frame(4, 0, 0, b"\0\4" + window)
                     + http2_frame(4, 1, 0) + http2_frame(8, 0, 0, window)
                     + http2_call(1, b"Watch/Watch", watch)
                     + b"".join(http2_call(3 + 2 * i, b"KV/Range", get) for i in range(3_000)))
        for version in range(2, 12):
            wire.call("KV/Put", {"key": b"a", "value": b"y" * 1_000_000})
            assert wire.call("KV/Range", {"key": b"a"})["kvs"][0]["version"] == str(version)
        status = pathlib.Path(f"/proc/{server.pid}/status").read_text()
        assert int(re.search(r"VmHWM:\s*(\d+)", status)[1]) < 1 << 20  # KiB, with sanitizers.
        assert len(stalled.recv(10_000, socket.MSG_WAITALL)) == 10_000  # Responses are flowing.
        exit_code, log = server.stop(), server.log()
        assert exit_code == 0 and "forcing exit" not in log, log
