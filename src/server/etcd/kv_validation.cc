// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/kv_validation.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "etcd/rpc.pb.h"
#include "etcd/store.h"
#include "limits/limit.h"
#include "rpc/rpc_status.h"
#include "server/etcd/etcd_error.h"

namespace firn::server {
namespace {

using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;

rpc::RpcStatus ValidateTxn(const TxnRequest& request, int operations_max);

rpc::RpcStatus ValidateOperation(const RequestOp& operation, int operations_max) {
  switch (operation.request_case()) {
    case RequestOp::kRequestRange: return ValidateRequest(operation.request_range());
    case RequestOp::kRequestPut: return ValidateRequest(operation.request_put());
    case RequestOp::kRequestDeleteRange: return ValidateRequest(operation.request_delete_range());
    case RequestOp::kRequestTxn: return ValidateTxn(operation.request_txn(), operations_max);
    case RequestOp::REQUEST_NOT_SET: break;
  }
  return StatusOf(etcd::TxnError::kKeyNotFound);
}

rpc::RpcStatus ValidateTxn(const TxnRequest& request, int operations_max) {
  const int count =
      std::max({request.compare_size(), request.success_size(), request.failure_size()});
  if (count > operations_max) {
    NoteLimitReached(Limit::kOperations);
    return kErrTooManyOperations;
  }
  for (const etcdserverpb::Compare& compare : request.compare()) {
    if (compare.key().empty()) {
      return kErrEmptyKey;
    }
    if (!etcdserverpb::Compare::CompareResult_IsValid(compare.result()) ||
        !etcdserverpb::Compare::CompareTarget_IsValid(compare.target())) {
      return kErrInvalidCompare;
    }
  }
  for (const auto* operations : {&request.success(), &request.failure()}) {
    for (const RequestOp& operation : *operations) {
      if (rpc::RpcStatus status = ValidateOperation(operation, operations_max - count);
          !status.ok()) {
        return status;
      }
    }
  }
  return rpc::RpcStatus{};
}

// Deleted keys, as disjoint ranges. As in etcd, unbounded ranges are ignored, so a transaction may
// replace all keys from a given key on.
class KeyRanges {
 public:
  void Add(std::string_view from, std::string_view end) {
    Insert(std::string(from), end.empty() ? std::string(from).append(1, '\0') : std::string(end));
  }
  void Add(const KeyRanges& others) {
    for (const auto& [from, end] : others.ranges_) {
      Insert(from, end);
    }
  }
  bool Contains(const std::string& key) const {
    const auto after = ranges_.upper_bound(key);
    return after != ranges_.begin() && key < std::prev(after)->second;
  }

 private:
  void Insert(std::string from, std::string end) {
    if (end <= from) {
      return;
    }
    auto next = ranges_.lower_bound(from);
    if (next != ranges_.begin() && from < std::prev(next)->second) {
      --next;
      from = next->first;
    }
    while (next != ranges_.end() && next->first < end) {
      end = std::max(end, next->second);
      next = ranges_.erase(next);
    }
    ranges_.emplace(std::move(from), std::move(end));
  }

  std::map<std::string, std::string> ranges_;
};

// The keys that operations may write, across all branches of nested transactions.
struct WrittenKeys {
  std::set<std::string> puts;
  KeyRanges deletes;

  bool MayPut(const std::string& key) const {
    return !deletes.Contains(key) && !puts.contains(key);
  }
};

using Operations = google::protobuf::RepeatedPtrField<RequestOp>;

// Returns false if a key would be put twice, or both put and deleted. A nested transaction may
// delete a key that an earlier one put.
bool Collect(const Operations& operations, WrittenKeys& written) {
  for (const RequestOp& operation : operations) {
    if (operation.has_request_delete_range()) {
      const auto& deletion = operation.request_delete_range();
      written.deletes.Add(deletion.key(), deletion.range_end());
    }
  }
  for (const RequestOp& operation : operations) {
    if (!operation.has_request_txn()) {
      continue;
    }
    WrittenKeys success;
    WrittenKeys failure;
    const auto may_put = [&written](const std::string& key) { return written.MayPut(key); };
    if (!Collect(operation.request_txn().success(), success) ||
        !Collect(operation.request_txn().failure(), failure) ||
        !std::ranges::all_of(success.puts, may_put) ||
        !std::ranges::all_of(failure.puts, may_put)) {
      return false;
    }
    written.puts.merge(success.puts);
    written.puts.merge(failure.puts);
    written.deletes.Add(success.deletes);
    written.deletes.Add(failure.deletes);
  }
  return std::ranges::all_of(operations, [&written](const RequestOp& operation) {
    const std::string& key = operation.request_put().key();
    return !operation.has_request_put() || (written.MayPut(key) && written.puts.insert(key).second);
  });
}

}  // namespace

rpc::RpcStatus ValidateRequest(const etcdserverpb::RangeRequest& request) {
  if (request.key().empty()) {
    return kErrEmptyKey;
  }
  if (!etcdserverpb::RangeRequest::SortOrder_IsValid(request.sort_order()) ||
      !etcdserverpb::RangeRequest::SortTarget_IsValid(request.sort_target())) {
    return kErrInvalidSort;
  }
  return rpc::RpcStatus{};
}

rpc::RpcStatus ValidateRequest(const etcdserverpb::PutRequest& request) {
  if (request.key().empty()) {
    return kErrEmptyKey;
  }
  if (request.ignore_value() && !request.value().empty()) {
    return kErrValueProvided;
  }
  if (request.ignore_lease() && request.lease() != 0) {
    return kErrLeaseProvided;
  }
  return rpc::RpcStatus{};
}

rpc::RpcStatus ValidateRequest(const etcdserverpb::DeleteRangeRequest& request) {
  return request.key().empty() ? kErrEmptyKey : rpc::RpcStatus{};
}

rpc::RpcStatus ValidateRequest(const etcdserverpb::TxnRequest& request, int operations_max) {
  if (rpc::RpcStatus status = ValidateTxn(request, operations_max); !status.ok()) {
    return status;
  }
  WrittenKeys success;
  WrittenKeys failure;
  return Collect(request.success(), success) && Collect(request.failure(), failure)
             ? rpc::RpcStatus{}
             : kErrDuplicateKey;
}

}  // namespace firn::server
