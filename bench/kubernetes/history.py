# SPDX-License-Identifier: Apache-2.0
"""Saves all writes of a store in the format of ../records/datasets.py."""
import base64
import contextlib
import http.client
import json
import pathlib
import struct
from collections.abc import Iterator

from control_plane import TIMEOUT_SECONDS


def puts(url: str) -> Iterator[tuple[bytes, bytes]]:
    """Watches all keys from the first revision to the current one, through the JSON gateway."""
    connection = http.client.HTTPConnection(url.removeprefix("http://"), timeout=TIMEOUT_SECONDS)
    with contextlib.closing(connection):
        connection.request("POST", "/v3/watch", json.dumps(
            {"create_request": {"key": "AA==", "range_end": "AA==", "start_revision": 1}}))
        results = (json.loads(line)["result"] for line in connection.getresponse())
        last_revision = int(next(results)["header"]["revision"])
        for result in results:
            if result.get("canceled"):
                raise OSError("Kubernetes has compacted the history; use fewer --pods")
            pairs = [event["kv"] for event in result.get("events", [])]
            yield from ((base64.b64decode(pair["key"]), base64.b64decode(pair["value"]))
                        for pair in pairs if "value" in pair)
            if pairs and int(pairs[-1]["mod_revision"]) >= last_revision:
                return
        raise OSError("the store closed the watch before the end of its history")


def write_history(url: str, path: pathlib.Path) -> int:
    """Returns the size of the file."""
    return path.write_bytes(b"".join(struct.pack("<I", len(field)) + field
                                     for put in puts(url) for field in put))
