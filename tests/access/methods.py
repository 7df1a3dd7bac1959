# SPDX-License-Identifier: Apache-2.0
"""Lists every served method with its messages, JSON path and access rule, taken from the .proto
files and the server's tables.

FIRN_ACCESS_RULES in the environment names the program that prints the rules."""
import json
import os
import pathlib
import re
import subprocess
import typing

from etcd import election_pb2, import_pb2, lock_pb2, rpc_pb2
from firn.v1 import cluster_pb2, kv_pb2, storage_pb2

SOURCES = pathlib.Path(__file__).parents[2] / "src"
OWN_SERVICES = (kv_pb2, storage_pb2, cluster_pb2)
ETCDS_MESSAGES = {"etcdserverpb": rpc_pb2, "v3lockpb": lock_pb2, "v3electionpb": election_pb2,
                  "firn.v1": import_pb2}


class Method(typing.NamedTuple):
    """If `streams` is set, either side may send several messages."""
    path: str  # "/etcdserverpb.KV/Range"
    request: type
    response: type
    streams: bool
    json_path: str  # Such as "/kv/range"; empty if there is none.

    @property
    def is_etcds(self):
        return not self.path.startswith("/firn.v1") or "EtcdService" in self.path


def _paths_by_enumerator():
    header = (SOURCES / "server/service/rpc_counts.h").read_text()
    names = re.search(r"enum class Method[^{]*\{(.*?)\}", header, re.S)[1]
    paths = re.findall(r'"(/[\w.]+/\w+)"', (SOURCES / "server/service/rpc_counts.cc").read_text())
    return dict(zip(re.findall(r"k\w+", names), paths, strict=True))


def _etcd_methods(path_of):
    """Reads the server's method table, because the etcd .proto files define no services."""
    table = "".join(file.read_text() for file in sorted((SOURCES / "server/etcd").glob("*.cc")))
    for streams, request, response, enumerator, json_paths in re.findall(
            r"\bAdd(Streams)?<([\w:]+),\s*([\w:]+)>\(\s*Method::(\w+),\s*\{([^}]*)\}", table):
        path = path_of[enumerator]
        module = ETCDS_MESSAGES[path[1:].rsplit(".", 1)[0]]
        messages = [getattr(module, name.rsplit("::", 1)[-1]) for name in (request, response)]
        yield Method(path, *messages, bool(streams),
                     next(iter(re.findall(r'"([^"]+)"', json_paths)), ""))


def _firn_methods():
    for module in OWN_SERVICES:
        for service in module.DESCRIPTOR.services_by_name.values():
            for method in service.methods:
                yield Method(f"/{service.full_name}/{method.name}",
                             getattr(module, method.input_type.name),
                             getattr(module, method.output_type.name),
                             method.name in ("ScanStream", "Backup"), "")


def _rules():
    printed = subprocess.run([os.environ["FIRN_ACCESS_RULES"]], capture_output=True, text=True,
                             check=True).stdout
    return {rule["method"]: rule["who"] for rule in json.loads(printed)}


METHODS = {method.path: method
           for method in (*_etcd_methods(_paths_by_enumerator()), *_firn_methods())}
RULES = _rules()
