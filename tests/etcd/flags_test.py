# SPDX-License-Identifier: Apache-2.0
"""`firn etcd serve`: how etcd's flags are translated, and that the restrictions among them hold."""
import http.client
import json
import pathlib
import re
import signal
import socket
import ssl
import subprocess

import grpc
import pytest

from pki import revoke
from ports import free_port
from program import run, try_run
from servers import FirnAsEtcd
from waiting import until
from wire import Wire

Path = pathlib.Path
REJECTED = (OSError, http.client.HTTPException)


def dry_run(flags: str, **variables: str) -> subprocess.CompletedProcess:
    return try_run("etcd", "serve", "--dry-run", *flags.split(), **variables)


def assert_settings(done: subprocess.CompletedProcess, expected: str) -> None:
    assert done.returncode == 0, done.stderr
    shown = {"=".join(pair) for pair in re.findall(r'(?m)^(\S+) = "(.*)"', done.stdout)}
    assert not set(expected.split()) - shown


def fetch(address: str, path: str = "/version", body: dict | None = None,
          tls: ssl.SSLContext | None = None) -> tuple[int, str]:
    connection = (http.client.HTTPSConnection(address, context=tls, timeout=30) if tls
                  else http.client.HTTPConnection(address, timeout=30))
    try:
        connection.request(*(("GET", path) if body is None else ("POST", path, json.dumps(body))))
        response = connection.getresponse()
        return response.status, response.read().decode()
    finally:
        connection.close()


def client(stem: Path | None = None, tls12_cipher: str = "") -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if stem:
        context.load_cert_chain(f"{stem}.pem", f"{stem}.key")
    if tls12_cipher:
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        context.set_ciphers(tls12_cipher)
    return context


def assert_rejected(address: str, tls: ssl.SSLContext) -> None:
    """The server must end the handshake with an alert, or reset the connection."""
    with pytest.raises((ssl.SSLError, ConnectionResetError, BrokenPipeError)):
        with tls.wrap_socket(socket.create_connection(address.rsplit(":", 1), 30),
                             suppress_ragged_eofs=False) as connection:
            connection.recv(1)


def listening(server: FirnAsEtcd) -> set[str]:
    lines = subprocess.check_output(["ss", "-Hltnp"], text=True).splitlines()
    return {line.split()[3] for line in lines if f"pid={server.pid}," in line}


@pytest.fixture(name="pki", scope="module")
def _pki(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A CA with the certificates client, node-1 and node-2; the list `crl` revokes node-2."""
    pki = tmp_path_factory.mktemp("pki")
    run("cert", "dev", "--directory", pki, "--nodes", "2")
    revoke(pki, "node-2")
    return pki


def tls_flags(pki: Path) -> list[str]:
    return ["--listen-client-urls=https://127.0.0.1:0", "--listen-peer-urls=https://127.0.0.1:0",
            "--initial-advertise-peer-urls=https://127.0.0.1:0",
            *(f"--{side}{flag}-file={pki / file}" for side in ("", "peer-") for flag, file in
              (("cert", "node-1.pem"), ("key", "node-1.key"), ("trusted-ca", "ca.pem")))]


def test_flags_and_variables_become_settings() -> None:
    done = dry_run("-name a -heartbeat-interval=250 --election-timeout 5000 --unsafe-no-fsync "
                   "--experimental-watch-progress-notify-interval=1m0.5s --snapshot-count 5 "
                   "--max-request-bytes 0x2000000 --firn-memory 1GiB --log-level warn --proxy off",
                   ETCD_AUTO_COMPACTION_RETENTION="2", ETCD_MAX_TXN_OPS="", ETCD_OTHER="secret",
                   FIRN_HTTP_LISTEN="127.0.0.1:1")
    assert_settings(done, "name=a data=a.etcd tick=250ms election-ticks=20 durability=process "
                    "etcd-progress=60500ms etcd-request-max=32MiB memory=1GiB log-level=warning "
                    "etcd-retention=2h etcd-operations-max=128 http-listen= listen=127.0.0.1:0 "
                    "initial-cluster=a=http://localhost:2380")
    assert re.findall(r"ignoring what=(\S+)", done.stderr) == ["ETCD_OTHER", "--snapshot-count"]
    assert "secret" not in done.stderr


def test_a_configuration_file_replaces_the_flags(tmp_path: Path) -> None:
    file = tmp_path / "etcd.yaml"
    file.write_text("""
        wal-dir:
        auto-compaction-mode: revision
        auto-compaction-retention: "1000"
        watch-progress-notify-interval: 5000000000
        listen-client-urls: https://127.0.0.1:1
        client-transport-security:
          {cert-file: c, key-file: k, trusted-ca-file: ca, allowed-hostname: [a, b]}""")
    assert_settings(dry_run(f"--config-file {file} --name a"),
                    "name=default etcd-retention=1000 etcd-progress=5s tls-allowed-hosts=a,b "
                    "tls-client-certificates=required tls-certificate-users=false")
    for text in ("name: [", "name: &a [*a]"):
        file.write_text(text)
        done = dry_run(f"--config-file {file}")
        assert done.returncode == 2 and str(file) in done.stderr


def test_a_configuration_file_may_be_empty(tmp_path: Path) -> None:
    for text in ("", "# name: a\n", "---\n"):
        (tmp_path / "etcd.yaml").write_text(text)
        assert_settings(dry_run(f"--config-file {tmp_path}/etcd.yaml"), "name=default")


def test_obsolete_keys_are_ignored_only_beside_a_trusted_ca(tmp_path: Path) -> None:
    def with_authority(file: str) -> subprocess.CompletedProcess:
        (tmp_path / "etcd.yaml").write_text(f"""
            listen-peer-urls: https://localhost:2380
            peer-transport-security:
              ca-file: old
              cert-file: c
              key-file: k
              peer-client-cert-auth: true
              trusted-ca-file: {file}""")
        return dry_run(f"--config-file {tmp_path}/etcd.yaml")

    done = with_authority("ca")
    assert_settings(done, "peer-tls-ca=ca")
    assert re.findall(r"ignoring what=peer-transport-security\.(\S+)", done.stderr) == [
        "ca-file", "peer-client-cert-auth"]
    done = with_authority("")
    assert done.returncode == 2 and "ca-file: unknown key" in done.stderr


@pytest.mark.parametrize("line", ("peer-auto-tls: False", "peer-client-cert-auth: no",
                                  "client-cert-auth: Yes", "cert-file: c", "wal-dir: &none null",
                                  "client-crl-file: !!null null", "tls-min-version: TLS1.3"))
def test_a_misplaced_key_that_changes_nothing_is_accepted(tmp_path: Path, line: str) -> None:
    (tmp_path / "etcd.yaml").write_text(f"""
        listen-client-urls: https://127.0.0.1:1
        {line}
        client-transport-security: {{cert-file: c, key-file: k, trusted-ca-file: ca,
                                    client-cert-auth: true, tls-min-version: TLS1.3}}""")
    assert_settings(dry_run(f"--config-file {tmp_path}/etcd.yaml"), "tls-client-certificates=required")


def test_a_misplaced_client_cert_auth_is_ignored_as_in_etcd(tmp_path: Path) -> None:
    (tmp_path / "etcd.yaml").write_text("""
        listen-client-urls: https://127.0.0.1:1
        client-cert-auth: true
        client-transport-security: {cert-file: c, key-file: k, trusted-ca-file: ca}""")
    done = dry_run(f"--config-file {tmp_path}/etcd.yaml")
    assert_settings(done, "tls-client-certificates=required tls-certificate-users=false")
    assert "ignoring what=.client-cert-auth" in done.stderr


def test_a_variable_may_hold_a_secret() -> None:
    assert_settings(dry_run("", ETCD_FIRN_JOIN_TOKEN="t"), "join-token=(hidden)")


def test_a_configuration_file_may_be_yaml_as_helm_and_ansible_print_it(tmp_path: Path) -> None:
    file = tmp_path / "etcd.yaml"
    file.write_text("""
        quota-backend-bytes: 8.589934592e+09
        name: "1e+3"
        unsafe-no-fsync: Yes
        enable-grpc-gateway: OFF
        discovery-srv: NULL
        labels: {rack: [{row: 1}]}
        listen-client-urls: https://127.0.0.1:1
        files: &files {cert-file: c, key-file: shared, trusted-ca-file: ca}
        client-transport-security: &self
          <<: [*files, *self]
          key-file: own
          trusted-ca-file:""")
    done = dry_run(f"--config-file {file}")
    assert_settings(done, "etcd-quota=8GiB name=1e+3 durability=process etcd-gateway=false "
                    "tls-certificate=c tls-key=own tls-client-ca=")
    assert re.findall(r"ignoring what=(\S+)", done.stderr) == ["files", "labels"]


@pytest.mark.parametrize("flags, message", {
    "--nmae a": "not defined: -nmae",
    "--data-dir": "needs an argument",
    "--name b": "ETCD_NAME conflicts",
    "--auto-tls false": "'false' is not a valid flag",
    "--client-cert-auth": "needs an https URL",
    "--peer-cert-allowed-cn a": "need peer TLS",
    "--listen-client-urls=": "--listen-client-urls is empty",
    "--listen-client-urls unix://a:0 --firn-join a:1": "set --firn-listen to host:port",
    "--firn-join-token t": "set ETCD_FIRN_JOIN_TOKEN instead",
    "--firn-archive s3://b/p?endpoint=http://user:password@host": "without credentials",
    "--host-whitelist a": "is not supported",
    "--listen-client-urls a:0": "--listen-client-urls: 'a:0' is not a URL",
    "--listen-client-urls http://0.0.0.0:1": "set --advertise-client-urls",
    "--discovery-srv a --initial-cluster a=http://a:1": "--discovery-srv and --initial-cluster both",
    "--firn-batch-max 1GiB": "--firn-batch-max must be at most",
    "--heartbeat-interval 0": "positive",
    "--auto-compaction-retention 1d": "retention in hours",
}.items())
def test_a_refusal_gives_its_reason(flags: str, message: str) -> None:
    done = dry_run(flags, ETCD_NAME="a")
    assert done.returncode == 2 and message in done.stderr


def test_a_refusal_names_the_flag_variable_or_key_that_the_user_wrote(tmp_path: Path) -> None:
    file = tmp_path / "etcd.yaml"
    for text, flags, variables, message in (
            ("", "--client-crl-file c", {}, "--client-crl-file needs --trusted-ca-file"),
            ("", "--experimental-watch-progress-notify-interval x", {}, "--experimental-watch"),
            ("", "", {"ETCD_LOG_LEVEL": "loud"}, ": ETCD_LOG_LEVEL: 'loud' is not one of"),
            ("", "", {"ETCD_FIRN_MEMORY": "1MiB"}, ": ETCD_FIRN_MEMORY 1MiB: must be"),
            ("", "", {"ETCD_client_cert_auth": "1"}, "etcd ignores ETCD_client_cert_auth"),
            ("peer-transport-security: {CA-file: c}", "", {}, "security.CA-file: unknown key"),
            ("client-cert-auth: true", "", {}, "move it to client-transport-security.client-cert-auth"),
            ("cert-file: a\nclient-transport-security: {cert-file: b}", "", {}, "move it to"),
            ("client-transport-security: {trusted-ca-file: !!str null}", "", {}, "unexpected value"),
            ("peer-transport-security: {tls-min-version: TLS1.3}", "", {}, "unknown key"),
            ("client-transport-security: {trusted-ca-file: !x null}", "", {}, "unexpected value"),
            ("cipher-suites: [!!str null]", "", {}, "unexpected value"),
            ("auth-token: !!str null", "", {}, "unexpected value"),
            ("cipher-suites: ['']", "", {}, "a name must not be blank"),
            ("", "--auth-token=", {}, "--auth-token is empty"),
            *[(key, "", {}, "is empty: give it a value") for key in (
                "auth-token: []", "auth-token: ''", "cipher-suites: ','", "cipher-suites: !!str",
                "tls-min-version: []", "client-transport-security: {trusted-ca-file: ['']}",
                "client-transport-security: {client-cert-auth: ''}",
                "peer-transport-security: {allowed-cn: ''}")],
            ("peer-transport-security: ''", "", {}, "expected a YAML mapping"),
            ("Name: a\nname: b", "", {}, "Name and name are the same key"),
            ("name: a\n\ndata-dir: \x01", "", {}, "line 3: "),
            ("initial-cluster-state: old", "", {}, ": initial-cluster-state: 'old' is not one of"),
            ("listen-client-urls: https://[::1]:1\nclient-transport-security: {cert-file: c}", "", {},
             "client-transport-security.cert-file and client-transport-security.key-file must")):
        file.write_text(text)
        done = dry_run(f"--config-file {file}" if text else flags, **variables)
        assert done.returncode == 2 and message in done.stderr


def test_the_flags_of_kubeadm_protect_every_data_port(pki: Path) -> None:
    urls = "https://127.0.0.1:0,https://127.0.0.2:0"
    with FirnAsEtcd(*tls_flags(pki), f"--listen-client-urls={urls}", "--name=cp1",
                    f"--advertise-client-urls={urls}", "--initial-cluster=cp1=https://127.0.0.1:0",
                    "--client-cert-auth=true", "--peer-client-cert-auth=true",
                    "--listen-metrics-urls=http://127.0.0.3:0", "--snapshot-count=10000",
                    "--feature-gates=InitialCorruptCheck=true",
                    "--watch-progress-notify-interval=5s") as server:
        both = [server.address, server.address.replace(".1:", ".2:")]
        for address in both:
            _, body = fetch(address, "/v3/cluster/member/list", {}, client(pki / "client"))
            assert json.loads(body)["members"][0]["clientURLs"] == [f"https://{a}" for a in both]
        ports = {port for port in listening(server) if not port.startswith("127.0.0.3:")}
        native = server.addresses["client"]
        assert ports == {*both, server.addresses["peer"], native}
        for address in ports:
            assert_rejected(address, client())
        assert server.stop() == -signal.SIGTERM
        with socket.create_server(("127.0.0.1", int(native.removeprefix("127.0.0.1:")))):
            server.start()
        assert server.address == both[0]


def test_certificates_and_ciphers_can_be_restricted(pki: Path, tmp_path: Path) -> None:
    crl = tmp_path / "crl"
    crl.write_bytes((pki / "crl").read_bytes())
    with FirnAsEtcd(*tls_flags(pki), f"--client-crl-file={crl}", f"--peer-crl-file={crl}",
                    "--client-cert-allowed-hostname=other,localhost",
                    "--peer-cert-allowed-cn=other,firn node",
                    "--cipher-suites=TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305") as server:
        assert fetch(server.address, tls=client(pki / "node-1", "CHACHA20"))[0] == 200
        assert_rejected(server.address, client(pki / "node-1", "AESGCM"))
        for port in ("etcd", "client", "peer"):
            for stem in (None, pki / "client", pki / "node-2"):
                assert_rejected(server.addresses[port], client(stem))
        crl.write_text("damaged")
        assert_rejected(server.address, client(pki / "node-1"))


@pytest.mark.parametrize("names_users", (True, False))
def test_only_client_cert_auth_maps_certificates_to_users(pki: Path, names_users: bool) -> None:
    with FirnAsEtcd(*tls_flags(pki), f"--client-cert-auth={names_users}") as server:
        def post(path: str, **body: object) -> int:
            return fetch(server.address, f"/v3/auth/{path}", body, client(pki / "client"))[0]

        assert post("role/add", name="root") == 200
        for user in ("root", "firn client"):
            assert post("user/add", name=user, options={"no_password": True}) == 200
            assert post("user/grant", user=user, role="root") == 200
        assert post("enable") == 200
        assert (post("user/list") == 200) == names_users


def test_the_page_sees_a_certificate_that_names_no_user(pki: Path) -> None:
    with FirnAsEtcd(*tls_flags(pki), "--firn-http-listen=https://127.0.0.1:0") as server:
        _, body = fetch(server.addresses["http"], "/api/v1/keys", tls=client(pki / "client"))
        assert not json.loads(body)["viewer"]["obstacle"]


def test_each_url_serves_only_its_own_protocols() -> None:
    with FirnAsEtcd("--auto-tls", "--tls-min-version=TLS1.3", "--enable-grpc-gateway=false",
                    "--listen-client-http-urls=http://127.0.0.2:0,https://127.0.0.2:0") as server:
        [pages] = [port for port in listening(server) if port.startswith("127.0.0.2:")]
        assert fetch(pages)[0] == fetch(pages, tls=client())[0] == 200
        assert fetch(pages, "/v3/kv/range", {"key": "aw=="})[0] == 404
        assert_rejected(pages, client(tls12_cipher="AESGCM"))
        with Wire(server.address) as wire:
            wire.call("KV/Put", {"key": b"k"})
        with Wire(pages) as wire, pytest.raises(grpc.RpcError):
            wire.call("KV/Put", {"key": b"k"})
        with pytest.raises(REJECTED):
            fetch(server.address)


def test_members_connect_with_generated_certificates_and_exit_when_removed() -> None:
    urls = {name: f"https://127.0.0.1:{free_port()}" for name in "ab"}

    def start(name: str) -> FirnAsEtcd:
        return FirnAsEtcd(f"--name={name}", "--peer-auto-tls", f"--listen-peer-urls={urls[name]}",
                          f"--initial-advertise-peer-urls={urls[name]}",
                          f"--initial-cluster=a={urls['a']},b={urls['b']}", waits=False)

    with start("a") as first, start("b") as second:
        first.await_ready()
        second.await_ready()
        status = json.loads(fetch(second.address, "/v3/maintenance/status", {})[1])
        member = {"ID": status["header"]["member_id"]}
        until(lambda: fetch(first.address, "/v3/cluster/member/remove", member)[0] == 200,
              "the removal")
        assert second.wait() == 0
