# SPDX-License-Identifier: Apache-2.0
"""A cluster's archive of an earlier release restores its moments, and its node continues it.

That of 0.3.0 has five rounds of writes. A second member was removed after the first, and the node was
killed after the third. moments.json names the ends of some rounds in each of the three ways."""
import json
import pathlib
import shutil
import tarfile
import tempfile

import pytest

from database_sample import DatabaseCalls, read_rounds
from program import run
from server_test import FOLDER, ask, everything
from servers import ANY_PORT, FirnWithStubs
from session_sample import IncrementSample
from waiting import until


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


class TestLevel10:
    """The first round of the first session, and a step of the clock, are in a table. The other rounds
    and a second step are only in the log. Each step was a day, and the clock was right after both."""
    SAMPLES = ((5143400951894571, 2), (5143400953074219, 2))
    VOUCHER_EXPIRES_AT_MS = 4_953_169_197_965

    @pytest.fixture(name="root")
    def unpacked(self, tmp_path: pathlib.Path) -> pathlib.Path:
        with tarfile.open(FOLDER / "server-7c078d1.tar.xz") as stored:
            stored.extractall(tmp_path)
        (tmp_path / "data/ADDRESSES").unlink()
        return tmp_path

    def expect_keys(self, server: FirnWithStubs) -> None:
        for sample in self.SAMPLES:
            IncrementSample(*sample).check_sum(server)
        voucher, = DatabaseCalls(server).read({"keyspace": {}, "key": b"voucher"}).results[0].entries
        assert voucher.value == b"51"
        assert abs(voucher.expires_at_ms - self.VOUCHER_EXPIRES_AT_MS) < 3_600_000

    def test_sums_and_times_are_read_from_the_node_and_from_its_archive(
            self, root: pathlib.Path) -> None:
        key = "--archive-key-file", root / "archive.key"
        (root / "restored").mkdir()
        run("restore", root / "archive", "--data", root / "restored/data", *key)
        with FirnWithStubs(root / "restored") as server:
            server.put(b"new", b"today")
            self.expect_keys(server)
        with FirnWithStubs(root, "--archive", root / "archive", *key) as server:
            server.put(b"new", b"today")
            self.expect_keys(server)
            for sample in self.SAMPLES:
                IncrementSample(*sample).write(server)
            assert server.stop() == 0, server.log()
        run("archive", "verify", root / "archive", *key)

    def test_the_row_of_key_marks_is_read(self, root: pathlib.Path) -> None:
        """A member that has deleted its file clears its entry, if it finds that set."""
        def row_in_tables() -> str:
            with tempfile.TemporaryDirectory() as copy:  # In its place, a store does not open.
                shutil.copytree(root / "data/store-1", copy, dirs_exist_ok=True)
                return run("open", copy, "--read-only", given="get " + r"\xff" * 4 + "x\n").stdout

        def is_cleared() -> bool:
            with FirnWithStubs(root) as server:
                server.put(b"new", b"today")
                assert server.stop() == 0, server.log()
            return row_in_tables() == stored.removesuffix("1\n") + "0\n"

        stored = row_in_tables()
        assert stored.endswith(r"\x01" + "\n")
        (root / "data/ARCHIVE-ENCRYPTED").unlink()
        until(is_cleared, "the cleared entry")
