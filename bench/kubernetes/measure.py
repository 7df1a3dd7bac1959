# SPDX-License-Identifier: Apache-2.0
"""Compares Firn with etcd, or with another build, under a real Kubernetes with simulated nodes."""
import argparse
import collections
import contextlib
import itertools
import json
import math
import os
import pathlib
import re
import statistics
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from control_plane import Api, control_plane, renewing_leases, write_lease
from history import write_history
from varied_workload import run_varied_workload

PODS = "/api/v1/namespaces/default/pods"
REPLICAS = 100  # Per Deployment.
READY = [{"type": "Ready", "status": "True"}]


def register_node(api: Api, name: str) -> None:
    api.call("POST", "/api/v1/nodes", {
        "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name}},
        "status": {"capacity": {"cpu": "32", "memory": "128Gi", "pods": "110"},
                   "conditions": READY}})
    write_lease(api, "POST", name)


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
    names = [f"node-{number}" for number in range(options.nodes)]
    with ThreadPoolExecutor(options.threads) as pool, contextlib.ExitStack() as stack:
        list(pool.map(lambda name: register_node(api, name), names))
        stack.enter_context(renewing_leases(api, names, options.threads))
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


def disk_figures(data: pathlib.Path) -> dict[str, float]:
    mib: dict[str, float] = collections.defaultdict(float)  # By suffix.
    for file in data.rglob("*"):
        with contextlib.suppress(FileNotFoundError):  # The store may delete a file meanwhile.
            mib[file.suffix] += file.stat().st_blocks / 2048
    return {"store disk (MiB)": sum(mib.values()),
            "disk: tables (MiB)": mib[".sst"], "disk: blob files (MiB)": mib[".blob"],
            "disk: logs, reserve and other files (MiB)":
                sum(mib.values()) - mib[".sst"] - mib[".blob"]}


def process_figures(pid: int) -> dict[str, float]:
    ticks = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:13]
    status = pathlib.Path(f"/proc/{pid}/status").read_text()
    peak, final = (int(status.partition(label)[2].split()[0]) for label in ("VmHWM:", "VmRSS:"))
    return {"store CPU (s)": sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK"),
            "store peak RSS (MiB)": peak / 1024, "store final RSS (MiB)": final / 1024}


def measure(program: pathlib.Path, options: argparse.Namespace) -> dict[str, float]:
    store = [program, *([] if program.name.startswith("etcd") else ["etcd", "serve"])]
    with (tempfile.TemporaryDirectory(dir=options.folder) as folder,
          control_plane(store, options, pathlib.Path(folder)) as plane):
        before, start = plane.api.call("GET", "/metrics"), time.monotonic()
        (run_varied_workload if options.varied else run_workload)(plane.api, options)
        seconds, after = time.monotonic() - start, plane.api.call("GET", "/metrics")
        plane.stop_kubernetes()
        time.sleep(options.rest)
        figures = {"all Running (s)": seconds,
                   **latencies(before, after, "update"), **latencies(before, after, "create"),
                   **process_figures(plane.store_pid), **disk_figures(pathlib.Path(folder, "data"))}
        if options.history:  # Last, because the watch costs the store CPU time and memory.
            figures["history (MiB)"] = write_history(plane.store_url, options.history) / 2**20
        return figures


def main() -> None:
    def path(text: str) -> pathlib.Path:
        return pathlib.Path(text).absolute()

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("firn", type=path, help="Firn's binary")
    parser.add_argument("baseline", type=path, nargs="?",
                        help="etcd's binary if its name starts with etcd, or else another Firn")
    parser.add_argument("kubernetes", type=path, help="the folder of Kubernetes' programs")
    parser.add_argument("--folder", type=path, default="build/bench-kubernetes",
                        help="for data and logs [%(default)s]")
    parser.add_argument("--varied", action="store_true",
                        help="deploy and update many different applications")
    parser.add_argument("--history", type=path, metavar="FILE",
                        help="save all writes of the last run, as a set for firn-bench-records")
    parser.add_argument("--json", type=path, metavar="FILE", help="also write every run")
    for name, default, text in (("nodes", 1000, "simulated nodes"), ("pods", 3000, "pods to start"),
                                ("runs", 1, "runs per store; the table has medians"),
                                ("rest", 0, "idle seconds before disk and RSS are read"),
                                ("threads", 32, "concurrent node or pod updates"),
                                ("qps", 500, "request limit of each controller and the scheduler")):
        parser.add_argument(f"--{name}", type=int, default=default, help=f"{text} [{default}]")
    options = parser.parse_args()
    if not 0 < options.pods <= 110 * options.nodes or min(options.runs, options.threads) < 1:
        parser.error("counts must be positive, and a node holds at most 110 pods")
    if options.rest < 0:
        parser.error("--rest must not be negative")
    options.folder.mkdir(parents=True, exist_ok=True)
    programs = [program for program in (options.firn, options.baseline) if program]
    runs = [[measure(program, options) for program in programs] for _ in range(options.runs)]
    if options.json:
        options.json.write_text(json.dumps({"runs": [
            {"name": "control plane", "system": program.name, "figures": figures}
            for run in runs for program, figures in zip(programs, run)]}))
    columns = [program.name for program in programs] + (["ratio"] if options.baseline else [])
    print(f"| {options.nodes} nodes, {options.pods} pods | {' | '.join(columns)} |")
    print("|---" * (1 + len(columns)) + "|")
    for name in runs[0][0]:
        medians = [statistics.median(run[name] for run in store) for store in zip(*runs)]
        cells = [f"{median:.1f}" for median in medians]
        if options.baseline:
            cells.append(f"{medians[0] / medians[1]:.2f}" if medians[1] else "-")
        print(f"| {name} | {' | '.join(cells)} |")


if __name__ == "__main__":
    main()
