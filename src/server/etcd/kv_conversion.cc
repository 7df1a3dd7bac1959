// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/kv_conversion.h"

#include <algorithm>
#include <cstdint>

#include "etcd/rpc.pb.h"
#include "etcd/txn.h"

namespace firn::server {
namespace {

using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;

etcd::Operation RangeOf(const etcdserverpb::RangeRequest& request) {
  return {etcd::Range{
      .keys = {request.key(), request.range_end()},
      .revision = static_cast<std::uint64_t>(std::max<std::int64_t>(request.revision(), 0))}};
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
  return {.keys = {compare.key(), compare.range_end()},
          .target = static_cast<etcd::Compare::Target>(compare.target()),
          .relation = static_cast<etcd::Compare::Relation>(compare.result()),
          .number = NumberOf(compare),
          .value = compare.value()};
}

etcd::Operation ConvertOperation(const RequestOp& operation) {
  switch (operation.request_case()) {
    case RequestOp::kRequestRange: return RangeOf(operation.request_range());
    case RequestOp::kRequestPut: return OperationOf(operation.request_put());
    case RequestOp::kRequestDeleteRange: return OperationOf(operation.request_delete_range());
    case RequestOp::kRequestTxn: return {TxnOf(operation.request_txn())};
    case RequestOp::REQUEST_NOT_SET: break;
  }
  return {};
}

}  // namespace

etcd::Operation OperationOf(const etcdserverpb::PutRequest& request) {
  return {etcd::Put{.key = request.key(),
                    .value = request.value(),
                    .lease = static_cast<std::uint64_t>(request.lease()),
                    .keeps_value = request.ignore_value(),
                    .keeps_lease = request.ignore_lease()}};
}

etcd::Operation OperationOf(const etcdserverpb::DeleteRangeRequest& request) {
  return {etcd::Delete{.keys = {request.key(), request.range_end()}}};
}

etcd::Txn TxnOf(const etcdserverpb::TxnRequest& request) {
  etcd::Txn txn;
  for (const etcdserverpb::Compare& compare : request.compare()) {
    txn.compares.push_back(CompareOf(compare));
  }
  for (const RequestOp& operation : request.success()) {
    txn.success.push_back(ConvertOperation(operation));
  }
  for (const RequestOp& operation : request.failure()) {
    txn.failure.push_back(ConvertOperation(operation));
  }
  return txn;
}

etcd::RangeOptions OptionsOf(const etcdserverpb::RangeRequest& request) {
  return {.limit = std::max<std::int64_t>(request.limit(), 0),
          .keys_only = request.keys_only(),
          .count_only = request.count_only(),
          .order = static_cast<etcd::RangeOptions::Order>(request.sort_order()),
          .target = static_cast<etcd::RangeOptions::Target>(request.sort_target()),
          .created = {.min = request.min_create_revision(), .max = request.max_create_revision()},
          .modified = {.min = request.min_mod_revision(), .max = request.max_mod_revision()}};
}

bool ReturnsKeys(const TxnRequest& request) {
  const auto returns_keys = [](const RequestOp& operation) {
    return operation.has_request_range() || operation.request_put().prev_kv() ||
           operation.request_delete_range().prev_kv() ||
           (operation.has_request_txn() && ReturnsKeys(operation.request_txn()));
  };
  return std::ranges::any_of(request.success(), returns_keys) ||
         std::ranges::any_of(request.failure(), returns_keys);
}

bool IsReadOnly(const etcdserverpb::TxnRequest& request) {
  const auto is_range = [](const etcdserverpb::RequestOp& operation) {
    return operation.has_request_range();
  };
  return std::ranges::all_of(request.success(), is_range) &&
         std::ranges::all_of(request.failure(), is_range);
}

bool IsSerializable(const etcdserverpb::TxnRequest& request) {
  const auto is_serializable = [](const etcdserverpb::RequestOp& operation) {
    return operation.request_range().serializable();
  };
  return std::ranges::all_of(request.success(), is_serializable) &&
         std::ranges::all_of(request.failure(), is_serializable);
}

}  // namespace firn::server
