# SPDX-License-Identifier: Apache-2.0
"""Tests `firn serve` as a process: startup, readiness, shutdown, and recovery after kill -9."""
import contextlib
import os
import pathlib
import signal
import socket

import pytest

from firn.v1 import cluster_pb2, kv_pb2
from program import run, try_run
from servers import ANY_PORT, FirnServer, FirnWithStubs
from waiting import SECONDS_MAX, until


class ServerWithoutStreams(FirnWithStubs):
    """Standard input, output and error are closed, as some supervisors do."""
    wrapper = ("sh", "-c", 'exec "$@" <&- >&- 2>&-', "sh")


class ServerOfNohup(FirnWithStubs):
    wrapper = ("sh", "-c", 'trap "" HUP; exec "$@"', "sh")


def test_runs_without_standard_streams(directory):
    for _ in range(2):  # The second run must reopen the data.
        with ServerWithoutStreams(directory) as server:
            server.put(b"hello", b"world")
            assert server.get(b"hello").value == b"world"
            assert server.stop() == 0


def test_signal_ignored_at_startup_stays_ignored(directory):
    with ServerOfNohup(directory) as server:
        server.signal(signal.SIGHUP)
        server.put(b"hello", b"world")
        assert server.stop() == 0
        assert "reload" not in server.log()


def test_other_users_cannot_read_its_data(directory):
    with FirnWithStubs(directory) as server:
        server.put(b"hello", b"world")
        backup = os.path.join(directory, "backup")
        run("backup", backup, "--endpoints", server.addresses["client"])
        data = os.path.join(directory, "data")
        until(lambda: not any(name.startswith("checkpoint-") for name in os.listdir(data)),
              "the server has removed the backup's checkpoint")
        paths = [backup, data]
        for folder, folders, files in os.walk(data):
            paths += [os.path.join(folder, name) for name in folders + files]
        assert len(paths) > 5
        for path in paths:
            assert os.stat(path).st_mode & 0o077 == 0, path
        assert os.stat(server.ready_file).st_mode & 0o444 == 0o444
    os.chmod(data, 0o755)  # The mode that earlier releases used.
    with FirnWithStubs(directory) as server:
        assert os.stat(data).st_mode & 0o777 == 0o700
        assert "was open to other users" in server.log()


def test_sighup_reloads_the_log_level(directory):
    path = pathlib.Path(directory, "firn.toml")
    path.write_text('log-level = "info"\n')
    with FirnWithStubs(directory, "--config", str(path)) as server:
        server.signal(signal.SIGHUP)
        server.await_log("reloaded certificates")
        path.write_text('log-level = "nonsense"\n')
        server.signal(signal.SIGHUP)
        server.await_log("keeping the current ones")
        path.write_text('log-level = "error"\n')
        server.signal(signal.SIGHUP)
        server.put(b"hello", b"world")
        assert server.stop() == 0
        assert "stopped" not in server.log()


def test_commands_in_the_startup_banner_work_with_tls(directory):
    run("cert", "dev", "--directory", "certs", "--nodes", "1", cwd=directory)
    certificate = os.path.join(directory, "certs", "node-1")
    tls = [f"--{kind}tls-{name}" for kind in ("", "peer-") for name in ("certificate", "key")]
    files = [f"{certificate}.pem", f"{certificate}.key"] * 2
    with FirnWithStubs(directory, *(word for pair in zip(tls, files) for word in pair),
                       "--peer-tls-ca", os.path.join(directory, "certs", "ca.pem")) as server:
        server.await_log("Ctrl-C")
        commands = [line.split() for line in server.log().splitlines()
                    if line.startswith("  firn ")]
        for command in commands[:2]:
            done = try_run(*command[1:])
            assert done.returncode == 0, done.stderr
        assert done.stdout == "hello"
        assert "--peer-tls-ca" in commands[2]


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root, for a network without IPv6")
def test_one_usable_address_of_a_host_name_is_enough(directory):
    hosts = pathlib.Path(directory, "hosts")
    hosts.write_text("::1 localhost\n127.0.0.1 localhost\n127.0.0.1 localhost\n")
    # Private network and mount namespaces, which disappear with the server.
    inside = (f"mount --bind {hosts} /etc/hosts && ip link set lo up && "
              'echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6 && exec "$@"')
    with FirnServer(directory) as server:
        server.wrapper = ("unshare", "--net", "--mount", "sh", "-c", inside, "sh")
        server.serve(dict.fromkeys(("listen", "peer_listen", "http_listen"), "localhost:0"))
        server.await_ready()


def test_writes_survive_a_clean_shutdown(directory):
    for number in (signal.SIGTERM, signal.SIGINT):
        with FirnWithStubs(directory) as server:
            server.put(b"hello", b"world")
            assert server.get(b"hello").value == b"world"
            assert server.stop(number) == 0, server.log()
        with FirnWithStubs(directory) as server:
            assert server.get(b"hello").value == b"world"


def test_process_durability_survives_kill_9_and_reports_a_machine_crash(directory):
    process = ("--durability", "process")
    for number in range(2):
        with FirnWithStubs(directory, *process) as server:
            if number > 0:
                assert server.get(b"hello").value == b"world"
            server.put(b"hello", b"world")
            status = server.cluster.GetStatus(cluster_pb2.GetStatusRequest())
            assert status.durability == "process"
            server.stop(signal.SIGKILL)
    data = pathlib.Path(directory, "data")
    [mark] = data.glob("UNSYNCED-*")
    mark.rename(data / "UNSYNCED-of-another-run")
    with FirnWithStubs(directory) as server:
        assert server.get(b"hello").value == b"world"
        assert "the machine rebooted" in server.log()
        assert list(data.glob("UNSYNCED-*")) == []


def test_acknowledged_puts_survive_kill_9(directory):
    written = 0
    for _ in range(3):
        with FirnWithStubs(directory) as server:
            for i in range(written):
                assert server.get(b"key%d" % i).value == b"value%d" % i
            for _ in range(100):
                server.put(b"key%d" % written, b"value%d" % written)
                written += 1
            server.kill()


def test_puts_in_flight_at_shutdown_are_kept_or_rejected(directory):
    with FirnWithStubs(directory) as server:
        server.put(b"warm", b"up")
        calls = [server.kv.Put.future(kv_pb2.PutRequest(key=b"k%d" % i, value=b"v"),
                                      timeout=SECONDS_MAX) for i in range(200)]
        assert server.stop() == 0, server.log()
        acknowledged = [i for i, call in enumerate(calls) if call.exception() is None]
    with FirnWithStubs(directory) as server:
        for i in acknowledged:
            assert server.get(b"k%d" % i).found, i


def test_node_restarts_with_the_same_identity_and_ports(directory):
    with FirnWithStubs(directory) as first:
        assert first.stop() == 0
        before = first.addresses
    with FirnWithStubs(directory) as second:
        for name in ("cluster", "node", "client", "peer"):
            assert second.addresses[name] == before[name]


def test_a_directory_in_use_is_refused_with_a_reason(directory):
    with FirnWithStubs(directory):
        other = try_run("serve", "--data", os.path.join(directory, "data"), "--listen", ANY_PORT,
                        "--peer-listen", ANY_PORT, "--http-listen", "")
        assert other.returncode == 1
        assert "firn serve: " in other.stderr


def test_invalid_settings_are_usage_errors(directory):
    for arguments, environment, expected in (
            (["--lisen", "x"], {}, "--lisen"),
            (["--memory", "lots"], {}, "64MiB"),
            (["--listen", "192.0.2.1:1"], {}, "TLS"),
            ([], {"FIRN_MEMROY": "1GiB"}, "FIRN_MEMORY")):
        done = try_run("serve", *arguments, **environment, cwd=directory)
        assert done.returncode == 2, done.stderr
        assert expected in done.stderr
    assert os.listdir(directory) == []


def test_config_show_reports_the_source_of_each_value(directory):
    path = pathlib.Path(directory, "firn.toml")
    path.write_text('memory = "1GiB"\n')
    done = run("config", "show", "--config", str(path), "--data", "here", FIRN_DRAIN="3s")
    lines = {line.split(" = ")[0]: line for line in done.stdout.splitlines()}
    assert '"1GiB"' in lines["memory"]
    assert f"file {path}" in lines["memory"]
    assert "environment FIRN_DRAIN" in lines["drain"]
    assert "flag --data" in lines["data"]
    assert "# default" in lines["listen"]
    path.write_text(done.stdout)  # The output is a valid config file.
    again = run("config", "show", "--config", str(path))
    assert ([line.split("  #")[0].strip() for line in again.stdout.splitlines()] ==
            [line.split("  #")[0].strip() for line in done.stdout.splitlines()])


def test_notifies_the_service_manager(directory):
    path = os.path.join(directory, "notify")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(path)
        manager.settimeout(SECONDS_MAX)
        with FirnWithStubs(directory, NOTIFY_SOCKET=path) as server:
            assert manager.recv(100) == b"READY=1"
            assert server.stop() == 0
            assert manager.recv(100) == b"STOPPING=1"


def test_three_nodes_survive_one_being_killed(directory):
    with contextlib.ExitStack() as stack:
        first = stack.enter_context(FirnWithStubs(directory))
        servers = [first]
        first.put(b"k", b"v")
        # A dead proxy: nodes must connect to each other directly.
        proxy = stack.enter_context(socket.socket())
        proxy.bind(("127.0.0.1", 0))
        for name in ("second", "third"):
            folder = os.path.join(directory, name)
            os.mkdir(folder)
            servers.append(stack.enter_context(FirnWithStubs(
                folder, "--join", first.addresses["client"],
                http_proxy=f"http://127.0.0.1:{proxy.getsockname()[1]}", no_proxy="")))
        until(lambda: sum(not member.is_learner for member in first.cluster.GetStatus(
            cluster_pb2.GetStatusRequest(), timeout=SECONDS_MAX).members) == 3,
            "three voters", *servers)
        first.put(b"k2", b"v2")
        first.kill()
        assert servers[1].get(b"k2").value == b"v2"
        servers[2].put(b"k3", b"v3")
        assert servers[1].get(b"k3").value == b"v3"
        for server in servers[1:]:
            server.signal(signal.SIGTERM)
        for server in servers[1:]:
            assert server.wait() == 0, server.log()
