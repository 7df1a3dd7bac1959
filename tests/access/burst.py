# SPDX-License-Identifier: Apache-2.0
"""A gRPC stream that sends all its requests at once. grpcio sends them one by one, too slowly to
fill a server's queue."""
import socket
import struct
from collections.abc import Iterator

from callers import SECONDS_MAX

DATA, HEADERS, RST_STREAM, SETTINGS, GOAWAY, WINDOW_UPDATE = 0, 1, 3, 4, 7, 8
END_STREAM = ACK = 1
END_HEADERS = INITIAL_WINDOW_SIZE = 4
FRAME_BYTES = 16384
STREAM_WINDOW_BYTES = 1 << 20  # The server's.


def _frame(kind: int, flags: int, stream: int, payload: bytes = b"") -> bytes:
    return struct.pack(">IBBI", len(payload), kind, flags, stream)[1:] + payload


def _literal(text: str) -> bytes:
    """Encodes up to 254 characters for HPACK."""
    return bytes([len(text)] if len(text) < 127 else [127, len(text) - 127]) + text.encode()


class Burst:
    """One connection. The constructor raises ConnectionError if the server refuses it."""

    def __init__(self, address: str) -> None:
        host, port = address.rsplit(":", 1)
        self._socket = socket.create_connection((host, int(port)), SECONDS_MAX)
        self._input = self._socket.makefile("rb")
        self._stream = -1
        try:
            self._socket.sendall(
                b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
                + _frame(SETTINGS, 0, 0, struct.pack(">HI", INITIAL_WINDOW_SIZE, 1 << 30))
                + _frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30)))
            assert self._read_frame()[0] == SETTINGS
            self._socket.sendall(_frame(SETTINGS, ACK, 0))
        except ConnectionError:
            self.close()
            raise

    def close(self) -> None:
        self._input.close()
        self._socket.close()

    def _read_frame(self) -> tuple[int, int, int, bytes]:
        head = self._input.read(9)
        if not head:
            raise ConnectionError("closed by the server")
        length, kind, flags, stream = struct.unpack(">IBBI", b"\0" + head)
        return kind, flags, stream, self._input.read(length)

    def send(self, path: str, messages: list[bytes], token: str = "") -> None:
        """Starts a call with these serialized requests, and half-closes it."""
        self._stream += 2
        headers = {":method": "POST", ":scheme": "http", ":path": path,
                   "content-type": "application/grpc", "token": token}
        body = b"".join(struct.pack(">BI", 0, len(message)) + message for message in messages)
        assert len(body) <= STREAM_WINDOW_BYTES
        block = b"".join(b"\0" + _literal(name) + _literal(text) for name, text in headers.items())
        self._socket.sendall(b"".join((
            _frame(HEADERS, END_HEADERS, self._stream, block),
            *(_frame(DATA, 0, self._stream, body[at:at + FRAME_BYTES])
              for at in range(0, len(body), FRAME_BYTES)),
            _frame(DATA, END_STREAM, self._stream))))

    def responses(self) -> Iterator[bytes]:
        """Yields the serialized responses until the call ends."""
        data = bytearray()
        while True:
            kind, flags, stream, payload = self._read_frame()
            if kind == GOAWAY or stream == self._stream and (
                    kind == RST_STREAM or kind == HEADERS and flags & END_STREAM):
                return
            data += payload if kind == DATA else b""
            while len(data) >= (end := 5 + int.from_bytes(data[1:5], "big")):
                yield bytes(data[5:end])
                del data[:end]
