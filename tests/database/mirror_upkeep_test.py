# SPDX-License-Identifier: Apache-2.0
"""How a mirror keeps, loses and regains its copy, and what it then reports."""
import os
import pathlib
import shutil
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator

import pytest

from agent import Code, fails
from database_client import HOUR_MS, Client, put
from mirror_agent import MirrorAgent
from mirrors import KIB, MIB, Mirrors, fill, paused
from ports import free_address
from program import run
from scrape import Scrape
from servers import KILL_WITH_PARENT
from tcp_proxy import TcpProxy
from users import Users
from waiting import SECONDS_MAX, until

SMALL = "mirror=1h&mirror_memory=4MiB"


def gauge(db: Client, name: str) -> float:
    return Scrape(db.node).sum(name)


def await_local(mirror: MirrorAgent, key: str, value: str | None) -> None:
    def is_local() -> bool:
        before = mirror.status().local_reads
        return mirror.get(key) == value and mirror.status().local_reads > before

    until(is_local, lambda: f"a local read of {key}: {mirror.status()}")


def await_warning(mirror: MirrorAgent, text: str) -> None:
    """Fails if the mirror has given any other."""
    warning, = until(mirror.warnings, "a warning")
    assert text in warning


def overtake(db: Client, mirror: MirrorAgent) -> int:
    """Pauses the mirror while more is written than the member's memory and all buffers hold.
    Returns its number of copies once it has recovered."""
    with mirror.paused():
        for _ in range(12):
            count = fill(db, 4 * MIB)
        db.commit(put(b"last"))
    await_local(mirror, "last", "v")
    assert mirror.count_keys() == count + 1
    return mirror.status().copies


def test_a_user_who_may_only_read_a_keyspace_has_a_mirror(
        db: Client, users: Users, mirrors: Mirrors) -> None:
    space = users.root.open(b"prices")
    users.grant("read --keyspace prices")
    mirror = mirrors.open(db, keyspace="prices", user="ann")
    users.root.commit(put(b"k", keyspace=space))
    await_local(mirror, "k", "v")


def test_the_open_tells_a_user_of_a_prefix_to_narrow_the_mirror(
        db: Client, users: Users, mirrors: Mirrors) -> None:
    users.grant("read --prefix app/")
    with fails(Code.INVALID, "narrow it with mirror_prefix"):
        mirrors.open(db, user="ann")
    mirror = mirrors.open(db, "mirror=1h&mirror_prefix=app/", user="ann")
    users.root.commit(put(b"app/k"), put(b"secret"))
    await_local(mirror, "app/k", "v")
    with fails(Code.INVALID, "permission denied"):
        mirror.get("secret")


def test_a_revoked_permission_ends_the_mirror_but_no_other_read(
        db: Client, users: Users, mirrors: Mirrors) -> None:
    users.root.commit(put(b"app/k"), put(b"other"))
    users.grant("read --prefix app/")
    users.grant("read --key other")
    mirror = mirrors.open(db, "mirror=1h&mirror_prefix=app/", user="ann")
    snapshot = mirror.snapshot()
    users.firn("role", "revoke", "app", "--prefix", "app/")
    assert mirror.get("other") == "v"
    assert "permission denied" in mirror.await_state("stopped").error
    for reader in mirror, snapshot:
        with fails(Code.INVALID, "permission denied"):
            reader.get("app/k")
    users.grant("read --prefix app/")
    await_local(mirror, "app/k", "v")
    await_warning(mirror, "permission denied")


def test_a_paused_mirror_delays_no_writer_and_copies_what_it_has_lost(
        db: Client, mirrors: Mirrors) -> None:
    mirror = mirrors.open(db)
    assert overtake(db, mirror) == 2
    await_warning(mirror, "changes")


def test_a_paused_mirror_needs_no_new_copy_if_the_cluster_keeps_changes(
        db: Client, mirrors: Mirrors) -> None:
    run("flush", "--keep-changes", "1h", FIRN_ENDPOINTS=db.node.addresses["client"])
    assert overtake(db, mirrors.open(db)) == 1


def test_a_commit_larger_than_the_recent_changes_appears_at_once(
        start: Callable[..., Client], mirrors: Mirrors) -> None:
    db = start(batch_max="32MiB", memory="256MiB")
    mirror, counts = mirrors.open(db), set()
    committing = db.start("Commit", may_apply_twice=True,
                          mutations=[put(b"%d" % number, bytes(MIB)) for number in range(17)])
    until(lambda: counts.add(mirror.count_keys()) or committing.done(), "the commit", interval=0)
    assert committing.result()
    until(lambda: counts.add(mirror.count_keys()) or 17 in counts, "its keys", interval=0)
    assert counts <= {0, 17}
    db.commit(put(b"later"))
    await_local(mirror, "later", "v")


def test_a_mirror_resumes_on_another_member_without_a_new_copy(
        members: list[Client], mirrors: Mirrors) -> None:
    mirror = mirrors.open(",".join(db.node.addresses["client"] for db in members))
    serving, = until(lambda: [db for db in members if gauge(db, "firn_change_polls")], "a stream")
    serving.node.kill()
    others = [db for db in members if db is not serving]
    mirrors.open(",".join(db.node.addresses["client"] for db in others), "").put("k", "after")
    await_local(mirror, "k", "after")
    until(lambda: any(gauge(db, "firn_change_polls") for db in others), "another stream")
    assert mirror.status().copies == 1 and not mirror.warnings()


def test_a_mirror_copies_a_restored_cluster_whose_revision_has_passed_its_own(
        start: Callable[..., Client], mirrors: Mirrors, tmp_path: pathlib.Path) -> None:
    db = start(listen=free_address())
    db.commit(put(b"kept"))
    run("backup", tmp_path / "backup", FIRN_ENDPOINTS=db.node.addresses["client"])
    mirror = mirrors.open(db)
    mirror.put("undone", "v")
    await_local(mirror, "undone", "v")
    with mirror.paused():
        db.node.stop()
        shutil.rmtree(db.node.directory / "data")
        run("restore", tmp_path / "backup", "--data", db.node.directory / "data")
        db.node.start()
        with Client(db.node) as restored:
            restored.commit(*(put(b"new", b"%d" % number) for number in range(100)))
    await_local(mirror, "new", "99")
    assert mirror.scan() == [("kept", "v"), ("new", "99")] and mirror.status().copies == 2


def test_a_mirror_copies_again_after_each_switch_of_the_retention(
        db: Client, mirrors: Mirrors) -> None:
    mirror = mirrors.open(db)
    for step, retention in enumerate((HOUR_MS, 0, HOUR_MS)):
        with mirror.paused():
            db.commit(put(b"before %d" % step))
            db.call("Keyspace", configure={"keep_changes_for_ms": retention})
            db.commit(put(b"after %d" % step))
        mirror.await_state("current", copies=step + 2)
        await_local(mirror, f"after {step}", "v")
        assert mirror.count_keys() == 2 * (step + 1) and mirror.status().copies == step + 2
    await_warning(mirror, "changes")


def test_a_dropped_keyspace_ends_its_mirror(db: Client, mirrors: Mirrors) -> None:
    space = db.open(b"space")
    db.commit(put(b"k", keyspace=space))
    mirror = mirrors.open(db, keyspace="space")
    until(lambda: gauge(db, "firn_change_polls"), "the mirror follows")
    db.call("Keyspace", drop=space)
    db.commit(put(b"k", b"of another", keyspace=db.open(b"space")))
    await_warning(mirror, "dropped")
    with fails(text="dropped"):
        mirror.get("k")
    assert "dropped" in mirror.await_state("stopped").error


def test_a_mirror_warns_once_however_often_the_cluster_is_late(db: Client, mirrors: Mirrors) -> None:
    mirror = mirrors.open(db, "mirror=100ms")
    for _ in range(2):
        with paused(db.node):
            mirror.await_state("behind")
            await_warning(mirror, "within its lag of 100 ms")
        await_local(mirror, "k", None)
    await_warning(mirror, "choose a longer lag")
    assert mirror.status().copies == 1


def test_a_second_cause_has_its_own_warning(db: Client, mirrors: Mirrors) -> None:
    space = db.open(b"space")
    mirror = mirrors.open(db, keyspace="space")
    with mirror.paused():
        db.commit(put(b"k", keyspace=space))
        db.call("Keyspace", configure={"keep_changes_for_ms": HOUR_MS})
    mirror.await_state("current", copies=2)
    db.call("Keyspace", drop=space)
    until(lambda: len(mirror.warnings()) == 2, "the second warning")
    missed, dropped = mirror.warnings()
    assert "missed changes" in missed and "dropped" in dropped


def test_keys_that_do_not_fit_are_read_from_the_cluster(db: Client, mirrors: Mirrors) -> None:
    growing = mirrors.open(db, SMALL)
    count = sum(fill(db, MIB, b"%d" % part) for part in range(5))
    for mirror in growing, mirrors.open(db, SMALL):
        await_warning(mirror, "raise mirror_memory in the URL, or set mirror_prefix")
        until(lambda: mirror.await_state("stopped").memory_bytes == 0, "the memory is free")
        assert mirror.count_keys() == count
    for advice in "mirror=1h&mirror_memory=16MiB", f"{SMALL}&mirror_prefix=0":
        assert mirrors.open(db, advice).status().state == "current"


@pytest.mark.parametrize("expires", [False, True], ids=["overwrites", "expiring keys"])
def test_endless_writes_stay_within_the_budget(db: Client, mirrors: Mirrors, expires: bool) -> None:
    def write(steps: range) -> int:
        for step in steps:
            if expires:
                fill(db, 256 * KIB, b"%d/" % step, expire_after_ms=1)
            else:
                fill(db, 256 * KIB, b"%d/" % (step % 2))
            written = db.commit(put(b"step"))
            until(lambda: mirror.status().sequence >= written or mirror.warnings(), "the commit",
                  interval=0.001)
            assert not mirror.warnings() and mirror.status().memory_bytes <= 4 * MIB
        return mirror.resident_bytes()

    mirror = mirrors.open(db, SMALL)
    early, late = write(range(16)), write(range(16, 160))
    assert mirror.status().copies == 1
    assert late < early + 8 * MIB or os.environ.get("FIRN_SANITIZE")  # Those keep freed memory.


def test_a_forked_child_has_its_own_mirror_while_changes_arrive(db: Client, mirrors: Mirrors) -> None:
    db.commit(put(b"n", b"first"))
    mirror = mirrors.open(db)
    snapshot = mirror.snapshot()
    for number in map(str, range(5)):
        mirror.put("n", number)
        count = fill(db, 2 * MIB)  # The parent is applying this when it forks.
        with mirror.forked():
            assert mirror.get("n") == number
            with fails(text="forked"):
                snapshot.get("n")
            mirror.put("child", number)
            await_local(mirror, "child", number)
            assert mirror.count_keys() == count + 2
        await_local(mirror, "child", number)
    assert snapshot.get("n") == "first" and mirror.status().copies == 1


@pytest.fixture(name="proxy")
def _proxy(start: Callable[..., Client]) -> Iterator[TcpProxy]:
    with TcpProxy(free_address()) as proxy:
        yield proxy


@pytest.fixture(name="distant")
def _distant(start: Callable[..., Client], proxy: TcpProxy) -> Client:
    """A node behind the proxy, whose keys take a small mirror four pages."""
    db = start(listen=proxy.target, advertise=proxy.address)
    db.commit(put(b"small"))
    fill(db, MIB)
    return db


def test_a_process_may_fork_and_close_during_a_copy(
        distant: Client, proxy: TcpProxy, mirrors: Mirrors) -> None:
    """An open waits for its copy, but a forked child does not."""
    mirror = mirrors.open(proxy.address, SMALL)
    until(lambda: not gauge(distant, "firn_open_snapshots"), "the first copy releases its snapshot")
    for ending in "close", "fork":
        proxy.bytes_per_second = 8 * KIB
        with mirror.forked():
            mirror.status()
            until(lambda: gauge(distant, "firn_open_snapshots"), "the copy begins")
            assert mirror.status().state == "copying"
            if ending == "close":
                mirror.call("close")
                continue
            with mirror.forked():
                proxy.bytes_per_second = 0
                await_local(mirror, "small", "v")
            await_local(mirror, "small", "v")
            assert not mirror.warnings()


def test_a_mirror_on_a_slow_link_says_that_the_writes_outpace_it(
        distant: Client, proxy: TcpProxy, mirrors: Mirrors) -> None:
    mirror = mirrors.open(proxy.address, "mirror=1s")
    proxy.bytes_per_second = MIB
    for part in range(12):
        distant.commit(*(put(b"%d/%d" % (part, number), os.urandom(KIB)) for number in range(1000)))
    until(lambda: any("faster than they reach it" in each for each in mirror.warnings()), "the warning")
    assert mirror.get("small") == "v"


def test_an_interrupt_ends_an_open_during_its_copy(distant: Client, proxy: TcpProxy) -> None:
    """At this rate the copy takes longer than the test waits."""
    proxy.bytes_per_second = 8 * KIB
    url = f"firn://{proxy.address}?timeout=1h&{SMALL}"
    program = f"import firn, signal; signal.signal(2, signal.default_int_handler); firn.open({url!r})"
    with subprocess.Popen([*KILL_WITH_PARENT, sys.executable, "-c", program],
                          stderr=subprocess.PIPE, text=True) as process:
        try:
            until(lambda: gauge(distant, "firn_open_snapshots"), "the copy begins")
            process.send_signal(signal.SIGINT)
            assert process.communicate(timeout=SECONDS_MAX)[1].endswith("KeyboardInterrupt\n")
        finally:
            process.kill()
