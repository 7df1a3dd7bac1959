# SPDX-License-Identifier: Apache-2.0
"""Tests `firn cert`, and that OpenSSL, Python, gRPC and Go accept its certificates."""
import os
import pathlib
import re
import shutil
import socket
import ssl
import subprocess
import time

import grpc
import pytest

from firn.v1 import cluster_pb2, cluster_pb2_grpc
from ports import free_address
from program import PROGRAM, run
from servers import ETCD, Firn, Server
from waiting import SECONDS_MAX

DAY = 86_400
NOBODY = 65_534
REQUEST = "req -x509 -noenc -newkey"
EC = "ec -pkeyopt ec_paramgen_curve:P-256"
SIGNED = "-days 365 -CA ca.pem -CAkey ca.key -addext basicConstraints=critical,CA:FALSE"


@pytest.fixture(autouse=True)
def _work_in_a_new_folder(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def cert(words: str, exit_code: int = 0) -> str:
    done = run("cert", *words.split(), exit_code=exit_code)
    return done.stderr if exit_code else done.stdout


def openssl(words: str) -> str:
    done = subprocess.run(["openssl", *words.split()], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def files() -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in pathlib.Path().iterdir()}


def refusal(words: str) -> str:
    before = files()
    said = cert(words, exit_code=1)
    assert files() == before
    return said


def days_left(name: str) -> int:
    end = openssl(f"x509 -noout -enddate -in {name}").strip().removeprefix("notAfter=")
    return round((ssl.cert_time_to_seconds(end) - time.time()) / DAY)


def identity(name: str) -> str:
    return openssl(f"x509 -noout -subject -in {name} -ext subjectAltName,extendedKeyUsage,keyUsage,basicConstraints")


def issue_with_firn() -> None:
    for words in ("ca", "node node.pem --host 127.0.0.1 --host ::1 --host *.db.example.org", "client app"):
        cert(words)


def issue_with_openssl(key: str = EC) -> None:
    """As the manual of release 0.5.0 does."""
    for name, more in (("ca", "-days 3650 -addext keyUsage=critical,keyCertSign,cRLSign"),
                       ("node", f"{SIGNED} -addext extendedKeyUsage=serverAuth,clientAuth "
                                "-addext subjectAltName=DNS:*.db.example.org,IP:127.0.0.1"),
                       ("app", f"{SIGNED} -addext extendedKeyUsage=clientAuth")):
        openssl(f"{REQUEST} {key} -keyout {name}.key -out {name}.pem -subj /CN={name} {more}")


def issue_and_renew() -> None:
    issue_with_openssl()
    cert("renew ca.pem node.pem")
    cert("renew app.pem")


def verify(authority: str = "ca.pem") -> None:
    strict = f"verify -x509_strict -CAfile {authority}"
    openssl(f"{strict} -untrusted node.pem -purpose sslserver -verify_hostname a.db.example.org node.pem")
    openssl(f"{strict} -untrusted node.pem -purpose sslclient node.pem app.pem")


@pytest.mark.parametrize("issue", [issue_with_firn, issue_and_renew])
def test_firn_openssl_python_and_grpc_accept_the_certificates(issue) -> None:
    issue()
    verify()
    with Firn(tls_certificate="node.pem", tls_key="node.key", tls_client_ca="ca.pem",
              tls_client_certificates="required", peer_tls_certificate="node.pem",
              peer_tls_key="node.key", peer_tls_ca="ca.pem") as node:
        address = node.addresses["client"]
        run("put", "key", "value", "--endpoints", address, *"--tls-ca ca.pem --tls-cert app.pem --tls-key app.key".split())

        context = ssl.create_default_context(cafile="ca.pem")
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        context.load_cert_chain("app.pem", "app.key")
        host, port = address.split(":")
        with context.wrap_socket(socket.create_connection((host, int(port)), SECONDS_MAX), server_hostname=host) as client:
            assert client.getpeercert()["subjectAltName"]

        credentials = grpc.ssl_channel_credentials(*(files()[name] for name in ("ca.pem", "app.key", "app.pem")))
        with grpc.secure_channel(address, credentials) as channel:
            stub = cluster_pb2_grpc.ClusterServiceStub(channel)
            assert stub.GetStatus(cluster_pb2.GetStatusRequest(), timeout=SECONDS_MAX).node_id == 1


@pytest.mark.parametrize("issue", [issue_with_firn, issue_and_renew])
def test_real_etcd_and_etcdctl_accept_the_certificates(issue) -> None:
    """Both verify with Go's library."""
    if not ETCD or not shutil.which("etcdctl"):
        pytest.skip("etcd is not installed: apt-get install etcd-server etcd-client")
    issue()
    url, peer = f"https://{free_address()}", f"http://{free_address()}"
    with Server() as etcd:
        etcd.launch([ETCD, f"--data-dir={etcd.directory}/data", f"--listen-client-urls={url}",
                     f"--advertise-client-urls={url}", f"--listen-peer-urls={peer}", "--unsafe-no-fsync",
                     f"--initial-advertise-peer-urls={peer}", f"--initial-cluster=default={peer}",
                     *"--cert-file=node.pem --key-file=node.key --trusted-ca-file=ca.pem --client-cert-auth".split()])
        etcd.await_log("ready to serve client requests")
        for name in ("app", "node"):
            run(f"--endpoints={url}", f"--dial-timeout={SECONDS_MAX}s", f"--command-timeout={SECONDS_MAX}s",
                "--cacert=ca.pem", f"--cert={name}.pem", f"--key={name}.key", "put", "k", "v", program="etcdctl")


def test_a_certificate_names_only_what_was_asked_for() -> None:
    issue_with_firn()
    assert re.fullmatch(r'node\.pem: expires \S+Z, name "firn-node", issuer "Firn CA \w{8}", '
                        r"hosts \*\.db\.example\.org 127\.0\.0\.1 ::1\n", cert("show node"))
    assert [days_left(f"{name}.pem") for name in ("ca", "node", "app")] == [3650, 365, 365]
    os.mkdir("users")
    assert 'name "ann.smith"' in cert("client users/ann.smith.crt --days 7")
    assert sorted(os.listdir("users")) == ["ann.smith.crt", "ann.smith.key"]
    assert days_left("users/ann.smith.crt") == 7
    assert "Server" not in identity("app.pem") and "Alternative" not in identity("app.pem")


def test_keys_are_private_whatever_the_umask() -> None:
    for words in ("ca", "node node --host db1", "client app"):
        subprocess.run([PROGRAM, "cert", *words.split()], umask=0, check=True)
    os.unlink("app.key")
    subprocess.run([PROGRAM, "cert", "renew", "--new-key", "app"], umask=0, check=True)
    assert {os.stat(f"{name}.key").st_mode & 0o777 for name in ("ca", "node", "app")} == {0o600}


def test_mistakes_change_no_file() -> None:
    assert "firn cert ca" in refusal("client app")
    issue_with_firn()
    cert("ca other")
    pathlib.Path("both.pem").write_bytes(files()["app.pem"] + files()["app.key"])
    pathlib.Path("two.pem").write_bytes(files()["ca.pem"] + files()["other.pem"])
    pathlib.Path("lone.key").write_bytes(files()["app.key"])
    for words, message in {
            "ca": "already exists: ca.pem", "client ca": "already exists: ca.pem",
            "node node --host db1": "firn cert renew", "client lone": "lone.key has no certificate",
            "node db1 --host db1:7101": "not a valid host", "node db1 --host a.*.org": "not a valid host",
            "client " + "x" * 65: "1 to 64 characters", "client missing/ann": "missing",
            "client ann --ca app": "not a CA's", "client ann --ca two": "two.key",
            "renew missing": "missing.pem", "show app.key": "not a PEM certificate",
            "renew app --ca other": "which is not in other.pem", "renew other": "which is not in ca.pem",
            "renew both": "also holds a key", "renew two": "only one CA",
            "renew --new-key ca": "replace-the-ca", "renew ca --days 30": "raise --days"}.items():
        assert message in refusal(words), words
    for words in ("node db1", "client", "renew", "client ann --days 0", "renew app --days -1",
                  "renew app --new-key --keep-key"):
        cert(words, exit_code=2)


@pytest.mark.parametrize("key", [EC.replace("256", "384"), "rsa:2056", "ed25519"])
def test_a_renewal_keeps_names_usages_and_the_kind_of_key(key: str) -> None:
    issue_with_openssl(key)

    def kind() -> list[str]:
        return re.findall(r"Public Key Algorithm.*|Public-Key.*", openssl("x509 -noout -text -in node.pem"))

    before, names, old_kind = files(), identity("node.pem") + identity("app.pem"), kind()
    cert("renew --keep-key node.pem app.pem --days 500")
    assert {name for name, text in files().items() if text != before[name]} == {"node.pem", "app.pem"}
    assert days_left("node.pem") == 500
    verify()
    assert "copy both node.pem and node.key" in cert("renew ca.pem node.pem app.pem")
    assert {name for name, text in files().items() if text == before[name]} == {"ca.key"}
    assert openssl("pkey -pubout -in node.key") == openssl("x509 -noout -pubkey -in node.pem")
    assert (identity("node.pem") + identity("app.pem"), kind()) == (names, old_kind)
    verify()


@pytest.mark.parametrize("extensions", ["", "basicConstraints=critical,CA:TRUE"], ids=["version 1", "version 3"])
def test_a_renewed_authority_still_verifies_certificates_that_quote_its_serial_number(extensions: str) -> None:
    pathlib.Path("extensions").write_text(extensions)
    openssl(f"req -new -noenc -newkey {EC} -keyout ca.key -out request -subj /CN=ca")
    openssl("x509 -req -in request -signkey ca.key -days 400 -out ca.pem" + (extensions and " -extfile extensions"))
    openssl(f"req -new -noenc -newkey {EC} -keyout app.key -out request -subj /CN=app")
    pathlib.Path("extensions").write_text("authorityKeyIdentifier=keyid,issuer:always")
    openssl("x509 -req -in request -CA ca.pem -CAkey ca.key -extfile extensions -out app.pem")
    openssl("verify -CAfile ca.pem app.pem")
    cert("renew ca.pem")
    openssl("verify -CAfile ca.pem app.pem")


def test_a_key_that_is_elsewhere_or_has_a_password_needs_a_flag() -> None:
    issue_with_firn()
    os.rename("node.key", "node-key.pem")
    assert "--keep-key" in refusal("renew app node")
    openssl("pkey -in node-key.pem -aes256 -passout pass:secret -out node.key")
    assert "has a password" in refusal("renew app node")
    cert("renew --new-key node")
    verify()


def test_peer_ports_refuse_the_certificate_of_a_balancer() -> None:
    issue_with_firn()
    cert("server balancer --host 127.0.0.1")
    openssl("verify -x509_strict -CAfile ca.pem -purpose sslserver -verify_ip 127.0.0.1 balancer.pem")
    cert("renew balancer")
    assert "Client" not in identity("balancer.pem")
    with Firn(peer_tls_certificate="node.pem", peer_tls_key="node.key", peer_tls_ca="ca.pem") as node:
        context = ssl.create_default_context(cafile="ca.pem")
        context.load_cert_chain("balancer.pem", "balancer.key")
        host, port = node.addresses["peer"].split(":")
        with pytest.raises(ssl.SSLError, match="unsupported certificate"):
            with context.wrap_socket(socket.create_connection((host, int(port)), SECONDS_MAX), server_hostname=host) as peer:
                peer.recv(1)


def test_a_renewal_keeps_owner_and_mode_whatever_the_umask() -> None:
    issue_with_firn()
    modes = {"node.pem": 0o644, "node.key": 0o440}
    owner = (NOBODY, NOBODY - 1) if os.geteuid() == 0 else (os.geteuid(), os.getegid())
    for name, mode in modes.items():
        os.chown(name, *owner)
        os.chmod(name, mode)
    subprocess.run([PROGRAM, "cert", "renew", "--new-key", "node"], umask=0o077, check=True)
    for name, mode in modes.items():
        status = os.stat(name)
        assert (status.st_uid, status.st_gid, status.st_mode & 0o777) == (*owner, mode)
    if os.geteuid() == 0:
        before = files()
        done = run("--bounding-set", "-chown", PROGRAM, "cert", "renew", "--new-key", "node", program="setpriv", exit_code=1)
        assert "keep the owner" in done.stderr and files() == before


def test_a_half_replaced_pair_is_repaired_by_a_new_key() -> None:
    issue_with_firn()
    shutil.copy("node.key", "app.key")
    assert "with a new key" in refusal("renew app --keep-key")
    cert("renew app")
    os.unlink("app.key")
    cert("renew app --keep-key")  # The key may stay on another machine.
    verify()


def test_no_certificate_outlives_its_authority() -> None:
    cert("ca --days 30")
    assert "renew the CA with `firn cert renew ca.pem`, or pass --days 29\n" in refusal("client app")
    cert("client app --days 29")
    cert("node node --days 29 --host a.db.example.org")
    assert "--days 29\n" in refusal("renew app")
    assert "the CA expires before" in run("cert", "dev", "--directory", ".", "--nodes", "1").stderr

    shutil.copy("ca.pem", "before.pem")
    cert("renew ca.pem app.pem")
    assert (days_left("ca.pem"), days_left("app.pem")) == (3650, 365)
    verify()
    verify("before.pem")


def test_the_advice_to_renew_an_authority_works_wherever_it_is() -> None:
    cert("ca other --days 30")
    cert(re.search("`firn cert (.*)`", refusal("client app --ca other"))[1])
    cert("client app --ca other")


def test_the_key_chooses_the_signer_among_several_authorities() -> None:
    issue_with_firn()
    cert("ca new")
    pathlib.Path("next.pem").write_bytes(files()["ca.pem"] + files()["new.pem"])
    shutil.copy("new.key", "next.key")
    cert("renew --ca next node app")
    verify("new.pem")


def issue_intermediate(days: int, root_days: int) -> None:
    usage = "-addext keyUsage=critical,keyCertSign"
    openssl(f"{REQUEST} {EC} -keyout root.key -out root.pem -subj /CN=root -days {root_days} {usage}")
    openssl(f"{REQUEST} {EC} -keyout ca.key -out ca.pem -subj /CN=middle -days {days} {usage} -CA root.pem -CAkey root.key")
    pathlib.Path("ca.pem").write_bytes(files()["ca.pem"] + files()["root.pem"])


def test_an_intermediate_authority_is_sent_with_its_certificates() -> None:
    issue_intermediate(900, root_days=400)
    cert("node node --host a.db.example.org")
    cert("client app")
    assert cert("renew node").count(": expires") == 2
    verify("root.pem")
    assert "--days 399" in refusal("renew node --days 500")
    assert "intermediate" in refusal("renew --new-key ca")


@pytest.mark.parametrize("days", [30, 900])
def test_a_renewed_intermediate_authority_keeps_its_lifetime_and_its_root(days: int) -> None:
    issue_intermediate(days, root_days=2000)
    cert("node node --host a.db.example.org --days 20")
    cert("client app --days 20")
    for _ in range(2):
        cert("renew --ca root ca")
        assert days_left("ca.pem") == days
    assert files()["ca.pem"].endswith(files()["root.pem"])
    verify()
    assert "raise --days" in refusal("renew --ca root ca --days 10")
    cert("renew --ca root ca --days 1000")
    assert days_left("ca.pem") == 1000


def test_a_renewed_intermediate_authority_does_not_outlive_its_issuer() -> None:
    issue_intermediate(900, root_days=400)
    assert "or pass --days 399\n" in refusal("renew --ca root ca")
    cert("renew --ca root ca --days 399")
    assert days_left("ca.pem") == 399
