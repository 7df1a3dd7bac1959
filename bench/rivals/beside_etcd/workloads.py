# SPDX-License-Identifier: Apache-2.0
"""Fills a running cluster, and runs the workloads of `firn bench cluster` through firn-bench-grpc."""
import argparse
import contextlib
import json
import signal
import subprocess
import time
from collections.abc import Iterator
from typing import Any

from clusters import RaftCluster
from report import compact_json, log, rounded
from servers import KILL_WITH_PARENT, Server

BATCHES_IN_FLIGHT = 16
# The load that detects the end of an outage. It must not hit its in-flight limit.
PROBES = {"concurrency": 2000, "timeout_seconds": 2, "times_outage": True}
PROBE_RATE = 500


class LoadFailed(Exception):
    """Its message is for the user."""


class Workloads:
    def __init__(self, options: argparse.Namespace, cluster: RaftCluster, label: str) -> None:
        self._options, self._cluster, self._label = options, cluster, label

    def run(self) -> Iterator[tuple[str, dict[str, float], dict[str, int]]]:
        """Yields the name, the figures and the errors of each run."""
        options = self._options
        self._fill()
        for workload in options.workloads:
            if outage := {"failover": self._failover, "restart": self._restart}.get(workload):
                for _ in range(options.rounds):
                    yield workload, outage(), {}
                    self._cluster.await_ready()
                continue
            for count in options.watchers if workload == "watch" else options.in_flight:
                name = f"{workload} {count}"
                log(f"{self._label} {name}: {rounded(options.warm_up_seconds + options.seconds)} s")
                result = self._run_load(workload, concurrency=count)
                yield name, result["figures"], result["errors"]

    def _fill(self) -> None:
        """Is throttled when comparing with etcd. Each etcd read copies a buffer sized for the most
        keys ever written within 100 ms, so a fast fill would double the cost of its gets."""
        pace = {"rate": 0}
        if self._options.baseline == "etcd":
            pace = {"rate": 1000, "batch": min(self._options.batch, 8)}
        if errors := self._run_load("fill", concurrency=BATCHES_IN_FLIGHT, **pace)["errors"]:
            raise LoadFailed(f"{self._label} fill: batches failed: {compact_json(errors)}")

    def _failover(self) -> dict[str, float]:
        """Kills the leader while the followers receive puts, which they forward."""
        leader, followers = self._cluster.leader(), self._servers("follower")
        with self._load("put", followers, rate=self._options.rate or PROBE_RATE, warm_up_seconds=0.5,
                        connections=max(self._options.connections, len(followers)), **PROBES) as load:
            self._read_line(load)
            leader.signal(signal.SIGKILL)
            outage_ms = self._time_outage(load, time.monotonic_ns())
        leader.kill()
        self._cluster.relaunch(leader)
        return {"unavailable_ms": outage_ms}

    def _restart(self) -> dict[str, float]:
        """Writes batches for the duration of a row, then kills and restarts the last node. Measures
        the time until it serves a linearizable read, which requires replaying its log and catching
        up."""
        self._run_load("batch", concurrency=BATCHES_IN_FLIGHT, rate=0, warm_up_seconds=0, operations=0)
        server = self._cluster.servers[-1]
        server.kill()
        with self._load("get", [server], rate=PROBE_RATE, warm_up_seconds=0, connections=1,
                        wait_for_ready=True, **PROBES) as load:
            self._read_line(load)
            start = time.monotonic_ns()
            self._cluster.relaunch(server)
            return {"restart_ms": self._time_outage(load, start)}

    def _servers(self, target: str) -> list[Server]:
        for server in self._cluster.servers:
            server.check_alive()
        leader = self._cluster.leader()
        return [server for server in self._cluster.servers
                if target == "any" or (server is leader) == (target == "leader")]

    @contextlib.contextmanager
    def _load(self, workload: str, servers: list[Server], **changes: Any) -> Iterator[Any]:
        """`changes` replace options in the LoadPlan of load.h."""
        plan: dict[str, Any] = vars(self._options) | {
            "workload": workload, "timeout_seconds": 10, "wait_for_ready": False,
            "times_outage": False, "nodes": [server.pid for server in self._cluster.servers],
            "addresses": [server.address if self._options.api == "etcd" else server.addresses["client"]
                          for server in servers]} | changes
        plan["connections"] = min(plan["connections"], plan["concurrency"])
        plan["seed"] = (plan["seed"] + plan["concurrency"]) % 2**64
        with subprocess.Popen([*KILL_WITH_PARENT, f"{self._options.programs}/firn-bench-grpc",
                               json.dumps(plan)], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              text=True) as load:
            try:
                yield load
            finally:
                load.kill()

    def _run_load(self, workload: str, **changes: Any) -> Any:
        with self._load(workload, self._servers(self._options.target), **changes) as load:
            return json.loads(self._read_line(load))

    def _time_outage(self, load: Any, start_ns: int) -> float:
        print(start_ns, file=load.stdin, flush=True)
        return json.loads(self._read_line(load))["figures"]["outage_ms"]

    def _read_line(self, load: Any) -> str:
        if not (line := load.stdout.readline()):
            raise LoadFailed(f"{self._label}: the load exited with {load.wait()}")
        return line
