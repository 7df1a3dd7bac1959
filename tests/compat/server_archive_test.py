# SPDX-License-Identifier: Apache-2.0
"""A cluster's archive of an earlier release restores its moments, and its node continues it.

That of 0.3.0 has five rounds of writes. A second member was removed after the first, and the node was
killed after the third. moments.json names the ends of some rounds in each of the three ways."""
import json
import pathlib
import tarfile
import tempfile

import pytest

from database_sample import DatabaseCalls, read_rounds
from program import run
from server_test import FOLDER, ask, everything
from servers import ANY_PORT, FirnWithStubs


@pytest.fixture(name="root")
def unpacked(tmp_path: pathlib.Path) -> pathlib.Path:
    with tarfile.open(FOLDER / "server-archive-0.3.0.tar.xz") as stored:
        stored.extractall(tmp_path)
    return tmp_path


def entries(turn: int) -> dict[bytes, bytes]:
    return {b"own/%d" % pod: b'{"pod":%d,"round":%d}' % (pod, turn) * (1 + 37 * pod)
            for pod in range(12)}


def expect_restores(root: pathlib.Path, turn: int, *flags: object, has_keyspaces: bool = False,
                    **more: bytes) -> None:
    directory = tempfile.mkdtemp(dir=root)
    run("restore", root / "archive", "--data", f"{directory}/data", *flags)
    with FirnWithStubs(directory, "--etcd-listen", ANY_PORT) as server:
        assert server.get(b"own/0").found
        assert everything(server) == entries(turn) | {key.encode(): more[key] for key in more}, flags
        pods = ask(server, "kv/range", key="AA==", range_end="AA==")["kvs"]
        assert [int(pod["version"]) for pod in pods] == [turn] * 12, flags
        if has_keyspaces:
            read_rounds(DatabaseCalls(server), turn)


def moments(root: pathlib.Path) -> dict[str, dict[str, object]]:
    return json.loads((root / "moments.json").read_text())


def test_it_restores_each_moment(root: pathlib.Path) -> None:
    run("archive", "verify", root / "archive")
    expect_restores(root, 5)
    for turn, flags in moments(root).items():
        for flag, value in flags.items():
            expect_restores(root, int(turn), flag, value)


def test_its_node_continues_it_and_keeps_its_moments(root: pathlib.Path) -> None:
    with FirnWithStubs(root, "--archive", root / "archive",
                       "--archive-retention", "36500d") as server:
        server.put(b"new", b"today")
        assert server.stop() == 0, server.log()
    run("archive", "verify", root / "archive")
    expect_restores(root, 5, new=b"today")
    for turn, flags in moments(root).items():
        expect_restores(root, int(turn), "--at", flags["--at"])


@pytest.mark.parametrize("release, has_keyspaces", [("0.4.0", False), ("0.5.0", True)])
def test_a_killed_node_continues_its_encrypted_archive(tmp_path: pathlib.Path, release: str,
                                                       has_keyspaces: bool) -> None:
    """It has written two rounds, with a restart between them."""
    with tarfile.open(FOLDER / f"server-archive-{release}.tar.xz") as stored:
        stored.extractall(tmp_path)
    key = "--archive-key-file", tmp_path / "test.key"
    expect_restores(tmp_path, 2, *key, has_keyspaces=has_keyspaces)
    with FirnWithStubs(tmp_path, "--archive", tmp_path / "archive", *key,
                       "--archive-retention", "36500d") as server:
        server.put(b"new", b"today")
        assert server.stop() == 0, server.log()
    run("archive", "verify", tmp_path / "archive", *key)
    expect_restores(tmp_path, 2, *key, has_keyspaces=has_keyspaces, new=b"today")
