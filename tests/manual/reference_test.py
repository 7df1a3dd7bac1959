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

import generate
from cluster import Cluster, Node
from program import PROGRAM
from waiting import SECONDS_MAX, until

PAGES = ROOT / "docs/reference"
REGIONS = {
    "options.md": ["options"], "settings.md": ["settings"], "commands.md": ["commands"],
    "errors.md": ["error_codes", "exit_codes", "reasons", "statuses"], "grpc.md": ["grpc"],
    "http.md": ["status_routes", "probe_routes", "json_routes"], "metrics.md": ["metrics"],
    "permissions.md": ["permissions"]}


def fetch(address: str, path: str, body: str | None = None) -> tuple[int, str]:
    with contextlib.closing(http.client.HTTPConnection(address, timeout=SECONDS_MAX)) as node:
        node.request("POST" if body else "GET", path, body)
        response = node.getresponse()
        return response.status, response.read().decode()


@pytest.fixture(scope="module")
def leader(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    """Its only peer is a learner, so leadership cannot move."""
    cluster = Cluster(etcd_listen="127.0.0.1:0", archive=tmp_path_factory.mktemp("archive"))
    try:
        asyncio.run(cluster.add())
        asyncio.run(cluster.add(learner=True))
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
