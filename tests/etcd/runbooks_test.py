# SPDX-License-Identifier: Apache-2.0
"""What etcd's operators do to a member's data directory and flags, done to Firn."""
import pathlib
import shutil

import pytest

from hosts import Site, start_firn, stop
from program import try_run
from waiting import until


def test_other_files_stay_and_the_member_folder_holds_all_data(site: Site) -> None:
    [host] = site.cluster("a")
    for folder in ("wal", "lost+found"):
        (host.data / folder).mkdir(parents=True)
    for name in ("name", "config"):
        (host.data / name).write_text("mine")
        (host.data / name).chmod(0o644)
    host.firn(f"--wal-dir={host.data}/wal").ready().put("k")
    second = try_run("etcd", "serve", "--data-dir", host.data, "--force-new-cluster")
    assert "in use by a running node" in second.stderr
    host.stop()
    host.firn().ready().ctl("snapshot", "save", host.directory / "night.db")
    keys = host.keys()
    host.stop()
    assert (host.data / "name").stat().st_mode & 0o777 == 0o644
    assert (host.data / "member").stat().st_mode & 0o777 == 0o700

    shutil.rmtree(host.data / "member")
    assert host.firn().ready().keys() is None
    host.stop()
    data, host.data = host.data, host.directory / "restored"
    host.restore(host.directory / "night.db")
    restored, host.data = host.data / "member", data
    shutil.copytree(restored, data / "member", dirs_exist_ok=True)
    assert "a snapshot was restored" in host.refusal()
    shutil.rmtree(data / "member")
    restored.rename(data / "member")
    assert host.firn().ready().keys() == keys


def test_force_new_cluster_acts_once_and_the_cluster_grows_again(site: Site) -> None:
    a, b, c = hosts = site.cluster("abc")
    start_firn(hosts)
    last = a.put("k")
    keys, listed = a.keys(), a.members()[a.url]
    for host in hosts:
        host.kill()
    a.firn("--force-new-cluster").ready()
    assert (a.keys(), a.members()) == (keys, {a.url: listed})
    assert a.put("k") > last + 10**9

    start_firn([b, c])  # The old majority returns, and cannot disturb the new cluster.
    b.put("old")
    assert len(a.keys()) == 1
    stop([b, c])

    shutil.rmtree(b.data)
    a.add(b)
    b.firn("--initial-cluster-state=existing").ready()
    a.stop()
    a.firn("--force-new-cluster").ready()
    assert "the previous start had it too" in a.log()
    assert set(a.members()) == {a.url, b.url}
    a.stop()
    a.firn().ready()
    stop([a, b])
    assert list(a.firn("--force-new-cluster").ready().members()) == [a.url]


def test_recover_keeps_the_member_and_names_etcds_tools(site: Site) -> None:
    a, _ = hosts = site.cluster("ab")
    start_firn(hosts)
    a.put("k")
    keys, listed = a.keys(), a.members()[a.url]
    stop(hosts)
    said = try_run("recover", a.data, "--to", a.directory / "new", "--yes").stdout
    assert "etcdctl member add" in said and "--join" not in said
    a.data = a.directory / "new"
    assert (a.firn().ready().keys(), a.members()) == (keys, {a.url: listed})
    a.stop()
    a.move()
    a.firn("--force-new-cluster").ready()
    until(lambda: list(a.members()) == [a.url], "the new URL", a)
    assert a.keys() == keys and not (a.data / "store-1").exists()


@pytest.mark.parametrize("names, has_tls", [("a", False), ("abc", False), ("abc", True)])
def test_members_move_with_nothing_but_new_flags(site: Site, tmp_path: pathlib.Path, names: str,
                                                 has_tls: bool) -> None:
    site.authority = tmp_path if has_tls else None
    hosts = site.cluster(names)
    start_firn(hosts)
    hosts[0].put("k")
    keys = hosts[0].keys()
    for host in hosts:
        host.kill()
        host.move()
    start_firn(hosts)
    until(lambda: {url: member["clientURLs"] for url, member in hosts[0].members().items()}
          == {host.url: [f"http://{host.address}"] for host in hosts}, "the new URLs", *hosts)
    assert hosts[-1].keys() == keys
