# SPDX-License-Identifier: Apache-2.0
"""Starts a store and a Kubernetes control plane on free ports, and renews the leases of nodes."""
import argparse
import contextlib
import dataclasses
import datetime
import http.client
import itertools
import json
import pathlib
import secrets
import ssl
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "tests/harness"))
from ports import free_port

LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
RENEW_SECONDS = 10  # As a kubelet does.
TIMEOUT_SECONDS = 120


class Api(threading.local):
    """An API server client with one connection per thread."""

    def __init__(self, port: int, tls: ssl.SSLContext, token: str) -> None:
        self.token = token
        self.connection = http.client.HTTPSConnection("127.0.0.1", port, context=tls,
                                                      timeout=TIMEOUT_SECONDS)

    def open(self, method: str, path: str, body: Any = None) -> http.client.HTTPResponse:
        kind = "strategic-merge-patch+json" if method == "PATCH" else "json"
        self.connection.request(method, path, body and json.dumps(body), {
            "Authorization": f"Bearer {self.token}", "Content-Type": f"application/{kind}"})
        response = self.connection.getresponse()
        if response.status >= 300:
            error = FileNotFoundError if response.status == 404 else OSError
            raise error(f"{method} {path}: {response.status} {response.read().decode()}")
        return response

    def call(self, method: str, path: str, body: Any = None) -> str:
        return self.open(method, path, body).read().decode()

    def wait_for(self, path: str) -> None:
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while time.monotonic() < deadline:
            with contextlib.suppress(OSError), contextlib.closing(self.connection):
                self.call("GET", path)
                return
            time.sleep(0.2)
        self.call("GET", path)


@dataclasses.dataclass
class ControlPlane:
    api: Api
    store_pid: int
    store_url: str
    stop_kubernetes: Callable[[], None]  # Leaves the store running.


@contextlib.contextmanager
def control_plane(store: list[Any], options: argparse.Namespace,
                  folder: pathlib.Path) -> Iterator[ControlPlane]:
    ports = [free_port() for _ in range(3)]
    client, peer = (f"http://127.0.0.1:{port}" for port in ports[:2])
    server, token = f"https://127.0.0.1:{ports[2]}", secrets.token_hex()
    subprocess.check_output([options.firn, "cert", "dev", "--directory", folder, "--nodes", "1"])
    (folder / "tokens").write_text(f"{token},admin,admin,system:masters\n")
    (folder / "kubeconfig").write_text(json.dumps({
        "clusters": [{"name": "a", "cluster": {"server": server,
                                               "certificate-authority": "ca.pem"}}],
        "users": [{"name": "a", "user": {"token": token}}], "current-context": "a",
        "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}]}))
    api = Api(ports[2], ssl.create_default_context(cafile=folder / "ca.pem"), token)

    with contextlib.ExitStack() as store_stack, contextlib.ExitStack() as stack:
        def start(command: list[Any], flags: str) -> int:
            with open(options.folder / f"{command[0].name}.log", "w") as log:
                process = stack.enter_context(subprocess.Popen(
                    [*command, *flags.split()], cwd=folder, env=dict[str, str](),
                    stdout=log, stderr=log))
            stack.callback(process.kill)
            return process.pid

        pid = start(store, f"""--name=a --data-dir=data --initial-cluster=a={peer}
            --listen-client-urls={client} --advertise-client-urls={client}
            --listen-peer-urls={peer} --initial-advertise-peer-urls={peer}""")
        store_stack.enter_context(stack.pop_all())
        start([options.kubernetes / "kube-apiserver"], f"""--etcd-servers={client}
            --bind-address=127.0.0.1 --advertise-address=127.0.0.1 --secure-port={ports[2]}
            --endpoint-reconciler-type=none --service-cluster-ip-range=10.96.0.0/16
            --tls-cert-file=node-1.pem --tls-private-key-file=node-1.key --token-auth-file=tokens
            --authorization-mode=RBAC --service-account-issuer={server}
            --service-account-key-file=client.pem --service-account-signing-key-file=client.key""")
        api.wait_for("/readyz")
        common = f"""--kubeconfig=kubeconfig --bind-address=127.0.0.1 --secure-port=0
            --leader-elect=false --kube-api-qps={options.qps} --kube-api-burst={options.qps}"""
        start([options.kubernetes / "kube-scheduler"], common)
        start([options.kubernetes / "kube-controller-manager"],
              f"{common} --flex-volume-plugin-dir=plugins")
        api.wait_for("/api/v1/namespaces/default/serviceaccounts/default")
        yield ControlPlane(api, pid, client, stack.close)


def write_lease(api: Api, method: str, name: str) -> None:
    now = datetime.datetime.now(datetime.UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
    api.call(method, LEASES if method == "POST" else f"{LEASES}/{name}", {
        "metadata": {"name": name},
        "spec": {"holderIdentity": name, "leaseDurationSeconds": 40, "renewTime": now}})


def renew_leases(api: Api, names: list[str], done: threading.Event, threads: int) -> None:
    start, renewals = time.monotonic(), []
    with ThreadPoolExecutor(threads) as pool:
        for turn, name in enumerate(itertools.cycle(names)):
            if done.wait(start + turn * RENEW_SECONDS / len(names) - time.monotonic()):
                break
            renewals.append(pool.submit(write_lease, api, "PATCH", name))
    for renewal in renewals:
        renewal.result()


@contextlib.contextmanager
def renewing_leases(api: Api, names: list[str], threads: int) -> Iterator[None]:
    done = threading.Event()
    with ThreadPoolExecutor(1) as background, contextlib.ExitStack() as stack:
        stack.callback(background.submit(renew_leases, api, names, done, threads).result)
        stack.callback(done.set)
        yield
