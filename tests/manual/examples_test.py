# SPDX-License-Identifier: Apache-2.0
"""Builds the installed Go and Java examples as docs/server/go-and-java.md says, and runs them against
three nodes. FIRN_BUILD is the build folder. The builds download their dependencies."""
import asyncio
import concurrent.futures
import os
import pathlib
import shutil
import subprocess

import grpc
import pytest

from cluster import Cluster
from database_sample import DatabaseCalls
from firn.v1 import database_pb2
from go_toolchain import find_go
from late_proxy import LateProxy
from pages import DOCS, sections
from waiting import SECONDS_MAX

PAGE = "server/go-and-java.md"


def tool_folder(language: str) -> str:
    tool = find_go() if language == "Go" else shutil.which("mvn")
    return os.path.dirname(tool or pytest.skip("there is no mvn"))


class Interferer(grpc.GenericRpcHandler):
    """A proxy that makes each commit without a hold conflict, and loses the third one's response."""

    def __init__(self, node, channel):
        self.commits, self.holds = [], []
        self._calls, self._channel = DatabaseCalls(node), channel

    def service(self, details):
        return grpc.unary_unary_rpc_method_handler(
            lambda request, context: self._forward(details.method, request, context))

    def _forward(self, method, request, context):
        if method.endswith("/Read"):
            self.holds.append(database_pb2.ReadRequest.FromString(request).hold)
        elif method.endswith("/Commit"):
            self.commits.append(database_pb2.CommitRequest.FromString(request))
            if not self.commits[-1].hold_id:
                self._calls.commit({}, {"add": {"key": b"example/ann", "delta": 0}})
        try:
            response = self._channel.unary_unary(method)(request, timeout=SECONDS_MAX)
        except grpc.RpcError as error:
            context.set_trailing_metadata(error.trailing_metadata())
            context.abort(error.code(), error.details())
        if method.endswith("/Commit") and len(self.commits) == 3:
            context.abort(grpc.StatusCode.UNAVAILABLE, "the response was lost")
        return response


def check_retries(node, run_example):
    with grpc.insecure_channel(node.client_address) as channel:
        interferer = Interferer(node, channel)
        proxy = grpc.server(concurrent.futures.ThreadPoolExecutor(1), [interferer])
        port = proxy.add_insecure_port("127.0.0.1:0")
        proxy.start()
        try:
            run_example([f"127.0.0.1:{port}"])
        finally:
            proxy.stop(0)
    first, second, third, resent = interferer.commits
    assert first.request_id.sequence < second.request_id.sequence < third.request_id.sequence
    assert resent == third
    assert [(hold.id, len(hold.spans)) for hold in interferer.holds] == [
        (0, 0), (0, 0), (third.hold_id, 2)]


def check_fences(node, run_example):
    with LateProxy(node.client_address) as proxy:
        def failure():
            with pytest.raises(subprocess.CalledProcessError) as raised:
                run_example([proxy.address])
            return raised.value.stderr

        proxy.plan("Commit", "lose response")
        run_example([proxy.address])
        proxy.plan("Commit", "hold")
        assert "never applied" in failure()
        assert proxy.deliver() == [grpc.StatusCode.ABORTED]
        proxy.plan("Commit", "hold", "hold")
        text = failure()
        held = database_pb2.CommitRequest.FromString(proxy.held[0].request).request_id
        assert f"'firn settle {held.session}-{held.sequence}'" in text


@pytest.mark.parametrize("language", ["Go", "Java"])
def test_example_follows_the_leader_and_transfers_once(language: str, tmp_path: pathlib.Path) -> None:
    path = os.pathsep.join([str(tmp_path / "prefix/bin"), tool_folder(language), os.environ["PATH"]])
    subprocess.run(["cmake", "--install", os.environ["FIRN_BUILD"], "--component", "program",
                    "--prefix", tmp_path / "prefix"], check=True)
    commands = sections(PAGE)[language]

    def leader_after(commands: str, folder: pathlib.Path, endpoints: list[str]) -> str:
        done = subprocess.run(
            ["bash", "-euc", commands], cwd=folder, capture_output=True, text=True, check=False,
            env={**os.environ, "PATH": path, "FIRN_ENDPOINTS": ",".join(endpoints)})
        print(done.stderr)
        done.check_returncode()
        output = done.stdout
        results, _, leader = output[output.index("example/1"):].partition("the leader is ")
        assert f"```text\n{results}the leader is " in (DOCS / PAGE).read_text()
        return leader.strip()

    def run_again(endpoints: list[str]) -> str:
        return leader_after(commands.splitlines()[-1], tmp_path / f"{language.lower()}-example",
                            endpoints)

    cluster = Cluster()
    try:
        asyncio.run(cluster.grow(3))
        follower = cluster.nodes[2].client_address
        named = leader_after(commands, tmp_path, [follower])
        first = asyncio.run(cluster.leader())
        assert named == first.client_address
        check_retries(first, run_again)
        check_fences(first, run_again)

        first.kill()
        others = [address for address in cluster.endpoints if address != named]
        named = run_again([named, *others])
        assert named == asyncio.run(cluster.leader()).client_address
    finally:
        cluster.end()
