// SPDX-License-Identifier: Apache-2.0
//
// Counts calls in flight, and completed calls by method and status, and records latencies by kind
// of request. Thread-safe and lock-free: a count is one relaxed atomic add, and a latency is two.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/histogram.h"
#include "rpc/rpc_status.h"
#include "server/status/activity_tracker.h"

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

// The rows of the live page.
inline constexpr std::array<std::string_view, 9> kRequestKinds = {
    "get",         "scan",     "write",      "etcd range", "etcd put",
    "etcd delete", "etcd txn", "etcd lease", "other"};

class RpcCounts {
 public:
  void Count(Method method, RpcCode code) {
    const auto status = static_cast<std::size_t>(code);
    counts_[static_cast<std::size_t>(method)][status < kStatusCount ? status : 2].fetch_add(
        1, std::memory_order_relaxed);
  }
  // Records a unary call's latency. Failed calls are included, so that timeouts show in the p99.
  void RecordLatency(Method method, std::chrono::nanoseconds latency);
  // Returns the totals of each kind of request, always in the same order.
  std::vector<OperationTotals> ByKind() const;
  // Bracket a call, from its request until its response has been sent.
  void Begin() { in_flight_.fetch_add(1, std::memory_order_relaxed); }
  void Done() { in_flight_.fetch_sub(1, std::memory_order_relaxed); }
  std::int64_t in_flight() const { return in_flight_.load(std::memory_order_relaxed); }
  // Returns the nonzero counts, keyed by method and status name.
  std::map<std::pair<std::string, std::string>, std::uint64_t> All() const;

 private:
  static constexpr std::size_t kStatusCount = 17;
  // In microseconds.
  static constexpr std::array<std::uint64_t, 20> kLatencyBounds = {
      20,     50,     100,    200,    400,     700,     1'000,   2'000,     4'000,     7'000,
      10'000, 20'000, 40'000, 70'000, 150'000, 300'000, 600'000, 1'500'000, 4'000'000, 10'000'000};
  struct Latencies {
    Histogram histogram{kLatencyBounds};
  };

  std::atomic<std::int64_t> in_flight_{0};
  std::array<std::array<std::atomic<std::uint64_t>, kStatusCount>, kMethodCount> counts_{};
  std::array<Latencies, kRequestKinds.size()> latencies_;
};

}  // namespace firn::server
