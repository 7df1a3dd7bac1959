// SPDX-License-Identifier: Apache-2.0
#include "server/service/rpc_counts.h"

#include "replica/timings.h"

namespace firn::server {
namespace {

constexpr std::array<const char*, kMethodCount> kMethodPaths = {
    "/firn.v1.KVService/Get",
    "/firn.v1.KVService/Put",
    "/firn.v1.KVService/Delete",
    "/firn.v1.KVService/Scan",
    "/firn.v1.KVService/ScanStream",
    "/firn.v1.KVService/BatchWrite",
    "/firn.v1.KVService/CompareAndSet",
    "/firn.v1.KVService/OpenSession",
    "/firn.v1.KVService/CloseSession",
    "/firn.v1.StorageService/FlushMemTable",
    "/firn.v1.StorageService/TriggerCompaction",
    "/firn.v1.StorageService/GetLevels",
    "/firn.v1.StorageService/GetStorageStats",
    "/firn.v1.StorageService/Backup",
    "/firn.v1.ClusterService/GetStatus",
    "/firn.v1.ClusterService/AddMember",
    "/firn.v1.ClusterService/PromoteMember",
    "/firn.v1.ClusterService/RemoveMember",
    "/firn.v1.ClusterService/TransferLeadership",
    "/etcdserverpb.KV/Range",
    "/etcdserverpb.KV/Put",
    "/etcdserverpb.KV/DeleteRange",
    "/etcdserverpb.KV/Txn",
    "/etcdserverpb.KV/Compact",
    "/etcdserverpb.KV/RangeStream",
    "/etcdserverpb.Watch/Watch",
    "/etcdserverpb.Lease/LeaseGrant",
    "/etcdserverpb.Lease/LeaseRevoke",
    "/etcdserverpb.Lease/LeaseKeepAlive",
    "/etcdserverpb.Lease/LeaseTimeToLive",
    "/etcdserverpb.Lease/LeaseLeases",
    "/etcdserverpb.Cluster/MemberAdd",
    "/etcdserverpb.Cluster/MemberRemove",
    "/etcdserverpb.Cluster/MemberUpdate",
    "/etcdserverpb.Cluster/MemberList",
    "/etcdserverpb.Cluster/MemberPromote",
    "/etcdserverpb.Maintenance/Alarm",
    "/etcdserverpb.Maintenance/Status",
    "/etcdserverpb.Maintenance/Defragment",
    "/etcdserverpb.Maintenance/Hash",
    "/etcdserverpb.Maintenance/HashKV",
    "/etcdserverpb.Maintenance/Snapshot",
    "/etcdserverpb.Maintenance/MoveLeader",
    "/etcdserverpb.Maintenance/Downgrade",
    "/etcdserverpb.Auth/AuthEnable",
    "/etcdserverpb.Auth/AuthDisable",
    "/etcdserverpb.Auth/AuthStatus",
    "/etcdserverpb.Auth/Authenticate",
    "/etcdserverpb.Auth/UserAdd",
    "/etcdserverpb.Auth/UserGet",
    "/etcdserverpb.Auth/UserList",
    "/etcdserverpb.Auth/UserDelete",
    "/etcdserverpb.Auth/UserChangePassword",
    "/etcdserverpb.Auth/UserGrantRole",
    "/etcdserverpb.Auth/UserRevokeRole",
    "/etcdserverpb.Auth/RoleAdd",
    "/etcdserverpb.Auth/RoleGet",
    "/etcdserverpb.Auth/RoleList",
    "/etcdserverpb.Auth/RoleDelete",
    "/etcdserverpb.Auth/RoleGrantPermission",
    "/etcdserverpb.Auth/RoleRevokePermission",
    "/v3lockpb.Lock/Lock",
    "/v3lockpb.Lock/Unlock",
    "/v3electionpb.Election/Campaign",
    "/v3electionpb.Election/Proclaim",
    "/v3electionpb.Election/Leader",
    "/v3electionpb.Election/Observe",
    "/v3electionpb.Election/Resign",
    "/firn.v1.EtcdService/Import"};

constexpr std::array<std::string_view, 17> kStatusNames = {
    "OK",        "CANCELLED",      "UNKNOWN",           "INVALID_ARGUMENT",   "DEADLINE_EXCEEDED",
    "NOT_FOUND", "ALREADY_EXISTS", "PERMISSION_DENIED", "RESOURCE_EXHAUSTED", "FAILED_PRECONDITION",
    "ABORTED",   "OUT_OF_RANGE",   "UNIMPLEMENTED",     "INTERNAL",           "UNAVAILABLE",
    "DATA_LOSS", "UNAUTHENTICATED"};

consteval std::size_t KindIndex(std::string_view name) {
  std::size_t index = 0;
  while (kRequestKinds.at(index) != name) {
    ++index;
  }
  return index;
}

std::size_t KindIndexOf(Method method) {
  switch (method) {
    case Method::kGet: return KindIndex("get");
    case Method::kScan:
    case Method::kScanStream: return KindIndex("scan");
    case Method::kPut:
    case Method::kDelete:
    case Method::kBatchWrite:
    case Method::kCompareAndSet: return KindIndex("write");
    case Method::kEtcdRange:
    case Method::kEtcdRangeStream: return KindIndex("etcd range");
    case Method::kEtcdPut: return KindIndex("etcd put");
    case Method::kEtcdDeleteRange: return KindIndex("etcd delete");
    case Method::kEtcdTxn: return KindIndex("etcd txn");
    case Method::kEtcdLeaseGrant:
    case Method::kEtcdLeaseRevoke:
    case Method::kEtcdLeaseTimeToLive:
    case Method::kEtcdLeaseLeases: return KindIndex("etcd lease");
    default: return KindIndex("other");
  }
}

// False for the caller's own mistakes, such as a bad argument or a missing permission.
bool IsServerError(RpcCode code) {
  return code == RpcCode::kDeadlineExceeded || code == RpcCode::kResourceExhausted ||
         code == RpcCode::kInternal || code == RpcCode::kUnavailable || code == RpcCode::kDataLoss;
}

}  // namespace

const char* PathOf(Method method) { return kMethodPaths[static_cast<std::size_t>(method)]; }
std::string_view Name(Method method) { return std::string_view(PathOf(method)).substr(1); }

std::string_view Name(RpcCode code) {
  const auto status = static_cast<std::size_t>(code);
  return status < kStatusNames.size() ? kStatusNames[status] : kStatusNames[2];
}

std::map<std::pair<std::string, std::string>, std::uint64_t> RpcCounts::All() const {
  std::map<std::pair<std::string, std::string>, std::uint64_t> all;
  for (std::size_t method = 0; method < kMethodCount; ++method) {
    for (std::size_t status = 0; status < kStatusCount; ++status) {
      const std::uint64_t count = counts_[method][status].load(std::memory_order_relaxed);
      if (count > 0) {
        all[{std::string(Name(static_cast<Method>(method))), std::string(kStatusNames[status])}] =
            count;
      }
    }
  }
  return all;
}

void RpcCounts::RecordLatency(Method method, std::chrono::nanoseconds latency) {
  // Locks and manual compactions block by design, so their latency says nothing about the node.
  if (const std::size_t kind = KindIndexOf(method); kind != KindIndex("other")) {
    AddLatency(latencies_[kind].histogram, latency);
  }
}

std::vector<OperationTotals> RpcCounts::ByKind() const {
  std::vector<OperationTotals> kinds(kRequestKinds.size());
  for (std::size_t i = 0; i < kinds.size(); ++i) {
    kinds[i] = {.kind = kRequestKinds[i], .latency = latencies_[i].histogram.Get()};
  }
  for (std::size_t method = 0; method < kMethodCount; ++method) {
    OperationTotals& kind = kinds[KindIndexOf(static_cast<Method>(method))];
    for (std::size_t status = 0; status < kStatusCount; ++status) {
      const std::uint64_t count = counts_[method][status].load(std::memory_order_relaxed);
      kind.count += count;
      kind.errors += IsServerError(static_cast<RpcCode>(status)) ? count : 0;
    }
  }
  return kinds;
}

}  // namespace firn::server
