# SPDX-License-Identifier: Apache-2.0
"""Follows docs/server/go-and-java.md with the installed files of FIRN_BUILD. The builds download their
dependencies. java_test.py has the failures that the Java example must survive."""
import asyncio
import concurrent.futures
import os
import pathlib
import shutil
import subprocess

import grpc
import pytest

from cluster import running_cluster
from database_sample import DatabaseCalls
from firn.v1 import database_pb2
from go_toolchain import find_go
from late_proxy import LateProxy
from node_url import expecting_put
from pages import DOCS, sections
from waiting import SECONDS_MAX

PAGE = "server/go-and-java.md"
GO_PROGRAM = """package main

import ("context"; "log"; "os"; firnv1 "example/firn/v1"; "google.golang.org/grpc"; "google.golang.org/grpc/credentials/insecure")

func main() {
	connection, err := grpc.NewClient(os.Args[1], grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err == nil {
		request := &firnv1.PutRequest{Key: []byte("user:1"), Value: []byte("Alice")}
		_, err = firnv1.NewKVServiceClient(connection).Put(context.Background(), request)
	}
	if err != nil {
		log.Fatal(err)
	}
}
"""


class Interferer(grpc.GenericRpcHandler):
    """A proxy that makes each transaction without a hold conflict, and loses the third one's response."""

    def __init__(self, node, channel):
        self.commits, self.holds = [], []
        self._calls, self._channel = DatabaseCalls(node), channel

    def service(self, details):
        return grpc.unary_unary_rpc_method_handler(
            lambda request, context: self._forward(details.method, request, context))

    def _forward(self, method, request, context):
        if method.endswith("/Read"):
            self.holds.append(database_pb2.ReadRequest.FromString(request).hold)
        elif method.endswith("/Commit") and database_pb2.CommitRequest.FromString(request).read_sets:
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
        (0, 0), (0, 0), (third.hold_id, 2), (0, 0)]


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
        assert proxy.deliver() == [grpc.StatusCode.FAILED_PRECONDITION]  # The example has closed its session.
        proxy.plan("Commit", "hold", "hold")
        text = failure()
        held = database_pb2.CommitRequest.FromString(proxy.held[0].request).request_id
        assert f"'firn settle {held.session}-{held.sequence}'" in text


@pytest.fixture(name="bash")
def _bash(tmp_path: pathlib.Path):
    """Runs commands with an installed firn and the folder of one tool on PATH, and returns their output."""
    def bash(commands: str, tool: str, **environment: str) -> str:
        path = os.pathsep.join([str(tmp_path / "prefix/bin"), os.path.dirname(tool), os.environ["PATH"]])
        done = subprocess.run(["bash", "-euc", commands], cwd=tmp_path, capture_output=True, text=True,
                              check=False, env={**os.environ, "PATH": path, **environment})
        print(done.stdout, done.stderr)
        done.check_returncode()
        return done.stdout

    subprocess.run(["cmake", "--install", os.environ["FIRN_BUILD"], "--component", "program",
                    "--prefix", tmp_path / "prefix"], check=True)
    return bash


def test_the_java_example_transfers_once(bash) -> None:
    def check_output(commands: str, endpoints: list[str]) -> None:
        output = bash(commands, maven, FIRN_ENDPOINTS=",".join(endpoints))
        assert f"```text\n{output[output.index('example/'):]}```" in (DOCS / PAGE).read_text()

    def run_again(endpoints: list[str]) -> None:
        check_output(f"cd java-example; {commands.splitlines()[-1]}", endpoints)

    maven, commands = shutil.which("mvn") or pytest.skip("there is no mvn"), sections(PAGE)["Java"]
    with running_cluster() as cluster:
        check_output(commands, cluster.endpoints[2:])
        leader = asyncio.run(cluster.leader())
        check_retries(leader, run_again)
        check_fences(leader, run_again)
        leader.kill()
        run_again(cluster.endpoints)


def test_generated_go_stubs_write(bash, tmp_path: pathlib.Path) -> None:
    """The module has its own folder. Otherwise go would look up the imports of the installed example."""
    (tmp_path / "module").mkdir()
    (tmp_path / "module/main.go").write_text(GO_PROGRAM)
    bash(f"cd module; go mod init example\n{sections(PAGE)['Go stubs']}go build", find_go())
    with expecting_put() as url:
        subprocess.run([tmp_path / "module/example", url.removeprefix("firn://")], check=True)
