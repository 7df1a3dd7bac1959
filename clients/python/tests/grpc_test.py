# SPDX-License-Identifier: Apache-2.0
"""Tests the client over real gRPC against a scripted in-process service."""
import asyncio
import os

import grpc
import grpc.aio
import pytest
import pytest_asyncio

import firn
from firn.caller import World
from firn.transport import GrpcTransport
from firn.v1 import cluster_pb2, cluster_pb2_grpc, kv_pb2, kv_pb2_grpc, storage_pb2, storage_pb2_grpc


class FakeNode(kv_pb2_grpc.KVServiceServicer):
    def __init__(self):
        self.results = {}
        self.token = None  # Of the last Put.
        self.stream_time = 0  # Time left when the stream started; None without a deadline.
        self.silence_began = asyncio.Event()
        self.failures = []  # (code, trailers) to fail the next Puts with, after applying them.

    async def OpenSession(self, request, context):
        return kv_pb2.OpenSessionResponse(session=77)

    async def Put(self, request, context):
        self.token = dict(context.invocation_metadata()).get("token")
        sequence = request.request_id.sequence
        self.results.setdefault(sequence, len(self.results) + 1)
        if self.failures:
            code, trailers = self.failures.pop(0)
            context.set_trailing_metadata(trailers)
            await context.abort(code, "as told")
        return kv_pb2.PutResponse(revision=self.results[sequence])

    async def ScanStream(self, request, context):
        self.stream_time = context.time_remaining()
        for key in (b"a", b"b"):
            yield kv_pb2.ScanResponse(entries=[kv_pb2.KeyValue(key=key)])
        if request.start == b"silence":
            self.silence_began.set()
            await asyncio.Event().wait()

    async def Get(self, request, context):
        self.silence_began.set()
        await asyncio.Event().wait()


class FakeStore(storage_pb2_grpc.StorageServiceServicer, cluster_pb2_grpc.ClusterServiceServicer):
    """Aborts backups after a few chunks if `breaks` is set."""
    breaks = False
    trailers = ()

    async def GetStatus(self, request, context):
        context.set_trailing_metadata(self.trailers)
        return cluster_pb2.GetStatusResponse()

    async def Backup(self, request, context):
        context.set_trailing_metadata(self.trailers)
        for part in (b"", b"one", b"two"):
            yield storage_pb2.BackupResponse(part=part)
        if self.breaks:
            await context.abort(grpc.StatusCode.UNAVAILABLE, "as told")


@pytest_asyncio.fixture(name="node")
async def _node():
    node = FakeNode()
    node.store = FakeStore()
    server = grpc.aio.server()
    kv_pb2_grpc.add_KVServiceServicer_to_server(node, server)
    storage_pb2_grpc.add_StorageServiceServicer_to_server(node.store, server)
    cluster_pb2_grpc.add_ClusterServiceServicer_to_server(node.store, server)
    node.address = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
    await server.start()
    yield node
    await server.stop(None)


async def test_write_with_a_lost_response_is_applied_once(node):
    node.failures = [(grpc.StatusCode.UNAVAILABLE, ())] * 2
    async with firn.Client(node.address) as client:
        assert (await client.Put(key="k", value="v")).revision == 1
        assert (await client.Put(key="k", value="w")).revision == 2
    assert len(node.results) == 2


async def test_a_token_works_however_it_was_saved(node):
    for saved in ("a.1\r\n", "\ufeffa.1\n", "a.1\r\n".encode("utf-16")):
        async with firn.Client(node.address, token=saved) as client:
            await client.Put(key="k", value="v")
        assert node.token == "a.1"
    with pytest.raises(ValueError, match="at offset 1;"):
        firn.Client(node.address, token="a\nb")


async def test_follows_leader_trailer_and_ignores_malformed_trailers(node):
    node.failures = [(grpc.StatusCode.FAILED_PRECONDITION,
                      (("firn-reason", "NOT_LEADER"), ("firn-leader", node.address),
                       ("firn-retry-after-ms", "soon"))),
                     (grpc.StatusCode.UNAVAILABLE, (("firn-reason", "WORSE_THAN_EVER"),))]
    async with firn.Client(node.address) as client:
        assert (await client.Put(key="k", value="v")).revision == 1
        assert client.leader == node.address


async def dead_address():
    server = grpc.aio.server()
    dead = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
    await server.start()
    await server.stop(None)
    return dead


async def test_skips_a_dead_node(node):
    dead = await dead_address()
    async with firn.Client([dead, node.address]) as client:
        assert (await client.Put(key="k", value="v")).revision == 1


async def test_unresponsive_node_times_out(node):
    async with firn.Client(node.address, attempt_timeout=0.02) as client:
        try:
            await client.Get(key="k", timeout=0.06)
            raise AssertionError("nobody answered")
        except firn.Unavailable:
            pass


async def test_concurrent_writes_get_distinct_ids(node):
    async with firn.Client(node.address, timeout=60) as client:
        await asyncio.gather(*(client.Put(key="k", value="v") for _ in range(1000)))
    assert len(node.results) == 1000


async def test_scan_stream_yields_every_page(node):
    async with firn.Client(node.address) as client:
        pages = [page async for page in client.ScanStream(endpoint=node.address)]
    assert [page.entries[0].key for page in pages] == [b"a", b"b"]
    assert node.stream_time is None  # The timeout applies per page, not to the whole scan.


async def test_stalled_stream_times_out(node):
    pages = []
    async with firn.Client(node.address) as client:
        with pytest.raises(firn.Unavailable, match="the stream timed out"):
            async for page in client.ScanStream(endpoint=node.address, start="silence",
                                                timeout=0.2):
                pages.append(page)
    assert len(pages) <= 2


async def test_unsent_request_is_not_ambiguous():
    waits = []  # Only these take time, so no attempt is cut short by the deadline.

    async def wait(seconds):
        waits.append(seconds)

    world = World(GrpcTransport(None, ""), clock=lambda: 20.0 * len(waits), sleep=wait)
    async with firn.Client(await dead_address(), world=world, timeout=70, attempt_timeout=40,
                           request_ids=False) as client:
        with pytest.raises(firn.Unavailable, match="[Cc]onnect"):
            await client.RemoveMember(node_id=3)
        with pytest.raises(firn.Unavailable, match="[Cc]onnect"):
            await client.Put(key="k", value="v")


async def test_immediate_disconnect_suggests_tls():
    server = await asyncio.start_server(lambda _, writer: writer.close(), "127.0.0.1", 0)
    host, port = server.sockets[0].getsockname()
    async with server, firn.Client(f"{host}:{port}", timeout=0.2) as client:
        with pytest.raises(firn.Unavailable, match="may require TLS"):
            await client.Get(key="k")


async def test_oversized_request_fails_immediately(node):
    async with firn.Client(node.address) as client:
        with pytest.raises(firn.Refused, match="the request exceeds the node's size limit"):
            await client.Put(key="k", value=bytes(5 << 20))


async def test_close_fails_calls_in_flight_with_unavailable(node):
    async def stream(client):
        return [page async for page in client.ScanStream(endpoint=node.address, start="silence")]

    for call, failure in [(lambda client: client.Get(key="k"), firn.Unavailable),
                          (stream, firn.Unavailable)]:
        client = firn.Client(node.address, timeout=600, attempt_timeout=600)
        task = asyncio.ensure_future(call(client))
        await node.silence_began.wait()
        node.silence_began.clear()
        await client.close()
        with pytest.raises(failure, match="closed"):
            await task
        with pytest.raises(firn.Unavailable):
            await client.Get(key="k")


async def test_cancelling_a_task_cancels_its_call(node):
    async with firn.Client(node.address) as client:
        task = asyncio.ensure_future(client.Get(key="k"))
        await node.silence_began.wait()
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task


async def test_backup_file_appears_only_when_complete(node, tmp_path):
    path = tmp_path / "monday"
    async with firn.Client(node.address) as client:
        node.store.breaks = True
        with pytest.raises(firn.Unavailable, match="as told"):
            await client.backup(path, endpoint=node.address)
        assert not list(tmp_path.iterdir())
        node.store.breaks = False
        await client.backup(path, endpoint=node.address)
        assert path.read_bytes() == b"onetwo"
        assert path.stat().st_mode & 0o077 == 0
        with pytest.raises(FileExistsError):
            await client.backup(path, endpoint=node.address)
        await client.backup(path, replace=True, endpoint=node.address)
    assert list(tmp_path.iterdir()) == [path]


async def test_backup_of_a_node_with_a_key_needs_consent_to_plaintext(node, tmp_path):
    node.store.trailers = (("firn-has-archive-key", "true"),)
    async with firn.Client(node.address) as client:
        with pytest.raises(firn.Refused, match="plaintext=True"):
            await anext(client.Backup(endpoint=node.address))
        await client.backup(tmp_path / "monday", plaintext=True, endpoint=node.address)
    assert (tmp_path / "monday").read_bytes() == b"onetwo"

    def back_up():
        with firn.SyncClient(node.address) as blocking:
            blocking.backup(tmp_path / "tuesday", endpoint=node.address)

    with pytest.raises(firn.Refused, match="plaintext=True"):
        await asyncio.to_thread(back_up)
    assert os.listdir(tmp_path) == ["monday"]


async def test_backup_follows_links_keeps_the_mode_and_fills_pipes(node, tmp_path):
    target, link = tmp_path / "monday", tmp_path / "latest"
    target.touch()
    target.chmod(0o640)
    link.symlink_to(target.name)
    reading, writing = os.pipe()
    node.store.breaks = False
    async with firn.Client(node.address) as client:
        await client.backup(link, replace=True, endpoint=node.address)
        await client.backup(f"/dev/fd/{writing}", endpoint=node.address)
    os.close(writing)
    with open(reading, "rb") as pipe:
        assert pipe.read() == target.read_bytes() == b"onetwo"
    assert link.is_symlink() and target.stat().st_mode & 0o777 == 0o640


async def test_backup_fills_the_file_of_a_descriptor(node, tmp_path):
    target, link = tmp_path / "redirected", tmp_path / "stdout"
    node.store.breaks = False
    async with firn.Client(node.address) as client:
        with target.open("w+b") as file:
            link.symlink_to(f"/proc/self/fd/{file.fileno()}")
            await client.backup(link, endpoint=node.address)
            assert file.read() == b"onetwo"
            with pytest.raises(FileExistsError):
                await client.backup(link, endpoint=node.address)
            file.truncate(100)
            target.unlink()
            await client.backup(f"/dev/fd/{file.fileno()}", replace=True, endpoint=node.address)
            assert os.pread(file.fileno(), 100, 0) == b"onetwo"
    assert list(tmp_path.iterdir()) == [link]


async def test_backup_over_a_file_that_all_can_read_is_private(node, tmp_path):
    path = tmp_path / "monday"
    path.touch()
    path.chmod(0o664)
    node.store.breaks = False
    async with firn.Client(node.address) as client:
        await client.backup(path, replace=True, endpoint=node.address)
    assert path.stat().st_mode & 0o777 == 0o600
