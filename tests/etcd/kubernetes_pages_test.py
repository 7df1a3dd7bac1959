# SPDX-License-Identifier: Apache-2.0
"""Runs docs/etcd/kubernetes.md and migration.md with a real kube-apiserver."""
import base64
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import os
import pathlib
import shutil
import ssl
import threading
import time
from typing import Any

import pytest

from etcd_release import EtcdRelease
from kubernetes_release import find_kubernetes
from pages import Shell, sections
from waiting import until

KUBERNETES, MIGRATION = "etcd/kubernetes.md", "etcd/migration.md"
CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"
ETCDCTL = "etcdctl --endpoints https://$live"
WRITE_INTERVAL_SECONDS = 0.02


@pytest.fixture(name="kubernetes", scope="session")
def _kubernetes() -> list[pathlib.Path]:
    """The folders to add to PATH for Kubernetes' programs.

    It may download them. Session scope makes it run before a test's shell enters a private network."""
    for tool in ("curl", "jq", "openssl"):
        if not shutil.which(tool):
            pytest.skip(f"{tool} is missing: apt-get install {tool}")
    return [find_kubernetes("kube-apiserver", "kubectl")]


@pytest.fixture(name="etcd")
def _etcd() -> pathlib.Path:
    """The folder of etcd, etcdctl and etcdutl."""
    return pathlib.Path(os.environ.get("FIRN_ETCD") or EtcdRelease().etcd.parent).absolute()


def version(item: Any) -> int:
    return int(item["metadata"]["resourceVersion"])


class Clients:
    """A writer that creates, updates and deletes ConfigMaps, and one watch that never reconnects.

    A change is its event type, the object's name, and its resource version (0 for a delete, whose
    response has none)."""

    def __init__(self, shell: Shell) -> None:
        self._tls = ssl.create_default_context(cafile=shell.directory / "certs/ca.pem")
        self._headers = {"Authorization": shell.run('echo -n "Bearer $token"'),
                         "Content-Type": "application/json"}
        self._stopping = threading.Event()
        self._acknowledged: list[tuple[str, str, int]] = []
        self._times: list[float] = []
        self._events: list[tuple[str, str, int]] = []
        watch = self._send(self._connect(), "GET", f"{CONFIG_MAPS}?watch=1&resourceVersion=0")
        pool = concurrent.futures.ThreadPoolExecutor()
        self._watcher, self._writer = pool.submit(self._watch, watch), pool.submit(self._write)
        pool.shutdown(wait=False)

    def _connect(self) -> http.client.HTTPSConnection:
        return http.client.HTTPSConnection("127.0.0.1", 6443, context=self._tls, timeout=300)

    def _send(self, connection: http.client.HTTPSConnection, method: str, path: str,
              body: Any = None) -> http.client.HTTPResponse:
        connection.request(method, path, body and json.dumps(body), self._headers)
        return connection.getresponse()

    def _watch(self, stream: http.client.HTTPResponse) -> None:
        for event in map(json.loads, stream):
            assert event["type"] != "ERROR", event
            name = event["object"]["metadata"]["name"]
            if name == "end":
                return
            self._events.append((event["type"], name, version(event["object"])))
        raise AssertionError("the API server closed the watch")

    def _write(self) -> None:
        connection = self._connect()
        for number in itertools.count():
            name = f"map-{number}"
            steps = [("ADDED", "POST", ""), ("MODIFIED", "PUT", f"/{name}"),
                     ("DELETED", "DELETE", f"/{name}")]
            for kind, method, path in steps[:1 + number % 3]:
                if self._stopping.wait(WRITE_INTERVAL_SECONDS):
                    return
                body = {"metadata": {"name": name}, "data": {"last": kind}}
                response = self._send(connection, method, CONFIG_MAPS + path,
                                      None if kind == "DELETED" else body)
                item = json.load(response)
                if response.status >= 500 or response.status == 429:
                    break  # The outcome is unknown, so leave this object alone.
                assert response.status < 300, item
                self._acknowledged.append((kind, name, 0 if kind == "DELETED" else version(item)))
                self._times.append(time.monotonic())

    def await_writes(self) -> float:
        """Waits for more writes. Returns the longest pause between two since the last call."""
        count = len(self._times) + 30
        until(lambda: len(self._times) >= count or self._writer.done() and self._writer.result(),
              "writes succeed")
        pause = max(later - earlier for earlier, later in itertools.pairwise(self._times[:count]))
        del self._times[:count - 1]
        return pause

    def close(self) -> None:
        self._stopping.set()

    def verify(self) -> dict[str, int]:
        """Stops and checks the history. Returns the version of each object that must exist."""
        self.close()
        self._writer.result(120)
        end = json.load(self._send(self._connect(), "POST", CONFIG_MAPS,
                                   {"metadata": {"name": "end"}}))
        self._watcher.result(120)
        for changes in (self._acknowledged, self._events):
            versions = [number for _, _, number in changes if number]
            assert versions == sorted(set(versions)), "resource versions went back or repeated"
        seen = {(kind, name, 0 if kind == "DELETED" else number)
                for kind, name, number in self._events}
        assert not set(self._acknowledged) - seen, "the watch missed acknowledged writes"
        deleted = {name for kind, name, _ in self._events if kind == "DELETED"}
        return {"end": version(end),
                **{name: number for _, name, number in self._events if name not in deleted}}


def stored(shell: Shell, prefix: str, field: str) -> dict[str, int]:
    """Reads a field of each key from the store itself, bypassing the API server's cache."""
    keys = json.loads(shell.run(f"{ETCDCTL} get --prefix {prefix} -w json")).get("kvs", [])
    return {base64.b64decode(key["key"]).decode().removeprefix(prefix): key.get(field, 0)
            for key in keys}


def put_with_lease(shell: Shell, key: str, seconds: int) -> str:
    lease = shell.run(f"{ETCDCTL} lease grant {seconds}").split()[1]
    shell.run(f"{ETCDCTL} put --lease {lease} {key} value")
    return lease


def test_api_server_runs_on_firn_with_mutual_tls(tmp_path: pathlib.Path,
                                                 kubernetes: list[pathlib.Path]) -> None:
    with Shell(tmp_path, *kubernetes) as shell:
        assert shell.follow(KUBERNETES).endswith("hello")
        assert shell.run("curl -fs --cacert certs/ca.pem https://127.0.0.1:2379/v3/kv/range "
                         """-d '{"key": "AA=="}' || echo -n refused""") == "refused"


def test_live_migration_and_rollback_lose_nothing(
        tmp_path: pathlib.Path, kubernetes: list[pathlib.Path], etcd: pathlib.Path,
        capsys: pytest.CaptureFixture[str]) -> None:
    set_up, stage, freeze, copy, switch, move_back, abort = sections(MIGRATION).values()
    with Shell(tmp_path, etcd, *kubernetes) as shell:
        shell.follow(KUBERNETES, "Create certificates")
        shell.run(set_up)
        shell.follow(KUBERNETES, "Start the API server")
        clients = shell.enter_context(contextlib.closing(Clients(shell)))
        event = {"metadata": {"name": "leased"}, "involvedObject": {"namespace": "default"}}
        shell.run("kubectl create --raw /api/v1/namespaces/default/events -f - "
                  f"<<<'{json.dumps(event)}'")
        lease = stored(shell, "/registry/events/default/", "lease")["leased"]
        clients.await_writes()
        shell.run(f"{ETCDCTL} compact $(($(revision $live) - 20))")

        # A frozen etcd serves reads, and neither a delete nor an expiry changes its revision.
        shell.run(stage)
        short_lease = put_with_lease(shell, "/expiring", 5)
        shell.run(freeze)
        shell.run("kubectl get event leased")
        assert "corrupt cluster" in shell.run("kubectl delete event leased || true")
        shell.await_success(
            f"(($({ETCDCTL} lease timetolive {short_lease} -w json | jq .ttl) < 0))")
        shell.run(copy + abort)
        clients.await_writes()

        shell.run(stage)
        for target, commands in (("Firn", freeze + copy + switch), ("etcd", move_back)):
            put_with_lease(shell, "/expiring", 5)
            shell.run(commands)
            with capsys.disabled():
                print(f"\nmove to {target}: no writes for {clients.await_writes():.1f} s")
            assert "/registry/events/default/leased" in shell.run(
                f"{ETCDCTL} lease timetolive --keys {lease:x}")
            shell.await_success(f"! {ETCDCTL} get /expiring | grep value")
            assert not stored(shell, "/expiring", "lease")
        assert clients.verify() == stored(shell, "/registry/configmaps/default/", "mod_revision")
