// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/response_builder.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/check.h"
#include "etcd/key_counts.h"
#include "etcd/rpc.pb.h"
#include "etcd/store.h"
#include "firn/result.h"
#include "replica/replica.h"
#include "rpc/rpc_status.h"
#include "server/etcd/etcd_error.h"
#include "server/etcd/kv_conversion.h"
#include "server/etcd/proto_conversion.h"

namespace firn::server {
namespace {

Error Compacted() { return {ErrorCode::kNotFound, "etcd row: the revision has been compacted"}; }

}  // namespace

rpc::RpcStatus StatusOfRead(const Error& error) {
  return error.code == ErrorCode::kNotFound ? StatusOf(etcd::TxnError::kCompacted)
                                            : EtcdStatusOf(error);
}

Result<std::unique_ptr<HistoricalReader>> ReaderAt(const EtcdNow& now, std::uint64_t sequence,
                                                   ReadTier tier) {
  std::unique_ptr<HistoricalReader> rows = RowsAt(now.engine, sequence);
  if (rows == nullptr) {
    return Compacted();
  }
  if (tier == ReadTier::kMemory) {
    rows->StayInMemory();
  }
  return rows;
}

Result<std::unique_ptr<HistoricalReader>> ResponseBuilder::RowsOf(std::uint64_t sequence) const {
  return ReaderAt(now_, sequence, tier_);
}

etcd::RangeOptions ResponseBuilder::Reserving(etcd::RangeOptions options) {
  options.reserve = [this](std::size_t bytes) -> Result<void> {
    constexpr std::size_t kKeyValueBytes = 100;  // The mean of its object and its encoded numbers.
    bytes_ += bytes + kKeyValueBytes;
    if (!call_.Reserve(bytes_)) {
      return Error{ErrorCode::kUnavailable, "etcd range: no memory for the response"};
    }
    return {};
  };
  return options;
}

Result<std::uint64_t> SequenceOfRevision(const EtcdNow& now, std::int64_t revision, ReadTier tier) {
  const auto number = static_cast<std::uint64_t>(revision);
  if (revision <= 0 || number == now.state.revision) {
    return now.state.sequence;
  }
  if (number == 1) {
    return std::uint64_t{0};
  }
  FIRN_TRY_ASSIGN(const std::unique_ptr<HistoricalReader> rows,
                  ReaderAt(now, now.state.sequence, tier));
  FIRN_TRY_ASSIGN(const auto row, rows->Get(etcd::HistoryRowName(number)));
  return row ? Result<std::uint64_t>(row->sequence) : Compacted();
}

Result<void> ResponseBuilder::BuildAt(const etcdserverpb::RangeRequest& request,
                                      std::uint64_t sequence,
                                      etcdserverpb::RangeResponse& response) {
  if (sequence == 0 || now_.state.revision == 1) {  // The store is empty.
    return {};
  }
  if (tier_ == ReadTier::kMemory && !request.range_end().empty()) {
    return Error{ErrorCode::kBusy, "etcd range: more than one key"};
  }
  FIRN_TRY_ASSIGN(const std::unique_ptr<HistoricalReader> rows, RowsOf(sequence));
  etcd::RangeOptions options = Reserving(OptionsOf(request));
  const etcd::KeyInterval keys{.key = request.key(), .end = request.range_end()};
  options.count = [&]() -> Result<std::int64_t> {
    const std::optional<std::int64_t> known =
        counts_.Find({.sequence = sequence, .from = request.key(), .end = request.range_end()});
    return known ? *known : now_.key_counts->Count(*rows, sequence, keys);
  };
  FIRN_TRY_ASSIGN(const etcd::RangeSummary summary,
                  etcd::ReadRange(*rows, keys, options, [&response](const etcd::KeyValue& kv) {
                    FillKey(kv, *response.add_kvs());
                  }));
  response.set_count(summary.count);
  response.set_more(summary.has_more);
  if (options.is_plain() && summary.has_more && response.kvs_size() > 0) {
    const std::string& last = response.kvs(response.kvs_size() - 1).key();
    counts_.Remember({.sequence = sequence, .from = last + '\0', .end = request.range_end()},
                     summary.count - response.kvs_size());
  }
  return {};
}

Result<void> ResponseBuilder::Build(const etcdserverpb::RangeRequest& request,
                                    etcdserverpb::RangeResponse& response) {
  FIRN_TRY_ASSIGN(const std::uint64_t sequence,
                  SequenceOfRevision(now_, request.revision(), tier_));
  return BuildAt(request, sequence, response);
}

Result<void> ResponseBuilder::Build(const etcdserverpb::PutRequest& request,
                                    etcdserverpb::PutResponse& response) {
  const etcd::OperationResult& result = result_->operations.at(next_operation_++);
  if (!request.prev_kv()) {
    return {};
  }
  FIRN_TRY_ASSIGN(const std::unique_ptr<HistoricalReader> rows, RowsOf(result.sequence));
  FIRN_TRY(etcd::ReadRange(
      *rows, {.key = request.key()}, Reserving({}),
      [&response](const etcd::KeyValue& kv) { FillKey(kv, *response.mutable_prev_kv()); }));
  return {};
}

Result<void> ResponseBuilder::Build(const etcdserverpb::DeleteRangeRequest& request,
                                    etcdserverpb::DeleteRangeResponse& response) {
  const etcd::OperationResult& result = result_->operations.at(next_operation_++);
  response.set_deleted(static_cast<std::int64_t>(result.deleted));
  if (!request.prev_kv() || result.deleted == 0) {
    return {};
  }
  if (tier_ == ReadTier::kMemory && !request.range_end().empty()) {
    return Error{ErrorCode::kBusy, "etcd range: more than one key"};
  }
  FIRN_TRY_ASSIGN(const std::unique_ptr<HistoricalReader> rows, RowsOf(result.sequence));
  FIRN_TRY(etcd::ReadRange(
      *rows, {.key = request.key(), .end = request.range_end()}, Reserving({}),
      [&response](const etcd::KeyValue& kv) { FillKey(kv, *response.add_prev_kvs()); }));
  return {};
}

Result<void> ResponseBuilder::Build(const etcdserverpb::TxnRequest& request,
                                    etcdserverpb::TxnResponse& response) {
  const bool success = result_->successes.at(next_txn_++);
  response.set_succeeded(success);
  for (const etcdserverpb::RequestOp& operation : success ? request.success() : request.failure()) {
    FIRN_TRY(Build(operation, *response.add_responses()));
  }
  return {};
}

Result<void> ResponseBuilder::Build(const etcdserverpb::RequestOp& request,
                                    etcdserverpb::ResponseOp& response) {
  if (request.has_request_txn()) {
    etcdserverpb::TxnResponse& inner = *response.mutable_response_txn();
    inner.mutable_header();
    return Build(request.request_txn(), inner);
  }
  const etcd::OperationResult& result = result_->operations.at(next_operation_);
  const auto revision = static_cast<std::int64_t>(result.revision);
  if (request.has_request_put()) {
    etcdserverpb::PutResponse& put = *response.mutable_response_put();
    put.mutable_header()->set_revision(revision);
    return Build(request.request_put(), put);
  }
  if (request.has_request_delete_range()) {
    etcdserverpb::DeleteRangeResponse& deletion = *response.mutable_response_delete_range();
    deletion.mutable_header()->set_revision(revision);
    return Build(request.request_delete_range(), deletion);
  }
  ++next_operation_;
  const etcdserverpb::RangeRequest& range = request.request_range();
  etcdserverpb::RangeResponse& built = *response.mutable_response_range();
  built.mutable_header()->set_revision(revision);
  if (range.revision() > 0) {
    return Build(range, built);
  }
  return BuildAt(range, result.sequence, built);
}

}  // namespace firn::server
