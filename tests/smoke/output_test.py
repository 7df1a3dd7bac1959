# SPDX-License-Identifier: Apache-2.0
"""Every command that writes a file treats streams, links, modes and its summary alike."""
import json
import os
import pty
import select
import signal
import socket
import struct
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from program import COMMAND_SECONDS_MAX, PROGRAM, clean_environment, run
from servers import Firn

DUMP = b'{"key":"a","value":"1"}\n'


class Writer:
    """A command whose last word is the name of its output."""

    def __init__(self, *words: str) -> None:
        self.words = words

    def __call__(self, *more: str, exit_code: int = 0, **streams: Any) -> subprocess.CompletedProcess[bytes]:
        streams = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, **streams}
        done = subprocess.run([PROGRAM, *self.words, *more], env=clean_environment(), umask=0o022,
                              timeout=COMMAND_SECONDS_MAX, check=False, **streams)
        assert done.returncode == exit_code, done.stderr
        return done

    def size(self) -> int:
        self("plain")
        return os.path.getsize("plain")


dump = Writer("dump", "--data", "db")
backup = Writer("backup", "--data", "db")


@pytest.fixture(autouse=True)
def _database(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Writer("put", "--data", "db", "--create")("a", "1")
    # Otherwise each backup writes a new table, whose size varies with its random sample of keys.
    Writer("compact", "--data", "db")("--all")


@pytest.fixture(name="node", scope="module")
def _node() -> Iterator[Firn]:
    with Firn(tick="10ms") as node:
        run("put", "--etcd", "a", "1", "--endpoints", node.addresses["client"], "--timeout", "60")
        yield node


@pytest.fixture(name="write", params=["dump --data db --force", "backup --data db --force",
                                      "levels db --html", "etcd export --endpoint ETCD --force"])
def _write(request: pytest.FixtureRequest, node: Firn) -> Writer:
    return Writer(*request.param.replace("ETCD", node.address).split())


def mode_of(path: str) -> int:
    return os.stat(path).st_mode & 0o777


def test_standard_output_carries_only_the_data(write: Writer) -> None:
    size = write.size()
    os.symlink("/proc/self/fd/1", "stdout")  # Like /dev/stdout, which a defect could replace.
    for name in ("-", "stdout", "/dev/fd/1"):
        assert len(write(name, stderr=subprocess.STDOUT).stdout) == size
        Path("log").write_bytes(b"old")
        with open("log", "ab") as log:
            write(name, stdout=log)
        assert Path("log").read_bytes().startswith(b"old") and os.path.getsize("log") == 3 + size


def test_links_are_followed_and_a_replaced_file_keeps_its_mode_and_owner(write: Writer) -> None:
    size = write.size()
    os.mkdir("volume")
    os.symlink("night", "volume/latest")
    os.symlink("volume/latest", "link")
    write("link")
    owner = (1234, 5678) if os.geteuid() == 0 else (os.geteuid(), os.getegid())
    os.chown("volume/night", *owner)
    for mode in (0o600, 0o660):
        os.truncate("volume/night", 0)
        os.chmod("volume/night", mode)
        write("link")
        status = os.stat("volume/night")
        assert (status.st_size, mode_of("link"), status.st_uid, status.st_gid) == (size, mode, *owner)
    assert os.path.islink("link") and sorted(os.listdir("volume")) == ["latest", "night"]


def test_a_piped_backup_restores_and_its_summary_goes_to_standard_error() -> None:
    done = backup("/dev/fd/1", "--json")
    assert json.loads(done.stderr)["size_bytes"] == len(done.stdout)
    run("restore", "-", "--data", "restored", given=done.stdout)
    assert run("get", "a", "--data", "restored").stdout == "1"
    assert backup("-", "--json").stderr == b""


def test_a_named_pipe_gets_no_summary_even_if_it_is_standard_output() -> None:
    os.mkfifo("pipe")
    with open("pipe", "r+b", buffering=0) as pipe:
        assert b"1 key" in dump("pipe").stdout
        assert b"1 key" in dump("pipe", stdout=pipe).stderr
        assert pipe.read(1000) == 2 * DUMP


def test_a_descriptor_may_be_a_socket_that_does_not_block() -> None:
    run("put", "--data", "db", "big", "x" * 100_000)
    ours, theirs = socket.socketpair()
    theirs.setblocking(False)
    theirs.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1)
    with ours, ours.makefile("rb") as reader, subprocess.Popen(
            [PROGRAM, *dump.words, f"/dev/fd/{theirs.fileno()}"], pass_fds=[theirs.fileno()]) as process:
        theirs.close()
        assert (reader.read(), process.wait()) == (dump("-").stdout, 0)


def test_unfit_outputs_are_refused() -> None:
    for number in range(3, 7):  # The program's own files have such numbers.
        assert b"not open for writing" in dump(f"/dev/fd/{number}", "--force", exit_code=6).stderr
    os.symlink("loop", "loop")
    assert b"symbolic links" in dump("loop", "--force", exit_code=6).stderr
    Path("old").touch()
    os.symlink("old", "link")
    assert b"--force" in dump("link", exit_code=6).stderr
    assert b"name is empty" in dump("", exit_code=2).stderr
    ours, theirs = pty.openpty()
    with open(ours, "rb"), open(theirs, "wb") as terminal:
        assert b"is a terminal" in backup("/dev/fd/1", stdout=terminal, exit_code=2).stderr


@pytest.mark.parametrize("writer", [dump, backup])
def test_a_copy_is_private_even_over_a_public_file(writer: Writer) -> None:
    writer("file")
    assert mode_of("file") == 0o600
    for mode in (0o644, 0o664, 0o666):
        os.chmod("file", mode)
        writer("file", "--force")
        assert mode_of("file") == 0o600


def test_a_replaced_file_keeps_its_acl() -> None:
    # The owner and one named user may read. The mode shows the mask, not the group's rights.
    entries = ((1, 6, -1), (2, 4, os.geteuid()), (4, 0, -1), (16, 4, -1), (32, 0, -1))
    acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
    dump("file")
    os.setxattr("file", "system.posix_acl_access", acl)
    dump("file", "--force")
    assert os.getxattr("file", "system.posix_acl_access") == acl


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_another_users_entry_in_a_shared_directory_does_not_get_the_data() -> None:
    os.chmod(".", 0o1777)
    os.symlink("target", "link")
    Path("file").touch()
    for name in ("link", "file"):
        os.lchown(name, 1234, 1234)
    assert b"another user's link" in backup("link", "--force", exit_code=2).stderr
    backup("file", "--force")
    assert (os.stat("file").st_uid, mode_of("file")) == (0, 0o600)


def test_key_rotation_keeps_the_mode_and_the_link() -> None:
    for name in ("old", "new"):
        Path(name).touch(0o600)
        Path(name).write_text(os.urandom(32).hex(), encoding="ascii")
    os.symlink("file", "link")
    backup("link", "--archive-key-file", "old")
    os.chmod("file", 0o440)
    run("archive", "rotate-key", "link", "--archive-key-file", "old", "--new-key-file", "new")
    run("restore", "file", "--check", "--archive-key-file", "new")
    assert mode_of("file") == 0o440 and os.path.islink("link")


def test_a_private_key_follows_its_link_and_is_never_replaced() -> None:
    os.mkdir("certs")
    os.symlink("../secret", "certs/client.key")
    run("cert", "dev", "--nodes", "1")
    assert mode_of("secret") == 0o600
    os.remove("certs/client.pem")
    assert "has no certificate" in run("cert", "dev", "--nodes", "1", exit_code=1).stderr


def serve_once(directory: str, ready_file: str) -> tuple[int, bytes]:
    """Stops a node at its first line of output. Returns its process ID and all of its output."""
    words = "serve --listen 127.0.0.1:0 --peer-listen 127.0.0.1:0 --http-listen= --ready-file"
    with subprocess.Popen([PROGRAM, *words.split(), ready_file, "--data", directory],
                          stdout=subprocess.PIPE, env=clean_environment(), umask=0o022) as server:
        has_output = select.select([server.stdout], [], [], COMMAND_SECONDS_MAX)[0]
        server.send_signal(signal.SIGTERM if has_output else signal.SIGKILL)
        output = server.communicate(timeout=COMMAND_SECONDS_MAX)[0]
    assert server.returncode == 0
    return server.pid, output


def test_the_ready_file_has_standard_output_to_itself(directory: str) -> None:
    os.symlink("/proc/self/fd/1", "stdout")
    for name in ("-", "stdout"):
        process, output = serve_once(directory, name)
        assert json.loads(output)["process"] == process


def test_the_ready_file_replaces_what_has_its_name_and_is_readable(directory: str) -> None:
    Path("private").touch(0o600)
    os.mkfifo("pipe")
    os.symlink("missing/file", "link")
    for name in ("private", "pipe", "link"):
        process, _ = serve_once(directory, name)
        assert (json.loads(Path(name).read_bytes())["process"], mode_of(name)) == (process, 0o644)


def test_bad_rows_on_standard_output_get_no_summary() -> None:
    done = run("load", "-", "--format", "jsonl", "--key", "id", "--data", "db", "--bad-rows", "/dev/fd/1",
               given='{"id":1}\n{"other":2}\n')
    assert json.loads(done.stdout)["line"] == 2 and "loaded 1 key" in done.stderr
