# SPDX-License-Identifier: Apache-2.0
"""Lists every served method with its messages, JSON path and access rule, taken from the .proto
files and the server's method table.

FIRN_ACCESS_RULES in the environment names the program that prints that table."""
import json
import os
import subprocess
import typing

from etcd import election_pb2, import_pb2, lock_pb2, rpc_pb2
from firn.v1 import cluster_pb2, database_pb2, kv_pb2, storage_pb2

OWN_SERVICES = (kv_pb2, storage_pb2, cluster_pb2, database_pb2)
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


def _etcd_methods(rows):
    """Takes them from the server's table, because the etcd .proto files define no services."""
    for row in rows:
        package, request = row["request"].rsplit(".", 1)
        module = ETCDS_MESSAGES[package]
        if hasattr(module, request):  # firn.v1 also has the messages of OWN_SERVICES.
            yield Method(row["method"], getattr(module, request),
                         getattr(module, row["response"].rsplit(".", 1)[1]), row["streams"],
                         row["json_path"])


def _firn_methods():
    for module in OWN_SERVICES:
        for service in module.DESCRIPTOR.services_by_name.values():
            for method in service.methods:
                yield Method(f"/{service.full_name}/{method.name}",
                             getattr(module, method.input_type.name),
                             getattr(module, method.output_type.name),
                             method.name in ("ScanStream", "Backup", "Follow"), "")


_ROWS = json.loads(subprocess.run([os.environ["FIRN_ACCESS_RULES"]], capture_output=True, text=True,
                                  check=True).stdout)
METHODS = {method.path: method for method in (*_etcd_methods(_ROWS), *_firn_methods())}
RULES = {row["method"]: row["who"] for row in _ROWS}
