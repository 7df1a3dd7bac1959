# SPDX-License-Identifier: Apache-2.0
"""Counts the locks, socket calls and compressions of event loops, in a node that sees four CPUs."""
import collections
import pathlib
import subprocess
from collections.abc import Callable

import grpc
import pytest

from database_client import ALWAYS, Client, key, put
from program import run
from users import Users
from waiting import until

LOOPS = 3
ROUNDS = 200
TRACER = r"""
    #define _GNU_SOURCE
    #include <dlfcn.h>
    #include <linux/fcntl.h>
    #include <stdio.h>
    #include <string.h>
    #include <sys/prctl.h>
    #include <sys/syscall.h>
    long syscall(long, ...);
    static void note(const char* call, long object) {
      char text[64];
      prctl(PR_GET_NAME, text);
      if (strcmp(text, "firn-calls") != 0) return;
      long file = syscall(SYS_openat, AT_FDCWD, TRACE, O_WRONLY | O_APPEND);
      long size = sprintf(text, "%ld %s %lx\n", syscall(SYS_gettid), call, object);
      syscall(SYS_write, file, text, size);
      syscall(SYS_close, file);
    }
    #define TRACED(name, call) long name(long a, long b, long c, long d) { \
      static long (*next)(long, long, long, long); \
      if (!next) next = dlsym(RTLD_NEXT, #name); \
      note(call, a); \
      return next(a, b, c, d); \
    }
    TRACED(pthread_mutex_lock, "lock") TRACED(pthread_rwlock_rdlock, "lock")
    TRACED(read, "read") TRACED(recv, "read") TRACED(write, "write") TRACED(send, "write")
    TRACED(deflate, "compress")
    int sched_getaffinity(int process, size_t bytes, char* mask) {
      *(char*)memset(mask, 0, bytes) = 15;
      return 0;
    }
    int open(const char* path, int flags, int mode) {  // Hides any CPU quota.
      return syscall(SYS_openat, AT_FDCWD, strstr(path, "self/cgroup") ? "" : path, flags, mode);
    }"""


@pytest.fixture(name="trace")
def _trace(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> pathlib.Path:
    trace, shim = tmp_path / "trace", tmp_path / "shim.so"
    trace.touch()
    subprocess.run(["cc", "-shared", "-fPIC", f'-DTRACE="{trace}"', "-xc", "-", "-o", shim],
                   input=TRACER, text=True, check=True)
    monkeypatch.setenv("LD_PRELOAD", str(shim))
    monkeypatch.setenv("ASAN_OPTIONS", "verify_asan_link_order=0", prepend=":")
    return trace


def trace_reads(trace: pathlib.Path, clients: list[Client]) -> list[tuple[str, str, str, int]]:
    """Returns the thread, the call, its mutex or descriptor, and the rounded count for each round.
    In a round, each client reads once through each service."""
    trace.write_text("")
    for client in clients:
        for _ in range(ROUNDS):
            assert client.call("Get", key=b"k").found
            assert client.keys(key(b"k")) == [b"k"]
    counts = collections.Counter(tuple(line.split()) for line in trace.read_text().splitlines())
    return [(event[0], event[1], event[2], round(count / ROUNDS))
            for event, count in counts.items() if count > ROUNDS / 2]


@pytest.mark.parametrize("has_users", [False, True])
def test_reads_on_different_loops_share_no_lock(trace: pathlib.Path, start: Callable[..., Client],
                                                has_users: bool) -> None:
    db = start()
    db.commit(put(b"k"))
    token = Users(db).tokens[0] if has_users else ""
    events = trace_reads(trace, [db.enter_context(Client(db.node, token)) for _ in range(LOOPS)])
    assert len({thread for thread, *_ in events}) > 1
    mutexes = [mutex for _, call, mutex, _ in events if call == "lock"]
    assert mutexes and len(mutexes) == len(set(mutexes)), events
    assert {count for _, call, _, count in events if call != "lock"} == {2}


def test_a_loop_compresses_only_short_responses(trace: pathlib.Path,
                                                start: Callable[..., Client]) -> None:
    db = start()
    short, long = bytes(1000), bytes(8000)
    db.commit(put(b"short", short), put(b"long", long))
    db.channel = db.enter_context(grpc.insecure_channel(db.node.addresses["client"],
                                                        compression=grpc.Compression.Gzip))
    assert db.call("Get", key=b"long").value == long
    assert [each.value for each in db.call("MultiGet", keys=[b"short"] * 8).results] == [short] * 8
    assert db.keys(key(b"long")) == db.keys(key(b"long"), open_snapshot=ALWAYS) == [b"long"]
    assert trace.read_text().count("compress") == 0
    assert db.call("Get", key=b"short").value == short
    assert trace.read_text().count("compress") == 1


def test_a_lone_tls_call_takes_one_read_and_one_write(trace: pathlib.Path,
                                                      start: Callable[..., Client]) -> None:
    files = trace.parent
    run("cert", "dev", "--nodes", 1, "--directory", files)
    db = start(tls_certificate=files / "node-1.pem", tls_key=files / "node-1.key")
    db.channel = db.enter_context(grpc.secure_channel(
        db.node.addresses["client"], grpc.ssl_channel_credentials((files / "ca.pem").read_bytes())))
    until(lambda: db.start("Put", key=b"k").exception() is None, "a leader")
    events = trace_reads(trace, [db])
    assert {call: count for _, call, _, count in events if call != "lock"} == {"read": 2, "write": 2}
