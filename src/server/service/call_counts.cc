// SPDX-License-Identifier: Apache-2.0
#include "server/service/call_counts.h"

#include "replica/types/timings.h"
#include "server/member/rpc_error.h"

namespace firn::server {
namespace {

std::string_view NameOf(RequestGroup group) {
  switch (group) {
    case RequestGroup::kGet: return "get";
    case RequestGroup::kScan: return "scan";
    case RequestGroup::kWrite: return "write";
    case RequestGroup::kEtcdRange: return "etcd range";
    case RequestGroup::kEtcdPut: return "etcd put";
    case RequestGroup::kEtcdDelete: return "etcd delete";
    case RequestGroup::kEtcdTxn: return "etcd txn";
    case RequestGroup::kEtcdLease: return "etcd lease";
    case RequestGroup::kOther: break;
  }
  return "other";
}

// False for the caller's own mistakes, such as a bad argument or a missing permission.
bool IsServerError(rpc::RpcCode code) {
  return code == rpc::RpcCode::kDeadlineExceeded || code == rpc::RpcCode::kResourceExhausted ||
         code == rpc::RpcCode::kInternal || code == rpc::RpcCode::kUnavailable ||
         code == rpc::RpcCode::kDataLoss;
}

}  // namespace

rpc::CallMetrics& CallCounts::Add(const Method& method) {
  const MutexLock lock(mutex_);
  return methods_.emplace_back(method, clock_).metrics;
}

void CallCounts::RecordLatency(RequestGroup group, std::chrono::nanoseconds latency) {
  // Locks and manual compactions block by design, so their latency says nothing about the node.
  if (group != RequestGroup::kOther) {
    AddLatency(latencies_[static_cast<std::size_t>(group)].histogram, latency);
  }
}

void CallCounts::RecordSuccess(RequestGroup group, std::chrono::nanoseconds latency) {
  switch (group) {
    case RequestGroup::kGet:
    case RequestGroup::kScan:
    case RequestGroup::kEtcdRange: return AddLatency(timings_.reads, latency);
    case RequestGroup::kWrite:
    case RequestGroup::kEtcdPut:
    case RequestGroup::kEtcdTxn: return AddLatency(timings_.writes, latency);
    case RequestGroup::kEtcdDelete:
    case RequestGroup::kEtcdLease:
    case RequestGroup::kOther: break;
  }
}

std::int64_t CallCounts::in_flight() const {
  std::int64_t count = 0;
  in_flight_.ForEach([&count](const std::atomic<std::int64_t>& stripe) { count += stripe; });
  return count;
}

std::vector<OperationTotals> CallCounts::ByGroup() const {
  std::vector<OperationTotals> groups(kGroupCount);
  for (std::size_t i = 0; i < kGroupCount; ++i) {
    groups[i] = {.kind = NameOf(static_cast<RequestGroup>(i)),
                 .latency = latencies_[i].histogram.Get()};
  }
  const MutexLock lock(mutex_);
  for (const MethodCounts& method : methods_) {
    OperationTotals& totals = groups[static_cast<std::size_t>(method.group)];
    for (std::uint8_t number = 0; number < rpc::CallMetrics::kCodeCount; ++number) {
      const auto code = static_cast<rpc::RpcCode>(number);
      const std::uint64_t count = method.metrics.EndedWith(code);
      totals.count += count;
      totals.errors += IsServerError(code) ? count : 0;
    }
  }
  return groups;
}

std::map<std::pair<std::string, std::string>, std::uint64_t> CallCounts::All() const {
  std::map<std::pair<std::string, std::string>, std::uint64_t> all;
  const MutexLock lock(mutex_);
  for (const MethodCounts& method : methods_) {
    for (std::uint8_t number = 0; number < rpc::CallMetrics::kCodeCount; ++number) {
      const auto code = static_cast<rpc::RpcCode>(number);
      if (const std::uint64_t count = method.metrics.EndedWith(code); count > 0) {
        all[{std::string(method.name), std::string(Name(code))}] = count;
      }
    }
  }
  return all;
}

}  // namespace firn::server
