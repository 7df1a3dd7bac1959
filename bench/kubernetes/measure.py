# SPDX-License-Identifier: Apache-2.0
"""Compares Firn with etcd under a Kubernetes control plane that starts pods on simulated nodes."""
import argparse
import collections
import contextlib
import datetime
import http.client
import itertools
import json
import math
import os
import pathlib
import re
import secrets
import socket
import ssl
import statistics
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
PODS = "/api/v1/namespaces/default/pods"
RENEW_SECONDS = 10  # As a kubelet does.
REPLICAS = 100  # Per Deployment.
TIMEOUT_SECONDS = 120
READY = [{"type": "Ready", "status": "True"}]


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
            raise OSError(f"{method} {path}: {response.status} {response.read().decode()}")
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


@contextlib.contextmanager
def control_plane(store: list[Any], options: argparse.Namespace,
                  folder: pathlib.Path) -> Iterator[tuple[Api, int]]:
    """Yields a client and the store's process ID."""
    with contextlib.ExitStack() as stack:
        ports = [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1]
                 for _ in range(3)]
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

    with contextlib.ExitStack() as stack:
        def start(command: list[Any], flags: str) -> int:
            with open(options.folder / f"{command[0].name}.log", "w") as log:
                process = stack.enter_context(subprocess.Popen(
                    [*command, *flags.split()], cwd=folder, env=dict[str, str](), stdout=log, stderr=log))
            stack.callback(process.kill)
            return process.pid

        pid = start(store, f"""--name=a --data-dir=data --initial-cluster=a={peer}
            --listen-client-urls={client} --advertise-client-urls={client}
            --listen-peer-urls={peer} --initial-advertise-peer-urls={peer}""")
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
        yield api, pid


def write_lease(api: Api, method: str, name: str) -> None:
    now = datetime.datetime.now(datetime.UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
    api.call(method, LEASES if method == "POST" else f"{LEASES}/{name}", {
        "metadata": {"name": name},
        "spec": {"holderIdentity": name, "leaseDurationSeconds": 40, "renewTime": now}})


def register_node(api: Api, name: str) -> None:
    api.call("POST", "/api/v1/nodes", {
        "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name}},
        "status": {"capacity": {"cpu": "32", "memory": "128Gi", "pods": "110"},
                   "conditions": READY}})
    write_lease(api, "POST", name)


def renew_leases(api: Api, names: list[str], done: threading.Event, threads: int) -> None:
    start, renewals = time.monotonic(), []
    with ThreadPoolExecutor(threads) as pool:
        for turn, name in enumerate(itertools.cycle(names)):
            if done.wait(start + turn * RENEW_SECONDS / len(names) - time.monotonic()):
                break
            renewals.append(pool.submit(write_lease, api, "PATCH", name))
    for renewal in renewals:
        renewal.result()


def scheduled_pods(api: Api, count: int) -> Iterator[str]:
    """Yields each pod's name once, when it is bound to a node."""
    seen: set[str] = set()
    while True:  # The API server closes a watch that falls behind.
        with contextlib.closing(api.connection):
            for line in api.open("GET", f"{PODS}?watch=1&resourceVersion=0"
                                        "&fieldSelector=spec.nodeName!="):
                name = json.loads(line)["object"]["metadata"].get("name")
                if name and name not in seen:
                    seen.add(name)
                    yield name
                if len(seen) == count:
                    return


def run_workload(api: Api, options: argparse.Namespace) -> None:
    """Registers the nodes, creates Deployments, and reports each scheduled pod as Running."""
    names, done = [f"node-{number}" for number in range(options.nodes)], threading.Event()
    with ThreadPoolExecutor(options.threads) as pool, contextlib.ExitStack() as stack:
        list(pool.map(lambda name: register_node(api, name), names))
        background = stack.enter_context(ThreadPoolExecutor(1))
        stack.callback(background.submit(renew_leases, api, names, done, options.threads).result)
        stack.callback(done.set)
        for first in range(0, options.pods, REPLICAS):
            labels = {"name": f"app-{first}"}
            api.call("POST", "/apis/apps/v1/namespaces/default/deployments", {
                "metadata": labels,
                "spec": {"replicas": min(REPLICAS, options.pods - first),
                         "selector": {"matchLabels": labels},
                         "template": {"metadata": {"labels": labels},
                                      "spec": {"containers": [{"name": "app", "image": "app"}]}}}})
        running = {"status": {"phase": "Running", "conditions": READY}}
        list(pool.map(lambda name: api.call("PATCH", f"{PODS}/{name}/status", running),
                      scheduled_pods(api, options.pods)))


def latencies(before: str, after: str, operation: str) -> dict[str, float]:
    """Summarizes the requests between two scrapes. Interpolates within buckets, like Prometheus."""
    series = rf'(?m)^etcd_request_duration_seconds_%s{{.*operation="{operation}".*%s}} (\S+)'
    buckets: dict[float, float] = collections.defaultdict(float, {0: 0})
    seconds = 0.0
    for sign, page in ((-1, before), (1, after)):
        seconds += sign * sum(map(float, re.findall(series % ("sum", ""), page)))
        for bound, count in re.findall(series % ("bucket", ',le="(.*)"'), page):
            buckets[float(bound)] += sign * float(count)
    total = buckets[math.inf]
    figures = {f"{operation} requests": total, f"{operation} mean (ms)": 1000 * seconds / total}
    for percent in (50, 99):
        rank = total * percent / 100
        low, high = next(pair for pair in itertools.pairwise(sorted(buckets))
                         if buckets[pair[1]] >= rank)
        share = (rank - buckets[low]) / (buckets[high] - buckets[low])
        figures[f"{operation} p{percent} (ms)"] = 1000 * (low + (high - low) * share)
    return figures


def measure(store: list[Any], options: argparse.Namespace) -> dict[str, float]:
    with (tempfile.TemporaryDirectory(dir=options.folder) as folder,
          control_plane(store, options, pathlib.Path(folder)) as (api, pid)):
        before, start = api.call("GET", "/metrics"), time.monotonic()
        run_workload(api, options)
        seconds, after = time.monotonic() - start, api.call("GET", "/metrics")
        ticks = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:13]
        peak = pathlib.Path(f"/proc/{pid}/status").read_text().partition("VmHWM:")[2].split()[0]
        # du fails, but still prints the total, if the store deletes a file meanwhile.
        disk = subprocess.run(["du", "-sk", "data"], cwd=folder, capture_output=True, check=False)
        return {"all Running (s)": seconds,
                **latencies(before, after, "update"), **latencies(before, after, "create"),
                "store CPU (s)": sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK"),
                "store peak RSS (MiB)": int(peak) / 1024,
                "store disk (MiB)": int(disk.stdout.split()[0]) / 1024}


def main() -> None:
    def path(text: str) -> pathlib.Path:
        return pathlib.Path(text).absolute()

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("firn", type=path, help="Firn's binary")
    parser.add_argument("etcd", type=path, help="etcd's binary")
    parser.add_argument("kubernetes", type=path, help="the folder of Kubernetes' programs")
    parser.add_argument("--folder", type=path, default="build/bench-kubernetes",
                        help="for data and logs [%(default)s]")
    for name, default, text in (("nodes", 1000, "simulated nodes"), ("pods", 3000, "pods to start"),
                                ("runs", 1, "runs per store; the table has medians"),
                                ("threads", 32, "concurrent node or pod updates"),
                                ("qps", 500, "request limit of each controller and the scheduler")):
        parser.add_argument(f"--{name}", type=int, default=default, help=f"{text} [{default}]")
    options = parser.parse_args()
    if not 0 < options.pods <= 110 * options.nodes or min(options.runs, options.threads) < 1:
        parser.error("counts must be positive, and a node holds at most 110 pods")
    options.folder.mkdir(parents=True, exist_ok=True)
    runs = [(measure([options.firn, "etcd", "serve"], options), measure([options.etcd], options))
            for _ in range(options.runs)]
    print(f"| {options.nodes} nodes, {options.pods} pods | Firn | etcd | ratio |")
    print("|---|---|---|---|")
    for name in runs[0][0]:
        firn, etcd = (statistics.median(run[name] for run in store) for store in zip(*runs))
        print(f"| {name} | {firn:.1f} | {etcd:.1f} | {firn / etcd:.2f} |")


if __name__ == "__main__":
    main()
