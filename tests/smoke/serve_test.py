# SPDX-License-Identifier: Apache-2.0
"""Tests `firn serve` as a process: startup, readiness, shutdown, and recovery after kill -9. Every
wait has a timeout, and a server that outlives its test is killed."""
import json
import os
import pathlib
import signal
import socket
import subprocess
import tempfile
import time
import unittest

import grpc

from firn.v1 import cluster_pb2, cluster_pb2_grpc, kv_pb2, kv_pb2_grpc

PROGRAM = os.environ.get("FIRN_PROGRAM", "build/dev/bin/firn")
SECONDS_MAX = 60
POLL_SECONDS = 0.02
ANY_PORT = "127.0.0.1:0"


def clean_environment(**more):
    """Omits the tests' variables, which a server would read as settings."""
    kept = {name: value for name, value in os.environ.items() if not name.startswith("FIRN_")}
    return {**kept, **more}


class Server:
    """A running server in `directory`."""

    prepare = None  # Runs in the child before exec.

    def __init__(self, directory, *arguments, http="", tick="10ms", **environment):
        self.ready_file = pathlib.Path(directory, "ready")
        self.ready_file.unlink(missing_ok=True)
        self.reports = tempfile.TemporaryFile()
        self.process = subprocess.Popen(
            [PROGRAM, "serve", "--data", os.path.join(directory, "data"), "--listen", ANY_PORT,
             "--peer-listen", ANY_PORT, "--http-listen", http, "--tick", tick,
             "--ready-file", str(self.ready_file), *arguments],
            stdin=subprocess.DEVNULL, stdout=self.reports, stderr=self.reports,
            env=clean_environment(**environment), preexec_fn=self.prepare)
        self.channel = None

    def __enter__(self):
        deadline = time.monotonic() + SECONDS_MAX
        while not self.ready_file.exists():
            if self.process.poll() is not None or time.monotonic() > deadline:
                report = self.report()
                self.__exit__()
                raise AssertionError(report)
            time.sleep(POLL_SECONDS)
        self.ready = json.loads(self.ready_file.read_text())
        self.channel = grpc.insecure_channel(self.ready["client"])
        self.kv = kv_pb2_grpc.KVServiceStub(self.channel)
        self.cluster = cluster_pb2_grpc.ClusterServiceStub(self.channel)
        return self

    def __exit__(self, *unused):
        if self.channel:
            self.channel.close()
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait(SECONDS_MAX)
        self.reports.close()

    def report(self):
        self.reports.seek(0)
        return self.reports.read().decode(errors="replace")

    def put(self, key, value):
        """Writes a key once the node is the leader."""
        deadline = time.monotonic() + SECONDS_MAX
        while True:
            try:
                return self.kv.Put(kv_pb2.PutRequest(key=key, value=value), timeout=SECONDS_MAX)
            except grpc.RpcError as error:
                reason = dict(error.trailing_metadata()).get("firn-reason")
                if reason != "NO_LEADER" or time.monotonic() > deadline:
                    raise
                time.sleep(POLL_SECONDS)

    def get(self, key):
        deadline = time.monotonic() + SECONDS_MAX
        while True:
            try:
                return self.kv.Get(kv_pb2.GetRequest(key=key), timeout=SECONDS_MAX)
            except grpc.RpcError as error:
                reason = dict(error.trailing_metadata()).get("firn-reason")
                if reason != "NO_LEADER" or time.monotonic() > deadline:
                    raise
                time.sleep(POLL_SECONDS)

    def stop(self, number=signal.SIGTERM):
        self.process.send_signal(number)
        return self.process.wait(SECONDS_MAX)


class ServerWithoutStreams(Server):
    """Standard input, output and error are closed, as some supervisors do."""

    @staticmethod
    def prepare():
        os.closerange(0, 3)


class ServerOfNohup(Server):
    @staticmethod
    def prepare():
        signal.signal(signal.SIGHUP, signal.SIG_IGN)


class Serve(unittest.TestCase):
    def setUp(self):
        parent = tempfile.TemporaryDirectory()
        self.addCleanup(parent.cleanup)
        self.directory = parent.name

    def test_runs_without_standard_streams(self):
        for _ in range(2):  # The second run must reopen the data.
            with ServerWithoutStreams(self.directory) as server:
                server.put(b"hello", b"world")
                self.assertEqual(server.get(b"hello").value, b"world")
                self.assertEqual(server.stop(), 0)

    def test_signal_ignored_at_startup_stays_ignored(self):
        with ServerOfNohup(self.directory) as server:
            server.process.send_signal(signal.SIGHUP)
            server.put(b"hello", b"world")
            self.assertEqual(server.stop(), 0)
            self.assertNotIn("reload", server.report())

    def test_other_users_cannot_read_its_data(self):
        with Server(self.directory) as server:
            server.put(b"hello", b"world")
            backup = os.path.join(self.directory, "backup")
            subprocess.run([PROGRAM, "backup", backup, "--endpoints", server.ready["client"]],
                           check=True, capture_output=True, timeout=SECONDS_MAX,
                           env=clean_environment())
            data = os.path.join(self.directory, "data")
            paths = [backup, data]
            for folder, folders, files in os.walk(data):
                paths += [os.path.join(folder, name) for name in folders + files]
            self.assertGreater(len(paths), 5)
            for path in paths:
                self.assertEqual(os.stat(path).st_mode & 0o077, 0, path)
            self.assertEqual(os.stat(server.ready_file).st_mode & 0o444, 0o444)
        os.chmod(data, 0o755)  # The mode that earlier releases used.
        with Server(self.directory) as server:
            self.assertEqual(os.stat(data).st_mode & 0o777, 0o700)
            self.assertIn("was open to other users", server.report())

    def test_sighup_reloads_the_log_level(self):
        path = pathlib.Path(self.directory, "firn.toml")
        path.write_text('log-level = "info"\n')
        with Server(self.directory, "--config", str(path)) as server:
            server.process.send_signal(signal.SIGHUP)
            self.await_report(server, "reloaded certificates")
            path.write_text('log-level = "nonsense"\n')
            server.process.send_signal(signal.SIGHUP)
            self.await_report(server, "keeping the current ones")
            path.write_text('log-level = "error"\n')
            server.process.send_signal(signal.SIGHUP)
            server.put(b"hello", b"world")
            self.assertEqual(server.stop(), 0)
            self.assertNotIn("stopped", server.report())

    def await_report(self, server, text):
        deadline = time.monotonic() + SECONDS_MAX
        while text not in server.report():
            self.assertLess(time.monotonic(), deadline, server.report())
            time.sleep(POLL_SECONDS)

    def test_commands_in_the_startup_banner_work_with_tls(self):
        subprocess.run([PROGRAM, "cert", "dev", "--directory", "certs", "--nodes", "1"], check=True,
                       capture_output=True, timeout=SECONDS_MAX, cwd=self.directory)
        certificate = os.path.join(self.directory, "certs", "node-1")
        tls = [f"--{kind}tls-{name}" for kind in ("", "peer-") for name in ("certificate", "key")]
        files = [f"{certificate}.pem", f"{certificate}.key"] * 2
        with Server(self.directory, *(word for pair in zip(tls, files) for word in pair),
                    "--peer-tls-ca", os.path.join(self.directory, "certs", "ca.pem")) as server:
            self.await_report(server, "Ctrl-C")
            commands = [line.split() for line in server.report().splitlines()
                        if line.startswith("  firn ")]
            for command in commands[:2]:
                done = subprocess.run([PROGRAM, *command[1:]], capture_output=True, text=True,
                                      env=clean_environment(), timeout=SECONDS_MAX, check=False)
                self.assertEqual(done.returncode, 0, done.stderr)
            self.assertEqual(done.stdout, "hello\n")
            self.assertIn("--peer-tls-ca", commands[2])

    @unittest.skipUnless(os.geteuid() == 0, "needs root, for a network without IPv6")
    def test_one_usable_address_of_a_host_name_is_enough(self):
        hosts = pathlib.Path(self.directory, "hosts")
        hosts.write_text("::1 localhost\n127.0.0.1 localhost\n127.0.0.1 localhost\n")
        ready = pathlib.Path(self.directory, "ready")
        # Private network and mount namespaces, which disappear with the server.
        inside = (f"mount --bind {hosts} /etc/hosts && ip link set lo up && "
                  "echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6 && "
                  f"exec {os.path.abspath(PROGRAM)} serve --data {self.directory}/data "
                  "--listen localhost:0 --peer-listen localhost:0 --http-listen localhost:0 "
                  f"--ready-file {ready}")
        with tempfile.TemporaryFile() as reports:
            server = subprocess.Popen(["unshare", "--net", "--mount", "sh", "-c", inside],
                                      stdout=reports, stderr=reports, env=clean_environment())
            try:
                deadline = time.monotonic() + SECONDS_MAX
                while not ready.exists():
                    reports.seek(0)
                    self.assertIsNone(server.poll(), reports.read())
                    self.assertLess(time.monotonic(), deadline)
                    time.sleep(POLL_SECONDS)
            finally:
                server.kill()
                server.wait(SECONDS_MAX)

    def test_writes_survive_a_clean_shutdown(self):
        for number in (signal.SIGTERM, signal.SIGINT):
            with self.subTest(signal=number):
                with Server(self.directory) as server:
                    server.put(b"hello", b"world")
                    self.assertEqual(server.get(b"hello").value, b"world")
                    self.assertEqual(server.stop(number), 0, server.report())
                with Server(self.directory) as server:
                    self.assertEqual(server.get(b"hello").value, b"world")

    def test_process_durability_survives_kill_9_and_reports_a_machine_crash(self):
        process = ("--durability", "process")
        for number in range(2):
            with Server(self.directory, *process) as server:
                if number > 0:
                    self.assertEqual(server.get(b"hello").value, b"world")
                server.put(b"hello", b"world")
                status = server.cluster.GetStatus(cluster_pb2.GetStatusRequest())
                self.assertEqual(status.durability, "process")
                server.stop(signal.SIGKILL)
        data = pathlib.Path(self.directory, "data")
        [mark] = data.glob("UNSYNCED-*")
        mark.rename(data / "UNSYNCED-of-another-run")
        with Server(self.directory) as server:
            self.assertEqual(server.get(b"hello").value, b"world")
            self.assertIn("the machine rebooted", server.report())
            self.assertEqual(list(data.glob("UNSYNCED-*")), [])

    def test_acknowledged_puts_survive_kill_9(self):
        written = 0
        for _ in range(3):
            with Server(self.directory) as server:
                for i in range(written):
                    self.assertEqual(server.get(b"key%d" % i).value, b"value%d" % i)
                for _ in range(100):
                    server.put(b"key%d" % written, b"value%d" % written)
                    written += 1
                server.process.kill()
                server.process.wait(SECONDS_MAX)

    def test_puts_in_flight_at_shutdown_are_kept_or_rejected(self):
        with Server(self.directory) as server:
            server.put(b"warm", b"up")
            calls = [server.kv.Put.future(kv_pb2.PutRequest(key=b"k%d" % i, value=b"v"),
                                          timeout=SECONDS_MAX) for i in range(200)]
            self.assertEqual(server.stop(), 0, server.report())
            acknowledged = [i for i, call in enumerate(calls) if call.exception() is None]
        with Server(self.directory) as server:
            for i in acknowledged:
                self.assertTrue(server.get(b"k%d" % i).found, i)

    def test_node_restarts_with_the_same_identity_and_ports(self):
        with Server(self.directory) as first:
            self.assertEqual(first.stop(), 0)
            ready = first.ready
        with Server(self.directory) as second:
            for name in ("cluster", "node", "client", "peer"):
                self.assertEqual(second.ready[name], ready[name])

    def test_a_directory_in_use_is_refused_with_a_reason(self):
        with Server(self.directory):
            other = subprocess.run(
                [PROGRAM, "serve", "--data", os.path.join(self.directory, "data"), "--listen",
                 ANY_PORT, "--peer-listen", ANY_PORT, "--http-listen", ""],
                env=clean_environment(), capture_output=True, text=True, timeout=SECONDS_MAX,
                check=False)
            self.assertEqual(other.returncode, 1)
            self.assertIn("firn serve: ", other.stderr)

    def test_invalid_settings_are_usage_errors(self):
        for arguments, environment, told in (
                (["--lisen", "x"], {}, "--lisen"),
                (["--memory", "lots"], {}, "64MiB"),
                (["--listen", "192.0.2.1:1"], {}, "TLS"),
                ([], {"FIRN_MEMROY": "1GiB"}, "FIRN_MEMORY")):
            with self.subTest(arguments=arguments, environment=environment):
                run = subprocess.run([PROGRAM, "serve", *arguments], capture_output=True,
                                     env=clean_environment(**environment), text=True,
                                     timeout=SECONDS_MAX, check=False, cwd=self.directory)
                self.assertEqual(run.returncode, 2, run.stderr)
                self.assertIn(told, run.stderr)
        self.assertEqual(os.listdir(self.directory), [])

    def test_config_show_reports_the_source_of_each_value(self):
        path = pathlib.Path(self.directory, "firn.toml")
        path.write_text('memory = "1GiB"\n')
        run = subprocess.run([PROGRAM, "config", "show", "--config", str(path), "--data", "here"],
                             env=clean_environment(FIRN_DRAIN="3s"), capture_output=True,
                             text=True, timeout=SECONDS_MAX, check=True)
        lines = {line.split(" = ")[0]: line for line in run.stdout.splitlines()}
        self.assertIn('"1GiB"', lines["memory"])
        self.assertIn(f"file {path}", lines["memory"])
        self.assertIn("environment FIRN_DRAIN", lines["drain"])
        self.assertIn("flag --data", lines["data"])
        self.assertIn("# default", lines["listen"])
        path.write_text(run.stdout)  # The output is a valid config file.
        again = subprocess.run([PROGRAM, "config", "show", "--config", str(path)],
                               env=clean_environment(), capture_output=True, text=True,
                               timeout=SECONDS_MAX, check=True)
        self.assertEqual([line.split("  #")[0].strip() for line in again.stdout.splitlines()],
                         [line.split("  #")[0].strip() for line in run.stdout.splitlines()])

    def test_notifies_the_service_manager(self):
        path = os.path.join(self.directory, "notify")
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
            manager.bind(path)
            manager.settimeout(SECONDS_MAX)
            with Server(self.directory, NOTIFY_SOCKET=path) as server:
                self.assertEqual(manager.recv(100), b"READY=1")
                self.assertEqual(server.stop(), 0)
                self.assertEqual(manager.recv(100), b"STOPPING=1")

    def test_three_nodes_survive_one_being_killed(self):
        servers = []
        try:
            first = Server(self.directory).__enter__()
            servers.append(first)
            first.put(b"k", b"v")
            proxy = socket.socket()  # A dead proxy: nodes must connect to each other directly.
            self.addCleanup(proxy.close)
            proxy.bind(("127.0.0.1", 0))
            for name in ("second", "third"):
                directory = os.path.join(self.directory, name)
                os.mkdir(directory)
                servers.append(Server(directory, "--join", first.ready["client"],
                                      http_proxy=f"http://127.0.0.1:{proxy.getsockname()[1]}",
                                      no_proxy="").__enter__())
            deadline = time.monotonic() + SECONDS_MAX
            while sum(not member.is_learner for member in first.cluster.GetStatus(
                    cluster_pb2.GetStatusRequest(), timeout=SECONDS_MAX).members) < 3:
                self.assertLess(time.monotonic(), deadline, [s.report() for s in servers])
                time.sleep(POLL_SECONDS)
            first.put(b"k2", b"v2")
            first.process.kill()
            self.assertEqual(servers[1].get(b"k2").value, b"v2")
            servers[2].put(b"k3", b"v3")
            self.assertEqual(servers[1].get(b"k3").value, b"v3")
            for server in servers[1:]:
                server.process.terminate()
            for server in servers[1:]:
                self.assertEqual(server.process.wait(SECONDS_MAX), 0, server.report())
        finally:
            for server in servers:
                server.__exit__()


if __name__ == "__main__":
    unittest.main(verbosity=2)
