# SPDX-License-Identifier: Apache-2.0
"""gRPC and JSON clients that authenticate with a token, a certificate, both or neither."""
import contextlib
import http.client
import re
import ssl
import threading
import typing

import grpc
from google.protobuf import json_format

from methods import METHODS
from wire import fill

SECONDS_MAX = 30
# Matches the access errors of both APIs.
REFUSAL = re.compile("permission denied|user name is empty|invalid auth token|token is not valid|"
                     "no role of the user|users are enabled|revision of auth store is old|"
                     "UNAUTHENTICATED|PERMISSION_DENIED")
# These streams end when the client half-closes.
BIDI_STREAMS = ("/etcdserverpb.Watch/Watch", "/etcdserverpb.Lease/LeaseKeepAlive")


class Answer(typing.NamedTuple):
    """`code` is the gRPC or HTTP status; `said` holds all received bytes."""
    code: str
    text: str = ""
    said: bytes = b""
    messages: tuple = ()

    @property
    def is_ok(self):
        return self.code in ("OK", "200")

    @property
    def is_refusal(self):
        return not self.is_ok and bool(REFUSAL.search(f"{self.code} {self.text}"))

    @property
    def is_unreachable(self):
        return self.code in ("UNAVAILABLE", "NO CONNECTION")


def _failure(error):
    told = error.details() or ""
    metadata = " ".join(f"{key}={value}" for key, value in error.trailing_metadata() or ())
    return Answer(error.code().name, told, f"{told} {metadata}".encode())


def _serialize(message):
    return message.SerializeToString()


def _unchanged(raw):
    return raw


class Caller:
    """`certificates` is a folder with ca.pem, and `certificate` the stem of a key pair in it. JSON
    requests are sent from the address `source`."""

    def __init__(self, token="", certificates=None, certificate="", source=""):
        self.token, self._certificates, self._certificate = token, certificates, certificate
        self._source = (source, 0)
        self._channels = {}

    def _file(self, name):
        return self._certificates / name

    def channel(self, address):
        if address not in self._channels:
            options = [("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0),
                       ("grpc.max_receive_message_length", -1)]
            if self._certificates is None:
                made = grpc.insecure_channel(address, options)
            else:
                pair = [self._file(f"{self._certificate}.{kind}").read_bytes()
                        for kind in ("key", "pem")] if self._certificate else (None, None)
                made = grpc.secure_channel(address, grpc.ssl_channel_credentials(
                    self._file("ca.pem").read_bytes(), *pair), options)
            self._channels[address] = made
        return self._channels[address]

    def close(self):
        for channel in self._channels.values():
            channel.close()
        self._channels = {}

    def _metadata(self):
        return [("token", self.token)] if self.token else []

    def call(self, address, path, *requests, seconds=SECONDS_MAX, wait_for_ready=False):
        """Sends requests given as dicts. Reads a stream until each has a response."""
        method = METHODS[path]
        messages = [fill(method.request(), fields) for fields in requests or ({},)]
        channel = self.channel(address)
        try:
            if not method.streams:
                said = channel.unary_unary(path, _serialize, _unchanged)(
                    messages[0], timeout=seconds, metadata=self._metadata(),
                    wait_for_ready=wait_for_ready)
                return Answer("OK", "", said, (method.response.FromString(said),))
            if not method.is_etcds:
                return _read(channel.unary_stream(path, _serialize, _unchanged)(
                    messages[0], timeout=seconds, metadata=self._metadata()), method, 1)
            is_heard = threading.Event()
            try:
                return _read(channel.stream_stream(path, _serialize, _unchanged)(
                    _send(messages, is_heard if path in BIDI_STREAMS else None),
                    timeout=seconds, metadata=self._metadata()), method, len(messages))
            finally:
                is_heard.set()
        except grpc.RpcError as error:
            return _failure(error)

    @contextlib.contextmanager
    def watch(self, address, **create):
        """Yields responses until the server ends the watch."""
        method = METHODS["/etcdserverpb.Watch/Watch"]
        is_over = threading.Event()
        stream = self.channel(address).stream_stream(
            method.path, _serialize, method.response.FromString)(
                _send([fill(method.request(), {"create_request": create})], is_over),
                timeout=SECONDS_MAX, metadata=self._metadata())
        try:
            yield _until_cancelled(stream)
        finally:
            stream.cancel()
            is_over.set()

    def call_raw(self, address, path, request, seconds=SECONDS_MAX, compression=None):
        """Sends a serialized request to any method. Reads only the first response of a stream."""
        kind = "stream_stream" if path.endswith("Info") else "unary_unary"
        invoke = getattr(self.channel(address), kind)(path, _unchanged, _unchanged)
        try:
            if kind == "unary_unary":
                return Answer("OK", "", invoke(request, timeout=seconds, metadata=self._metadata(),
                                               compression=compression))
            return Answer("OK", "", next(invoke(iter([request]), timeout=seconds,
                                                metadata=self._metadata())))
        except grpc.RpcError as error:
            return _failure(error)

    def json(self, address, path, *requests, version="/v3"):
        method = METHODS[path]
        body = "\n".join(json_format.MessageToJson(fill(method.request(), fields), indent=None,
                                                   preserving_proto_field_name=True)
                         for fields in requests or ({},))
        return self.http(address, "POST", version + method.json_path, body.encode(),
                         answers=len(requests) if path.endswith("/Watch") else 1)

    def http(self, address, verb, path, body=None, headers=None, answers=1):
        """Sends an HTTP request. An endless response is cut off after the given line count."""
        host, port = address.rsplit(":", 1)
        connection = http.client.HTTPConnection(host, int(port), timeout=SECONDS_MAX,
                                                source_address=self._source)
        if self._certificates is not None:
            context = ssl.create_default_context(cafile=self._file("ca.pem"))
            if self._certificate:
                context.load_cert_chain(self._file(f"{self._certificate}.pem"),
                                        self._file(f"{self._certificate}.key"))
            connection = http.client.HTTPSConnection(host, int(port), timeout=SECONDS_MAX,
                                                     context=context)
        sent = {"Authorization": self.token} if self.token else {}
        try:
            connection.request(verb, path, body, {**sent, **(headers or {})})
            response = connection.getresponse()
            if response.chunked and response.status == 200:
                said = b"".join(_lines(response, answers))
            else:
                said = response.read()
        except (OSError, http.client.HTTPException) as error:
            return Answer("NO CONNECTION", str(error))
        finally:
            connection.close()
        is_error = response.status != 200 or b'"canceled":true' in said or b'{"error"' in said
        text = said.decode(errors="replace") if is_error else ""
        return Answer("CANCELLED" if is_error and response.status == 200 else str(response.status),
                      text, said)


def _send(messages, is_heard):
    yield from messages
    if is_heard:
        is_heard.wait()


def _until_cancelled(stream):
    try:
        for answer in stream:
            yield answer
            if answer.canceled:
                return
    except grpc.RpcError as error:
        if error.code() == grpc.StatusCode.DEADLINE_EXCEEDED:
            raise


def _lines(response, answers):
    """Reads the given number of lines. For a watch, lines with events do not count."""
    while answers > 0 and (line := response.readline()):
        yield line
        answers -= b'"events"' not in line


def _read(stream, method, answers):
    """Like _lines, for gRPC."""
    said, messages = [], []
    for raw in stream:
        said.append(raw)
        messages.append(method.response.FromString(raw))
        reason = getattr(messages[-1], "cancel_reason", "")
        if reason:
            stream.cancel()
            return Answer("CANCELLED", reason, b"".join(said), tuple(messages))
        answers -= not getattr(messages[-1], "events", ())
        if answers == 0:
            stream.cancel()
            return Answer("OK", "", b"".join(said), tuple(messages))
    return Answer("ENDED", f"after {len(said)} answers", b"".join(said), tuple(messages))
