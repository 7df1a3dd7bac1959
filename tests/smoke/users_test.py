# SPDX-License-Identifier: Apache-2.0
"""`firn user`, `role` and `auth`, and the commands on keys with TLS and users."""
import json
import os
import pty
import subprocess

import pytest

from program import PROGRAM, run, try_run
from servers import ETCD, Etcd, Firn


class Client:
    """Takes everything from the environment."""

    def __init__(self, **variables):
        self.variables = {name: str(value) for name, value in variables.items()}

    def __call__(self, line, exit_code=0, typed=""):
        done = try_run(*line.split(), "--timeout", "60", given=typed, **self.variables)
        assert done.returncode == exit_code, (line, done.stderr)
        return done.stdout + done.stderr

    def log_in(self, name, password):
        token = self(f"etcd token --user {name}", typed=password + "\n")
        return Client(**{**self.variables, "FIRN_CLIENT_TOKEN": token})


def manage_users(anybody, apis):
    assert "firn user add root" in anybody("auth enable", 4)
    assert "empty" in anybody("user add root", 2, typed="\n")
    assert anybody("user add root", typed="\ufefftop secret\r\n") == "user root added\n"
    assert "already exists" in anybody("user add root", 4, typed="other\n")
    anybody("user grant root root")
    anybody("user add ann", typed="first")
    anybody("role add app")
    anybody("role grant app readwrite --prefix app/")
    anybody("role grant app read --key one")
    anybody("role grant app write --key x --end z")
    assert "non-empty" in anybody("role grant app read --prefix=", 2)
    anybody("user grant ann app")
    assert anybody("auth enable") == "authentication is enabled\n"
    assert "--token" in anybody("user list", 4)

    root, ann = anybody.log_in("root", "top secret"), anybody.log_in("ann", "first")
    assert root("user list") == "ann\nroot\n"
    assert json.loads(ann("user show ann --json")) == {"roles": ["app"]}
    assert root("role show app") == "readwrite --prefix app/\nread --key one\nwrite --key x --end z\n"
    assert "denied" in ann("role add mine", 4)
    for api in apis:
        root(f"put {api} secret{api} 1")
        ann(f"put {api} app/a 1")
        assert ann(f"scan {api} --prefix app/") == "app/a\t1\n"
        assert "denied" in ann(f"del {api} --prefix ap", 4)
        assert "deleted" in ann(f"del {api} --prefix app/")
        root(f"put {api} x1 1")
        assert "deleted" in ann(f"del {api} --prefix x")  # She may write there, but not read.
        assert "--token" in anybody(f"count {api}", 4)
    assert " has " not in ann("get --etcd secret", 4)

    root("role revoke app --prefix app/")
    root("role grant app read --all")
    assert "denied" in ann("put --etcd app/a 1", 4)
    assert ann("count --etcd") == "1\n"
    root("user passwd ann", typed="second\n")
    assert "new token" in ann("count --etcd", 4)
    assert "authentication failed" in ann("etcd token --user ann:first", 1)
    ann.log_in("ann", "second")  # Its old token does no harm.
    root("user revoke ann app")
    root("role remove app")
    root("user remove ann")
    assert root("role list") + root("user list") == "root\n"
    return root


def test_users_apply_to_both_apis_over_tls(tmp_path):
    run("cert", "dev", "--directory", tmp_path, "--nodes", "1")
    with Firn(tls_certificate=tmp_path / "node-1.pem", tls_key=tmp_path / "node-1.key",
              tls_client_ca=tmp_path / "ca.pem", tls_client_certificates="optional") as node:
        anybody = Client(FIRN_ENDPOINTS=node.addresses["client"],
                         FIRN_CLIENT_TLS_CA=tmp_path / "ca.pem")
        root = manage_users(anybody, ["", "--etcd"])
        certified = Client(**anybody.variables, FIRN_CLIENT_TLS_CERT=tmp_path / "client.pem",
                           FIRN_CLIENT_TLS_KEY=tmp_path / "client.key")
        assert 'common name "firn client" is not a user' in certified("get k", 4)
        assert "common name is not a user" in certified("get --etcd k", 4)
        root(f"etcd export {tmp_path}/snapshot --only-etcd")
        root("auth disable")
        assert json.loads(anybody("auth status --json")) == {"enabled": False}


@pytest.mark.skipif(not ETCD, reason="etcd is not installed: apt-get install etcd-server")
def test_users_of_real_etcd():
    with Etcd() as etcd:
        manage_users(Client(FIRN_ENDPOINTS=etcd.address), ["--etcd"])("auth disable")


def test_a_terminal_asks_twice_and_shows_no_password():
    with Firn() as node:
        for again, exit_code in ((b"hunter3\n", 2), (b"hunter2\n", 0)):
            screen, terminal = pty.openpty()
            with subprocess.Popen([PROGRAM, "user", "add", "ann", "--etcd-endpoint", node.address],
                                  stdin=terminal, stdout=terminal, stderr=terminal) as command:
                shown = b""
                for prompt, answer in ((b"for ann: ", b"hunter2\n"), (b"the password: ", again)):
                    while not shown.endswith(prompt):
                        shown += os.read(screen, 4096)
                    os.write(screen, answer)
                assert command.wait() == exit_code
            assert b"hunter" not in shown + os.read(screen, 4096)
            os.close(screen)
            os.close(terminal)
