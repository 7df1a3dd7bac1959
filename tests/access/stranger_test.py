# SPDX-License-Identifier: Apache-2.0
"""Tests who gets in while authentication is off (docs/reference/permissions.md). Needs root."""
import contextlib
import ctypes
import json
import os
import socket
import subprocess
import threading

import pytest

from callers import Caller
from guarded import AUTH, KV, OWN_KV
from methods import METHODS, RULES
from namespaces import private_network
from program import run, try_run
from servers import Firn, FirnAsEtcd, FirnServer, NotReady
from waiting import SECONDS_MAX, until

pytestmark = pytest.mark.skipif(os.getuid() != 0, reason="needs root, to act as other users")

NOBODY, NODE_USER, NODE_GROUP = 65_534, 64_001, 64_002
OUTSIDE = "10.77.0.1"
REFUSAL = "authentication is not enabled"
LIBC = ctypes.CDLL(None)


@pytest.fixture(name="address_as")
def _address_as():
    """Returns an address whose connections reach `address` from a socket of `user`."""
    def copy(source, target):
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)

    def forward(listener, user, address):
        LIBC.setfsuid(user)  # It affects only this thread, and decides who owns a new socket.
        host, port = address.rsplit(":", 1)
        with contextlib.suppress(OSError), contextlib.ExitStack() as connections:
            while True:
                near = connections.enter_context(listener.accept()[0])
                far = connections.enter_context(socket.socket())
                far.connect_ex((host, int(port)))  # If it fails, copying ends both connections.
                for ends in (near, far), (far, near):
                    threading.Thread(target=copy, args=ends, daemon=True).start()

    with contextlib.ExitStack() as listeners:
        def address_as(user, address):
            listener = listeners.enter_context(socket.create_server(("127.0.0.1", 0)))
            listeners.callback(listener.shutdown, socket.SHUT_RDWR)
            threading.Thread(target=forward, args=(listener, user, address), daemon=True).start()
            return f"127.0.0.1:{listener.getsockname()[1]}"
        yield address_as


@pytest.fixture(name="exposed")
def _exposed(tmp_path):
    """The settings of a node that other machines could reach, with TLS but no client certificates."""
    run("cert", "dev", "--directory", tmp_path, "--nodes", "1", "--host", OUTSIDE)
    files = {"certificate": tmp_path / "node-1.pem", "key": tmp_path / "node-1.key",
             "ca": tmp_path / "ca.pem"}
    with private_network():
        subprocess.run(["ip", "address", "add", f"{OUTSIDE}/32", "dev", "lo"], check=True)
        yield {**dict.fromkeys(("listen", "etcd_listen", "peer_listen"), f"{OUTSIDE}:0"),
               **{f"{prefix}_{name}": path for prefix in ("tls", "peer_tls")
                  for name, path in files.items()}}


def command(node, exposed, *words, **options):
    return try_run(*words, "--endpoints", node.addresses["client"], "--tls-ca", exposed["tls_ca"],
                   "--timeout", SECONDS_MAX, **options)


def enable_users(node, exposed):
    for words in ("user add root", "user grant root root", "auth enable"):
        done = command(node, exposed, *words.split(), given="secret\n")
        assert done.returncode == 0, done.stderr


def test_another_user_gets_only_metrics_and_health_checks(start_guarded, address_as):
    guarded = start_guarded(has_users=False)
    own, etcd, pages = (address_as(NOBODY, address) for address in (
        guarded.own, guarded.etcd, guarded.nodes[0].addresses["http"]))
    caller = Caller()
    for path, method in METHODS.items():
        if RULES[path] != "everybody":
            assert REFUSAL in caller.call(etcd if method.is_etcds else own, path).text, path
            assert not method.json_path or REFUSAL in caller.json(etcd, path, {}).text, path
    done = try_run("get", "--node", own, "a/key")
    assert done.returncode != 0 and REFUSAL in done.stderr
    for address, path in (pages, "/metrics"), (pages, "/readyz"), (etcd, "/health"), (etcd, "/metrics"):
        assert caller.http(address, "GET", path).is_ok, path
    assert caller.call_raw(own, "/grpc.health.v1.Health/Check", b"").is_ok
    viewer = json.loads(caller.http(pages, "GET", "/api/v1/keys").said)["viewer"]
    assert "does not know who you are" in viewer["obstacle"]


def test_another_user_gets_no_names_from_metrics(start_node, address_as):
    node = start_node()
    run("put", "--create", "--keyspace", "orders", "a", "1", "--endpoints", node.addresses["client"])

    def scrape(user):
        return Caller().http(address_as(user, node.addresses["http"]), "GET", "/metrics").said

    until(lambda: b'keyspace="orders"' in scrape(0), "the keyspace is measured", node)
    metrics = scrape(NOBODY)
    assert b"firn_keyspace_bytes{" in metrics and b"orders" not in metrics


def test_another_user_gets_no_errors_of_the_archive(start_node, address_as, tmp_path):
    archive = tmp_path / "private-place"
    node = start_node(archive=archive)
    own, other = (address_as(user, node.addresses["client"]) for user in (0, NOBODY))
    archive.rename(tmp_path / "moved")
    archive.touch()
    run("put", "a", "1", "--endpoints", node.addresses["client"])

    def problems(address):
        status = Caller().call(address, "/firn.v1.ClusterService/GetStatus", {"with_problems": True})
        return str(status.messages[0].problem_list)

    until(lambda: archive.name in problems(own), "the archive fails", node)
    assert "see the node" in problems(other) and archive.name not in problems(other)

    def page(user, member, path):
        return Caller().http(address_as(user, member.addresses["http"]), "GET", path).said.decode()

    second = start_node(join=node.addresses["client"])
    until(lambda: archive.name in page(0, second, "/api/v1/cluster"), "the other's summary", second)
    shown = "/api/v1/status", "/api/v1/cluster", "/page/figures.json"
    for path in shown:
        assert archive.name in page(0, node, path), path
    for path in *shown, "/metrics", "/livez", "/readyz", "/api/v1/keys":
        assert archive.name not in page(NOBODY, node, path) + page(NOBODY, second, path), path


def test_the_user_of_the_node_its_group_and_root_get_in(start_server, address_as, tmp_path):
    groups = tmp_path / "group"
    groups.write_text(f"firn:x:{NODE_GROUP}:\n")

    class Service(Firn):
        wrapper = ("unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/group && exec "$@"', groups,
                   "setpriv", f"--reuid={NODE_USER}", f"--regid={NODE_GROUP}", "--clear-groups",
                   "--inh-caps=+dac_override", "--ambient-caps=+dac_override", "--pdeathsig=keep", "--")

    node = start_server(Service)

    def gets_in(user):
        return Caller().call(address_as(user, node.address), KV + "Range", {"key": b"a"}).is_ok

    assert [gets_in(user) for user in (0, NODE_USER, NOBODY)] == [True, True, False]
    groups.write_text(f"firn:x:{NODE_GROUP}:nobody\n")
    assert gets_in(NOBODY)


def test_insecure_admits_everybody(start_node, start_server, address_as):
    for node in start_node(insecure=True), start_server(FirnAsEtcd):
        assert Caller().call(address_as(NOBODY, node.address), KV + "Put", {"key": b"a"}).is_ok


def test_a_proxy_passes_on_no_access(start_node):
    node = start_node()
    for header in "Forwarded", "X-Forwarded-For", "X-Real-IP":
        assert REFUSAL in Caller().http(node.address, "POST", "/v3/kv/range", b'{"key":"YQ=="}',
                                        {header: "192.0.2.1"}).text


def test_disabling_users_shuts_other_users_and_their_streams_out(start_guarded, address_as):
    guarded = start_guarded()
    reader, etcd = Caller(guarded.tokens["reader"]), address_as(NOBODY, guarded.etcd)
    with reader.watch(etcd, key=b"a/new") as responses:
        assert next(responses).created
        guarded.must(AUTH + "AuthDisable")
        guarded.must(KV + "Put", key=b"a/new", value=b"1")
        assert [(response.canceled, len(response.events)) for response in responses] == [(True, 0)]
    assert REFUSAL in reader.call(address_as(NOBODY, guarded.own), OWN_KV + "Get", {"key": b"a/new"}).text


def test_the_peer_port_refuses_another_user(start_node, start_server, address_as):
    first = start_node()
    with socket.socket() as reserved:
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        peer = f"127.0.0.1:{reserved.getsockname()[1]}"
        second = start_server(FirnServer)
        second.serve({"join": first.addresses["client"], "peer_listen": peer,
                      "peer_advertise": address_as(NOBODY, peer)})
        for node in first, second:
            node.await_log("run all members as one user")


def test_an_exposed_cluster_forms_and_serves_once_its_machine_has_created_users(start_node, exposed):
    first = start_node(**exposed)
    nodes = [first, *(start_node(join=first.addresses["client"], **exposed) for _ in range(2))]
    until(lambda: command(first, exposed, "members").stdout.count("voter") == 3, "three voters", *nodes)
    assert REFUSAL in command(first, exposed, "put", "a", "1").stderr
    assert "create them on this machine" in first.log() and "firn put" not in first.log()
    late = nodes[-1]
    late.stop()
    enable_users(first, exposed)
    token = command(first, exposed, "etcd", "token", "--user", "root", given="secret\n").stdout.strip()
    assert command(first, exposed, "put", "--token", token, "a", "1").returncode == 0
    late.start()
    assert command(late, exposed, "get", "--stale", "a").returncode != 0
    assert command(late, exposed, "get", "--token", token, "a").stdout.strip() == "1"


def test_an_owner_on_loopback_stays_there_for_etcds_api(start_node, exposed):
    node = start_node(**{**exposed, "listen": "0.0.0.0:7101", "advertise": f"{OUTSIDE}:7101",
                         "etcd_listen": "0.0.0.0:2379", "etcd_advertise": f"https://{OUTSIDE}:2379"})
    flags = "--endpoints", "127.0.0.1:7101", "--tls-ca", exposed["tls_ca"], "--timeout", SECONDS_MAX
    run("put", "a", "own", *flags)
    assert "own" in run("dump", *flags).stdout, node.log()
    run("put", "--etcd", "a", "etcds", *flags)
    assert "etcds" in run("dump", "--etcd", *flags).stdout


def start_as_upgraded(node, settings):
    """Returns the log if the node exits, which must leave its directory as it was."""
    data = node.directory / "data"
    addresses = data / "ADDRESSES"
    addresses.write_text(addresses.read_text().replace("strangers refused\n", ""))

    def files():
        return {path: (path.stat().st_mode, path.stat().st_mtime_ns) for path in (data, *data.rglob("*"))}

    before = files()
    node.clear_log()
    node.serve(settings)
    try:
        node.await_ready()
    except NotReady:
        assert node.wait() == 2 and files() == before
        return node.log()
    return ""


def test_an_upgrade_that_would_lock_clients_out_changes_nothing(start_node, exposed):
    node = start_node(**exposed)
    node.stop()
    with_ca = {**exposed, "tls_client_ca": exposed["tls_ca"]}
    assert "set tls-client-certificates" in start_as_upgraded(node, with_ca)
    for settings in exposed, {**with_ca, "tls_client_certificates": "optional"}:
        assert f"listen {OUTSIDE}:0 can be reached" in start_as_upgraded(node, settings)
    assert not start_as_upgraded(node, {**with_ca, "tls_client_certificates": "required"})
    node.stop()
    assert not start_as_upgraded(node, {**exposed, "insecure": True})
    enable_users(node, exposed)
    for stop in node.kill, node.stop:  # The users are only in the log, and then in the store.
        stop()
        assert not start_as_upgraded(node, exposed)
