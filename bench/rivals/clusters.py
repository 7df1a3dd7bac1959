# SPDX-License-Identifier: Apache-2.0
"""Starts each system on loopback with the launcher of tests/harness. All of them acknowledge a write
once a majority of the nodes has synced it."""
import abc
import contextlib
import http.client
import json
import os
import pathlib
import pwd
import signal
import subprocess
from typing import Any

from servers import ANY_PORT, FirnServer, Server, free_port
from waiting import until


def read_page(address: str, path: str) -> str:
    with contextlib.closing(http.client.HTTPConnection(address, timeout=10)) as connection:
        connection.request("GET", path)
        return connection.getresponse().read().decode()


class Cluster(contextlib.ExitStack, abc.ABC):
    """Closing it ends its servers."""

    def __init__(self, program: pathlib.Path) -> None:
        super().__init__()
        self.program = program
        self.servers: list[Server] = []

    @abc.abstractmethod
    def start(self, nodes: int) -> str:
        """Waits until all nodes replicate, and returns the address for the system's client."""

    def add_server(self, server: Server) -> Server:
        self.servers.append(self.enter_context(server))
        return server

    def pids(self) -> list[int]:
        """Includes child processes. Raises if a node has exited."""
        for server in self.servers:
            server.check_alive()
        parents = [server.pid for server in self.servers]
        children = subprocess.run(["pgrep", "-P", ",".join(map(str, parents))],
                                  stdout=subprocess.PIPE, check=False).stdout
        return [*parents, *map(int, children.split())]


class FirnCluster(Cluster):
    def start(self, nodes: int) -> str:
        for index in range(nodes):
            join = {"join": self.servers[0].addresses["client"]} if index else {}
            server = self.add_server(FirnServer())
            server.program = self.program
            server.serve({"http_listen": ANY_PORT, **join})
            server.await_ready()
            server.await_condition(self._all_vote, "the new node's promotion")
        return "firn://" + ",".join(server.addresses["client"] for server in self.servers)

    def _all_vote(self) -> bool:
        address = self.servers[-1].addresses["http"].removeprefix("http://").rstrip("/")
        status = json.loads(read_page(address, "/api/v1/status"))
        voters = sum(not member["is_learner"] for member in status["members"])
        return status["is_ready"] and voters == len(self.servers)


class ValkeyCluster(Cluster):
    def start(self, nodes: int) -> str:
        assert nodes == 1, "replicas would need clients that send WAIT after each write"
        server, port = self.add_server(Server()), free_port()
        server.launch([self.program, "--bind", "127.0.0.1", "--port", port,
                       "--dir", server.directory, "--save", "", "--appendonly", "yes",
                       "--appendfsync", "always", "--auto-aof-rewrite-percentage", 0])
        server.await_log("Ready to accept")
        return f"redis://127.0.0.1:{port}"


class PostgresCluster(Cluster):
    SETTINGS = (
        "listen_addresses=127.0.0.1", "unix_socket_directories=", "synchronous_commit=on",
        "shared_buffers=256MB", "max_wal_size=4GB", "wal_keep_size=1GB", "jit=off",
        "plan_cache_mode=force_generic_plan", "random_page_cost=1.1",
        "enable_seqscan=off",  # A sequential scan would conflict with every write to the table.
        "log_min_messages=log",  # Does not log each conflict.
    )

    def start(self, nodes: int) -> str:
        port = free_port()
        address = (f"hostaddr=127.0.0.1 port={port} user=bench dbname=postgres "
                   "sslmode=disable gssencmode=disable")
        quorum = f"ANY {nodes // 2} (*)" if nodes > 1 else ""
        self._start_node(["initdb", "-U", "bench", "-A", "trust", "--no-locale"],
                         f"port={port}", f"synchronous_standby_names={quorum}")
        for _ in range(nodes - 1):
            self._start_node(["pg_basebackup", "-d", address, "-R", "-c", "fast"],
                             f"port={free_port()}")
        query = "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'"
        until(lambda: int(self._run_tool("psql", "-XAtc", query, address)) == nodes - 1,
              "the synchronous standbys", *self.servers)
        return address

    def _start_node(self, create_data: list[str], *settings: str) -> None:
        server = self.add_server(Server())
        if os.geteuid() == 0:  # PostgreSQL needs an unprivileged user.
            user = pwd.getpwnam("nobody")
            os.chown(server.directory, user.pw_uid, user.pw_gid)
            server.wrapper = ("setpriv", f"--reuid={user.pw_uid}", f"--regid={user.pw_gid}",
                              "--clear-groups", "--pdeathsig=keep", "--")
        self._run_tool(*create_data, "--no-sync", "-D", server.directory)
        server.launch([self.program, "-D", server.directory,
                       *(f"--{setting}" for setting in (*self.SETTINGS, *settings))])
        self.callback(server.stop, signal.SIGQUIT)  # SIGKILL would leak its shared memory.
        server.await_log("ready to accept")

    def _run_tool(self, *words: Any) -> bytes:
        tool = self.program.resolve().with_name(words[0])
        return subprocess.check_output([*self.servers[0].wrapper, tool, *words[1:]], cwd="/")


class EtcdCluster(Cluster):
    def start(self, nodes: int) -> str:
        peers = {f"n{index}": f"http://127.0.0.1:{free_port()}" for index in range(nodes)}
        for name, peer in peers.items():
            server = self.add_server(Server())
            server.address = f"127.0.0.1:{free_port()}"
            server.launch([
                self.program, f"--name={name}", f"--data-dir={server.directory}",
                *(f"--{flag}-client-urls=http://{server.address}"
                  for flag in ("listen", "advertise")),
                *(f"--{flag}-peer-urls={peer}" for flag in ("listen", "initial-advertise")),
                "--initial-cluster=" + ",".join(map("=".join, peers.items())),
                "--logger=zap", "--log-level=error"])
        for server in self.servers:
            server.await_answer()
        return until(self._leader_address, "a leader", *self.servers)

    def _leader_address(self) -> str | None:
        return next((server.address for server in self.servers
                     if "etcd_server_is_leader 1" in read_page(server.address, "/metrics")), None)


CLUSTERS = {"firn": FirnCluster, "valkey": ValkeyCluster, "postgres": PostgresCluster,
            "etcd": EtcdCluster}
