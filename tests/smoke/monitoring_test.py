# SPDX-License-Identifier: Apache-2.0
"""Checks that promtool accepts the alert rules and the dashboard, and that they use only exported
metrics. Skipped without promtool."""
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import time
import unittest
import urllib.request

PROGRAM = os.environ.get("FIRN_PROGRAM", "build/dev/bin/firn")
MONITORING = pathlib.Path(__file__).resolve().parents[2] / "docs" / "monitoring"
SECONDS_MAX = 60
POLL_SECONDS = 0.02


def metrics_of_a_node():
    """Returns the metric names of a leader that has served a write."""
    with tempfile.TemporaryDirectory() as directory:
        ready = pathlib.Path(directory, "ready")
        environment = {name: value for name, value in os.environ.items()
                       if not name.startswith("FIRN_")}
        server = subprocess.Popen(
            [PROGRAM, "serve", "--data", os.path.join(directory, "data"), "--listen", "127.0.0.1:0",
             "--peer-listen", "127.0.0.1:0", "--http-listen", "127.0.0.1:0", "--ready-file", ready],
            env=environment, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        try:
            deadline = time.monotonic() + SECONDS_MAX
            while not ready.exists():
                assert server.poll() is None and time.monotonic() < deadline
                time.sleep(POLL_SECONDS)
            addresses = json.loads(ready.read_text())
            subprocess.run([PROGRAM, "put", "--endpoints", addresses["client"], "key", "value"],
                           env=environment, check=True, capture_output=True, timeout=SECONDS_MAX)
            with urllib.request.urlopen(f"http://{addresses['http']}/metrics",
                                        timeout=SECONDS_MAX) as page:
                return set(re.findall(r"^(firn_\w+)", page.read().decode(), re.MULTILINE))
        finally:
            server.kill()
            server.wait(SECONDS_MAX)


def dashboard_expressions():
    dashboard = json.loads((MONITORING / "dashboard.json").read_text())
    return [target["expr"].replace("$__rate_interval", "1m")
            for panel in dashboard["panels"] for target in panel["targets"]]


@unittest.skipUnless(shutil.which("promtool"), "promtool is missing: install prometheus")
class Monitoring(unittest.TestCase):
    def check(self, path):
        done = subprocess.run(["promtool", "check", "rules", path], capture_output=True, text=True,
                              timeout=SECONDS_MAX, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_rules_and_dashboard_are_valid(self):
        self.check(MONITORING / "alerts.yml")
        rules = [{"record": f"panel{number}", "expr": expression}
                 for number, expression in enumerate(dashboard_expressions())]
        with tempfile.TemporaryDirectory() as directory:
            path = pathlib.Path(directory, "rules.yml")
            path.write_text(json.dumps({"groups": [{"name": "dashboard", "rules": rules}]}))
            self.check(path)

    def test_queries_use_only_exported_metrics(self):
        told = metrics_of_a_node()
        asked = set(re.findall(r"firn_\w+", " ".join(dashboard_expressions())))
        for line in (MONITORING / "alerts.yml").read_text().splitlines():
            if "summary" not in line and "description" not in line:
                asked |= set(re.findall(r"firn_\w+", line))
        self.assertEqual(asked - told, set())


if __name__ == "__main__":
    unittest.main(verbosity=2)
