# SPDX-License-Identifier: Apache-2.0
"""etcd guarantees that can only be checked against a running server."""
import base64
import contextlib
import http.client
import itertools
import json
import random

import grpc
import pytest

from program import run
from scrape import expected_limit
from servers import Firn
from waiting import until
from wire import Wire

ALL = {"key": b"\0", "range_end": b"\0"}


def put_keys(server: Firn, keys: list[bytes], per_request: int) -> None:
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


def test_large_watch_responses_are_fragmented_on_request() -> None:
    with Firn() as server, Wire(server.address) as wire:
        for key in (b"a", b"b", b"c"):
            wire.call("KV/Put", {"key": key, "value": key * 800_000})
        create = {"create_request": {**ALL, "prev_kv": True, "fragment": True}}
        watch = wire.stream("Watch/Watch", iter([create]))
        assert next(watch)["created"]
        wire.call("KV/DeleteRange", ALL)
        assert [(len(part["events"]), "fragment" in part)
                for part in (next(watch), next(watch))] == [(2, True), (1, False)]


def test_events_carry_values_of_every_size() -> None:
    sizes = itertools.chain.from_iterable(itertools.product((1, 257, 4095, 4096, 40_000), repeat=2))
    values = [random.Random(seed).randbytes(size) for seed, size in enumerate(sizes)]
    expected = [base64.b64encode(value).decode() for value in values]
    create = {"create_request": {**ALL, "prev_kv": True, "start_revision": 2}}
    with Firn() as server, Wire(server.address) as wire:
        live = wire.stream("Watch/Watch", iter([create]))
        assert next(live)["created"]
        for value in values:
            wire.call("KV/Put", {"key": b"k", "value": value})
        for watch in (live, wire.stream("Watch/Watch", iter([create]))):
            arriving = (event for response in watch for event in response.get("events", []))
            events = list(itertools.islice(arriving, len(values)))
            assert [event["kv"]["value"] for event in events] == expected
            assert [event["prev_kv"]["value"] for event in events[1:]] == expected[:-1]


def test_a_delete_too_large_for_the_engine_is_refused() -> None:
    with Firn() as server, Wire(server.address) as wire:
        put_keys(server, [(b"%04d" % number).ljust(60_000) for number in range(1_130)], 20)
        with expected_limit(server, "deleted_keys"), pytest.raises(grpc.RpcError, match="too many keys"):
            wire.call("KV/DeleteRange", ALL)
        assert wire.call("KV/DeleteRange", {"key": b"0", "range_end": b"0830"})["deleted"] == "830"


def test_a_key_too_long_for_the_engine_is_refused() -> None:
    longest = b"k" * 65_522
    with Firn() as server, Wire(server.address) as wire:
        wire.call("Lease/LeaseGrant", {"ID": 7, "TTL": 600})
        with expected_limit(server, "key_size"), pytest.raises(grpc.RpcError, match="too long"):
            wire.call("KV/Put", {"key": longest + b"k", "lease": 7})
        wire.call("KV/Txn", {"compare": [{"key": longest * 2, "version": 0}],
                             "success": [{"request_delete_range": {"key": longest * 2}}]})
        wire.call("KV/Put", {"key": longest, "lease": 7})


def test_watch_is_canceled_at_the_first_event_it_may_not_see() -> None:
    """Granting the permission again must not resume the watch after a gap."""
    revoked, kept = "YQ==", "Yg=="
    with Firn(workers=1) as server, contextlib.ExitStack() as connections:
        def send(path: str, token: str, *requests: dict) -> http.client.HTTPConnection:
            connection = http.client.HTTPConnection(server.address, timeout=60)
            connections.callback(connection.close)
            connection.request("POST", f"/v3/{path}", "".join(map(json.dumps, requests)),
                               {"Authorization": token})
            return connection

        def call(path: str, token: str = "", **fields: object) -> dict:
            response = send(path, token, fields).getresponse()
            assert response.status == 200, response.read()
            return json.load(response)

        put_keys(server, [b"%04d" % number for number in range(512)], 128)
        for name in ("root", "ann"):
            call("auth/user/add", name=name, password="secret")
            call("auth/role/add", name=name)
            call("auth/user/grant", user=name, role=name)
        for key in (revoked, kept):
            call("auth/role/grant", name="ann", perm={"key": key})
        call("auth/enable")
        root, ann = (call("auth/authenticate", name=name, password="secret")["token"]
                     for name in ("root", "ann"))
        stream = send("watch", ann, {"create_request": {"key": revoked, "watch_id": 1}},
                      {"create_request": {"key": kept, "watch_id": 2}}).getresponse()
        responses = (json.loads(line)["result"] for line in stream)
        assert next(responses)["created"] and next(responses)["created"]

        call("auth/role/revoke", root, role="ann", key=revoked)
        call("kv/range", root, key=kept)  # Caches the token, so that root needs no worker.
        scan = {"request_range": {"key": "AA==", "range_end": "AA==", "count_only": True}}
        send("kv/txn", root, {"success": [scan] * 128})  # Keeps the only worker busy.
        call("kv/put", root, key="Yw==")
        puts = [{"request_put": {"key": key}} for key in (revoked, kept)]
        call("kv/txn", root, success=puts)
        seen = [next(responses)]
        call("auth/role/grant", root, name="ann", perm={"key": revoked})
        call("kv/txn", root, success=puts)
        seen += [next(responses), next(responses)]
        assert [(each["watch_id"], "canceled" in each) for each in seen] == [
            ("1", True), ("2", False), ("2", False)]
        assert "permission denied" in seen[0]["cancel_reason"]


def probes(server: Firn) -> list[int]:
    """The statuses of two liveness probes, then of two readiness probes."""
    statuses = []
    for path in ("/livez", "/health?exclude=NOSPACE&serializable=true", "/readyz", "/health"):
        with contextlib.closing(http.client.HTTPConnection(server.address, timeout=60)) as page:
            page.request("GET", path)
            statuses.append(page.getresponse().status)
    return statuses


def voters(server: Firn) -> int:
    return run("members", "--node", server.addresses["client"]).stdout.count(" voter ")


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
