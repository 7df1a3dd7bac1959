# SPDX-License-Identifier: Apache-2.0
"""Starts each system with the launcher of tests/harness. All of them acknowledge a write once
a majority of the nodes has synced it."""
import abc
import collections
import contextlib
import functools
import http.client
import json
import os
import pathlib
import pwd
import re
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Sequence
from typing import Any

import pki
from comparisons import Setup
from deferred_work import seconds_until_work
from ports import free_address, free_port
from program import run
from servers import FirnServer, Server
from waiting import SECONDS_MAX, until
from zones import NETWORK, Loopback

LEADER_LEASE = "100ms"


def read_page(address: str, path: str) -> str:
    with contextlib.closing(http.client.HTTPConnection(address, timeout=SECONDS_MAX)) as link:
        link.request("GET", path)
        return link.getresponse().read().decode()


class Cluster(contextlib.ExitStack, abc.ABC):
    """Closing it ends its servers."""

    protocol = "resp"  # For the connections of wire/.
    replicas_awaited = 0  # By the client, after each write.

    def __init__(self, program: pathlib.Path, setup: Setup, network: Loopback = Loopback(),
                 folder: pathlib.Path | None = None) -> None:
        """The nodes' data and logs stay in `folder`. Without it, they are temporary."""
        super().__init__()
        self.program, self.setup, self.network, self._folder = program, setup, network, folder
        self.servers: list[Server] = []
        self.address = ""  # For the system's own client library.
        self.port = 0  # The leader's.
        if setup.has_tls:
            issued = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()))
            stem = pki.issue(issued, "node", "IP:127.0.0.1")
            self.certificate, self.key, self.ca = f"{stem}.pem", f"{stem}.key", f"{issued}/ca.pem"

    @abc.abstractmethod
    def start(self) -> None:
        """Waits until all nodes replicate, and sets `address` and `port`."""

    def compact(self) -> None:
        """Does the background work that a fill leaves behind."""

    def seconds_until_work(self, has_next_slice: bool) -> float:
        """Returns how soon the idle cluster may start work that it has deferred, or 0 for none."""
        return 0

    def verify(self) -> None:
        """Exits if the cluster has changed in a way that falsifies the results."""

    def wire_address(self) -> str:
        return f"{self.protocol} {self.port} {self.replicas_awaited} {self.setup.has_tls:d}"

    def add_server[SomeServer: Server](self, kind: type[SomeServer]) -> SomeServer:
        """Each node has the zone of its index."""
        folder = None
        if self._folder:
            (folder := self._folder / f"node{len(self.servers) + 1}").mkdir(parents=True)
            log = folder / "log"
            self.callback(lambda: log.write_text(server.log(), "utf-8"))  # After the server's end.
        server = self.enter_context(kind(folder))
        server.wrapper = self.network.wrapper(len(self.servers))
        self.servers.append(server)
        return server

    def pids(self) -> list[int]:
        """Includes child processes. Raises if a node has exited."""
        for server in self.servers:
            server.check_alive()
        parents = [server.pid for server in self.servers]
        children = subprocess.run(["pgrep", "-P", ",".join(map(str, parents))],
                                  stdout=subprocess.PIPE, check=False).stdout
        return [*parents, *map(int, children.split())]


class RaftCluster(Cluster):
    """It elects its leader, so a node may be killed. `address` of a server has etcd's API."""

    flags: Sequence[str] = ()

    @abc.abstractmethod
    def relaunch(self, server: Server) -> None:
        """Starts a killed node on its old addresses, without waiting for it."""

    @abc.abstractmethod
    def await_ready(self) -> None:
        """Waits until each node votes and knows the leader."""

    @abc.abstractmethod
    def is_leader(self, server: Server) -> bool:
        pass

    def leader(self) -> Server:
        return until(lambda: next(filter(self.is_leader, self.servers), None), "a leader",
                     *self.servers)


class FirnCluster(RaftCluster):
    has_etcd_api = False

    def start(self) -> None:
        self._last_metrics: list[dict[str, float]] = [{}] * self.setup.nodes
        for _ in range(self.setup.nodes):
            self.launch_node()
            self.await_ready()
        self._leader = self.leader()
        # Between zones, a follower comes first, as it does for two of three applications.
        order = self.servers[::-1] if self.setup.has_zones else self.servers
        hosts = ",".join(server.addresses["client"] for server in order)
        self.address = f"firns://{hosts}?ca={self.ca}" if self.setup.has_tls else f"firn://{hosts}"

    def launch_node(self) -> None:
        join = {"join": self.servers[0].addresses["client"]} if self.servers else {}
        server = self.add_server(FirnServer)
        server.program = self.program
        server.serve(self._settings(server) | join, *self.flags)

    def relaunch(self, server: Server) -> None:
        assert isinstance(server, FirnServer)
        server.serve(self._settings(server), *self.flags)

    def await_ready(self) -> None:
        for server in self.servers:
            assert isinstance(server, FirnServer)
            server.await_ready()
            server.await_condition(functools.partial(self._knows_all_voters, server), "all voters")

    def is_leader(self, server: Server) -> bool:
        return self._status(server)["role"] == "leader"

    def verify(self) -> None:
        if self.setup.has_zones and not self.is_leader(self.servers[0]):
            raise SystemExit("the leader has moved to another zone: measure again")

    def wire_address(self) -> str:
        return self.address

    def _settings(self, server: Server) -> dict[str, object]:
        any_port = f"{self.network.host(self.servers.index(server))}:0"
        settings: dict[str, object] = {"listen": server.addresses.get("client", any_port),
                                       "peer_listen": any_port, "http_listen": any_port}
        if self.has_etcd_api:
            settings["etcd_listen"] = server.address or any_port
        if self.setup.has_zones:
            settings["insecure"] = True
        if self.setup.has_lease:
            settings["leader_lease"] = LEADER_LEASE
        for prefix in ("tls", "peer_tls") if self.setup.has_tls else ():
            settings |= {f"{prefix}_certificate": self.certificate, f"{prefix}_key": self.key,
                         f"{prefix}_ca": self.ca}
        return settings

    def compact(self) -> None:
        tls = ["--tls-ca", self.ca] if self.setup.has_tls else []
        for address in (server.addresses["client"] for server in self.servers):
            for command in (["flush"], ["compact", "--all"]):
                run(*command, "--endpoints", address, "--node", address, "--timeout", SECONDS_MAX,
                    *tls, program=self.program)

    def seconds_until_work(self, has_next_slice: bool) -> float:
        before, self._last_metrics = self._last_metrics, self.metrics()
        return max(seconds_until_work(*node, has_next_slice) for node in zip(before, self._last_metrics))

    def metrics(self) -> list[dict[str, float]]:
        """Covers the initial nodes. A name without labels has the sum of all its series."""
        nodes: list[dict[str, float]] = []
        for server in self.servers[:self.setup.nodes]:
            nodes.append(collections.defaultdict(float))
            for name, labels, value in re.findall(r"(?m)^(\w+)(.*) (\S+)$",
                                                  self._read_page(server, "/metrics")):
                for series in {name, name + labels}:
                    nodes[-1][series] += float(value)
        return [dict(node) for node in nodes]  # A missing name must not read as 0.

    @property
    def has_new_member(self) -> bool:
        return len(self.servers) > self.setup.nodes

    def describe_new_member(self) -> str:
        self.servers[-1].check_alive()
        status = self._status(self._leader)
        if len(status["members"]) < len(self.servers):
            return "a node starts"
        member = status["members"][-1]
        role = "the learner" if member["is_learner"] else "the new voter"
        if member.get("gets_snapshot"):
            return f"{role} gets a snapshot"
        return f"{role} lags by {max(status['commit'] - member.get('match', 0), 0):,} entries"

    def _read_page(self, server: Server, path: str) -> str:
        return read_page(server.addresses["http"].removeprefix("http://").rstrip("/"), path)

    def _status(self, server: Server) -> Any:
        return json.loads(self._read_page(server, "/api/v1/status"))

    def _knows_all_voters(self, server: Server) -> bool:
        status = self._status(server)
        voters = sum(not member["is_learner"] for member in status["members"])
        return status["is_ready"] and voters == len(self.servers)


class FloorCluster(Cluster):
    def start(self) -> None:
        followers = [self._start_node("follower") for _ in range(self.setup.nodes - 1)]
        self.port = self._start_node("leaseholder" if self.setup.has_lease else "leader", *followers)

    def _start_node(self, role: str, *followers: int) -> int:
        server = self.add_server(Server)
        server.launch([self.program, role, server.directory / "log", *followers])
        server.await_log("listening on port")
        return int(server.log().split()[-1])


class ValkeyCluster(Cluster):
    REPLICA_IS_READY = {"master_link_status:up", "aof_enabled:1", "aof_rewrite_in_progress:0",
                        "aof_rewrite_scheduled:0"}

    def start(self) -> None:
        self.port = self._start_node()
        self.address, self.replicas_awaited = f"redis://127.0.0.1:{self.port}", self.setup.nodes // 2
        ports = [self._start_node("--replicaof", "127.0.0.1", self.port)
                 for _ in range(self.setup.nodes - 1)]
        until(lambda: all(map(self._syncs_writes, ports)), "the replicas", *self.servers)

    def _start_node(self, *flags: object) -> int:
        server, port = self.add_server(Server), free_port()
        listener = ["--port", port] if not self.setup.has_tls else [
            "--port", 0, "--tls-port", port, "--tls-replication", "yes", "--tls-auth-clients", "no",
            "--tls-cert-file", self.certificate, "--tls-key-file", self.key,
            "--tls-ca-cert-file", self.ca]
        server.launch([self.program, "--bind", "127.0.0.1", *listener,
                       "--dir", server.directory, "--save", "", "--appendonly", "yes",
                       "--appendfsync", "always", "--auto-aof-rewrite-percentage", 0,
                       "--repl-diskless-sync-delay", 0, *flags])
        server.await_log("Ready to accept")
        return port

    def _syncs_writes(self, port: int) -> bool:
        tool = self.program.with_name(self.program.name.replace("server", "cli"))
        tls = ["--tls", "--cacert", self.ca] if self.setup.has_tls else []
        info = run("-h", "127.0.0.1", "-p", port, *tls, "INFO", program=tool).stdout
        return self.REPLICA_IS_READY <= set(info.split())


class PostgresCluster(Cluster):
    protocol = "postgresql"
    SETTINGS = (
        "unix_socket_directories=", "synchronous_commit=on",
        "shared_buffers=256MB", "max_wal_size=4GB", "wal_keep_size=1GB", "jit=off",
        "plan_cache_mode=force_generic_plan", "random_page_cost=1.1",
        "max_parallel_workers_per_gather=0",
        "enable_seqscan=off",  # A sequential scan would conflict with every write to the table.
        "log_min_messages=log",  # Does not log each conflict.
    )

    def start(self) -> None:
        nodes, self.port = self.setup.nodes, free_port()
        self.address = (f"host={self.network.host(0)} port={self.port} user=bench dbname=postgres "
                        f"sslmode={'require' if self.setup.has_tls else 'disable'} gssencmode=disable")
        quorum = f"ANY {nodes // 2} (*)" if nodes > 1 else ""
        self._start_node(["initdb", "-U", "bench", "-A", "trust", "--no-locale"],
                         f"port={self.port}", f"synchronous_standby_names={quorum}")
        for _ in range(nodes - 1):
            self._start_node(["pg_basebackup", "-d", self.address, "-R", "-c", "fast"],
                             f"port={free_port()}")
        query = "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'"
        until(lambda: int(self._query(query)) == nodes - 1, "the synchronous standbys", *self.servers)
        # With free space in each page, an update need not change the index.
        self._query("CREATE TABLE kv (k bytea PRIMARY KEY, v bytea NOT NULL) WITH (fillfactor = 80)")

    def compact(self) -> None:
        self._query("VACUUM ANALYZE kv")

    def _query(self, statement: str) -> bytes:
        return self._run_tool("psql", "-XAtc", statement, self.address)

    def _start_node(self, create_data: list[str], *settings: str) -> None:
        server = self.add_server(Server)
        if os.geteuid() == 0:  # PostgreSQL needs an unprivileged user.
            user = pwd.getpwnam("nobody")
            os.chown(server.directory, user.pw_uid, user.pw_gid)
            server.wrapper += ("setpriv", f"--reuid={user.pw_uid}", f"--regid={user.pw_gid}",
                               "--clear-groups", "--pdeathsig=keep", "--reset-env", "--")
        self._run_tool(*create_data, "--no-sync", "-D", server.directory)
        settings += (f"listen_addresses={self.network.host(len(self.servers) - 1)}",)
        if self.setup.has_zones:
            (server.directory / "pg_hba.conf").write_text(
                "".join(f"host {kind} all {NETWORK}.0/24 trust\n" for kind in ("all", "replication")))
        if self.setup.has_tls:
            settings += ("ssl=on",)
            for source, name in ((self.certificate, "server.crt"), (self.key, "server.key")):
                shutil.chown(shutil.copy(source, server.directory / name), server.directory.owner())
        server.launch([self.program, "-D", server.directory,
                       *(f"--{setting}" for setting in (*self.SETTINGS, *settings))])
        self.callback(server.stop, signal.SIGQUIT)  # SIGKILL would leak its shared memory.
        server.await_log("ready to accept")

    def _run_tool(self, *words: Any) -> bytes:
        tool = self.program.resolve().with_name(words[0])
        return subprocess.check_output([*self.servers[0].wrapper, tool, *words[1:]], cwd="/")


class EtcdCluster(RaftCluster):
    def start(self) -> None:
        self._peers = {self.add_server(Server): f"http://{free_address()}"
                       for _ in range(self.setup.nodes)}
        for server in self.servers:
            server.address = free_address()
            self._launch(server, "new")
        self.await_ready()
        self.address = self.leader().address

    def relaunch(self, server: Server) -> None:
        self._launch(server, "existing")

    def await_ready(self) -> None:
        for server in self.servers:
            server.await_answer()

    def is_leader(self, server: Server) -> bool:
        return "etcd_server_is_leader 1" in read_page(server.address, "/metrics")

    def _launch(self, server: Server, state: str) -> None:
        members = (f"n{index}={peer}" for index, peer in enumerate(self._peers.values()))
        server.launch([
            self.program, f"--name=n{self.servers.index(server)}",
            f"--data-dir={server.directory}/data",
            *(f"--{flag}-client-urls=http://{server.address}" for flag in ("listen", "advertise")),
            *(f"--{flag}-peer-urls={self._peers[server]}" for flag in ("listen", "initial-advertise")),
            f"--initial-cluster={','.join(members)}", f"--initial-cluster-state={state}",
            "--logger=zap", "--log-level=error", *self.flags])


CLUSTERS = {"firn": FirnCluster, "before": FirnCluster, "valkey": ValkeyCluster,
            "redis": ValkeyCluster, "postgres": PostgresCluster, "etcd": EtcdCluster,
            "floor": FloorCluster, "go-redis": ValkeyCluster, "valkey-go": ValkeyCluster}
