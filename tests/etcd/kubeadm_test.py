# SPDX-License-Identifier: Apache-2.0
"""Runs the static pod that `kubeadm init phase etcd local` writes, with Firn as its `etcd`.
The test reruns this file in a network namespace."""
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys

import pytest

from kubernetes_release import find_kubernetes
from program import PROGRAM
from servers import in_network_namespace
from waiting import until

yaml = pytest.importorskip("yaml")
NODE = "192.0.2.10"  # Assigned to the namespace's loopback device.


def run(*words: object) -> str:
    return subprocess.run(list(map(str, words)), check=True, stdout=subprocess.PIPE, text=True,
                          timeout=60).stdout


def write_manifest(kubeadm: str, root: pathlib.Path) -> dict:
    """Returns the pod's container. kubeadm confines itself to `root`."""
    version = {"apiVersion": "kubeadm.k8s.io/v1beta4"}
    (root / "kubeadm.yaml").write_text(yaml.safe_dump_all([
        {**version, "kind": "InitConfiguration", "localAPIEndpoint": {"advertiseAddress": NODE},
         "nodeRegistration": {"name": "cp1", "criSocket": "unix:///unused"}},
        {**version, "kind": "ClusterConfiguration",
         "kubernetesVersion": run(kubeadm, "version", "-o", "short").strip()}]))
    for phase in ("certs etcd-ca", "certs etcd-server", "certs etcd-peer",
                  "certs apiserver-etcd-client", "etcd local"):
        run(kubeadm, "init", "phase", *phase.split(), "--rootfs", root, "--config", "/kubeadm.yaml")
    manifest = yaml.safe_load((root / "etc/kubernetes/manifests/etcd.yaml").read_text())
    return manifest["spec"]["containers"][0]


def check_pod(container: dict, pki: pathlib.Path) -> None:
    etcdctl = ["etcdctl", "--cacert", pki / "etcd/ca.crt", "--cert",
               pki / "apiserver-etcd-client.crt", "--key", pki / "apiserver-etcd-client.key"]
    run(*etcdctl, "--endpoints", "https://127.0.0.1:2379", "put", "k", "v")
    etcdctl += ["--endpoints", f"https://{NODE}:2379"]
    assert run(*etcdctl, "get", "k") == "k\nv\n"
    with pytest.raises(subprocess.CalledProcessError):
        run("curl", "-s", "--cacert", pki / "etcd/ca.crt", f"https://{NODE}:2379/version")
    ports = {line.split()[3] for line in run("ss", "-Hltn").splitlines()}
    assert {port for port in ports if not port.startswith("127.0.0.1:")} == {
        f"{NODE}:2379", f"{NODE}:2380"}
    [member] = json.loads(run(*etcdctl, "member", "list", "-w", "json"))["members"]
    assert member["clientURLs"] == [f"https://{NODE}:2379"]
    assert (member["name"], member["peerURLs"]) == ("cp1", [f"https://{NODE}:2380"]), member
    named = {port["name"]: port["containerPort"] for port in container.get("ports", [])}
    for kind in ("startup", "liveness", "readiness"):
        probe = container[f"{kind}Probe"]["httpGet"]
        port = named.get(probe["port"], probe["port"])
        run("curl", "-sf", f"http://{probe['host']}:{port}{probe['path']}")


def main(kubeadm: str, root: pathlib.Path) -> None:
    run("ip", "address", "add", f"{NODE}/32", "dev", "lo")
    container = write_manifest(kubeadm, root)
    command = [word.replace("=/", f"={root}/") for word in container["command"]]
    log = root / "log"
    for _ in ("first start", "restart"):
        with log.open("w") as output:
            pod = subprocess.Popen(command, executable=PROGRAM, stderr=output)
        until(lambda: "ready to serve" in log.read_text() or pod.poll() is not None, "readiness")
        print(log.read_text())
        check_pod(container, root / "etc/kubernetes/pki")
        pod.terminate()
        assert pod.wait(60) == -signal.SIGTERM


def test_the_manifest_of_kubeadm_runs_unchanged(tmp_path: pathlib.Path) -> None:
    if not shutil.which("etcdctl") or os.getuid() != 0:
        pytest.skip("needs root and etcdctl")
    kubeadm = find_kubernetes("kubeadm") / "kubeadm"
    environment = {name: value for name, value in os.environ.items()
                   if not name.lower().endswith("_proxy")}
    subprocess.run(in_network_namespace(sys.executable, __file__, kubeadm, tmp_path),
                   env=environment, check=True, timeout=300)


if __name__ == "__main__":
    main(sys.argv[1], pathlib.Path(sys.argv[2]))
