# SPDX-License-Identifier: Apache-2.0
"""The path and retry policy of each RPC in proto/firn/v1."""
import dataclasses
import enum
import types

from google.protobuf.message import Message

from firn.v1 import cluster_pb2, database_pb2, kv_pb2, storage_pb2


class Repeat(enum.Enum):
    FREELY = "idempotent"
    WITH_REQUEST_ID = "deduplicated by its request id"
    IF_NOT_DONE = "retried only if no earlier attempt can have been applied"


@dataclasses.dataclass(frozen=True)
class Method:
    path: str
    request: type[Message]
    response: type[Message]
    repeat: Repeat = Repeat.FREELY
    is_slow: bool = False  # One attempt may use the whole call's timeout.
    reads_keys: bool = False
    cluster: str = ""  # If set, the nodes of every other cluster refuse the request.
    token: str = dataclasses.field(default="", repr=False)  # From a login.
    # If set, an attempt's timeout limits only the wait for the start of the response, and this
    # limits the whole attempt.
    transfer_timeout: float = 0.0


def _methods(service: str, module: types.ModuleType, names: list[str],
             repeat: Repeat = Repeat.FREELY, is_slow: bool = False,
             reads_keys: bool = False) -> dict[str, Method]:
    return {name: Method(f"/firn.v1.{service}/{name}", getattr(module, name + "Request"),
                         getattr(module, name + "Response"), repeat, is_slow, reads_keys)
            for name in names}


METHODS = {
    **_methods("KVService", kv_pb2, ["Get", "MultiGet", "Scan", "Estimate"], reads_keys=True),
    **_methods("KVService", kv_pb2, ["OpenSession", "CloseSession"]),
    **_methods("DatabaseService", database_pb2, ["Commit"]),  # Only as a fence.
    **_methods("KVService", kv_pb2, ["Put", "Delete", "DeleteRange", "BatchWrite", "CompareAndSet"],
               repeat=Repeat.WITH_REQUEST_ID),
    **_methods("StorageService", storage_pb2, ["FlushMemTable", "TriggerCompaction"], is_slow=True),
    **_methods("StorageService", storage_pb2, ["GetLevels", "GetStorageStats", "GetLoad"]),
    **_methods("StorageService", storage_pb2, ["GetSpaceUsage"], is_slow=True),
    **_methods("ClusterService", cluster_pb2, ["GetStatus"]),
    **_methods("ClusterService", cluster_pb2, ["AddMember"], is_slow=True),
    **_methods("ClusterService", cluster_pb2,
               ["PromoteMember", "RemoveMember", "TransferLeadership"],
               repeat=Repeat.IF_NOT_DONE, is_slow=True),
    "ScanStream": Method("/firn.v1.KVService/ScanStream", kv_pb2.ScanRequest, kv_pb2.ScanResponse,
                         reads_keys=True),
    "Backup": Method("/firn.v1.StorageService/Backup", storage_pb2.BackupRequest,
                     storage_pb2.BackupResponse, reads_keys=True),
}
