# SPDX-License-Identifier: Apache-2.0
"""Starts Firn on directories that a real etcd, or its restore, has written."""
import os
import pathlib
import re
import shutil
import signal
import socket
import threading
import urllib.request

import grpc
import pytest

from hosts import Host, Site, etcd_folder, has_etcdutl, run_tool, start_etcd, start_firn, stop
from program import PROGRAM, run, try_run
from waiting import until
from wire import Wire


def fill(host: Host) -> int:
    """Writes keys with a partly compacted history. Returns the last revision."""
    host.call("Lease/LeaseGrant", ID=7, TTL=600)
    with Wire(host.address) as wire:
        for number in range(30):
            wire.call("KV/Put", {"key": b"key%d" % (number % 12), "value": b"v" * (number * 37),
                                 "lease": 7 if number % 5 == 0 else 0})
    host.call("KV/Compact", revision=15)
    return int(host.call("KV/DeleteRange", key=b"key4")["header"]["revision"])


def save(host: Host, name: str = "night.db") -> pathlib.Path:
    host.ctl("snapshot", "save", host.directory / name)
    return host.directory / name


def ids(host: Host) -> dict[str, str]:
    return {url: member["ID"] for url, member in host.members().items()}


def test_serves_a_stopped_etcds_data_and_leaves_its_files_alone(site: Site) -> None:
    [host] = site.cluster("a")
    last = fill(host.etcd().ready())
    host.call("Lease/LeaseGrant", ID=8, TTL=600)  # etcd 3.4 records no index for it.
    before = host.keys(), host.keys(20), ids(host)
    host.stop()
    files = host.etcds_files()
    host.firn().ready()
    assert (host.keys(), host.keys(20), ids(host)) == before
    assert {lease["ID"] for lease in host.call("Lease/LeaseLeases")["leases"]} == {"7", "8"}
    with pytest.raises(grpc.RpcError, match="compacted"):
        host.keys(14)
    assert host.put("new") == last + 1
    after = host.keys()
    host.kill()
    assert host.firn().ready().keys() == after
    host.stop()
    assert host.etcds_files() == files

    assert host.etcd().ready().keys() == before[0]
    assert "in use by a running etcd" in try_run("etcd", "serve", "--data-dir", host.data,
                                                 "--listen-client-urls=http://127.0.0.1:0",
                                                 "--listen-peer-urls=http://127.0.0.1:0").stderr
    host.put("back")
    latest = host.keys()
    host.stop()
    assert "etcd has run" in host.refusal()
    (host.data / "member/firn").rename(host.directory / "kept")
    assert host.firn().ready().keys() == latest
    host.stop()
    shutil.rmtree(host.data / "member")
    (host.data / "member").mkdir()
    (host.directory / "kept").rename(host.data / "member/firn")
    assert host.firn().ready().keys() == after


def test_keeps_users_and_finds_a_separate_wal(site: Site) -> None:
    [host] = site.cluster("a")
    wal = f"--wal-dir={host.directory}/wal"
    host.etcd(wal).ready().put("cfg/a")
    for words in ("user add root:r", "user grant-role root root", "user add ann:a", "role add cfg",
                  "role grant-permission cfg read cfg/ --prefix", "user grant-role ann cfg",
                  "auth enable", "--user=root:r put secret v", "--user=ann:a get cfg/a"):
        host.ctl(*words.split())
    host.stop()
    assert "check --data-dir and --wal-dir" in host.refusal()
    host.firn(wal).ready()
    assert host.ctl("--user=ann:a", "get", "cfg/a")["count"] == 1
    assert "permission denied" in host.try_ctl("--user=ann:a", "get", "secret").stderr


@pytest.mark.parametrize("mebibytes", [2, 20])
def test_reads_etcds_database_twice_and_then_a_few_pages(site: Site, mebibytes: int) -> None:
    if not shutil.which("strace"):
        pytest.skip("strace is missing: apt-get install strace")
    [host] = site.cluster("a")
    with Wire(host.etcd().ready().address) as wire:
        for batch in range(4 * mebibytes):
            wire.call("KV/Txn", {"success": [
                {"request_put": {"key": b"%d/%d" % (batch, number), "value": os.urandom(2048)}}
                for number in range(128)]})
    trace = host.directory / "trace"

    def bytes_read_by_a_start() -> int:
        host.stop()
        host.wrapper = ("env", "ASAN_OPTIONS=detect_leaks=0", "strace", "-D", "-o", trace,
                        "-P", host.data / "member/snap/db", "-e", "trace=pread64")
        host.firn().ready()
        return sum(map(int, re.findall(r"(?m)= (\d+)$", trace.read_text())))

    # Two of these keys take two pages. One pass checks them, and one converts them.
    assert mebibytes << 20 < bytes_read_by_a_start() < 4.2 * (mebibytes << 20)
    assert 0 < bytes_read_by_a_start() < 128 << 10
    assert host.call("KV/Range", key=b"\0", range_end=b"\0", count_only=True)["count"] == str(
        512 * mebibytes)


def test_refuses_a_database_that_is_behind_its_log(site: Site) -> None:
    [host] = site.cluster("a")
    host.etcd().ready().put("early")
    host.stop()
    database = host.data / "member/snap/db"
    behind = database.read_bytes()
    host.etcd().ready().put("acknowledged")
    keys = host.keys()
    host.stop()
    database.write_bytes(behind)  # As after a power loss.
    for flags in ((), ("--force-new-cluster",)):
        assert "start etcd again" in host.refusal(*flags)
    assert sorted(path.name for path in (host.data / "member").iterdir()) == ["snap", "wal"]
    assert host.etcd().ready().keys() == keys
    host.stop()
    assert host.firn().ready().keys() == keys


def test_refuses_damaged_files_alarms_and_v2_keys(site: Site) -> None:
    [host] = site.cluster("a")
    host.etcd().ready().put("needle")
    host.stop()
    [log] = (host.data / "member/wal").glob("*.wal")
    with log.open("r+b", buffering=0) as file:
        offset = file.read(1 << 16).index(b"needle")
        for byte, is_damaged in ((b"N", True), (b"n", False)):
            file.seek(offset)
            file.write(byte)
            assert not is_damaged or "does not match its checksum" in host.refusal()
    host.etcd().ready()
    alarm = '{"action": "ACTIVATE", "alarm": "CORRUPT", "memberID": "%s"}' % ids(host)[host.url]
    urllib.request.urlopen(f"http://{host.address}/v3/maintenance/alarm", alarm.encode()).close()
    host.stop()
    assert "CORRUPT alarm" in host.refusal()
    if not has_etcdutl():  # Later releases have no v2 API.
        shutil.rmtree(host.data)
        host.etcd("--enable-v2").ready()
        urllib.request.urlopen(f"http://{host.address}/v2/keys/queue", b"value=1").close()
        host.stop()
        assert "keys of the v2 API" in host.refusal()


@pytest.mark.parametrize("snapshot_count", [5, 100_000])
def test_a_cluster_keeps_its_members_whatever_the_flags_list(site: Site,
                                                             snapshot_count: int) -> None:
    """As with kubeadm, each member's flags list only those that came before it."""
    a, b, learner = hosts = [site.cluster(name)[0] for name in "abc"]
    snapshots = f"--snapshot-count={snapshot_count}"
    fill(a.etcd(snapshots).ready())
    a.add(b)
    b.etcd("--initial-cluster-state=existing", snapshots).ready()
    a.add(learner, "--learner")
    learner.etcd("--initial-cluster-state=existing", snapshots).await_log("ready to serve")
    a.put("last")
    before, members = a.keys(), ids(a)
    stop(hosts[::-1])
    a.firn().await_log("joining a cluster")
    start_firn([b, learner], "--initial-cluster-state=existing")
    for host in hosts:
        assert (host.ready().keys(), ids(host)) == (before, members)
    assert [url for url, one in a.members().items() if one.get("isLearner")] == [learner.url]


@pytest.mark.parametrize("source", ["nothing", "etcd", "snapshot"])
def test_voters_count_before_they_have_started(site: Site, source: str) -> None:
    a, b, c, d, _ = hosts = site.cluster("abcde")
    if source != "nothing":
        start_etcd([a, b, c])
        a.put("k")
        assert b.keys() == c.keys()
        snapshot = save(a)
        stop([a, b, c])
        for host in hosts if source == "snapshot" else ():
            host.restore(snapshot)
    start_firn([a, b, c])
    assert [one.get("isLearner") for one in a.members().values()] == [None] * 5
    c.stop()
    assert a.try_ctl("--command-timeout=2s", "put", "minority", "v").returncode != 0
    start_firn([c, d])
    a.kill()
    until(lambda: d.try_ctl("put", "k", "v").returncode == 0, "a quorum with d", b, c, d)


def take_over_without_the_third(site: Site) -> list[Host]:
    hosts = site.cluster("abc")
    start_etcd(hosts)
    hosts[0].put("before")
    assert hosts[1].keys() == hosts[2].keys()
    stop(hosts)
    start_firn(hosts[:2])
    hosts[0].put("since")
    return hosts


@pytest.mark.parametrize("has_tls", [False, True])
def test_a_late_member_completes_the_quorum(site: Site, tmp_path: pathlib.Path,
                                            has_tls: bool) -> None:
    site.authority = tmp_path if has_tls else None
    a, b, late = take_over_without_the_third(site)
    keys = b.keys()
    a.kill()
    late.listed = [late]  # As for the first member that kubeadm creates.
    assert late.firn().ready().keys() == keys
    late.put("after")
    b.kill()
    assert a.firn().ready().keys() == late.keys() != keys


def test_a_late_member_does_not_vote_again_after_losing_its_data(site: Site) -> None:
    a, b, late = take_over_without_the_third(site)
    a.kill()
    late.firn().ready().put("unknown to a")
    keys = b.keys()
    b.kill()
    late.kill()
    shutil.rmtree(late.data / "member/firn")
    a.firn()
    late.firn().await_log("no leader to admit this node")
    assert b.firn().ready().keys() == keys
    until(lambda: "already been bootstrapped" in late.log(), "a refusal")


def test_damage_after_a_takeover_is_repaired_or_named(site: Site) -> None:
    [host] = site.cluster("a")
    host.etcd().ready().put("before")
    host.stop()
    host.firn().ready().put("since")
    keys = host.keys()
    host.stop()
    origin, copy = (host.data / "member/firn" / name for name in ("ORIGIN", "ORIGIN.copy"))
    intact = origin.read_text()

    def write_as_released() -> None:
        origin.write_text(intact[:intact.index("checksum")])
        copy.unlink()

    for change in (origin.unlink, lambda: origin.write_text(intact.replace("base ", "base 0")),
                   write_as_released, lambda: os.truncate(host.data / "member/snap/db", 100)):
        change()
        assert host.firn().ready().keys() == keys
        host.stop()
        assert origin.read_text() == copy.read_text() == intact
    for file in (origin, copy):
        file.write_text("")
    assert "ORIGIN is damaged" in host.refusal()
    for folder in ("snap", "wal"):
        shutil.rmtree(host.data / "member" / folder)
    assert host.firn().ready().keys() == keys


def test_a_member_with_a_damaged_database_gets_the_data_of_the_others(site: Site) -> None:
    a, b, c = hosts = site.cluster("abc")
    start_etcd(hosts)
    a.put("k")
    [keys] = {str(host.keys()) for host in hosts}
    stop(hosts)
    os.truncate(a.data / "member/snap/db", 8192)
    assert "snap/db" in a.refusal()
    assert not (a.data / "member/firn").exists()
    start_firn([b, c])
    shutil.rmtree(a.data / "member")
    assert str(a.firn("--initial-cluster-state=existing").ready().keys()) == keys


def test_a_member_that_was_stopped_first_does_not_decide(site: Site,
                                                         tmp_path: pathlib.Path) -> None:
    site.authority = tmp_path
    a, b, c = hosts = site.cluster("abc")
    start_etcd(hosts)
    a.put("early")
    a.stop()
    until(lambda: b.try_ctl("put", "late", "v").returncode == 0, "a leader", b)
    keys = b.keys()
    assert c.keys() == keys
    stop([b, c])
    a.firn().await_log("not in a cluster yet")
    assert b.firn().ready().keys() == a.ready().keys() == keys
    assert "copying etcd's data" in b.log() and "copying" not in a.log()
    a.put("more")
    assert c.firn().ready().keys() == a.keys()


def test_a_founder_without_the_others_archive_key_uploads_nothing(site: Site,
                                                                  tmp_path: pathlib.Path) -> None:
    a, b, c = hosts = site.cluster("abc")
    start_etcd(hosts)
    a.stop()
    until(lambda: b.try_ctl("put", "late", "v").returncode == 0, "a leader", b)
    stop([b, c])
    (tmp_path / "key").write_text(os.urandom(32).hex())
    a.firn(f"--firn-archive={tmp_path}/archive",
           f"--firn-archive-key-file={tmp_path}/key").await_log("not in a cluster yet")
    said = b.refusal(f"--firn-archive={tmp_path}/plain")
    assert "copying etcd's data" in said and "no key was given" in said
    assert not list(tmp_path.glob("plain/*/*"))


def test_waits_until_some_database_has_what_the_logs_may_have_committed(site: Site) -> None:
    a, b, c = hosts = site.cluster("abc")
    start_etcd(hosts)
    a.put("early")
    stop(hosts)
    behind = {host: (host.data / "member/snap/db").read_bytes() for host in (a, b)}
    start_etcd(hosts)
    c.put("acknowledged")
    [keys] = {str(host.keys()) for host in hosts}
    stop(hosts)
    for host, content in behind.items():
        (host.data / "member/snap/db").write_bytes(content)
        host.firn()
    until(lambda: all("which no database has" in host.log() for host in behind), "the reason", a, b)
    c.firn()
    assert {str(host.ready().keys()) for host in hosts} == {keys}


def test_members_are_exchanged_one_by_one_under_load(site: Site) -> None:
    hosts = site.cluster("abc")
    start_etcd(hosts)
    acknowledged: dict[bytes, str] = {}
    done = threading.Event()

    def write(host: Host) -> None:
        for number in range(10**9):
            if done.is_set():
                return
            try:
                with Wire(host.address) as wire:
                    key = b"%s%d" % (host.name.encode(), number)
                    acknowledged[key] = wire.call("KV/Put", {"key": key}, 1)["header"]["revision"]
            except grpc.RpcError:
                done.wait(0.05)

    writers = [threading.Thread(target=write, args=[host]) for host in hosts]
    for writer in writers:
        writer.start()
    try:
        for host in hosts[:2]:
            count = len(acknowledged)
            until(lambda count=count: len(acknowledged) > count + 30, "writes", *hosts)
            host.stop()
            host.firn()
        hosts[2].stop()
        hosts[2].firn()
        until(lambda: any(text in host.log() for host in hosts
                          for text in ("ready to serve", "put any key, stop etcd")), "a verdict")
    finally:
        done.set()
        for writer in writers:
            writer.join()

    def has_taken_over() -> bool:
        return any((host.data / "member/firn/ORIGIN").exists() for host in hosts)

    if not has_taken_over():
        stop(hosts)
        if not has_taken_over():  # The advice may date from before the last member started.
            start_etcd(hosts)  # Two logs end in a write that neither applied. Follows the advice.
            hosts[0].put("any")
            stop(hosts)
        start_firn(hosts)
    with Wire(hosts[0].ready().address) as wire:
        assert {key: wire.call("KV/Range", {"key": key})["kvs"][0]["mod_revision"]
                for key in acknowledged} == acknowledged


def test_takes_over_a_cluster_whose_addresses_have_all_changed(site: Site) -> None:
    hosts = site.cluster("abc")
    start_etcd(hosts)
    fill(hosts[0])
    keys = hosts[0].keys()
    stop(hosts)
    for host in hosts:
        host.move()
    start_firn(hosts)
    until(lambda: set(hosts[0].members()) == {host.url for host in hosts}, "new URLs", *hosts)
    assert hosts[2].keys() == keys


def test_forces_a_new_cluster_from_one_member_of_etcd(site: Site) -> None:
    a, _, _ = hosts = site.cluster("abc")
    start_etcd(hosts)
    last = fill(a)
    keys = a.keys()
    stop(hosts)
    a.firn("--force-new-cluster").ready()
    assert (a.keys(), list(a.members())) == (keys, [a.url])
    revision = a.put("new")
    assert revision > last + 10**9
    a.stop()
    assert a.firn("--force-new-cluster").ready().put("new") == revision + 1


def test_three_restored_directories_form_a_cluster_while_an_old_member_runs(site: Site) -> None:
    a, b, c = hosts = site.cluster("abc")
    start_firn(hosts)
    last = fill(a)
    keys, members, snapshot = a.keys(), ids(a), save(a)
    a.put("lost")
    other = save(a, "other.db")
    stop([a, b])
    a.restore(snapshot)
    b.restore(other)
    a.firn().await_log("not in a cluster yet")
    b.firn()
    a.await_log("restore every member from the same file")
    assert "c did not start from etcd's data" in a.log()
    b.stop()
    b.restore(snapshot)
    b.firn().ready()
    c.stop()
    c.restore(snapshot)
    c.firn()
    for host in hosts:
        assert (host.ready().keys(), ids(host)) == (keys, members)
    assert c.put("new") == last + 1
    a.kill()
    until(lambda: b.try_ctl("put", "k", "v").returncode == 0, "a quorum without a", b, c)


def test_empty_members_do_not_outvote_a_restored_one(site: Site) -> None:
    [source] = site.cluster("s")
    source.firn().ready().put("k")
    a, b, c = hosts = site.cluster("abc")
    c.restore(save(source))
    c.firn().await_log("joining a cluster")
    for host in (a, b):
        host.firn()
    a.await_log("c has etcd's data, and this node has none")
    b.stop()
    b.restore(source.directory / "night.db")
    b.firn()
    assert all(host.ready().keys() == source.keys() for host in hosts)


def test_a_restore_with_default_flags_gets_the_members_own_url(site: Site) -> None:
    [host] = site.cluster("a")
    last = fill(host.etcd().ready())
    keys, snapshot = host.keys(), save(host)
    host.stop()
    bump = ["--bump-revision=1000", "--mark-compacted"] if has_etcdutl() else []
    url = f"http://{site.new_address()}"
    host.restore(snapshot, "--name=default", f"--initial-cluster=default={url}",
                 f"--initial-advertise-peer-urls={url}", *bump)
    assert host.firn().ready().keys() == keys
    assert list(host.members()) == [host.url]
    assert host.members()[host.url]["name"] == "a"
    assert host.put("new") == last + 1 + (1000 if bump else 0)
    if bump:
        with pytest.raises(grpc.RpcError, match="compacted"):
            host.keys(last)


@pytest.mark.parametrize("server", [Host.etcd, Host.firn])
def test_firn_restore_takes_an_etcd_snapshot(site: Site, server) -> None:
    [host] = site.cluster("a")
    last = fill(server(host).ready())
    keys, snapshot = host.keys(), save(host)
    host.stop(signal.SIGKILL)
    shutil.rmtree(host.data)
    said = try_run("restore", snapshot, "--check").stdout
    assert "whole" in said and f"up to revision {last}" in said
    content = snapshot.read_bytes()
    for damaged in (content.replace(b"key7", b"KEY7"), content[:-5], content[:-4096 - 32]):
        (host.directory / "damaged").write_bytes(damaged)
        done = try_run("restore", host.directory / "damaged", "--data", host.data)
        assert done.returncode == 1 and "corrupt etcd snapshot" in done.stderr
        assert not host.data.exists()
    assert "save it to a file" in run_tool("sh", "-c",
                                           f"cat {snapshot} | {PROGRAM} restore - --check").stderr
    assert "etcdctl member add" in try_run("restore", snapshot, "--data", host.data).stdout
    assert host.firn().ready().keys() == keys
    assert host.put("new") > last + 10**9
    [other] = site.cluster("b")
    host.add(other)
    assert other.firn("--initial-cluster-state=existing").ready().keys() == host.keys()


def restored(site: Site) -> Host:
    [host] = site.cluster("a")
    snapshot = save(host.firn().ready())
    host.stop()
    shutil.rmtree(host.data)
    run("restore", snapshot, "--data", host.data)
    return host


def expect_join_at(host: Host, *urls: str) -> None:
    """Adds a member, and starts it with the list that etcdctl prints."""
    [other] = host.site.cluster("b")
    added = run_tool(etcd_folder() / "etcdctl", f"--endpoints={host.address}",
                     "--command-timeout=60s", "member", "add", "b", f"--peer-urls={other.url}")
    assert added.returncode == 0, added.stderr
    [listed] = re.findall('ETCD_INITIAL_CLUSTER="(.*)"', added.stdout)
    assert {item.split("=")[1] for item in listed.split(",")} == {*urls, other.url}
    other.firn("--initial-cluster-state=existing", f"--initial-cluster={listed}").ready()


def test_restored_member_on_a_slow_disk_gives_its_url_to_a_new_one(site: Site) -> None:
    host = restored(site)
    # The member already serves clients while it writes this file.
    host.wrapper = ("strace", "-Df", "-P", host.data / "ADDRESSES.new", "-e", "trace=fdatasync",
                    "-e", "inject=fdatasync:delay_exit=2s")
    expect_join_at(host.firn().ready(), host.url)
    host.await_log("DELAYED")


def test_member_restored_beside_a_silent_machine_gives_its_new_url(site: Site) -> None:
    [host] = site.cluster("a")
    snapshot = save(host.firn().ready())
    host.stop()
    with socket.create_server(("127.0.0.1", 0)) as silent:
        host.url = f"http://127.0.0.1:{silent.getsockname()[1]}"
        host.restore(snapshot)
        host.move()
        expect_join_at(host.firn().ready(), host.url)


def test_restored_member_gives_the_url_of_its_unix_socket(site: Site) -> None:
    host = restored(site)
    host.url = f"unix://{host.directory}/peers:1"
    expect_join_at(host.firn().ready(), host.url)


def test_restored_member_gives_all_of_its_urls(site: Site) -> None:
    host, second = restored(site), f"http://{site.new_address()}"
    host.firn(f"--initial-advertise-peer-urls={host.url},{second}",
              f"--listen-peer-urls={host.url},{second}",
              f"--initial-cluster=a={host.url},a={second}")
    expect_join_at(host.ready(), host.url, second)
