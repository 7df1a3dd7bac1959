// SPDX-License-Identifier: Apache-2.0
#include "etcd/service/kv_request.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "etcd/service/etcd_error.h"

namespace firn::server {
namespace {

using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;

// --- Whether each part of a request makes sense.

RpcStatus CheckTxn(const TxnRequest& request, int operations_max);

RpcStatus CheckOperation(const RequestOp& operation, int operations_max) {
  switch (operation.request_case()) {
    case RequestOp::kRequestRange: return Check(operation.request_range());
    case RequestOp::kRequestPut: return Check(operation.request_put());
    case RequestOp::kRequestDeleteRange: return Check(operation.request_delete_range());
    case RequestOp::kRequestTxn: return CheckTxn(operation.request_txn(), operations_max);
    case RequestOp::REQUEST_NOT_SET: break;
  }
  return StatusOf(EtcdError::kKeyNotFound);
}

RpcStatus CheckTxn(const TxnRequest& request, int operations_max) {
  const int count =
      std::max({request.compare_size(), request.success_size(), request.failure_size()});
  if (count > operations_max) {
    return StatusOf(EtcdError::kTooManyOperations);
  }
  for (const etcdserverpb::Compare& compare : request.compare()) {
    if (compare.key().empty()) {
      return StatusOf(EtcdError::kEmptyKey);
    }
    if (!etcdserverpb::Compare::CompareResult_IsValid(compare.result()) ||
        !etcdserverpb::Compare::CompareTarget_IsValid(compare.target())) {
      return StatusOf(EtcdError::kInvalidCompare);
    }
  }
  for (const auto* operations : {&request.success(), &request.failure()}) {
    for (const RequestOp& operation : *operations) {
      if (RpcStatus status = CheckOperation(operation, operations_max - count); !status.ok()) {
        return status;
      }
    }
  }
  return RpcStatus{};
}

// --- Whether a transaction writes a key twice.

// Keys that are deleted, as ranges that do not touch. A range without an end counts for nothing, as
// in etcd: to replace all keys from one on is permitted.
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
  bool Holds(const std::string& key) const {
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

// What some operations write, whichever way transactions among them go.
struct WrittenKeys {
  std::set<std::string> puts;
  KeyRanges deletes;

  bool MayPut(const std::string& key) const { return !deletes.Holds(key) && !puts.contains(key); }
};

using Operations = google::protobuf::RepeatedPtrField<RequestOp>;

// False: a key would be put twice, or put and deleted. An inner transaction may delete what one
// before it has put.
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

etcd::KeyInterval KeysOf(std::string_view key, std::string_view end) {
  return {.key = key, .end = end};
}

std::int64_t NumberOf(const etcdserverpb::Compare& compare) {
  switch (compare.target_union_case()) {
    case etcdserverpb::Compare::kVersion: return compare.version();
    case etcdserverpb::Compare::kCreateRevision: return compare.create_revision();
    case etcdserverpb::Compare::kModRevision: return compare.mod_revision();
    case etcdserverpb::Compare::kLease: return compare.lease();
    default: return 0;
  }
}

etcd::Compare CompareOf(const etcdserverpb::Compare& compare) {
  return {.keys = KeysOf(compare.key(), compare.range_end()),
          .target = static_cast<etcd::Compare::Target>(compare.target()),
          .relation = static_cast<etcd::Compare::Relation>(compare.result()),
          .number = NumberOf(compare),
          .value = compare.value()};
}

etcd::Operation OperationOf(const RequestOp& operation) {
  switch (operation.request_case()) {
    case RequestOp::kRequestRange: return server::OperationOf(operation.request_range());
    case RequestOp::kRequestPut: return server::OperationOf(operation.request_put());
    case RequestOp::kRequestDeleteRange:
      return server::OperationOf(operation.request_delete_range());
    case RequestOp::kRequestTxn: return {TxnOf(operation.request_txn())};
    case RequestOp::REQUEST_NOT_SET: break;
  }
  return {};
}

bool ShowsKeys(const Operations& operations) {
  return std::ranges::any_of(operations, [](const RequestOp& operation) {
    return operation.has_request_range() || operation.request_put().prev_kv() ||
           operation.request_delete_range().prev_kv() ||
           (operation.has_request_txn() && server::ShowsKeys(operation.request_txn()));
  });
}

}  // namespace

RpcStatus Check(const etcdserverpb::RangeRequest& request) {
  if (request.key().empty()) {
    return StatusOf(EtcdError::kEmptyKey);
  }
  if (!etcdserverpb::RangeRequest::SortOrder_IsValid(request.sort_order()) ||
      !etcdserverpb::RangeRequest::SortTarget_IsValid(request.sort_target())) {
    return StatusOf(EtcdError::kInvalidSort);
  }
  return RpcStatus{};
}

RpcStatus Check(const etcdserverpb::PutRequest& request) {
  if (request.key().empty()) {
    return StatusOf(EtcdError::kEmptyKey);
  }
  if (request.ignore_value() && !request.value().empty()) {
    return StatusOf(EtcdError::kValueProvided);
  }
  if (request.ignore_lease() && request.lease() != 0) {
    return StatusOf(EtcdError::kLeaseProvided);
  }
  return RpcStatus{};
}

RpcStatus Check(const etcdserverpb::DeleteRangeRequest& request) {
  return request.key().empty() ? StatusOf(EtcdError::kEmptyKey) : RpcStatus{};
}

RpcStatus Check(const etcdserverpb::TxnRequest& request, int operations_max) {
  if (RpcStatus status = CheckTxn(request, operations_max); !status.ok()) {
    return status;
  }
  WrittenKeys success;
  WrittenKeys failure;
  return Collect(request.success(), success) && Collect(request.failure(), failure)
             ? RpcStatus{}
             : StatusOf(EtcdError::kDuplicateKey);
}

etcd::Operation OperationOf(const etcdserverpb::RangeRequest& request) {
  return {etcd::Range{
      .keys = KeysOf(request.key(), request.range_end()),
      .revision = static_cast<std::uint64_t>(std::max<std::int64_t>(request.revision(), 0))}};
}

etcd::Operation OperationOf(const etcdserverpb::PutRequest& request) {
  return {etcd::Put{.key = request.key(),
                    .value = request.value(),
                    .lease = static_cast<std::uint64_t>(request.lease()),
                    .keeps_value = request.ignore_value(),
                    .keeps_lease = request.ignore_lease()}};
}

etcd::Operation OperationOf(const etcdserverpb::DeleteRangeRequest& request) {
  return {etcd::Delete{.keys = KeysOf(request.key(), request.range_end())}};
}

etcd::Txn TxnOf(const etcdserverpb::TxnRequest& request) {
  etcd::Txn txn;
  for (const etcdserverpb::Compare& compare : request.compare()) {
    txn.compares.push_back(CompareOf(compare));
  }
  for (const RequestOp& operation : request.success()) {
    txn.success.push_back(OperationOf(operation));
  }
  for (const RequestOp& operation : request.failure()) {
    txn.failure.push_back(OperationOf(operation));
  }
  return txn;
}

etcd::RangeView ViewOf(const etcdserverpb::RangeRequest& request) {
  return {.limit = std::max<std::int64_t>(request.limit(), 0),
          .keys_only = request.keys_only(),
          .count_only = request.count_only(),
          .order = static_cast<etcd::RangeView::Order>(request.sort_order()),
          .target = static_cast<etcd::RangeView::Target>(request.sort_target()),
          .created = {.min = request.min_create_revision(), .max = request.max_create_revision()},
          .modified = {.min = request.min_mod_revision(), .max = request.max_mod_revision()}};
}

bool ShowsKeys(const etcdserverpb::TxnRequest& request) {
  return ShowsKeys(request.success()) || ShowsKeys(request.failure());
}

}  // namespace firn::server
