# SPDX-License-Identifier: Apache-2.0
"""Runs docs/etcd/recovery.md and takeover.md with the current release of etcd's tools."""
import pathlib

from hosts import etcd_folder
from pages import Shell, sections

RECOVERY, TAKEOVER = "etcd/recovery.md", "etcd/takeover.md"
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
