# SPDX-License-Identifier: Apache-2.0
"""Follows docs/server/kubernetes.md."""
import json
import re
import shlex
import shutil
import subprocess

from clone import ROOT
from local_kubernetes import DOMAIN, INSTALL, OWN_CA, PODS, RECOVERY
from pages import DOCS, sections

FIRST_MANIFEST = "33362273:packaging/kubernetes.yaml"


def check_application_connects(kubernetes):
    assert kubernetes.follow(INSTALL, "Connect an application").endswith("\nhello\n")
    assert "permission denied" in kubernetes.refusal("firn get other")
    kubernetes.connect_as_root()


def check_certificate_is_renewed(kubernetes, renew):
    def certificate():
        kubernetes.shell.await_success("entry firn-tls tls.crt >node.pem && entry firn-tls tls.key >node.key")
        return (kubernetes.directory / "node.pem").read_text()

    pods, old = kubernetes.pod_ids(), certificate()
    kubernetes.run(renew)
    assert certificate() != old
    for pod in PODS:
        for port in 7101, 2379, 7201:
            kubernetes.shell.await_success(f"[[ $(openssl s_client -connect {pod}.{DOMAIN}:{port} -cert node.pem"
                                           ' -key node.key) == *"$(<node.pem)"* ]]')
    assert kubernetes.pod_ids() == pods


def zones(kubernetes):
    return sorted(kubernetes.get(f"pod {pod}")["spec"]["nodeName"][0] for pod in PODS)


class Prometheus:
    """Runs with the configuration that the operator would make of the chart's objects."""

    def __init__(self, kubernetes):
        self._kubernetes = kubernetes
        [scrape], [rules] = (kubernetes.get(f"{kind} -l release=prometheus")["items"]
                             for kind in ("scrapeconfigs", "prometheusrules"))
        assert set(scrape["spec"]) == {"scrapeInterval", "staticConfigs"}
        (kubernetes.directory / "rules.yml").write_text(json.dumps(rules["spec"]))
        (kubernetes.directory / "prometheus.yml").write_text(json.dumps({
            "global": {"evaluation_interval": "1s"}, "rule_files": ["rules.yml"],
            "scrape_configs": [{"job_name": "scrapeConfig/db/firn", "scrape_interval": scrape["spec"]["scrapeInterval"],
                                "static_configs": scrape["spec"]["staticConfigs"]}]}))
        kubernetes.run("prometheus --config.file prometheus.yml --storage.tsdb.path prometheus"
                       " --web.listen-address 127.0.0.1:9090 &>prometheus.log &")
        kubernetes.shell.await_success("curl -fs 127.0.0.1:9090/-/ready")

    def await_series(self, query):
        command = f"curl -fsS 127.0.0.1:9090/api/v1/query --data-urlencode query={shlex.quote(query)}"
        found = self._kubernetes.until(lambda: json.loads(self._kubernetes.run(command))["data"]["result"], query)
        return [series["metric"] for series in found]


def test_chart_with_cert_manager_serves_archives_backs_up_and_alerts(addons, kubernetes):
    kubernetes.install_addons(addons)
    kubernetes.start_bucket()
    kubernetes.follow(INSTALL, "Choose the values", "With cert-manager", "Archive and back up to a bucket",
                      "Monitor with Prometheus")
    kubernetes.run("sed -i 's/enabled: true/&, etcd: true/' values.yaml")
    kubernetes.add_values("requireZones: true")
    kubernetes.follow(INSTALL, "Install the chart")
    assert zones(kubernetes) == ["a", "b", "c"]
    assert kubernetes.get("pdb firn")["status"]["disruptionsAllowed"] == 1
    prometheus = Prometheus(kubernetes)
    kubernetes.enable_authentication()
    kubernetes.follow(INSTALL, "Issue a user's certificate with cert-manager")
    check_application_connects(kubernetes)
    cluster, data = kubernetes.await_voters(), kubernetes.write_sample()

    for query in ('sum(up{job="firn"}) == 3', 'sum(firn_raft_leader{job="firn"}) == 1',
                  'sum(etcd_server_has_leader{job=~".*etcd.*"}) == 3',
                  'count(firn_archive_lag_seconds{job="firn"} == 0) == 3', "absent(ALERTS{severity='critical'})"):
        prometheus.await_series(query)

    kubernetes.follow(INSTALL, "Take a backup now")
    [job] = kubernetes.get("pods -l app.kubernetes.io/name=firn-backup")["items"]
    assert re.search(r"s3://bucket/backups/\d{8}T\d{6}Z\.firn.*encrypted", kubernetes.log_of(job["metadata"]["name"]))
    assert kubernetes.get("pdb firn")["status"]["expectedPods"] == 3

    revoked = json.dumps({"stringData": {"AWS_SECRET_ACCESS_KEY": "revoked"}})
    kubernetes.run(f"kubectl -n db patch secret firn-bucket -p '{revoked}'")
    kubernetes.refusal(sections(INSTALL)["Take a backup now"])
    kubernetes.run('kubectl -n db wait "$job" --for condition=Failed')
    failed = kubernetes.get("pods --field-selector status.phase=Failed")["items"]
    assert failed and all("SignatureDoesNotMatch" in kubernetes.log_of(pod["metadata"]["name"]) for pod in failed)
    assert (kubernetes.await_voters(), kubernetes.data()) == (cluster, data)

    check_certificate_is_renewed(kubernetes, "kubectl -n db delete secret firn-tls")

    # A pod that cannot be scheduled has no address, but must still raise the alert.
    kubernetes.run("kubectl cordon -l topology.kubernetes.io/zone; kubectl -n db delete pod firn-1 --wait=false")
    [alert] = prometheus.await_series('ALERTS{alertname="FirnNodeDown"}')
    assert (alert["instance"], alert["namespace"]) == (f"firn-1.{DOMAIN}:7301", "db")
    prometheus.await_series('ALERTS{alertname="etcdMembersDown"}')


def test_released_manifest_is_updated_and_then_adopted_by_helm(kubernetes):
    def volumes():
        return [kubernetes.get(f"pvc data-{pod}")["spec"]["volumeName"] for pod in PODS]

    manifest = kubernetes.directory / "kubernetes.yaml"
    manifest.write_bytes(subprocess.check_output(["git", "show", FIRST_MANIFEST], cwd=ROOT))
    kubernetes.follow(INSTALL, "Choose the values", *OWN_CA, "Apply the manifest without Helm")
    kubernetes.enable_authentication()
    check_application_connects(kubernetes)
    before = kubernetes.await_voters(), kubernetes.write_sample(), volumes()

    shutil.copy(ROOT / "packaging/kubernetes.yaml", manifest)
    assert "statefulset.apps/firn configured" in kubernetes.follow(INSTALL, "Apply the manifest without Helm")
    assert (kubernetes.await_voters(), kubernetes.data(), volumes()) == before

    pods = kubernetes.pod_ids()
    kubernetes.follow(INSTALL, "Move from the manifest to Helm")
    assert kubernetes.pod_ids() == pods
    kubernetes.follow(INSTALL, "Prevent a second cluster")
    assert (kubernetes.await_voters(), kubernetes.data(), volumes()) == before

    # Helm must also be able to remove the fields that kubectl has set.
    kubernetes.follow(RECOVERY, "Stop the servers")
    [container] = kubernetes.get("statefulset firn")["spec"]["template"]["spec"]["containers"]
    assert not {"args", "livenessProbe"} & set(container)
    kubernetes.run("helm upgrade firn release/firn-*-chart.tgz -n db -f values.yaml")
    kubernetes.restart_all_pods()
    assert (kubernetes.await_voters(), kubernetes.data(), volumes()) == before

    renew = re.search(r"`(firn cert renew .*?)`", (DOCS / INSTALL).read_text())[1]
    check_certificate_is_renewed(kubernetes, f"{renew}\n{sections(INSTALL)[OWN_CA[1]]}")


def test_members_are_spread_added_and_removed(kubernetes):
    kubernetes.follow(INSTALL, "Choose the values", *OWN_CA, "Install the chart")
    assert zones(kubernetes) == ["a", "b", "c"]
    kubernetes.connect_as_root()
    before = kubernetes.await_voters(), kubernetes.write_sample()

    kubernetes.add_values("bootstrap: false\nreplicas: 4")
    kubernetes.follow(INSTALL, "Install the chart")
    assert (kubernetes.await_voters(4), kubernetes.data()) == before

    kubernetes.run("firn remove-member $(firn members | awk '/firn-3/ { print $1 }')\n"
                   "sed -i 's/replicas: 4/replicas: 3/' values.yaml")
    kubernetes.follow(INSTALL, "Install the chart")
    kubernetes.run("kubectl -n db delete pvc data-firn-3")
    assert (kubernetes.await_voters(), kubernetes.data()) == before


def test_upgrade_is_refused_if_it_would_lose_the_quorum(kubernetes):
    def stop(pod):
        kubernetes.hold(pod)
        kubernetes.run(f"kubectl -n db delete pod {pod} --wait=false")

    def generation():
        return kubernetes.get("statefulset firn")["metadata"]["generation"]

    kubernetes.follow(INSTALL, "Choose the values", *OWN_CA, "Install the chart")
    kubernetes.connect_as_root()
    kubernetes.await_voters()
    kubernetes.run("sed -i 's/memory: 1GiB/&, drain: 1m/' values.yaml")
    upgrade, before = "helm upgrade firn release/firn-*-chart.tgz -n db -f values.yaml", generation()

    assert "still ready: firn-1, firn-2." in kubernetes.refusal(f"{upgrade} --set replicas=1")
    stop("firn-0")
    assert "still ready: firn-2." in kubernetes.refusal(f"{upgrade} --set replicas=2")
    for flags in "", "--set replicas=5":
        assert "these pods are not ready: firn-0." in kubernetes.refusal(f"{upgrade} {flags}")
    assert generation() == before
    kubernetes.run("firn put still serving --timeout 60")
    for flags in "--set allowQuorumLoss=true", "--set maintenance=true,bootstrap=false":
        kubernetes.run(f"{upgrade} {flags} --dry-run=server")
    kubernetes.until(lambda: kubernetes.get("statefulset firn")["status"].get("readyReplicas") == 2, "firn-0 is down")
    kubernetes.release("firn-0")
    kubernetes.run("kubectl -n db rollout status statefulset firn")

    # A bad change stops at the last pod, and the next upgrade must be able to undo it.
    stop("firn-2")
    kubernetes.run(upgrade)
    kubernetes.release("firn-2")
    kubernetes.follow(INSTALL, "Change a value")
    assert {kubernetes.get(f"pod {pod}")["spec"]["terminationGracePeriodSeconds"] for pod in PODS} == {90}
    assert kubernetes.run("firn get still") == "serving"
