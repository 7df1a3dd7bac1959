# SPDX-License-Identifier: Apache-2.0
"""Forms and changes clusters as etcd's operators do: --initial-cluster and `etcdctl member`."""
import json
import os
import pathlib
import shutil
import subprocess
from typing import Any

import grpc
import pytest

from hosts import Site
from pki import certificate
from servers import FirnAsEtcd, FirnServer, NotReady
from waiting import until
from wire import message_of

pytestmark = pytest.mark.skipif(not shutil.which("etcdctl"), reason="needs etcd-client")


class Member(FirnServer):
    """A node that the others can reach only on its peer port."""

    def __init__(self, site: Site, name: str) -> None:
        super().__init__()
        self.site, self.name, self.url = site, name, site.new_url()
        self.ctl_flags: list[str] = []
        self._tls: dict[str, object] = {}
        if site.authority:
            self.ctl_flags.append(f"--cacert={site.authority}/ca.pem")
            self._tls = certificate(site.authority, "IP:127.0.0.1")
            self._tls |= {f"tls_{part}": self._tls[f"peer_tls_{part}"]
                          for part in ("certificate", "key")}

    def start(self, members: list[Member], state: str = "new", **more: object) -> Member:
        self.serve({"advertise": self.site.new_address(),
                    "etcd_listen": "127.0.0.1:0", "memory": "64MiB",
                    "peer_listen": self.url.split("//")[1], "name": self.name,
                    "initial_cluster": ",".join(f"{each.name}={each.url}" for each in members),
                    "initial_cluster_state": state, **self._tls, **more})
        return self

    def ready(self) -> Member:
        self.await_ready()
        return self

    def lose_disk(self) -> None:
        self.kill()
        shutil.rmtree(self.directory / "data")

    def run(self, *words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            ["etcdctl", f"--endpoints={self.site.scheme}://{self.address}", "-w", "json",
             "--dial-timeout=20s", "--command-timeout=20s", *self.ctl_flags, *words],
            env={"PATH": os.environ["PATH"]}, capture_output=True, text=True, check=False)

    def ctl(self, *words: str) -> Any:
        done = self.run(*words)
        assert done.returncode == 0, done.stderr + self.log()
        return json.loads(done.stdout) if done.stdout.startswith("{") else None

    def add(self, other: Member, *flags: str) -> Any:
        return self.ctl("member", "add", other.name, "--peer-urls", other.url, *flags)["member"]

    def members(self) -> dict[str, Any]:
        return {each["peerURLs"][0]: each for each in self.ctl("member", "list")["members"]}

    def id(self) -> str:
        return f"{self.ctl('get', 'k')['header']['member_id']:x}"

    def takes_writes(self) -> None:
        until(lambda: self.run("put", "k", "v").returncode == 0, "a write", self)

    def end(self) -> None:
        if self.process is not None:
            self.kill()
            print(self.name, self.log())
        super().end()


def members_at(site: Site, names: str) -> list[Member]:
    return [site.enter_context(Member(site, name)) for name in names]


def started(site: Site, names: str) -> list[Member]:
    nodes = members_at(site, names)
    for node in nodes:
        node.start(nodes)
    return [node.ready() for node in nodes]


@pytest.mark.parametrize("guards", ["none", "auth", "tls and auth"])
def test_grows_and_shrinks_through_any_member(site: Site, tmp_path: pathlib.Path,
                                              guards: str) -> None:
    if "tls" in guards:
        site.authority = tmp_path
    a, b, c = members_at(site, "abc")
    a.start([a]).ready().ctl("put", "first", "v")
    if "auth" in guards:
        for command in ("user add root:secret", "role add root", "user grant-role root root",
                        "auth enable"):
            a.ctl(*command.split())
        assert "user name" in a.run("member", "add", "b", "--peer-urls", b.url).stderr
        for node in (a, b, c):
            node.ctl_flags.append("--user=root:secret")
    assert a.add(b, "--learner") == {"ID": 2, "peerURLs": [b.url], "isLearner": True}
    assert "in sync with leader" in a.run("member", "promote", "2").stderr
    assert b.start([a, b], "existing").ready().members()[b.url] == {
        "ID": 2, "name": "b", "peerURLs": [b.url], "isLearner": True,
        "clientURLs": [f"{site.scheme}://{b.address}"]}
    a.ctl("member", "promote", "2", "-w", "simple")  # etcdctl 3.4 cannot print it as JSON.
    assert b.add(c) == {"ID": 3, "peerURLs": [c.url]}
    assert b.members()[c.url]["isLearner"]  # It does not count yet.
    assert c.start([a, b, c], "existing").ready().id() == "3"
    remover = a if guards == "none" else c
    assert [each["name"] for each in remover.ctl("member", "remove", "1")["members"]] == ["b", "c"]
    a.await_log("was removed")
    a.await_log("this node is no longer needed")
    assert c.ctl("get", "first")["count"] == 1
    b.takes_writes()


@pytest.mark.parametrize("order", ["abc", "cba", "cab"])
def test_any_majority_creates_the_cluster(site: Site, order: str) -> None:
    first, second, third = nodes = members_at(site, order)
    first.start(nodes).await_log("joining a cluster")
    first.kill()
    first.start(nodes)
    listed = second.start(nodes[::-1]).ready().members()
    assert listed[third.url] == {"ID": "abc".index(third.name) + 1, "name": third.name,
                                 "peerURLs": [third.url]}
    first.ready().ctl("put", "first", "v")
    assert third.start(nodes).ready().ctl("get", "first")["count"] == 1
    second.kill()
    third.takes_writes()


def test_wiped_member_returns_only_under_a_new_id(site: Site) -> None:
    a, b, _ = nodes = started(site, "abc")
    for count, state in enumerate(("new", "existing"), 1):
        a.lose_disk()
        with pytest.raises(NotReady):
            a.start(nodes, state).ready()
        assert a.log().count("has already been bootstrapped") >= count
    assert "unhealthy cluster" in b.run("member", "remove", "3").stderr
    assert "unhealthy cluster" in b.run("member", "add", "d", "--peer-urls",
                                        site.new_url()).stderr
    b.ctl("member", "remove", "1")
    a.start(nodes, "existing")
    b.add(a)
    assert a.ready().id() == "4"


def test_wiped_first_member_does_not_create_a_second_cluster(site: Site) -> None:
    a, b = members_at(site, "ab")
    a.start([a]).ready().add(b)
    b.start([a, b], "existing").ready()
    a.lose_disk()
    a.start([a]).await_log("refusing to create a new cluster")
    assert not a.ready_file.exists()


def test_join_survives_crashes_between_its_steps(site: Site) -> None:
    a, b = members_at(site, "ab")
    a.start([a]).ready().add(b)
    a.ctl("put", "first", "v")  # The announced voter is not part of the quorum.
    a.kill()
    b.start([a, b], "existing").await_log("joining a cluster")
    data = b.directory / "data"
    join = (data / "JOIN").read_bytes()
    b.kill()
    obstacle = data / "store-1/LOCK"
    obstacle.mkdir(parents=True)  # Cannot be unlinked, which stops it after it has been admitted.
    a.start([a]).ready()
    with pytest.raises(NotReady, match="store-1/LOCK"):
        b.start([a, b], "existing").ready()
    obstacle.rmdir()
    assert (data / "JOIN").read_bytes().split()[1] == join.split()[1]
    b.start([a, b], "existing").await_log("catching up")
    b.kill()
    a.kill()
    b.start([a, b], "existing")
    a.start([a])
    b.ready().ctl("member", "remove", "1")
    assert b.ctl("get", "first")["count"] == 1


def test_update_outlasts_restarts_and_moves_the_member(site: Site) -> None:
    a, b = nodes = started(site, "ab")
    urls = [site.new_url(), site.new_url()]
    b.ctl("member", "update", "2", "--peer-urls", ",".join(urls))
    for b.url in (b.url, urls[0]):
        a.takes_writes()
        assert b.stop() == 0
        b.start(nodes).ready().takes_writes()
        assert b.members()[urls[0]]["peerURLs"] == urls


def test_reports_etcds_errors(site: Site) -> None:
    a, b = started(site, "ab")
    bad = ([], [""], ["127.0.0.1:1"], ["http://127.0.0.1"], [a.url + "/path"], [a.url + "0000"],
           [f"{a.url},{b.url}"], [a.url] * 100)
    with grpc.insecure_channel(b.address, [("grpc.enable_http_proxy", 0)]) as channel:
        def call(method: str, request: object, timeout: int = 30) -> None:
            channel.unary_unary(f"/etcdserverpb.Cluster/Member{method}")(
                message_of(f"Member{method}Request", request).SerializeToString(), timeout)

        for method, request, error in (
                *(("Add", {"peerURLs": urls}, "URLs are invalid") for urls in bad),
                ("Add", {"peerURLs": [site.new_url(), a.url]}, "Peer URLs already exists"),
                ("Update", {"ID": 2, "peerURLs": [a.url]}, "Peer URLs already exists"),
                ("Update", {"ID": 9, "peerURLs": [a.url]}, "member not found"),
                ("Remove", {"ID": 0}, "member not found"),
                ("Promote", {"ID": 9}, "member not found"),
                ("Promote", {"ID": 1}, "can only promote a learner")):
            with pytest.raises(grpc.RpcError, match=error):
                call(method, request)
        a.pause()
        call("List", {})
        with pytest.raises(grpc.RpcError):
            call("List", {"linearizable": True}, timeout=1)
        a.resume()
    a.takes_writes()
    a.ctl("member", "remove", "2")
    assert "not enough started members" in a.run("member", "remove", "1").stderr


def test_converts_to_peer_tls_one_member_at_a_time(site: Site, tmp_path: pathlib.Path) -> None:
    files = certificate(tmp_path, "IP:127.0.0.1")
    tls = [f"--peer-{flag}-file={files['peer_tls_' + part]}"
           for flag, part in (("cert", "certificate"), ("key", "key"), ("trusted-ca", "ca"))]
    urls = {name: site.new_url() for name in "abc"}
    initial = ",".join(f"{name}={url}" for name, url in urls.items())
    nodes: dict[str, FirnAsEtcd] = {}

    def start(name: str, *flags: str) -> FirnAsEtcd:
        nodes[name] = site.enter_context(FirnAsEtcd(
            f"--name={name}", f"--data-dir={tmp_path / name}", f"--listen-peer-urls={urls[name]}",
            f"--initial-advertise-peer-urls={urls[name]}", f"--initial-cluster={initial}", *flags,
            waits=False))
        return nodes[name]

    def succeeds(name: str, *words: str) -> None:
        until(lambda: subprocess.run(["etcdctl", f"--endpoints={nodes[name].address}", *words],
                                     env={"PATH": os.environ["PATH"]}, capture_output=True,
                                     check=False).returncode == 0, " ".join(words), *nodes.values())

    for node in [start(name) for name in urls]:
        node.await_ready()
    for name in urls:
        nodes[name].kill()
        start(name, *tls).await_ready()
    for name, other in ("ab", "bc", "ca"):
        urls[name] = urls[name].replace("http:", "https:")
        succeeds(other, "member", "update", f"{int(nodes[name].addresses['node']):x}",
                 "--peer-urls", urls[name])
        nodes[name].kill()
        succeeds(other, "put", "k", "v")
        start(name, *tls).await_ready()
        succeeds(name, "put", "k", "v")
    assert "connected without TLS" in nodes["a"].log()
    assert "without TLS, as" not in nodes["c"].log()


def test_rejects_a_wrong_name_token_or_certificate(site: Site, tmp_path: pathlib.Path) -> None:
    site.authority = tmp_path
    a, b = nodes = members_at(site, "ab")
    a.start([a]).ready().add(b)
    elsewhere = {**certificate(tmp_path, "IP:127.0.0.2"), "peer_advertise": "127.0.0.2:0"}
    for state, settings, error in (("new", {"name": "x"}, "couldn't find local name"),
                                   ("new", {"initial_cluster_token": "x"}, "cluster ID mismatch"),
                                   ("existing", elsewhere, "permission denied")):
        with pytest.raises(NotReady, match=error):
            b.start(nodes, state, **settings).ready()
    b.lose_disk()
    assert b.start(nodes, "existing").ready().id() == "2"
