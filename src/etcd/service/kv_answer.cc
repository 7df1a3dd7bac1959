// SPDX-License-Identifier: Apache-2.0
#include "etcd/service/kv_answer.h"

#include <string_view>
#include <utility>

#include "base/check.h"
#include "etcd/service/key_value.h"
#include "etcd/service/kv_request.h"
#include "etcd/txn.h"

namespace firn::server {
namespace {

Error Compacted() { return {ErrorCode::kNotFound, "etcd row: a moment that is not kept"}; }

}  // namespace

Result<std::unique_ptr<HistoricalReader>> KvAnswer::RowsOf(std::uint64_t sequence) const {
  std::unique_ptr<HistoricalReader> rows = RowsAt(now_.engine, sequence);
  if (rows == nullptr) {
    return Compacted();
  }
  if (reach_ == Reach::kMemory) {
    rows->StayInMemory();
  }
  return rows;
}

// The row of a revision is the last that it has written.
Result<std::uint64_t> KvAnswer::MomentOf(std::int64_t revision) const {
  const auto number = static_cast<std::uint64_t>(revision);
  if (revision <= 0 || number == now_.state.revision) {
    return now_.state.sequence;
  }
  if (number == 1) {
    return std::uint64_t{0};
  }
  FIRN_TRY_ASSIGN(const std::unique_ptr<HistoricalReader> rows, RowsOf(now_.state.sequence));
  FIRN_TRY_ASSIGN(const auto row, rows->Get(etcd::HistoryRowName(number)));
  return row ? Result<std::uint64_t>(row->sequence) : Compacted();
}

Result<void> KvAnswer::ShowAt(const etcdserverpb::RangeRequest& request, std::uint64_t sequence,
                              etcdserverpb::RangeResponse& response) {
  if (sequence == 0 || now_.state.revision == 1) {  // Of an empty store.
    return {};
  }
  if (reach_ == Reach::kMemory && !request.range_end().empty()) {
    return Error{ErrorCode::kBusy, "etcd range: more than one key"};
  }
  FIRN_TRY_ASSIGN(const std::unique_ptr<HistoricalReader> rows, RowsOf(sequence));
  etcd::RangeView view = ViewOf(request);
  const bool is_page = view.is_plain() && view.limit > 0 && !request.range_end().empty();
  if (is_page) {
    view.count =
        counts_.Find({.sequence = sequence, .from = request.key(), .end = request.range_end()});
  }
  FIRN_TRY_ASSIGN(
      const etcd::RangeSummary summary,
      etcd::ReadRange(
          *rows, {.key = request.key(), .end = request.range_end()}, view,
          [&response](std::string_view key, const etcd::KeyRow& row, std::string_view value) {
            FillKey({.key = key, .row = row, .value = value}, *response.add_kvs());
          }));
  response.set_count(summary.count);
  response.set_more(summary.has_more);
  if (is_page && summary.has_more && response.kvs_size() > 0) {
    const std::string& last = response.kvs(response.kvs_size() - 1).key();
    counts_.Remember({.sequence = sequence, .from = last + '\0', .end = request.range_end()},
                     summary.count - response.kvs_size());
  }
  return {};
}

Result<void> KvAnswer::Show(const etcdserverpb::RangeRequest& request,
                            etcdserverpb::RangeResponse& response) {
  FIRN_TRY_ASSIGN(const std::uint64_t sequence, MomentOf(request.revision()));
  return ShowAt(request, sequence, response);
}

Result<void> KvAnswer::Show(const etcdserverpb::PutRequest& request,
                            const etcd::OperationResult& result,
                            etcdserverpb::PutResponse& response) {
  if (!request.prev_kv()) {
    return {};
  }
  FIRN_TRY_ASSIGN(const std::unique_ptr<HistoricalReader> rows, RowsOf(result.sequence));
  FIRN_TRY(etcd::ReadKey(
      *rows, request.key(),
      [&response](std::string_view key, const etcd::KeyRow& row, std::string_view value) {
        FillKey({.key = key, .row = row, .value = value}, *response.mutable_prev_kv());
      }));
  return {};
}

Result<void> KvAnswer::Show(const etcdserverpb::DeleteRangeRequest& request,
                            const etcd::OperationResult& result,
                            etcdserverpb::DeleteRangeResponse& response) {
  response.set_deleted(static_cast<std::int64_t>(result.deleted));
  if (!request.prev_kv() || result.deleted == 0) {
    return {};
  }
  if (reach_ == Reach::kMemory && !request.range_end().empty()) {
    return Error{ErrorCode::kBusy, "etcd range: more than one key"};
  }
  FIRN_TRY_ASSIGN(const std::unique_ptr<HistoricalReader> rows, RowsOf(result.sequence));
  FIRN_TRY(etcd::ReadRange(
      *rows, {.key = request.key(), .end = request.range_end()}, {},
      [&response](std::string_view key, const etcd::KeyRow& row, std::string_view value) {
        FillKey({.key = key, .row = row, .value = value}, *response.add_prev_kvs());
      }));
  return {};
}

Result<void> KvAnswer::Show(const etcdserverpb::TxnRequest& request, const etcd::TxnResult& result,
                            etcdserverpb::TxnResponse& response) {
  Progress progress{.result = result};
  return Show(request, progress, response);
}

Result<void> KvAnswer::Show(const etcdserverpb::TxnRequest& request, Progress& progress,
                            etcdserverpb::TxnResponse& response) {
  const bool success = progress.result.successes.at(progress.transaction++);
  response.set_succeeded(success);
  for (const etcdserverpb::RequestOp& operation : success ? request.success() : request.failure()) {
    FIRN_TRY(Show(operation, progress, *response.add_responses()));
  }
  return {};
}

Result<void> KvAnswer::Show(const etcdserverpb::RequestOp& request, Progress& progress,
                            etcdserverpb::ResponseOp& response) {
  if (request.has_request_txn()) {
    etcdserverpb::TxnResponse& inner = *response.mutable_response_txn();
    inner.mutable_header();
    return Show(request.request_txn(), progress, inner);
  }
  const etcd::OperationResult& result = progress.result.operations.at(progress.operation++);
  const auto revision = static_cast<std::int64_t>(result.revision);
  if (request.has_request_put()) {
    etcdserverpb::PutResponse& put = *response.mutable_response_put();
    put.mutable_header()->set_revision(revision);
    return Show(request.request_put(), result, put);
  }
  if (request.has_request_delete_range()) {
    etcdserverpb::DeleteRangeResponse& deletion = *response.mutable_response_delete_range();
    deletion.mutable_header()->set_revision(revision);
    return Show(request.request_delete_range(), result, deletion);
  }
  const etcdserverpb::RangeRequest& range = request.request_range();
  etcdserverpb::RangeResponse& shown = *response.mutable_response_range();
  shown.mutable_header()->set_revision(revision);
  if (range.revision() > 0) {
    return Show(range, shown);
  }
  return ShowAt(range, result.sequence, shown);
}

}  // namespace firn::server
