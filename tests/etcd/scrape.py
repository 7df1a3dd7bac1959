# SPDX-License-Identifier: Apache-2.0
"""Reads a server's monitoring endpoints."""
import contextlib
import http.client
import re
from collections.abc import Iterator

from servers import Server


def fetch(address: str, path: str, body: str | None = None) -> tuple[int, str]:
    """Sends a GET, or a POST if there is a body."""
    with contextlib.closing(http.client.HTTPConnection(address, timeout=60)) as connection:
        connection.request("GET" if body is None else "POST", path, body)
        response = connection.getresponse()
        return response.status, response.read().decode()


class Scrape:
    """One response of /metrics."""

    def __init__(self, server: Server) -> None:
        text = fetch(server.address, "/metrics")[1]
        self.types = dict(re.findall(r"(?m)^# TYPE (\w+) (\w+)$", text))
        self.series = {(name, labels): float(value) for name, labels, value in
                       re.findall(r"(?m)^(\w+)(?:\{(.*)\})? (\S+)$", text)}

    def sum(self, metric: str, **labels: str) -> float:
        values = [value for (name, text), value in self.series.items() if name == metric
                  and all(f'{label}="{wanted}"' in text for label, wanted in labels.items())]
        assert values, (metric, labels)
        return sum(values)


def times_reached(server: Server, limit: str) -> float:
    return Scrape(server).sum("firn_limit_reached_total", limit=limit)


@contextlib.contextmanager
def expected_limit(server: Server, limit: str) -> Iterator[None]:
    """Fails unless the block reaches the limit. tests/tidy looks for this name."""
    before = times_reached(server, limit)
    yield
    assert times_reached(server, limit) > before, f"{limit} was not reached"
