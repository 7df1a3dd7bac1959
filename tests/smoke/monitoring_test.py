# SPDX-License-Identifier: Apache-2.0
"""Checks that promtool accepts the alert rules and the dashboard, that they use only exported
metrics, and when the alerts fire. Skipped without promtool."""
import json
import pathlib
import re
import shutil
import subprocess
import tempfile
import urllib.request

import pytest

from program import run
from servers import ANY_PORT, FirnServer
from waiting import SECONDS_MAX, until

ROOT = pathlib.Path(__file__).resolve().parents[2]
MONITORING = ROOT / "docs" / "monitoring"

pytestmark = pytest.mark.skipif(not shutil.which("promtool"),
                                reason="promtool is missing: install prometheus")


def metrics_of_a_node():
    """Returns the metric names of a leader that has served a write."""
    with FirnServer() as server:
        server.serve({"http_listen": ANY_PORT, "etcd_listen": ANY_PORT,
                      "archive": server.directory / "archive"})
        server.await_ready()
        run("put", "--endpoints", server.addresses["client"],
            "--keyspace", "k", "--create", "key", "value")

        def complete_names():
            with urllib.request.urlopen(f"http://{server.addresses['etcd']}/metrics",
                                        timeout=SECONDS_MAX) as page:
                names = set(re.findall(r"^(firn_\w+)", page.read().decode(), re.MULTILINE))
            return "firn_keyspace_bytes" in names and names
        return until(complete_names, "the size of the keyspace")


def dashboard_expressions():
    dashboard = json.loads((MONITORING / "dashboard.json").read_text())
    return [target["expr"].replace("$__rate_interval", "1m")
            for panel in dashboard["panels"] for target in panel["targets"]]


def check(path):
    done = subprocess.run(["promtool", "check", "rules", path], capture_output=True, text=True,
                          timeout=SECONDS_MAX, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_rules_and_dashboard_are_valid():
    check(MONITORING / "alerts.yml")
    rules = [{"record": f"panel{number}", "expr": expression}
             for number, expression in enumerate(dashboard_expressions())]
    with tempfile.TemporaryDirectory() as directory:
        path = pathlib.Path(directory, "rules.yml")
        path.write_text(json.dumps({"groups": [{"name": "dashboard", "rules": rules}]}))
        check(path)


def test_queries_use_only_exported_metrics():
    exported = metrics_of_a_node()
    asked = set(re.findall(r"firn_\w+", " ".join(dashboard_expressions())))
    for line in (MONITORING / "alerts.yml").read_text().splitlines():
        if "summary" not in line and "description" not in line:
            asked |= set(re.findall(r"firn_\w+", line))
    assert asked - exported == set()


def firing(tmp_path, cases, minute):
    """Evaluates each case, a map from series to values a minute apart, on a cluster with a leader.
    Returns the "name severity" of the alerts that fire in each."""
    (tmp_path / "test.json").write_text(json.dumps({
        "rule_files": [str(MONITORING / "alerts.yml")],
        "tests": [{
            "interval": "1m",
            "input_series": [{"series": name, "values": values}
                             for name, values in {"firn_raft_leader": "1+0x70", **series}.items()],
            # promtool prints the result of a query only if it is unexpected.
            "promql_expr_test": [{
                "expr": f'label_replace(count_over_time(ALERTS{{alertstate="firing"}}[{minute}m]),'
                        f' "case", "{number}", "", "")',
                "eval_time": f"{minute}m", "exp_samples": []}]}
                  for number, series in enumerate(cases)]}))
    done = subprocess.run(["promtool", "test", "rules", tmp_path / "test.json"], check=False,
                          text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          timeout=SECONDS_MAX)
    found = re.findall(r'alertname="(\w+)", alertstate="firing", case="(\d+)".*?severity="(\w+)"',
                       done.stdout)
    assert found or done.returncode == 0, done.stdout
    return [[f"{name} {severity}" for name, case, severity in found if int(case) == number]
            for number in range(len(cases))]


def problem(name):
    return f'firn_problem{{job="firn",instance="db1",problem="{name}"}}'


def test_each_lasting_problem_fires_one_alert_of_its_severity(tmp_path):
    rows = re.findall(r'return \{"(\w+)", k(\w+)', (ROOT / "src/server/status/problem.cc").read_text())
    assert len(rows) > 30
    alerts = firing(tmp_path, [{problem(name): "1+0x70"} for name, _ in rows], 65)
    assert {name: [alert.split()[1] for alert in fired] for (name, _), fired in zip(rows, alerts)} == {
        name: [severity.lower()] for name, severity in rows}


def test_a_start_a_catch_up_and_a_burst_fire_no_alert(tmp_path):
    brief = ("starting", "draining", "member_down", "member_catching_up", "member_lagging", "damaged",
             "archive_member_down", "archive_lagging", "archive_failing",
             "archive_borrowing", "unsafe_bootstrap",
             "limit_reached", "requests_failing", "slow_disk", "slow_requests", "write_stalls")
    cases = [{problem(name): "1 1 1 0+0x20"} for name in brief]
    cases.append({problem("no_leader"): "1 0+0x20", "firn_raft_leader": "0 1+0x20"})
    cases.append({'firn_info{instance="db1",cluster="0000000000000000"}': "1+0x5",
                  'firn_info{instance="db2",cluster="00000000000000ab"}': "1+0x5"})
    assert firing(tmp_path, cases, 20) == [[]] * len(cases)


def test_problems_that_come_and_go_fire_an_alert(tmp_path):
    cases = [{problem("no_leader"): "1 0 " * 10, problem("cannot_commit"): "0 1 " * 10},
             {problem("write_stalls"): "1 1 1 0 " * 5}]
    assert firing(tmp_path, cases, 19) == [["FirnNodeNotReady critical"],
                                           ["FirnWritesHeldBack warning"]]


def test_a_node_without_the_list_of_problems_is_not_taken_for_healthy(tmp_path):
    old = {'firn_info{instance="db1"}': "1+0x20", 'firn_ready{instance="db1"}': "0+0x20"}
    assert sorted(*firing(tmp_path, [old], 20)) == ["FirnNodeNotReady critical",
                                                    "FirnNodeTooOld warning"]


def test_only_a_firing_alert_silences_another(tmp_path):
    ready = 'firn_ready{job="firn",instance="db1"}'
    blips = "1 1 1 0 " * 8
    cases = [
        # The node is briefly unready, again and again.
        {problem("slow_disk"): "1+0x31", ready: "1 1 1 0 " * 8},
        # It is never ready, but for changing reasons.
        {problem("starting"): "1 0 " * 16, problem("cannot_commit"): "0 1 " * 16, ready: "0+0x31"},
        # The cluster briefly has no leader, again and again.
        {problem("cannot_commit"): "1 0 " * 16, problem("no_leader"): "0 1 " * 16,
         "firn_raft_leader": "1 0 " * 16},
        # Another node is briefly unready.
        {problem("limit_reached"): "1+0x31", 'firn_ready{job="firn",instance="db2"}': blips,
         'firn_problem{job="firn",instance="db2",problem="draining"}': "0+0x31"}]
    fired = firing(tmp_path, cases, 30)
    for alerts, expected in zip(fired, ("FirnSlowDisk warning", "FirnNodeNotReady warning",
                                        "FirnNodeNotReady critical", "FirnLimitReached warning")):
        assert expected in alerts, fired


def test_a_removed_node_silences_no_alert_about_the_members(tmp_path):
    cases = [{problem(symptom): "1+0x20", problem(cause).replace("db1", "db2"): "1+0x20"}
             for cause in ("not_a_member", "cannot_commit")
             for symptom in ("member_down", "member_lagging")]
    assert [set(alerts) - {"FirnNodeNotReady critical"} for alerts in firing(tmp_path, cases, 20)] == [
        {"FirnMemberUnreachable warning"}, {"FirnMemberLags warning"}, set(), set()]
