# SPDX-License-Identifier: Apache-2.0
"""Tests both forms of the client against a real node: from threads, event loops and forks."""
import asyncio
import concurrent.futures
import contextlib
import inspect
import os
import pathlib
import subprocess
import sys
import textwrap
import threading

import pytest

import firn
from servers import FirnWithStubs
from waiting import SECONDS_MAX


@pytest.fixture(name="node", scope="module")
def _node(tmp_path_factory):
    with contextlib.ExitStack() as stack:
        with pytest.MonkeyPatch.context() as patch:
            patch.delenv("LD_PRELOAD", raising=False)  # The program has its own sanitizer runtime.
            node = stack.enter_context(
                FirnWithStubs(tmp_path_factory.mktemp("node"), "--page-max", "4KiB"))
        yield node


@pytest.fixture(name="address")
def _address(node):
    return node.addresses["client"]


@pytest.fixture(name="client")
def _client(address):
    with firn.SyncClient(address, timeout=SECONDS_MAX) as client:
        client.delete_range("", None)
        yield client


def keys_of(client):
    return [entry.key for entry in client.scan()]


def run_program(address, text):
    """Runs it with grpcio's default settings, as a user would, and returns its output."""
    environment = {name: value for name, value in os.environ.items()
                   if not name.startswith("GRPC_") and name != "LD_PRELOAD"}
    program = f"import asyncio, os, firn\nADDRESS = {address!r}\n{textwrap.dedent(text)}"
    ended = subprocess.run([sys.executable, "-c", program], env=environment, text=True,
                           capture_output=True, timeout=SECONDS_MAX, check=False)
    assert ended.returncode == 0 and "Traceback" not in ended.stderr, ended.stderr
    return ended.stdout


def test_sync_client_has_every_method_of_the_client():
    def methods(kind):
        return {name: inspect.signature(method).parameters.keys()
                for name, method in inspect.getmembers(kind, inspect.isfunction)
                if not name.startswith("_")}

    assert methods(firn.SyncClient) == methods(firn.Client)


def test_delete_range_takes_bounds_or_a_prefix(client):
    keys = [b"a", b"b", b"b/1", b"b0", b"c", b"d", b"\xff\xff"]
    client.BatchWrite(operations=[("put", key, "") for key in keys])
    client.delete_range(prefix="b/")
    client.delete_range(prefix=b"\xff")
    assert keys_of(client) == [b"a", b"b", b"b0", b"c", b"d"]
    client.delete_range("b", "c")
    client.delete_range("d", None)
    assert client.multi_get(["a", "b", b"c", "d"]) == [b"", None, b"", None]


def test_mistaken_ranges_delete_nothing(client):
    client.Put(key="k", value="v")
    for mistake in ({}, {"start": "a"}, {"prefix": ""}, {"prefix": "k", "end": "z"}):
        with pytest.raises(ValueError):
            client.delete_range(**mistake)
    with pytest.raises(firn.InvalidRequest, match="ends before it starts"):
        client.delete_range("z", "a")
    with pytest.raises(TypeError, match="not one key"):
        client.multi_get("k")
    assert keys_of(client) == [b"k"]


def test_estimate_is_near_the_size_of_a_prefix(client):
    client.BatchWrite(operations=(("put", f"size{number % 2}/{number}", os.urandom(100))
                                  for number in range(4_000)))
    client.FlushMemTable()
    estimate = client.estimate(prefix="size1/")
    assert estimate.keys == pytest.approx(2_000, rel=0.2)
    assert estimate.bytes == pytest.approx(240_000, rel=0.3)


def test_scans_and_streams_are_generators(client, tmp_path):
    keys = [b"%04d" % number for number in range(200)]
    client.BatchWrite(operations=[("put", key, "v" * 100) for key in keys])
    assert keys_of(client) == keys
    assert len(list(client.scan(limit=50))) == 50
    assert [entry.key for page in client.ScanStream() for entry in page.entries] == keys
    client.backup(tmp_path / "backup.firn")
    assert (tmp_path / "backup.firn").read_bytes()[:8] == b"".join(client.Backup())[:8]
    client.BatchWrite(operations=(("delete", entry.key) for entry in client.scan()))
    assert keys_of(client) == []


def test_bounds_narrow_a_prefix(client):
    client.BatchWrite(operations=[("put", key, "") for key in ("a", "b1", "b2", "b3", "c")])
    for bounds, keys in [({"end": "b3"}, b"b1 b2"), ({"start": "b2"}, b"b2 b3"),
                         ({"start": "a", "end": "d"}, b"b1 b2 b3"), ({"end": "a"}, b"")]:
        assert [entry.key for entry in client.scan(prefix="b", **bounds)] == keys.split()


def test_short_scans_do_not_end_a_long_one(client, address):
    client.BatchWrite(operations=[("put", b"%04d" % number, "v" * 100) for number in range(200)])
    rows = client.scan()
    next(rows)
    with firn.SyncClient(address, timeout=SECONDS_MAX) as other:
        for _ in range(300):
            assert len(list(client.scan(limit=1))) == 1
            next(other.scan())  # Abandoned.
    assert len(list(rows)) == 199


def test_threads_share_a_client(client):
    def increment(_):
        while True:
            old = client.Get(key="count")
            if client.CompareAndSet(key="count", revision=old.revision,
                                    new_value=str(int(old.value) + 1)).applied:
                return

    client.Put(key="count", value="0")
    with concurrent.futures.ThreadPoolExecutor(4) as threads:
        list(threads.map(increment, range(40)))
    assert client.Get(key="count").value == b"40"


def test_unary_calls_start_no_thread(client: firn.SyncClient,
                                     monkeypatch: pytest.MonkeyPatch) -> None:
    started: list[threading.Thread] = []
    monkeypatch.setattr(threading.Thread, "start", lambda thread: started.append(thread))
    client.Put(key="k", value="v")
    assert keys_of(client) == [b"k"]
    assert not started


@pytest.mark.parametrize("was_used", [False, True])
@pytest.mark.parametrize("start", [
    "atexit.register(finish)",
    "threading.Thread(target=lambda: (threading.main_thread().join(), finish())).start()"])
def test_streams_work_after_the_main_thread_has_ended(client: firn.SyncClient, address: str,
                                                      tmp_path: pathlib.Path, start: str,
                                                      was_used: bool) -> None:
    client.Put(key="k", value="v")
    assert run_program(address, f"""
        import atexit, threading
        used = {was_used} and firn.SyncClient(ADDRESS).follow_leader()
        def finish():
            client = used or firn.SyncClient(ADDRESS)
            client.backup({str(tmp_path / "backup.firn")!r})
            print([entry.key for page in client.ScanStream() for entry in page.entries])
        {start}
        """) == "[b'k']\n"
    assert (tmp_path / "backup.firn").exists()


def test_scan_refuses_to_continue_in_a_forked_child(client: firn.SyncClient, address: str) -> None:
    client.BatchWrite(operations=[("put", f"{number}", "v" * 3000) for number in range(9)])
    assert run_program(address, """
        entries = firn.SyncClient(ADDRESS).scan()
        next(entries)
        if os.fork() == 0:
            try:
                list(entries)
            except RuntimeError as error:
                print("before a fork" in str(error), flush=True)
            os._exit(0)
        os.wait()
        print(len(list(entries)))
        """) == "True\n8\n"


def test_sync_client_works_beside_a_running_loop_and_its_client(address):
    assert run_program(address, """
        async def cell():
            blocking = firn.SyncClient(ADDRESS)
            async with firn.Client(ADDRESS) as client:
                for number in range(50):
                    blocking.Put(key="cell", value=str(number))
                    assert (await client.Get(key="cell")).value == b"%d" % number
            global unfinished  # Does not keep the program from ending.
            unfinished = blocking.ScanStream()
            print(bool(next(unfinished).entries))
        asyncio.run(cell())
        """) == "True\n"


@pytest.mark.parametrize("was_used", [False, True])
def test_forked_children_write_in_sessions_of_their_own(client, address, was_used):
    run_program(address, f"""
        client = firn.SyncClient(ADDRESS)
        if {was_used}:
            client.Put(key="parent", value="")
        for name in ("first", "second"):
            if os.fork() == 0:
                client.Put(key=name, value="")
                firn.SyncClient(ADDRESS).Put(key=name + "/new", value="")
                os._exit(0)
            assert os.wait()[1] == 0
        client.Put(key="parent", value="")
        """)
    assert keys_of(client) == [b"first", b"first/new", b"parent", b"second", b"second/new"]


def test_a_fork_right_after_the_first_call_does_not_hang(address):
    """grpcio's threads may still be finishing the connection."""
    run_program(address, """
        for _ in range(10):
            with firn.SyncClient(ADDRESS) as client:
                client.Get(key="k")
                if os.fork() == 0:
                    client.Get(key="k")
                    os._exit(0)
                assert os.wait()[1] == 0
        """)


def test_client_moves_to_the_next_asyncio_run_with_its_session(address):
    client = firn.Client(address, timeout=SECONDS_MAX)

    async def write():
        await asyncio.gather(*(client.Put(key="k", value="v") for _ in range(3)))
        return client._caller._pools[""].sessions[0].number

    session = asyncio.run(write())
    descriptors = len(os.listdir("/proc/self/fd"))
    assert {asyncio.run(write()) for _ in range(20)} == {session}
    assert len(os.listdir("/proc/self/fd")) < descriptors + 10
    asyncio.run(client.close())
    with pytest.raises(firn.Unavailable, match="closed"):
        asyncio.run(client.Get(key="k"))


async def test_client_refuses_a_second_loop_while_its_own_runs(address):
    async with firn.Client(address, timeout=SECONDS_MAX) as client:
        await client.multi_get(["k"])
        with pytest.raises(RuntimeError, match="belongs to another event loop"):
            await asyncio.to_thread(asyncio.run, client.Get(key="k"))
        await client.Get(key="k")


def test_client_that_was_used_refuses_a_forked_child(address):
    assert "was used before a fork" in run_program(address, """
        client = firn.Client(ADDRESS)
        asyncio.run(client.Put(key="k", value="v"))
        if os.fork() == 0:
            try:
                asyncio.run(client.Put(key="k", value="v"))
            except RuntimeError as error:
                print(error, flush=True)
            os._exit(0)
        os.wait()
        """)
