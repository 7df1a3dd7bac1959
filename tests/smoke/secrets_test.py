# SPDX-License-Identifier: Apache-2.0
"""Passwords, tokens and keys work however an editor or shell has saved them."""
import json
import urllib.request

import pytest

from program import COMMAND_SECONDS_MAX, run, try_run
from servers import ANY_PORT, FirnWithStubs, NotReady


def ways_to_save(text):
    return [(text + "\r\n").encode(encoding) for encoding in ("utf-8", "utf-8-sig", "utf-16")]


@pytest.fixture(name="server", scope="module")
def _server(tmp_path_factory):
    with FirnWithStubs(tmp_path_factory.mktemp("node"), "--etcd-listen", ANY_PORT) as server:
        server.put(b"key", b"value")
        for path, fields in (("user/add", {"name": "root", "password": "pw é"}),
                             ("user/add", {"name": "odd", "password": "pw\r"}),
                             ("role/add", {"name": "root"}),
                             ("user/grant", {"user": "root", "role": "root"}), ("enable", {})):
            urllib.request.urlopen(f"http://{server.addresses['etcd']}/v3/auth/{path}",
                                   json.dumps(fields).encode(), timeout=COMMAND_SECONDS_MAX).close()
        server.token = log_in(server, "root:pw é\r").stdout.strip()
        yield server


def log_in(server, user, typed=b""):
    return try_run("etcd", "token", "--endpoint", server.addresses["etcd"], "--user", user,
                   given=typed)


def test_passwords(server):
    for saved in ways_to_save("pw é"):
        assert log_in(server, "root", saved).returncode == 0, saved
    assert log_in(server, "odd", b"pw\r\n").returncode == 0  # The CR is part of this one.
    assert log_in(server, "root", b"pw\r\n").returncode == 1


def test_client_tokens(server):
    def get(token):
        return try_run("get", "key", "--endpoints", server.addresses["client"],
                       FIRN_CLIENT_TOKEN=token)
    assert get(f"\ufeff{server.token}\r\n").stdout == "value"
    refused = get(f"{server.token}\nmore")
    assert refused.returncode == 2 and server.token not in refused.stderr


def test_join_tokens(server, tmp_path):
    join = ["--join", server.addresses["client"], "--learner"]
    with pytest.raises(NotReady, match="join-token: the token must be one line"):
        FirnWithStubs(tmp_path, *join, FIRN_JOIN_TOKEN="a\nb").__enter__()
    (tmp_path / "token").write_bytes(ways_to_save(server.token)[-1])
    with FirnWithStubs(tmp_path, *join, "--join-token-file", tmp_path / "token") as joined:
        assert joined.addresses["cluster"] == server.addresses["cluster"]


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_certificates_and_keys(tmp_path, encoding):
    run("cert", "dev", "--directory", tmp_path, "--nodes", "1")
    for path in list(tmp_path.iterdir()):
        path.write_text(path.read_text(), encoding=encoding, newline="\r\n")
    flags = (f"--tls-certificate {tmp_path}/node-1.pem --tls-key {tmp_path}/node-1.key "
             f"--peer-tls-certificate {tmp_path}/node-1.pem --peer-tls-key {tmp_path}/node-1.key "
             f"--peer-tls-ca {tmp_path}/ca.pem --tls-client-ca {tmp_path}/ca.pem "
             "--tls-client-certificates required")
    with FirnWithStubs(tmp_path, *flags.split()) as server:
        done = try_run("put", "k", "v", "--endpoints", server.addresses["client"], "--tls-ca",
                       "ca.pem", "--tls-cert", "client.pem", "--tls-key", "client.key",
                       cwd=tmp_path)
        assert done.returncode == 0, done.stderr
