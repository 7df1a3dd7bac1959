# SPDX-License-Identifier: Apache-2.0
"""Checks that promtool accepts the alert rules and the dashboard, and that they use only exported
metrics. Skipped without promtool."""
import json
import pathlib
import re
import shutil
import subprocess
import tempfile
import urllib.request

import pytest

from servers import ANY_PORT, PROGRAM, SECONDS_MAX, FirnServer, clean_environment

MONITORING = pathlib.Path(__file__).resolve().parents[2] / "docs" / "monitoring"

pytestmark = pytest.mark.skipif(not shutil.which("promtool"),
                                reason="promtool is missing: install prometheus")


def metrics_of_a_node():
    """Returns the metric names of a leader that has served a write."""
    with FirnServer() as server:
        server.serve({"http_listen": ANY_PORT})
        server.await_ready()
        subprocess.run([PROGRAM, "put", "--endpoints", server.addresses["client"], "key", "value"],
                       env=clean_environment(), check=True, capture_output=True,
                       timeout=SECONDS_MAX)
        with urllib.request.urlopen(f"http://{server.addresses['http']}/metrics",
                                    timeout=SECONDS_MAX) as page:
            return set(re.findall(r"^(firn_\w+)", page.read().decode(), re.MULTILINE))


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
