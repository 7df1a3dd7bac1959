# SPDX-License-Identifier: Apache-2.0
"""What Helm makes of the chart, without Kubernetes. GOLDEN_REWRITE=1 updates packaging/kubernetes.yaml."""
import json
import math
import os
import re
import subprocess
import tarfile
from collections import Counter

import pytest
import yaml

import chart
from clone import ROOT
from pages import sections
from program import PROGRAM

CHART, MANIFEST = ROOT / "packaging/chart", ROOT / "packaging/kubernetes.yaml"
HEAD = """\
# SPDX-License-Identifier: Apache-2.0
# Three Firn nodes with mutual TLS. Needs the Secret firn-tls: see docs/server/kubernetes.md.
# Generated from packaging/chart with its default values, so make changes there.
"""
RULES = ("alerts.yml", "etcd-alerts.yml")
MONITORED = {"monitoring": {"enabled": True, "etcd": True}}
EVERYTHING = {
    **MONITORED, "bootstrap": False, "replicas": 5, "requireZones": True, "clusterDomain": "example.org",
    "imagePullSecrets": [{"name": "login"}], "nodeSelector": {"pool": "db"}, "tolerations": [{"operator": "Exists"}],
    "tls": {"certManager": True}, "archive": {"url": "s3://b/firn?region=r&endpoint=https://s3.test"},
    "backup": {"url": "s3://b/firn-backups/?region=r"}, "volume": {"storageClass": "ssd"},
    "bucket": {"credentialsSecret": "login", "keySecret": "key", "serviceAccount": "account"},
    "settings": {"scans-max": 2000000, "leader-lease": "100ms", "reflection": False, "archive-retention": "30d"}}


@pytest.fixture(name="helm")
def _helm(tmp_path):
    def helm(*words, values=None):
        return subprocess.run(
            ["helm", *words, "--values", "-"], input=json.dumps({"image": "firn", **(values or {})}), text=True,
            env={"PATH": os.environ["PATH"], "HOME": str(tmp_path), "KUBECONFIG": os.devnull},
            capture_output=True, check=False)
    return helm


@pytest.fixture(name="render")
def _render(helm):
    def render(values, release="firn", namespace="db", source=CHART):
        done = helm("template", release, source, "--namespace", namespace, values=values)
        assert done.returncode == 0, done.stderr
        return {(each["kind"], each["metadata"]["name"]): each["spec"]
                for each in yaml.safe_load_all(done.stdout) if each}
    return render


def container_of(workload):
    [container] = workload.get("jobTemplate", {"spec": workload})["spec"]["template"]["spec"]["containers"]
    return container


def test_manifest_is_current(helm):
    done = helm("template", "firn", CHART, "--namespace", "not-in-the-manifest")
    assert done.returncode == 0 and "not-in-the-manifest" not in done.stdout, done.stderr
    current = HEAD + re.sub(r"(?m)^(# Source: .*)?\n", "", done.stdout).removeprefix("---\n")
    if os.environ.get("GOLDEN_REWRITE"):
        MANIFEST.write_text(current)
    assert MANIFEST.read_text() == current, "run GOLDEN_REWRITE=1 ctest --test-dir build/program -R kubernetes.chart"


def test_what_kubernetes_cannot_change_stays_as_it_was_released(render):
    released = {each["kind"]: each["spec"] for each in yaml.safe_load_all(
        subprocess.check_output(["git", "show", "33362273:packaging/kubernetes.yaml"], cwd=ROOT))}
    for values in {}, {**EVERYTHING, "volume": {}}:
        objects = render(values)
        for kind in "Service", "PodDisruptionBudget":
            assert objects[kind, "firn"] == released[kind]
        servers = objects["StatefulSet", "firn"]
        for field in "selector", "serviceName", "podManagementPolicy", "volumeClaimTemplates":
            assert servers[field] == released["StatefulSet"][field]
    servers = render({})["StatefulSet", "firn"]
    assert sorted(container_of(servers)["args"]) == sorted(container_of(released["StatefulSet"])["args"])
    assert MANIFEST.read_text().count(" image: firn\n") == 1  # Users replace this line with sed.


def test_release_has_the_chart_with_the_alerts_inside(helm, render, tmp_path):
    file = chart.pack(ROOT, tmp_path)
    with tarfile.open(file) as packed:
        assert not any(member.issym() for member in packed)
    assert render(EVERYTHING, source=file) == render(EVERYTHING)
    done = helm("lint", "--strict", file, values=EVERYTHING)
    assert done.returncode == 0, done.stdout


def test_schema_has_every_value():
    def check(values, schema):
        assert set(values) == set(schema["properties"]) - {"global"}
        for name, value in values.items():
            if value and "properties" in schema["properties"][name]:
                check(value, schema["properties"][name])

    check(yaml.safe_load((CHART / "values.yaml").read_text()), json.loads((CHART / "values.schema.json").read_text()))


@pytest.mark.parametrize("values, message", [
    ({"image": ""}, "image is not set"),
    ({"replica": 5}, "replica"),
    ({"replicas": 0}, "replicas"),
    ({"bootstrap": "false"}, "bootstrap"),
    ({"volume": {"size": "20GiB"}}, "size"),
    ({"maintenance": True}, "maintenance needs bootstrap: false"),
    ({"requireZones": True, "replicas": 2}, "at least 3 replicas"),
    ({"tls": {"issuerRef": {"name": "vault"}}}, "set tls.certManager to true"),
    ({"tls": {"certManager": True, "issuerRef": {"kind": "ClusterIssuer"}}}, "name"),
    ({"monitoring": {"etcd": True}}, "set monitoring.enabled to true"),
    ({"archive": {"url": "/var/lib/firn/archive"}}, "use s3://BUCKET/PREFIX"),
    ({"backup": {"url": "s3://"}}, "use s3://BUCKET/PREFIX"),
    ({"archive": {"url": "s3://b/a"}, "backup": {"url": "s3://b/a/?region=r"}}, "overlap"),
    ({"archive": {"url": "s3://b/a"}, "backup": {"url": "s3://b"}}, "overlap"),
    ({"archive": {"url": "s3://b?region=r"}, "backup": {"url": "s3://b/a"}}, "overlap"),
    ({"settings": {"archive": "s3://b"}}, "use the value archive.url"),
    ({"settings": {"data": "/tmp"}}, "settings.data is set by the chart"),
    ({"settings": {"archive-retention": "1d"}}, "set archive.url"),
    ({"settings": {"drain": 30}}, "not a duration"),
    ({"settings": {"drain": "1m30"}}, "not a duration"),
    ({"settings": {"--memory": "1GiB"}}, "--memory")])
def test_wrong_values_are_refused(helm, values, message):
    done = helm("template", "firn", CHART, values=values)
    assert done.returncode != 0 and message in done.stderr


@pytest.mark.parametrize("replicas, others", [(1, (1, 2)), (3, (1, 2)), (5, (1, 2, 3, 4))])
def test_without_bootstrap_a_server_gets_its_settings_and_only_the_other_pods(render, tmp_path, replicas, others):
    """FoundingRules.UnlistedNodeNeverFounds shows why that keeps the server from creating a cluster."""
    container = container_of(render({**EVERYTHING, "requireZones": False, "replicas": replicas})["StatefulSet", "firn"])
    (tmp_path / "firn").write_text(f'#!/bin/sh\nshift; exec "{os.path.abspath(PROGRAM)}" config show "$@"\n')
    (tmp_path / "firn").chmod(0o755)
    subprocess.run([PROGRAM, "cert", "dev", "--nodes", "1", "--directory", tmp_path], check=True, capture_output=True)
    for name, source in {"tls.crt": "node-1.pem", "tls.key": "node-1.key", "ca.crt": "ca.pem"}.items():
        (tmp_path / name).symlink_to(source)
    words = [word.replace("$(POD).$(DOMAIN)", "firn-0.test").replace("/etc/firn/tls", str(tmp_path))
             for word in container["command"] + container["args"]]
    shown = subprocess.check_output(words, env={"PATH": f"{tmp_path}:/usr/bin:/bin", "POD": "firn-0", "DOMAIN": "test"},
                                    text=True)
    for name, value in {"join": ",".join(f"firn-{number}.test:7101" for number in others), "scans-max": "2000000",
                        "reflection": "false", "memory": "1GiB", "archive": EVERYTHING["archive"]["url"]}.items():
        assert re.search(rf'(?m)^{name}\b\W+{re.escape(value)}"?\s', shown), shown


@pytest.mark.parametrize("drain", ["0s", "250ms", "2m", "1m30s", "1.5h", "1e2s", "2 mins 5 seconds", "3w 1 day", "2500000µs"])
def test_pod_has_time_for_the_drain_and_the_rest_of_its_shutdown(render, drain):
    shown = subprocess.check_output([PROGRAM, "config", "show", "--drain", drain], text=True)
    count, unit = re.search(r"(?m)^drain\W+(\d+)(\w+)", shown).groups()
    seconds = math.ceil(int(count) * {"ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000}[unit] / 1000)
    pod = render({"settings": {"drain": drain}})["StatefulSet", "firn"]["template"]["spec"]
    assert pod["terminationGracePeriodSeconds"] == seconds + 30


def test_backup_job_fails_if_the_backup_or_its_check_fails(render, tmp_path):
    job = container_of(render(EVERYTHING)["CronJob", "firn-backup"])
    (tmp_path / "firn").write_text('#!/bin/sh\necho "$@"; [ "$1" != "$FAILING" ]\n')
    (tmp_path / "firn").chmod(0o755)
    variables = {entry["name"]: entry.get("value", "") for entry in job["env"]}
    for failing, calls in ("", 2), ("backup", 1), ("restore", 2):
        done = subprocess.run(job["command"], env={**variables, "PATH": f"{tmp_path}:/usr/bin:/bin", "FAILING": failing},
                              capture_output=True, text=True, check=False)
        assert (done.returncode != 0, len(done.stdout.splitlines())) == (bool(failing), calls)
    assert re.fullmatch(r"backup (s3://b/firn-backups/\d{8}T\d{6}Z\.firn\?region=r)\nrestore \1 --check\n", done.stdout)


def test_two_releases_share_no_name_and_no_pod(render):
    first, second = (render(EVERYTHING, release) for release in ("firn", "other"))
    assert not first.keys() & second.keys()
    assert first["Service", "firn"]["selector"] != second["Service", "other"]["selector"]
    assert second["Certificate", "other-tls"]["dnsNames"] == ["*.other.db.svc.example.org"]


@pytest.mark.parametrize("text", ["no", "y", "true", "null", "1e3", "010", "1.5", "0x1f", "2027-01-05", "1e-3"])
def test_users_text_stays_text(helm, text):
    def scalars(name):
        values = {**EVERYTHING, "image": name, "clusterDomain": name, "imagePullSecrets": [{"name": name}],
                  "nodeSelector": {name: name}, "tolerations": [{"key": name}], "volume": {"storageClass": name},
                  "monitoring": {"enabled": True, "labels": {name: name}},
                  "bucket": dict.fromkeys(EVERYTHING["bucket"], name)}
        done = helm("template", name, CHART, "--namespace", name, values=values)
        assert done.returncode == 0, done.stderr
        return [token for token in yaml.scan(done.stdout, yaml.CSafeLoader) if isinstance(token, yaml.ScalarToken)]

    # Parsers disagree about what is a number, so this checks the quotes.
    assert Counter((token.value, token.plain and token.value == text) for token in scalars(text)) == Counter(
        (token.value.replace("zzz", text), token.plain and token.value == text) for token in scalars("zzz"))


def test_settings_stay_one_argument_each(render):
    text = "a: b # c\n- 'd' \"e\" \\ é" + " long" * 30
    servers = render({"settings": {"name": text}, "archive": {"url": f"s3://b/{text}"}})["StatefulSet", "firn"]
    assert {f"--name={text}", f"--archive=s3://b/{text}"} <= set(container_of(servers)["args"])


def test_runbook_deletes_only_in_the_release_of_the_chosen_pod(render):
    [(label, value)] = render({}, "firn-eu")["StatefulSet", "firn-eu"]["selector"]["matchLabels"].items()
    step = sections("server/kubernetes-recovery.md")["Start the new cluster"]
    calls = subprocess.check_output(
        ["bash", "-ec", f'kubectl() {{ echo "$@"; }}; helm() {{ echo "$@"; }}; pod=firn-eu-1\n{step}'], text=True)
    assert re.findall(r"delete (\w+) -l (\S+)", calls) == [("pvc", f"{label}={value}"), ("pod", f"{label}={value}")]
    assert re.findall(r"upgrade (\S+)", calls) == ["firn-eu"]


def test_own_issuer_replaces_the_charts_ca(render):
    issuer = {"kind": "ClusterIssuer", "name": "vault"}
    objects = render({"tls": {"certManager": True, "issuerRef": issuer}})
    assert {name: spec.get("issuerRef") for (kind, name), spec in objects.items()
            if kind in ("Certificate", "Issuer")} == {"firn-tls": issuer, "firn-root": issuer}


def test_alerts_are_the_manuals_and_read_only_the_metrics_of_their_release(render, tmp_path):
    objects = render(MONITORED)
    (tmp_path / "rules.yml").write_text(json.dumps(objects["PrometheusRule", "firn"]))
    subprocess.run(["promtool", "check", "rules", tmp_path / "rules.yml"], check=True)
    targets = objects["ScrapeConfig", "firn"]["staticConfigs"]
    groups = iter(objects["PrometheusRule", "firn"]["groups"])
    for file, target in zip(RULES, targets, strict=True):
        assert target["labels"] == {"job": target["labels"]["job"], "namespace": "db", "service": "firn"}
        scope = rf'(?:(?<=ALERTS\{{)|job="{target["labels"]["job"]}",)namespace="db",service="firn"'
        for source in yaml.safe_load((ROOT / "docs/monitoring" / file).read_text())["groups"]:
            for original, rule in zip(source["rules"], next(groups)["rules"], strict=True):
                assert rule == {**original, "expr": rule["expr"],
                                "labels": {**original.get("labels", {}), "namespace": "db", "service": "firn"}}
                assert re.sub(rf"\{{{scope}\}}|{scope},", "", rule["expr"]) == original["expr"]
                for operator, job in re.findall(r'\bjob(=~?)"([^"]*)"', original["expr"]):
                    assert re.fullmatch(job if operator == "=~" else re.escape(job), target["labels"]["job"])
                # Without scoped metrics, lists of labels, ranges, strings and functions, only operators remain.
                rest = re.sub(rf'\w+\{{{scope}[^}}]*\}}|(\w+\s+)?\b(by|without|on|ignoring|group_\w+) *\([^)]*\)'
                              r'|\[[^]]*\]|"[^"]*"', " ", rule["expr"])
                assert set(re.findall(r"\b[A-Za-z_]\w*\b(?!\()", rest)) <= {"and", "bool", "offset", "or", "unless"}, rule
    assert next(groups, None) is None


def test_alerts_tell_the_clusters_of_one_prometheus_apart(render, tmp_path):
    series = []
    for namespace, leaders in ("production", 0), ("staging", 1):
        objects = render({"monitoring": {"enabled": True}}, namespace=namespace)
        (tmp_path / f"{namespace}.yml").write_text(json.dumps(objects["PrometheusRule", "firn"]))
        [target] = objects["ScrapeConfig", "firn"]["staticConfigs"]
        labels = ",".join(f'{name}="{value}"' for name, value in target["labels"].items())
        series += [{"series": f"firn_raft_leader{{{labels}}}", "values": f"{leaders}x10"},
                   {"series": f'firn_info{{{labels},cluster="{namespace}"}}', "values": "1x10"}]
    (tmp_path / "test.yml").write_text(json.dumps({
        "rule_files": ["production.yml", "staging.yml"],
        "tests": [{"interval": "1m", "input_series": series, "promql_expr_test": [{
            "expr": 'count by (alertname, namespace) (ALERTS{alertname=~"FirnNoLeader|FirnTwoClusters"})',
            "eval_time": "10m",
            "exp_samples": [{"labels": '{alertname="FirnNoLeader",namespace="production"}', "value": 1}]}]}]}))
    subprocess.run(["promtool", "test", "rules", "test.yml"], cwd=tmp_path, check=True)
