# SPDX-License-Identifier: Apache-2.0
"""Certificates that mean one thing to `firn serve`, and another under the name etcd."""
import pathlib
import subprocess
from collections.abc import Iterator

import pytest

from flags_test import assert_rejected, client, fetch
from pki import EC_KEY, as_arguments, file_flags, issue
from servers import Firn, FirnAsEtcd, FirnServer

Path = pathlib.Path
PERMITS_ONLY_CN_LEAF = "3017a0153013a411300f310d300b06035504030c046c656166"
ISSUERS_THAT_GO_REFUSES = [
    "ed448",
    "ec -pkeyopt ec_paramgen_curve:brainpoolP256r1",
    f"{EC_KEY} -addext nameConstraints=critical,DER:{PERMITS_ONLY_CN_LEAF}",
    f"{EC_KEY} -addext policyConstraints=critical,requireExplicitPolicy:0",
]


@pytest.fixture(name="server", params=["firn", "etcd"])
def _server(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[FirnServer]:
    stem = issue(tmp_path, "server", "IP:127.0.0.1")
    if request.param == "firn":
        server = Firn(tls_certificate=f"{stem}.pem", tls_key=f"{stem}.key",
                      tls_client_ca=tmp_path / "ca.pem", tls_client_certificates="required")
    else:
        server = FirnAsEtcd("--listen-client-urls=https://127.0.0.1:0", "--client-cert-auth",
                            *as_arguments(file_flags(stem)))
    with server:
        yield server


def issue_chain(folder: Path, subject: str, issuer: str) -> Path:
    """Returns the stem of a client's certificate from a new intermediate of the folder's CA."""
    for words in (f"-subj /CN=issuer -newkey {issuer} -keyout issuer.key -out issuer.pem "
                  "-CA ca.pem -CAkey ca.key -addext basicConstraints=critical,CA:TRUE",
                  f"-subj {subject} -newkey {EC_KEY} -keyout leaf.key -out leaf.pem "
                  "-CA issuer.pem -CAkey issuer.key -addext extendedKeyUsage=clientAuth"):
        subprocess.run(f"openssl req -config /dev/null -x509 -nodes {words}".split(), cwd=folder,
                       check=True, capture_output=True)
    with (folder / "leaf.pem").open("a") as chain:
        chain.write((folder / "issuer.pem").read_text())
    return folder / "leaf"


def test_gos_refusals_apply_only_under_the_name_etcd(server: FirnServer, tmp_path: Path) -> None:
    for issuer in (EC_KEY, *ISSUERS_THAT_GO_REFUSES):
        tls = client(issue_chain(tmp_path, "/CN=leaf", issuer))
        if isinstance(server, Firn) or issuer == EC_KEY:
            assert fetch(server.address, tls=tls)[0] == 200, issuer
        else:
            assert_rejected(server.address, tls)


def test_the_last_common_name_counts_only_under_the_name_etcd(server: FirnServer, tmp_path: Path) -> None:
    def succeeds(stem: Path, path: str, **body: object) -> bool:
        return fetch(server.address, f"/v3/auth/{path}", body, client(stem))[0] == 200

    anyone = tmp_path / "server"
    server.await_condition(lambda: succeeds(anyone, "user/list"))
    assert succeeds(anyone, "user/add", name="root", options={"no_password": True})
    assert succeeds(anyone, "user/grant", user="root", role="root")
    assert succeeds(anyone, "enable")
    for subject, is_root_in in (("/CN=root/CN=ann", Firn), ("/CN=ann/CN=root", FirnAsEtcd)):
        assert succeeds(issue_chain(tmp_path, subject, EC_KEY), "user/list") == isinstance(server, is_root_in)
