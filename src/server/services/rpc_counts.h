// SPDX-License-Identifier: Apache-2.0
//
// Counts calls in flight, and completed calls by method and status. Each update is one atomic add.
// Thread-safe.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "rpc/wire_format.h"

namespace firn::server {

enum class Method : std::uint8_t {
  kGet,
  kPut,
  kDelete,
  kScan,
  kScanStream,
  kBatchWrite,
  kCompareAndSet,
  kOpenSession,
  kCloseSession,
  kFlushMemTable,
  kTriggerCompaction,
  kGetLevels,
  kGetStorageStats,
  kBackup,
  kGetStatus,
  kAddMember,
  kPromoteMember,
  kRemoveMember,
  kTransferLeadership,
  kEtcdRange,
  kEtcdPut,
  kEtcdDeleteRange,
  kEtcdTxn,
  kEtcdCompact,
  kEtcdRangeStream,
  kEtcdWatch,
  kEtcdLeaseGrant,
  kEtcdLeaseRevoke,
  kEtcdLeaseKeepAlive,
  kEtcdLeaseTimeToLive,
  kEtcdLeaseLeases,
  kEtcdMemberAdd,
  kEtcdMemberRemove,
  kEtcdMemberUpdate,
  kEtcdMemberList,
  kEtcdMemberPromote,
  kEtcdAlarm,
  kEtcdStatus,
  kEtcdDefragment,
  kEtcdHash,
  kEtcdHashKV,
  kEtcdSnapshot,
  kEtcdMoveLeader,
  kEtcdDowngrade,
  kEtcdAuthEnable,
  kEtcdAuthDisable,
  kEtcdAuthStatus,
  kEtcdAuthenticate,
  kEtcdUserAdd,
  kEtcdUserGet,
  kEtcdUserList,
  kEtcdUserDelete,
  kEtcdUserChangePassword,
  kEtcdUserGrantRole,
  kEtcdUserRevokeRole,
  kEtcdRoleAdd,
  kEtcdRoleGet,
  kEtcdRoleList,
  kEtcdRoleDelete,
  kEtcdRoleGrantPermission,
  kEtcdRoleRevokePermission,
  kEtcdLock,
  kEtcdUnlock,
  kEtcdCampaign,
  kEtcdProclaim,
  kEtcdLeader,
  kEtcdObserve,
  kEtcdResign,
  kEtcdImport,
};
inline constexpr std::size_t kMethodCount = 69;

enum class CallKind : std::uint8_t { kRead, kWrite, kOther };
// Selects the latency histogram that a method contributes to.
constexpr CallKind KindOf(Method method) {
  switch (method) {
    case Method::kGet:
    case Method::kScan:
    case Method::kEtcdRange: return CallKind::kRead;
    case Method::kPut:
    case Method::kDelete:
    case Method::kBatchWrite:
    case Method::kCompareAndSet:
    case Method::kEtcdPut:
    case Method::kEtcdTxn: return CallKind::kWrite;
    default: return CallKind::kOther;
  }
}

// Returns the gRPC path as a static string: "/firn.v1.KVService/Get".
const char* PathOf(Method method);
// "firn.v1.KVService/Get"
std::string_view Name(Method method);
// "UNAVAILABLE"
std::string_view Name(RpcCode code);

class RpcCounts {
 public:
  void Count(Method method, RpcCode code) {
    const auto status = static_cast<std::size_t>(code);
    counts_[static_cast<std::size_t>(method)][status < kStatusCount ? status : 2].fetch_add(
        1, std::memory_order_relaxed);
  }
  // Bracket a call, from its request until its response has been sent.
  void Begin() { in_flight_.fetch_add(1, std::memory_order_relaxed); }
  void Done() { in_flight_.fetch_sub(1, std::memory_order_relaxed); }
  std::int64_t in_flight() const { return in_flight_.load(std::memory_order_relaxed); }
  // Returns the nonzero counts, keyed by method and status name.
  std::map<std::pair<std::string, std::string>, std::uint64_t> All() const;

 private:
  static constexpr std::size_t kStatusCount = 17;

  std::atomic<std::int64_t> in_flight_{0};
  std::array<std::array<std::atomic<std::uint64_t>, kStatusCount>, kMethodCount> counts_{};
};

}  // namespace firn::server
