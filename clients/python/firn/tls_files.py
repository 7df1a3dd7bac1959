# SPDX-License-Identifier: Apache-2.0
"""Reads the files of a `Tls`, which may be in the middle of a renewal.

gRPC must never get such files. It aborts the process for an empty key or certificate, and a channel
with other damage fails its calls in a way that does not show that they were not sent."""
import contextlib
import os
import pathlib
import re

import grpc

from firn.options import Tls

_BLOCK = re.compile(rb"-----BEGIN ([^-]+)-----[^-]+-----END \1-----")
type _Pems = list[bytes | None]


def _check_whole(path: pathlib.Path, pem: bytes) -> None:
    if not 0 < len(_BLOCK.findall(pem)) == pem.count(b"-----BEGIN"):
        raise ValueError(f"{path} is not a complete, unencrypted PEM file")


def _check_contents(authorities: pathlib.Path | None, key: pathlib.Path | None,
                    certificate: pathlib.Path | None) -> None:
    """ssl takes a key only from a file, so it cannot check a pair that is partly in memory.
    It is imported late, because some builds of Python lack it."""
    import ssl  # pylint: disable=import-outside-toplevel

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    with contextlib.suppress(ssl.SSLError):  # The strength of a key is for gRPC to judge.
        context.set_ciphers("DEFAULT:@SECLEVEL=0")
    for path in filter(None, (authorities, certificate)):
        try:
            context.load_verify_locations(path)
        except ssl.SSLError as error:
            raise ValueError(f"{path} holds no valid certificate") from error
    if key and certificate:
        try:
            context.load_cert_chain(certificate, key, password=b"")  # None would prompt for one.
        except ssl.SSLError as error:
            raise ValueError(f"key {key} does not match certificate {certificate}") from error


class TlsFiles:
    """Keeps the last valid credentials. Raises OSError or ValueError if the first are not."""

    def __init__(self, tls: Tls) -> None:
        if (tls.key, tls.certificate) != (None, None) and not (tls.key and tls.certificate):
            raise ValueError("firn.Tls needs both a certificate and its key, or neither")
        self._pems: _Pems = []
        self._files: list[pathlib.Path | None] = []
        for source in tls.authorities, tls.key, tls.certificate:  # In gRPC's order.
            if isinstance(source, str | os.PathLike):
                path = pathlib.Path(source)
                self._pems.append(pem := path.read_bytes())
                _check_whole(path, pem)
                self._files.append(path if path.is_file() else None)  # A pipe can be read once.
            else:
                self._pems.append(source)
                self._files.append(None)
        if any(self._files):
            _check_contents(*self._files)
        self._credentials = grpc.ssl_channel_credentials(*self._pems)

    def credentials(self) -> grpc.ChannelCredentials:
        with contextlib.suppress(OSError, ValueError):
            if (pems := self._read()) != self._pems:
                for path, pem in zip(self._files, pems):
                    if path:
                        _check_whole(path, pem or b"")
                _check_contents(*self._files)
                if self._read() == pems:  # Otherwise ssl may have checked other contents.
                    self._pems, self._credentials = pems, grpc.ssl_channel_credentials(*pems)
        return self._credentials

    def _read(self) -> _Pems:
        return [path.read_bytes() if path else pem for path, pem in zip(self._files, self._pems)]
