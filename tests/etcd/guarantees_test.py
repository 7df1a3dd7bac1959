# SPDX-License-Identifier: Apache-2.0
"""Guarantees of etcd that take a whole server to check."""
import contextlib
import http.client
import json
import subprocess

import grpc
import pytest

from servers import PROGRAM, Firn, until
from wire import Wire

ALL = {"key": b"\0", "range_end": b"\0"}


def put_keys(server: Firn, keys: list[bytes], per_request: int) -> None:
    until(lambda: "every member supports" in server.log(), "the cluster level is raised")
    with Wire(server.address) as wire:
        for first in range(0, len(keys), per_request):
            wire.call("KV/Txn", {"success": [{"request_put": {"key": key}}
                                             for key in keys[first:first + per_request]]})


def test_a_watcher_gets_a_large_delete_in_one_response() -> None:
    count = 70_000
    with Firn() as server, Wire(server.address) as wire:
        put_keys(server, [b"%05d" % number for number in range(count)], 128)
        watch = wire.stream("Watch/Watch", iter([{"create_request": ALL}]))
        assert next(watch)["created"]
        revision = wire.call("KV/DeleteRange", ALL)["header"]["revision"]
        assert [event["kv"]["mod_revision"]
                for event in next(watch)["events"]] == [revision] * count


def test_a_delete_too_large_for_the_engine_is_refused() -> None:
    with Firn() as server, Wire(server.address) as wire:
        put_keys(server, [(b"%04d" % number).ljust(60_000) for number in range(1_130)], 20)
        with pytest.raises(grpc.RpcError, match="too many keys"):
            wire.call("KV/DeleteRange", ALL)
        assert wire.call("KV/DeleteRange", {"key": b"0", "range_end": b"0830"})["deleted"] == "830"


def test_a_key_too_long_for_the_engine_is_refused() -> None:
    longest = b"k" * 65_522
    with Firn() as server, Wire(server.address) as wire:
        wire.call("Lease/LeaseGrant", {"ID": 7, "TTL": 600})
        with pytest.raises(grpc.RpcError, match="too long"):
            wire.call("KV/Put", {"key": longest + b"k", "lease": 7})
        wire.call("KV/Txn", {"compare": [{"key": longest * 2, "version": 0}],
                             "success": [{"request_delete_range": {"key": longest * 2}}]})
        wire.call("KV/Put", {"key": longest, "lease": 7})


def probes(server: Firn) -> list[int]:
    """The statuses of two liveness probes, then of two readiness probes."""
    statuses = []
    for path in ("/livez", "/health?exclude=NOSPACE&serializable=true", "/readyz", "/health"):
        with contextlib.closing(http.client.HTTPConnection(server.address, timeout=60)) as page:
            page.request("GET", path)
            statuses.append(page.getresponse().status)
    return statuses


def voters(server: Firn) -> int:
    return subprocess.run([PROGRAM, "members", "--node", server.addresses["client"]], check=True,
                          capture_output=True, text=True).stdout.count(" voter ")


def test_a_member_without_a_quorum_is_live_and_serves_only_if_it_has_caught_up() -> None:
    stale = {"key": b"key", "serializable": True}
    with (Firn() as first, Firn(join=first.addresses["client"]) as second,
          Firn(join=first.addresses["client"]) as late):
        until(lambda: voters(late) == 3, "three voters")
        late.stop()
        with Wire(first.address) as wire:
            revision = wire.call("KV/Put", {"key": b"key"})["header"]["revision"]
            second.kill()
            until(lambda: probes(first)[-2:] == [503, 503], "the quorum is lost")
            assert probes(first)[:2] == [200, 200]
            assert wire.call("KV/Range", stale)["count"] == "1"
        first.kill()

        late.start(has_quorum=False)
        assert probes(late) == [200, 200, 503, 503]
        assert voters(late) == 3
        with Wire(late.address) as wire, pytest.raises(grpc.RpcError):
            wire.call("KV/Range", stale, timeout=0.3)
        with contextlib.closing(http.client.HTTPConnection(late.address, timeout=60)) as held:
            held.request("POST", "/v3/maintenance/status", "{}")
            first.start()
            answer = held.getresponse()
            assert answer.status == 503 or json.load(answer)["header"]["revision"] == revision
        until(lambda: probes(late) == [200] * 4, "the member is ready")
