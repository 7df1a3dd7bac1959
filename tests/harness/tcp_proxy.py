# SPDX-License-Identifier: Apache-2.0
"""A TCP proxy in front of one node, which stands for the network between it and its clients."""
import contextlib
import socket
import socketserver
import threading
import time

_CHUNK_BYTES = 4096


def _split(address: str) -> tuple[str, int]:
    host, port = address.split(":")
    return host, int(port)


class TcpProxy(socketserver.ThreadingTCPServer):
    """Serves while it is entered."""

    daemon_threads = True
    allow_reuse_address = True
    request_queue_size = 128

    def __init__(self, target: str, listen: str = "127.0.0.1:0") -> None:
        super().__init__(_split(listen), socketserver.BaseRequestHandler)
        self.address = f"{_split(listen)[0]}:{self.server_address[1]}"
        self.target = target
        self.bytes_per_second = 0  # Towards the client, for each connection. 0 is unlimited.
        self.accepted = 0
        self.open = 0
        self._forgotten = 0  # Connections up to this number carry nothing.
        self._lock = threading.Lock()

    def __enter__(self) -> TcpProxy:
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()
        return self

    def __exit__(self, *unused: object) -> None:
        self.shutdown()
        self.server_close()

    def forget_connections(self) -> None:
        """As a firewall does: they stay open, and lose all bytes. New connections work."""
        self._forgotten = self.accepted

    def finish_request(self, request: object, client_address: object) -> None:
        assert isinstance(request, socket.socket)
        with self._lock:
            number = self.accepted = self.accepted + 1
            self.open += 1
        with contextlib.suppress(OSError), socket.create_connection(_split(self.target)) as node:
            responses = threading.Thread(target=self._relay, args=(number, node, request, True),
                                         daemon=True)
            responses.start()
            self._relay(number, request, node, False)
            responses.join()
        with self._lock:
            self.open -= 1

    def _relay(self, number: int, source: socket.socket, sink: socket.socket,
               is_response: bool) -> None:
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(_CHUNK_BYTES):
                if rate := is_response and self.bytes_per_second:
                    time.sleep(len(data) / rate)
                if number > self._forgotten:
                    sink.sendall(data)
        if number > self._forgotten or not is_response:
            with contextlib.suppress(OSError):
                sink.shutdown(socket.SHUT_RDWR)
