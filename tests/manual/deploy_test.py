# SPDX-License-Identifier: Apache-2.0
"""Runs the deployment pages of docs/server on the simulated machines of hosts.sh."""
import json
import os
import pathlib
import re
import shlex
import shutil
import sys
from collections.abc import Iterator

import pytest

from dockerfile import instructions
from mixed_sample import sample_in, sample_writer
from pages import DOCS, Shell, sections

CLUSTER = "server/cluster.md"
CREATE_USERS = sections("server/security.md")["With client certificates"]
HOSTS = ("db1", "db2", "db3")
THREE_VOTERS = "[[ $({firn} members | grep -cE 'voter .* (leads|active) ') == 3 ]]"
PACKAGING = DOCS.parent / "packaging"
IMAGE = dict(instructions((PACKAGING / "Dockerfile").read_text()))


@pytest.fixture(name="shell")
def _shell(tmp_path: pathlib.Path) -> Iterator[Shell]:
    for tool in ("curl", "etcdctl", "jq", "openssl", "systemd-analyze"):
        if not shutil.which(tool):
            pytest.skip(f"{tool} is missing: apt-get install curl etcd-client jq openssl systemd")
    with Shell(tmp_path) as shell:
        call(shell, "source", pathlib.Path(__file__).with_name("hosts.sh"))
        yield shell


def call(shell: Shell, *words: object) -> str:
    return shell.run(shlex.join(map(str, words)))


def failure(shell: Shell, command: str) -> str:
    """Runs a command that must fail, and returns its output."""
    return shell.run(f"if {command}; then false; fi")


def install(shell: Shell, host: str) -> None:
    """Adds a host that has the package's unit and settings."""
    call(shell, "add_host", host)
    call(shell, "on", host, "cp", PACKAGING / "firn.service", "/etc/systemd/system")
    call(shell, "on", host, sys.executable, "-B", PACKAGING / "settings_file.py", "firn",
         "/etc/firn/firn.toml")


def connect_as_root(shell: Shell) -> None:
    """Repeats the page's commands until they list three voters, as the page tells its reader to."""
    shell.await_success(sections(CLUSTER)["Wait for three voters"].strip())
    shell.await_success(THREE_VOTERS.format(firn="firn"))


def test_cluster_enforces_permissions_fails_over_and_renews_certificates(shell: Shell) -> None:
    for host in HOSTS:
        install(shell, host)
    certificates, start, _, try_user, fail_over = sections(CLUSTER).values()
    renew, replace_ca = sections("server/certificates.md").values()
    shell.run(certificates + start)
    connect_as_root(shell)
    shell.run(CREATE_USERS + try_user)
    assert "permission denied" in failure(shell, "firn get --tls-cert app.pem --tls-key app.key a")
    assert '"firn-node" is not a user' in failure(
        shell, "firn get --tls-cert db1/node.pem --tls-key db1/node.key app/greeting")
    version = "curl -fs --cacert ca.pem https://db1:2379/version"
    failure(shell, version)
    assert "etcdserver" in shell.run(f"{version} --cert app.pem --key app.key")
    assert "firn.v1 has this key" in failure(shell, "firn get --etcd --timeout 60 app/greeting")

    assert "hello" in shell.run(fail_over).splitlines()
    shell.await_success(THREE_VOTERS.format(firn="firn"))
    roles = {node["address"]: node["role"]
             for node in json.loads(shell.run("firn status --json"))["nodes"]}
    assert sorted(roles.values()) == ["follower", "follower", "leader"]
    assert roles[shell.run("echo -n $leader")] == "follower"

    # A year later, the reader has a new shell.
    shell.run("unset hosts")
    check_new_certificates_serve(shell, renew)
    files = "cat root.* db1/*; on db1 cat /etc/firn/tls/node.key"
    before = shell.run(files)
    shell.run("mv ca.key vault")
    assert "ca.key" in failure(shell, renew.strip().splitlines()[-1])
    assert shell.run(files) == before
    shell.run("mv vault ca.key")

    shell.run("cp app.pem old.pem; cp app.key old.key")
    check_new_certificates_serve(shell, replace_ca)
    for host in HOSTS:
        shell.await_success(f"if {version.replace('db1', host)} --cert old.pem --key old.key; then false; fi")
    assert "hello" in shell.run(fail_over).splitlines()  # The nodes connect anew.
    shell.await_success(THREE_VOTERS.format(firn="firn"))


def check_new_certificates_serve(shell: Shell, commands: str) -> None:
    expiring = shell.run("cat db1/node.pem")
    shell.run(commands)
    assert shell.run("cat db1/node.pem") != expiring
    for host in HOSTS:
        for port in (7101, 2379, 7201):
            shell.await_success(f"[[ $(openssl s_client -connect {host}:{port} -cert db1/node.pem "
                                f'-key db1/node.key) == *"$(<{host}/node.pem)"* ]]')
        assert shell.run(f"firn get --node {host}:7101 app/failover") == "passed"


def test_service_keeps_its_data_in_a_new_directory(shell: Shell) -> None:
    install(shell, "db1")
    *set_up, move, local_server = sections("server/systemd.md").values()
    output = call(shell, "ssh", "db1", "".join(set_up))
    assert re.search(r"memory\b.*1GiB.*/etc/firn/firn.toml", output)
    call(shell, "on", "db1", "env", f"PYTHONPATH={os.environ['PYTHONPATH']}",
         *sample_writer("firn://127.0.0.1?timeout=60s"))
    sample = sample_in(shell.run("on db1 firn dump"))
    assert call(shell, "ssh", "db1", move).endswith("hello\n")
    assert sample_in(shell.run("on db1 firn dump")) == sample
    assert shell.run("on db1 ls -A /var/lib/firn") == ""
    assert shell.run("on db1 systemd-analyze verify --man=no firn.service") == ""

    shell.run(local_server)
    assert shell.run("firn get --data firn+unix:///run/app/firn.sock greeting") == "hello"
    assert shell.run("ss -Hlnt") == ""


def test_containers_serve_and_pass_the_health_check(shell: Shell) -> None:
    command = json.loads(IMAGE["ENTRYPOINT"]) + json.loads(IMAGE["CMD"])
    shell.run(f"image_environment=({IMAGE['ENV']}) image_command=({shlex.join(command)})")
    shell.follow(CLUSTER, "Create certificates")
    one_node, three_nodes, check = sections("server/container.md").values()
    assert shell.run(one_node).endswith("hello")
    shell.run(three_nodes)
    shell.await_success(THREE_VOTERS.format(firn="docker exec db1 firn"))
    assert shell.run(check).endswith("hello")
    shell.run("endpoints=db1:7101")
    connect_as_root(shell)
    shell.run(CREATE_USERS)
    shell.follow(CLUSTER, "Enable authentication")
    health_check = json.loads(IMAGE["HEALTHCHECK"].partition("CMD")[2])
    for host in ("firn", *HOSTS):
        assert f"{host}:7101" in call(shell, "docker", "exec", host, *health_check)
