# SPDX-License-Identifier: Apache-2.0
"""etcd's metrics, health probes and HTTP errors. alerts_test.py covers faults."""
import json
import pathlib
import re
import socket
import ssl
import urllib.request
from collections.abc import Iterator

import grpc
import pytest

from program import run
from scrape import Scrape, fetch
from servers import ETCD, Etcd, Firn, NotReady
from waiting import until
from wire import Wire


@pytest.fixture(name="node", scope="module")
def _node() -> Iterator[Firn]:
    with Firn(etcd_metrics_listen="http://127.0.0.1:0") as node:
        yield node


def metrics_address(node: Firn, scheme: str = "http") -> str:
    return re.findall(rf"serving etcd metrics.*{scheme}://([\d.:]+)", node.log())[0]


def test_counts_grpc_and_json_calls_and_their_operations(node: Firn) -> None:
    before = Scrape(node)
    put = {"request_put": {"key": b"a"}}
    with Wire(node.address) as wire:
        wire.call("KV/Put", {"key": b"a", "value": bytes(5000)})
        wire.call("KV/Range", {"key": b"a"})
        wire.call("KV/Txn", {"failure": [put], "success": [put, {"request_txn": {
            "compare": [{"key": b"b", "version": 7}],
            "failure": [{"request_delete_range": {"key": b"b"}}]}}]})
        wire.call("Lease/LeaseGrant", {"ID": 1, "TTL": 600})
        wire.call("Lease/LeaseRevoke", {"ID": 1})
        for request in ({"key": b"a", "lease": 1}, {"key": b"a", "value": bytes(3 << 20)}):
            with pytest.raises(grpc.RpcError):
                wire.call("KV/Put", request)
    fetch(node.address, "/v3/kv/put", '{"key":"YQ=="}')
    after = Scrape(node)

    def increase(metric: str, **labels: str) -> float:
        return after.sum(metric, **labels) - before.sum(metric, **labels)

    for code, count in {"OK": 2, "NotFound": 1, "ResourceExhausted": 1}.items():
        assert increase("grpc_server_handled_total", grpc_method="Put", grpc_code=code) == count
    for name, count in {"started_total": 4, "handling_seconds_count": 4, "msg_received_total": 3,
                        "msg_sent_total": 2}.items():
        assert increase(f"grpc_server_{name}", grpc_method="Put") == count, name
    for name, count in {"mvcc_put": 3, "mvcc_delete": 1, "mvcc_range": 1, "mvcc_txn": 1,
                        "debugging_lease_granted": 1, "debugging_lease_revoked": 1,
                        "server_proposals_failed": 0}.items():
        assert increase(f"etcd_{name}_total") == count, name
    for direction in ("received", "sent"):
        assert 5000 < increase(f"etcd_network_client_grpc_{direction}_bytes_total") < 6000
    assert increase("etcd_disk_wal_fsync_duration_seconds_count") >= 5
    assert after.sum("etcd_server_proposals_pending") == 0
    assert after.sum("etcd_server_leader_changes_seen_total") == 1
    assert 1 << 20 < after.sum("process_resident_memory_bytes") < 4 << 30
    assert 3 < after.sum("process_open_fds") < after.sum("process_max_fds")


def test_abandoned_watches_count_as_cancelled(node: Firn) -> None:
    def watches() -> list[float]:
        now = Scrape(node)
        return [now.sum("etcd_debugging_mvcc_watch_stream_total"),
                now.sum("etcd_debugging_mvcc_watcher_total"),
                now.sum("grpc_server_handled_total", grpc_method="Watch", grpc_code="Canceled")]

    with (Wire(node.address) as wire, urllib.request.urlopen(
            f"http://{node.address}/v3/watch", b'{"create_request":{"key":"dw=="}}', 60)):
        stream = wire.stream("Watch/Watch", iter([{"create_request": {"key": b"w"}}] * 2))
        next(stream)
        until(lambda: watches() == [2, 3, 0], "the watches are open")
    until(lambda: watches() == [0, 0, 2], "the watches have ended")


@pytest.mark.skipif(ETCD is None, reason="etcd is not installed: apt-get install etcd-server")
def test_types_labels_and_buckets_match_etcds(node: Firn) -> None:
    with Etcd() as etcd:
        ours, theirs = Scrape(node), Scrape(etcd)
    shared = ours.types.keys() & theirs.types.keys()
    assert len(shared) >= 35
    assert [name for name in shared if ours.types[name] != theirs.types[name]] == []
    for name, labels in theirs.series:
        if "etcdserverpb" in labels or name.removesuffix("_bucket") in shared - {name}:
            assert (name, labels) in ours.series


def test_both_ports_serve_the_probes(node: Firn) -> None:
    for address in (node.address, metrics_address(node)):
        for path, body in {
                "/livez": "ok\n", "/readyz": "ok\n", "/livez/serializable_read": "ok\n",
                "/livez?verbose&exclude=serializable_read": "ok\n",
                "/readyz/linearizable_read?verbose=1": "[+]linearizable_read ok\nok\n",
                "/readyz?exclude=non_learner&verbose&exclude=x&exclude=linearizable_read":
                "[+]data_corruption ok\n[+]serializable_read ok\nok\n",
                "/health": '{"health":"true","reason":""}'}.items():
            assert fetch(address, path) == (200, body)
        for path in ("/", "/livez/non_learner", "/readyz/", "/readyzz", "/health/x"):
            assert fetch(address, path) == (404, "404 page not found\n")
        assert fetch(address, "/readyz", "")[0] == 405
        assert "firn_ready 1" in fetch(address, "/metrics")[1]


def test_the_metrics_port_does_not_serve_the_api(node: Firn) -> None:
    assert fetch(metrics_address(node), "/v3/kv/range", '{"key":"YQ=="}')[0] == 404
    with Wire(metrics_address(node)) as wire, pytest.raises(grpc.RpcError):
        wire.call("KV/Range", {"key": b"a"})


def test_errors_have_etcds_statuses_and_codes(node: Firn) -> None:
    for path, body, expected in (("/v3/auth/enable", "{}", (400, 9)), ("/v3/x", "{}", (404, 5)),
                                 ("/v3/kv/range", None, (501, 12))):
        status, text = fetch(node.address, path, body)
        assert (status, json.loads(text)["code"]) == expected


def test_a_stream_that_fails_at_once_has_an_error_status() -> None:
    with Firn() as node:
        for path, body in (("user/add", '{"name":"root","options":{"no_password":true}}'),
                           ("user/grant", '{"user":"root","role":"root"}'), ("enable", "{}")):
            assert fetch(node.address, f"/v3/auth/{path}", body)[0] == 200
        status, text = fetch(node.address, "/v3/maintenance/snapshot", "{}")
        assert (status, json.loads(text)["error"]["code"]) == (400, 3)
        assert fetch(node.address, "/readyz")[0] == 200


def test_an_https_port_requires_the_client_certificate(tmp_path: pathlib.Path) -> None:
    run("cert", "dev", "--directory", tmp_path, "--nodes", "1")
    with Firn(etcd_metrics_listen="http://127.0.0.1:0,https://127.0.0.1:0",
              tls_certificate=tmp_path / "node-1.pem", tls_key=tmp_path / "node-1.key",
              tls_client_ca=tmp_path / "ca.pem", tls_client_certificates="required") as node:
        assert fetch(metrics_address(node), "/livez")[0] == 200
        url = f"https://{metrics_address(node, 'https')}/livez"
        context = ssl.create_default_context(cafile=tmp_path / "ca.pem")
        with pytest.raises(OSError):
            urllib.request.urlopen(url, timeout=60, context=context)
        context.load_cert_chain(tmp_path / "client.pem", tmp_path / "client.key")
        assert urllib.request.urlopen(url, timeout=60, context=context).read() == b"ok\n"
        assert node.stop() == 0


def test_unusable_urls_are_rejected() -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        for url, message in {
                "127.0.0.1:0": "use http://host:port", "http://127.0.0.1": "use http://host:port",
                "https://127.0.0.1:0": "requires TLS",
                f"http://127.0.0.1:{taken.getsockname()[1]}": "set --etcd-metrics-listen"}.items():
            with pytest.raises(NotReady, match=message):
                Firn(etcd_metrics_listen=url)
    with pytest.raises(NotReady, match="set etcd-listen"):
        Firn(etcd_metrics_listen="http://127.0.0.1:0", etcd_listen="")
