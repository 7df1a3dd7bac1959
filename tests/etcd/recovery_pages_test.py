# SPDX-License-Identifier: Apache-2.0
"""Runs docs/etcd/recovery.md, takeover.md and operate.md with the current release of etcd's tools."""
import pathlib

from hosts import etcd_folder
from pages import Shell, sections

RECOVERY, TAKEOVER, OPERATE = "etcd/recovery.md", "etcd/takeover.md", "etcd/operate.md"
COLOUR = "etcdctl get colour --print-value-only"


def test_each_procedure_keeps_the_data(tmp_path: pathlib.Path) -> None:
    set_up, save, *procedures = sections(RECOVERY).values()
    with Shell(tmp_path, etcd_folder()) as shell:
        shell.run(set_up + save + "etcdctl put colour lost")
        for procedure in procedures:
            shell.run(procedure)
            assert shell.run(COLOUR) == "blue\n"
        shell.await_success(
            "[ $(etcdctl member list | grep -c 'started, m., http://127.0.2') = 3 ]")


def test_takeover_and_going_back(tmp_path: pathlib.Path) -> None:
    with Shell(tmp_path, etcd_folder()) as shell:
        shell.follow(RECOVERY, "Set up")
        for step in sections(TAKEOVER).values():
            shell.run(step)
            assert shell.run(COLOUR) == "blue\n"
        shell.run("stop 1 2 3; start 1 2 3")
        assert shell.run(COLOUR) == "blue\n"


def test_member_is_replaced_and_exceeded_quota_is_recovered_from(tmp_path: pathlib.Path) -> None:
    create, replace, probe, free_space = sections(OPERATE).values()
    with Shell(tmp_path, etcd_folder()) as shell:
        shell.follow(RECOVERY, "Set up")
        shell.run("export ETCD_QUOTA_BACKEND_BYTES=4000000")
        assert shell.run(create).count("started") == 3
        shell.run("etcdctl put colour blue")
        # The page replaces member 3, and must work even if that is the leader.
        shell.await_success("ETCDCTL_ENDPOINTS=$net.1:2379,$net.2:2379,$net.3:2379 etcdctl "
                            "move-leader $(etcdctl member list | grep ', m3, ' | cut -d, -f1)")
        shell.run(replace)
        shell.await_success("[ $(etcdctl member list | grep -c 'started, m., .*false') = 3 ]")
        assert shell.run(f"ETCDCTL_ENDPOINTS=$net.3:2379 {COLOUR}") == "blue\n"
        assert "[+]linearizable_read ok" in shell.run(probe)

        assert "database space exceeded" in shell.run(
            "while head -c 500000 /dev/urandom | etcdctl put large; do :; done")
        assert "NOSPACE" in shell.run("etcdctl alarm list")
        shell.run(free_space + "etcdctl put size small")
        assert shell.run("etcdctl alarm list") == ""
        assert shell.run(COLOUR) == "blue\n"
