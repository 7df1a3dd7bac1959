# SPDX-License-Identifier: Apache-2.0
"""Checks that docs/reference is current and complete. GOLDEN_REWRITE=1 updates the pages."""
import asyncio
import contextlib
import http.client
import os
import pathlib
import re
import sys
from collections.abc import Iterator

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / folder) for folder in ("docs/reference", "packaging")]

import alerts
import constants
import generate
import limits
from cluster import Cluster, Node
from program import PROGRAM, run
from waiting import SECONDS_MAX, until

PAGES = ROOT / "docs/reference"
REGIONS = {
    "options.md": ["options"], "settings.md": ["settings"], "commands.md": ["commands"],
    "errors.md": ["error_codes", "exit_codes", "causes", "reasons", "statuses"], "grpc.md": ["grpc"],
    "http.md": ["status_routes", "probe_routes", "json_routes"], "metrics.md": ["metrics"],
    "permissions.md": ["permissions"], "limits.md": ["limits"], "alerts.md": ["alerts"],
    "health.md": ["problems"],
    "etcd-flags.md": ["translated_etcd_flags", "refused_etcd_flags", "ignored_etcd_flags"]}


def fetch(address: str, path: str, body: str | None = None) -> tuple[int, str]:
    with contextlib.closing(http.client.HTTPConnection(address, timeout=SECONDS_MAX)) as node:
        node.request("POST" if body else "GET", path, body)
        response = node.getresponse()
        return response.status, response.read().decode()


@pytest.fixture(scope="module")
def leader(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    """Its only peer is a learner, so leadership cannot move."""
    tls = tmp_path_factory.mktemp("tls")
    run("cert", "dev", "--directory", tls, "--nodes", 1)
    cluster = Cluster(etcd_listen="127.0.0.1:0", archive=tmp_path_factory.mktemp("archive"),
                      peer_tls_certificate=tls / "node-1.pem", peer_tls_key=tls / "node-1.key",
                      peer_tls_ca=tls / "ca.pem")
    try:
        asyncio.run(cluster.add())
        asyncio.run(cluster.add(learner=True))
        run("put", "--endpoints", cluster.nodes[0].addresses["client"], "--keyspace", "k",
            "--create", "key", "v" * 20_000)  # A table's sample can miss a smaller keyspace.
        yield cluster.nodes[0]
    finally:
        cluster.end()


def scrape_every_metric(address: str) -> str:
    """Raises an alarm, which a new cluster may refuse at first, and waits for all series."""
    metrics = generate.declared_metrics()
    alarm = '{"action": "ACTIVATE", "memberID": 1, "alarm": "NOSPACE"}'
    problem = ""

    def complete_scrape() -> str | None:
        nonlocal problem
        status, problem = fetch(address, "/v3/maintenance/alarm", alarm)
        if status == 200:
            scrape = fetch(address, "/metrics")[1]
            if not (absent := [name for name in metrics if not generate.series(scrape, name)]):
                return scrape
            problem = f"cannot read the labels of {absent}: make this cluster export them"
        return None

    return until(complete_scrape, lambda: problem)


@pytest.fixture(scope="module")
def reference(leader: Node) -> generate.Reference:
    return generate.Reference(PROGRAM, scrape_every_metric(leader.addresses["etcd"]))


@pytest.mark.parametrize("name", REGIONS)
def test_page_is_current_and_complete(reference: generate.Reference, name: str) -> None:
    page = PAGES / name
    current = reference.update(page.read_text("utf-8"))
    if os.environ.get("GOLDEN_REWRITE") == "1":
        page.write_text(current, "utf-8")
    assert [region for region, _ in generate.REGION.findall(current)] == REGIONS[name]
    assert page.read_text("utf-8").splitlines() == current.splitlines(), (
        f"{page} is stale: rerun this test with GOLDEN_REWRITE=1")
    missing = [line for line in current.splitlines() if generate.MISSING in line]
    assert not missing, "describe these in their header's comments, or else on the page"


def test_every_exported_metric_is_found_in_the_sources(reference: generate.Reference) -> None:
    exported = dict(re.findall(r"(?m)^# HELP (\w+) (.*)", reference.scrape))
    assert exported == generate.declared_metrics()


def test_listed_routes_exist(leader: Node) -> None:
    regions = dict(generate.REGION.findall((PAGES / "http.md").read_text("utf-8")))
    # A GET runs no JSON method: a known one returns 501.
    for region, port, expected in [("status_routes", "http", {200, 503}),
                                   ("probe_routes", "etcd", {200, 503}),
                                   ("json_routes", "etcd", {501})]:
        paths = re.findall(r"(?m)(?:^\||`,) `(/.*?)(?=`)", regions[region])
        assert fetch(leader.addresses[port], paths[0] + "unknown")[0] == 404
        for path in paths:
            assert fetch(leader.addresses[port], path)[0] in expected, path


def test_remedies_are_kept_and_missing_ones_are_marked() -> None:
    old = "| a | 0 | Retry. |\n| b | 2 | |\n| removed | 4 | Wait. |\n"
    new = generate.annotated(old, "name | code | remedy", [["a", "1"], ["b", "2"], ["c", "3"]])
    assert new.strip().splitlines()[2:] == [
        "| a | 1 | Retry. |", "| b | 2 | UNDOCUMENTED |", "| c | 3 | UNDOCUMENTED |"]


def test_limits_follow_the_sources_and_the_settings(monkeypatch: pytest.MonkeyPatch) -> None:
    files = {"a.h": """constexpr std::size_t kBytes = std::size_t{3} << 19;
                       constexpr int kTicks = 1'000;
                       constexpr int kHalf = kTicks / 2;
                       std::chrono::milliseconds wait{2'500};
                       constexpr auto kIdle = 15min;""",
             "firn/limits.h": "",
             "limits/limit.cc": 'case kScans: return {"scans", "raise --scans-max", Cause::kBusy};',
             "base/rpc_cause.h": '{"CAUSE_BUSY", ErrorCode::kUnavailable}'}
    monkeypatch.setattr(constants, "read", files.__getitem__)
    template = ("| `scans` | {{setting scans-max}} | {{advice}} |\n{{size a.h:kBytes}}, "
                "{{count a.h:kHalf + 1}}, {{time a.h:wait}}, {{time a.h:kIdle}}, "
                "{{time a.h:kTicks * --tick}}")
    assert limits.render(template, {"scans-max": "2000", "tick": "50ms"}).splitlines() == [
        "| `scans` | 2,000 (`scans-max`) | Raise `scans-max`. |",
        "1.5 MiB, 501, 2.5 s, 15 minutes, 50 s"]
    assert limits.add_causes("| `scans` | 1 |") == "| `scans` | 1 | `CAUSE_BUSY`, `kUnavailable` |"
    with pytest.raises(ValueError, match="a.h defines kRenamed 0 times"):
        limits.render("{{count a.h:kRenamed}}", {})


def test_an_alert_shows_its_remedy_and_must_have_one() -> None:
    rule = """
      - alert: Full
        expr: >
          free
          < 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize }} left"
"""
    remedy = """\
          description: >-
            Free space. See
            docs/server/recovery.md#disk-is-full
"""
    assert alerts.render_rules(rule + remedy).split("\n\n") == [
        "### Full", "**NODE has VALUE left.** Free space. See "
        "[server/recovery.md#disk-is-full](../server/recovery.md#disk-is-full).",
        "```text\n# warning, after 5m\nfree < 1\n```", ""]
    with pytest.raises(ValueError, match="Full needs the annotation description"):
        alerts.render_rules(rule)
