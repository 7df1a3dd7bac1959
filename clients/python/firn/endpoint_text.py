# SPDX-License-Identifier: Apache-2.0
"""Parses node addresses as people type or paste them: with a scheme, a trailing slash, whitespace
or quotes."""
import re

_SCHEME = re.compile(r"(http|https|grpc)://")
_MAY_HAVE_SECRET = re.compile(r"[@=]|^firn(s|\+unix)?:?/", re.IGNORECASE)
_ADDRESS = re.compile(r"""(\[[^\s/\\@'"\[\]]+\]|[^\s/\\@'":\[\]?#,;=]+):([0-9]{1,5})""")


def read_endpoint(text: str, has_tls: bool) -> str:
    """Returns "host:port", with an IPv6 host in brackets. Raises ValueError if invalid."""
    address = text.strip(" \t\r\n'\"")
    if _MAY_HAVE_SECRET.search(address):
        raise ValueError("an endpoint is not host:port, and is not shown because it may hold a "
                         "secret; firn.open takes a cluster's URL")
    scheme = _SCHEME.match(address)
    if scheme:
        if scheme[1] == "https" and not has_tls:
            raise ValueError(f"endpoint {text!r} requires TLS: pass tls=firn.Tls(...)")
        address = address[scheme.end():]
    address = address.rstrip("/")
    found = _ADDRESS.fullmatch(address)
    if not found or not 0 < int(found[2]) <= 65535:
        raise ValueError(f"endpoint {text!r} is not host:port")
    return address
