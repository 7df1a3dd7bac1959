# SPDX-License-Identifier: Apache-2.0
"""Delays each request to an S3 server on loopback, and counts it.

usage: delay_proxy.py SERVER_PORT MILLISECONDS

Prints its own port. `GET /counts` returns the requests so far, by method and folder. Large puts to
keys with "discard" are acknowledged and dropped, so that the server takes no CPU from its client,
as if it ran on another machine."""
import collections
import contextlib
import json
import os
import re
import socket
import sys
import threading
import time

DISCARD_BYTES_MIN = 256 << 10
CHUNK_BYTES = 1 << 20
counts: collections.Counter[str] = collections.Counter()


def forward(source: socket.socket, target: socket.socket, length: int) -> None:
    """Moves `length` bytes, or all until the end, without copying them into this process."""
    reader, writer = os.pipe()
    with open(reader, "rb"), open(writer, "wb"), contextlib.suppress(OSError):
        while length > 0 and (count := os.splice(source.fileno(), writer, min(length, CHUNK_BYTES))):
            length -= count
            while count:
                count -= os.splice(reader, target.fileno(), count)


def forward_answers(server: socket.socket, client: socket.socket) -> None:
    forward(server, client, sys.maxsize)
    with contextlib.suppress(OSError):
        client.shutdown(socket.SHUT_RDWR)


def read_head(client: socket.socket) -> bytes:
    """Leaves the body in the socket. Returns nothing at the end of the connection."""
    head = b""
    while not head.endswith(b"\r\n\r\n"):
        if not (seen := client.recv(4096, socket.MSG_PEEK)):
            return b""
        end = (head + seen).find(b"\r\n\r\n")
        head += client.recv(len(seen) if end < 0 else end + 4 - len(head))
    return head


def answer(client: socket.socket, body: bytes = b"") -> None:
    client.sendall(b'HTTP/1.1 200 OK\r\nETag: "0"\r\nContent-Length: %d\r\n\r\n' % len(body) + body)


def discard(client: socket.socket, head: bytes, length: int) -> None:
    if b"100-continue" in head:
        client.sendall(b"HTTP/1.1 100 Continue\r\n\r\n")
    unused = bytearray(CHUNK_BYTES)
    flags = socket.MSG_TRUNC | socket.MSG_WAITALL
    while length > 0 and (count := client.recv_into(unused, min(length, CHUNK_BYTES), flags)):
        length -= count
    answer(client)


def serve(client: socket.socket, port: int, delay: float) -> None:
    with client, socket.create_connection(("127.0.0.1", port)) as server:
        for connection in (client, server):
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        answers = threading.Thread(target=forward_answers, args=(server, client), daemon=True)
        answers.start()
        with contextlib.suppress(OSError):
            while head := read_head(client):
                method, path = head.decode().split(" ")[:2]
                if path == "/counts":
                    answer(client, json.dumps(dict(counts)).encode())
                    continue
                counts[" ".join([method, *path.partition("?")[0].split("/")[3:4]])] += 1
                header = re.search(rb"(?i)\ncontent-length: *(\d+)", head)
                length = int(header[1]) if header else 0
                time.sleep(delay)
                if "discard" in path and length >= DISCARD_BYTES_MIN:
                    discard(client, head, length)
                else:
                    server.sendall(head)
                    if length:
                        forward(client, server, length)
        with contextlib.suppress(OSError):
            server.shutdown(socket.SHUT_RDWR)
        answers.join()


def main() -> None:
    with socket.create_server(("127.0.0.1", 0), backlog=256) as listener:
        print(listener.getsockname()[1], flush=True)
        while True:
            arguments = (listener.accept()[0], int(sys.argv[1]), float(sys.argv[2]) / 1000)
            threading.Thread(target=serve, args=arguments, daemon=True).start()


if __name__ == "__main__":
    main()
