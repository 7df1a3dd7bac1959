# SPDX-License-Identifier: Apache-2.0
"""Kills Firn at every step of a takeover and of --force-new-cluster. The next start must succeed."""
import shutil

import pytest

from hosts import Site, kills_at_each_step, start_etcd, start_firn, stop
from program import run


def test_the_takeover_of_a_single_member(site: Site) -> None:
    [host] = site.cluster("a")
    last = host.etcd().ready().put("k")
    keys, kills = host.keys(), 0
    host.stop()
    for kills, _ in enumerate(kills_at_each_step(host), 1):
        assert host.firn().ready().keys() == keys
        assert host.put("new") == last + 1
    assert kills > 20


def test_the_takeover_by_a_member_that_joins(site: Site) -> None:
    a, b = hosts = site.cluster("ab")
    start_etcd(hosts)
    a.put("k")
    keys, kills = a.keys(), 0
    stop(hosts)
    start_firn(hosts)
    founder, joiner = hosts if "copying etcd's data" in a.log() else (b, a)
    stop(hosts)

    def start_over() -> None:
        founder.kill()
        shutil.rmtree(founder.data / "member/firn", ignore_errors=True)
        founder.firn()

    shutil.rmtree(joiner.data / "member/firn")
    for kills, _ in enumerate(kills_at_each_step(joiner, before_each=start_over), 1):
        assert joiner.firn().ready().keys() == keys
    assert kills > 20


@pytest.mark.parametrize("is_recovered", [False, True])
def test_force_new_cluster(site: Site, is_recovered: bool) -> None:
    a, _ = hosts = site.cluster("ab")
    start_firn(hosts)
    a.put("k")
    keys, kills = a.keys(), 0
    stop(hosts)
    if is_recovered:  # The node is then in --data-dir itself.
        run("recover", a.data, "--to", a.directory / "new", "--yes")
        a.data = a.directory / "new"
    for kills, _ in enumerate(kills_at_each_step(a, "--force-new-cluster"), 1):
        assert a.firn("--force-new-cluster").ready().keys() == keys
        assert list(a.members()) == [a.url]
        assert [path.name for path in (a.data / "member").iterdir()] == ["firn"]
    assert kills > 20
