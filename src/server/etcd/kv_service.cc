// SPDX-License-Identifier: Apache-2.0
//
// etcd's KV service. Writes go through the log, and the receiving node responds once it has applied
// them. Reads wait for a read index from the leader unless they are serializable. Response data is
// read on the call's thread if it is in memory, and on a worker otherwise.
#include <algorithm>
#include <atomic>
#include <cstdint>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "etcd/rpc.pb.h"
#include "etcd/store.h"
#include "etcd/txn.h"
#include "firn/result.h"
#include "replica/historical_reader.h"
#include "replica/replica.h"
#include "server/access/access_rules.h"
#include "server/etcd/etcd_error.h"
#include "server/etcd/etcd_node.h"
#include "server/etcd/method_table.h"
#include "server/etcd/proto_conversion.h"

namespace firn::server {
namespace {

// --- Request validation.

using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;

RpcStatus Check(const etcdserverpb::RangeRequest& request) {
  if (request.key().empty()) {
    return kErrEmptyKey;
  }
  if (!etcdserverpb::RangeRequest::SortOrder_IsValid(request.sort_order()) ||
      !etcdserverpb::RangeRequest::SortTarget_IsValid(request.sort_target())) {
    return kErrInvalidSort;
  }
  return RpcStatus{};
}

RpcStatus Check(const etcdserverpb::PutRequest& request) {
  if (request.key().empty()) {
    return kErrEmptyKey;
  }
  if (request.ignore_value() && !request.value().empty()) {
    return kErrValueProvided;
  }
  if (request.ignore_lease() && request.lease() != 0) {
    return kErrLeaseProvided;
  }
  return RpcStatus{};
}

RpcStatus Check(const etcdserverpb::DeleteRangeRequest& request) {
  return request.key().empty() ? kErrEmptyKey : RpcStatus{};
}

RpcStatus CheckTxn(const TxnRequest& request, int operations_max);

RpcStatus CheckOperation(const RequestOp& operation, int operations_max) {
  switch (operation.request_case()) {
    case RequestOp::kRequestRange: return Check(operation.request_range());
    case RequestOp::kRequestPut: return Check(operation.request_put());
    case RequestOp::kRequestDeleteRange: return Check(operation.request_delete_range());
    case RequestOp::kRequestTxn: return CheckTxn(operation.request_txn(), operations_max);
    case RequestOp::REQUEST_NOT_SET: break;
  }
  return StatusOf(etcd::TxnError::kKeyNotFound);
}

RpcStatus CheckTxn(const TxnRequest& request, int operations_max) {
  const int count =
      std::max({request.compare_size(), request.success_size(), request.failure_size()});
  if (count > operations_max) {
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
      if (RpcStatus status = CheckOperation(operation, operations_max - count); !status.ok()) {
        return status;
      }
    }
  }
  return RpcStatus{};
}

// --- Duplicate key detection.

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

RpcStatus Check(const etcdserverpb::TxnRequest& request, int operations_max) {
  if (RpcStatus status = CheckTxn(request, operations_max); !status.ok()) {
    return status;
  }
  WrittenKeys success;
  WrittenKeys failure;
  return Collect(request.success(), success) && Collect(request.failure(), failure)
             ? RpcStatus{}
             : kErrDuplicateKey;
}

// --- Conversion. The request must have passed Check, and the result points into it.

etcd::Txn TxnOf(const TxnRequest& request);

etcd::Operation OperationOf(const etcdserverpb::RangeRequest& request) {
  return {etcd::Range{
      .keys = {request.key(), request.range_end()},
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
  return {etcd::Delete{.keys = {request.key(), request.range_end()}}};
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

etcd::Operation OperationOf(const RequestOp& operation) {
  switch (operation.request_case()) {
    case RequestOp::kRequestRange: return OperationOf(operation.request_range());
    case RequestOp::kRequestPut: return OperationOf(operation.request_put());
    case RequestOp::kRequestDeleteRange: return OperationOf(operation.request_delete_range());
    case RequestOp::kRequestTxn: return {TxnOf(operation.request_txn())};
    case RequestOp::REQUEST_NOT_SET: break;
  }
  return {};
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

// --- Building responses.
//
// Reads response data at the sequences in a command's result, or at the requested revision.

enum class ReadTier : std::uint8_t { kMemory, kDisk };

class ResponseBuilder {
 public:
  // With kMemory, slow reads and disk reads fail with kBusy. `counts` and `result` must outlive
  // this object. Only a range request has no result.
  ResponseBuilder(EtcdNow now, ReadTier tier, PageCounts& counts,
                  const etcd::TxnResult* result = nullptr)
      : now_(std::move(now)), tier_(tier), counts_(counts), result_(result) {}

  // Reads at the current revision or an already validated one, and fills all but the header.
  // Returns kNotFound if the revision has since been compacted.
  Result<void> Build(const etcdserverpb::RangeRequest& request,
                     etcdserverpb::RangeResponse& response);
  // Fill the response to an applied request, consuming its results in order.
  Result<void> Build(const etcdserverpb::PutRequest& request, etcdserverpb::PutResponse& response);
  Result<void> Build(const etcdserverpb::DeleteRangeRequest& request,
                     etcdserverpb::DeleteRangeResponse& response);
  Result<void> Build(const etcdserverpb::TxnRequest& request, etcdserverpb::TxnResponse& response);

 private:
  Result<void> Build(const etcdserverpb::RequestOp& request, etcdserverpb::ResponseOp& response);
  Result<void> BuildAt(const etcdserverpb::RangeRequest& request, std::uint64_t sequence,
                       etcdserverpb::RangeResponse& response);
  Result<std::unique_ptr<HistoricalReader>> RowsOf(std::uint64_t sequence) const;

  const EtcdNow now_;
  const ReadTier tier_;
  PageCounts& counts_;
  const etcd::TxnResult* const result_;
  std::size_t next_txn_ = 0;
  std::size_t next_operation_ = 0;
};

Error Compacted() { return {ErrorCode::kNotFound, "etcd row: the revision has been compacted"}; }

RpcStatus StatusOfRead(const Error& error) {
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

// Returns the sequence of the revision's last write, its history row.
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
  etcd::RangeOptions options = OptionsOf(request);
  const bool is_page = options.is_plain() && options.limit > 0 && !request.range_end().empty();
  if (is_page) {
    options.count =
        counts_.Find({.sequence = sequence, .from = request.key(), .end = request.range_end()});
  }
  FIRN_TRY_ASSIGN(
      const etcd::RangeSummary summary,
      etcd::ReadRange(*rows, {.key = request.key(), .end = request.range_end()}, options,
                      [&response](const etcd::KeyValue& kv) { FillKey(kv, *response.add_kvs()); }));
  response.set_count(summary.count);
  response.set_more(summary.has_more);
  if (is_page && summary.has_more && response.kvs_size() > 0) {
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
      *rows, {.key = request.key()}, {},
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
      *rows, {.key = request.key(), .end = request.range_end()}, {},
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

// --- Read-only transactions.
//
// Adapts a RowReader to the RowStore interface. Writes abort.

class ReadOnlyRows final : public etcd::RowStore {
 public:
  // `rows` must outlive this object. Null means an empty store.
  ReadOnlyRows(const etcd::RowReader* rows, std::uint64_t sequence)
      : rows_(rows), sequence_(sequence) {}

  Result<std::optional<Row>> Get(std::string_view name) const override {
    return rows_ == nullptr ? Result<std::optional<Row>>(std::nullopt) : rows_->Get(name);
  }
  std::unique_ptr<etcd::RowCursor> Open(const etcd::RowRange& range) const override {
    return rows_ == nullptr ? std::make_unique<NoRows>() : rows_->Open(range);
  }
  void Put(std::string_view, std::string_view) override { FIRN_CHECK(false); }
  void Delete(std::string_view) override { FIRN_CHECK(false); }
  std::uint64_t sequence() const override { return sequence_; }
  std::uint64_t room() const override { return 0; }

 private:
  class NoRows final : public etcd::RowCursor {
   public:
    bool valid() const override { return false; }
    std::string_view name() const override { return {}; }
    std::string_view value() const override { return {}; }
    std::uint64_t sequence() const override { return 0; }
    void Next() override {}
    void Seek(std::string_view) override {}
    Result<void> status() const override { return {}; }
  };

  const etcd::RowReader* const rows_;
  const std::uint64_t sequence_;
};

// --- Handlers.

enum class KvCall : std::uint8_t { kRead, kWrite };

// Fills the response with `build`, trying memory first, and ends the call. A read restarts if users
// or roles have changed, because it may have seen data written after that change.
template <typename Response>
void BuildAndEnd(EtcdNode& node, CallContext& call, KvCall kind, Response& response,
                 std::function<Result<void>(ReadTier)> build) {
  if (call.IsAbandoned()) {
    return call.End({RpcCode::kCancelled});
  }
  const auto end = [&call, &response, kind](const Result<void>& built) {
    if (kind == KvCall::kRead && call.NeedsRestart()) {
      response.Clear();
      return call.Post([&call] { call.Restart(); });
    }
    call.End(built ? RpcStatus{} : StatusOfRead(built.error()));
  };
  const Result<void> built = build(ReadTier::kMemory);
  if (built || built.error().code != ErrorCode::kBusy) {
    return end(built);
  }
  call.PostRead(node.server.workers, [&response, end, build = std::move(build)] {
    response.Clear();
    end(build(ReadTier::kDisk));
  });
}

// Calls `then` once this node may serve a read with the requested consistency.
void AwaitReadable(EtcdNode& node, CallContext& call, bool is_serializable,
                   std::function<void()> then) {
  if (!node.server.availability.is_open()) {
    return call.End(kErrStopped);
  }
  is_serializable ? then() : AwaitLinearizable(node, call, std::move(then));
}

// Read-only transactions bypass the log.
void ReadTxn(EtcdNode& node, CallContext& call, const etcdserverpb::TxnRequest& request,
             etcdserverpb::TxnResponse& response) {
  call.PostRead(node.server.workers, [&node, &call, &request, &response] {
    EtcdNow now = node.server.replica.etcd();
    std::unique_ptr<HistoricalReader> reader = RowsAt(now.engine, now.state.sequence);
    while (reader == nullptr && now.state.revision != 1) {  // Raced with a compaction.
      now = node.server.replica.etcd();
      reader = RowsAt(now.engine, now.state.sequence);
    }
    if (call.NeedsRestart()) {
      return call.Post([&call] { call.Restart(); });
    }
    etcd::StoreState state = now.state;
    ReadOnlyRows rows(reader.get(), state.sequence);
    const Result<etcd::TxnResult> result = etcd::Store(rows, state).Run(TxnOf(request));
    if (!result) {
      return call.End(EtcdStatusOf(result.error()));
    }
    if (result->refusal != etcd::TxnError::kNone) {
      return call.End(StatusOf(result->refusal));
    }
    const Result<void> built =
        ResponseBuilder(now, ReadTier::kDisk, node.counts, &*result).Build(request, response);
    if (!built) {
      return call.End(EtcdStatusOf(built.error()));
    }
    node.FillHeader(*response.mutable_header(), state.revision);
    call.End(RpcStatus{});
  });
}

// Retries a read of the current revision if it races with a compaction.
Result<void> BuildRange(EtcdNode& node, ReadTier tier, const etcdserverpb::RangeRequest& request,
                        etcdserverpb::RangeResponse& response) {
  for (;;) {
    const EtcdNow now = node.server.replica.etcd();
    node.FillHeader(*response.mutable_header(), now.state.revision);
    const Result<void> built = ResponseBuilder(now, tier, node.counts).Build(request, response);
    if (built || built.error().code != ErrorCode::kNotFound || request.revision() > 0) {
      return built;
    }
    response.Clear();
  }
}

// Proposes `txn`, which was made from `request`, and responds once it is applied. If the response
// includes keys, history stays pinned against compaction until it is built.
template <typename Request, typename Response>
void Write(EtcdNode& node, CallContext& call, const Request& request, Response& response,
           etcd::Txn txn, bool returns_keys) {
  const auto pin =
      returns_keys ? std::make_shared<const Snapshot>(node.server.replica.engine()->TakeSnapshot())
                   : nullptr;
  Submit(node, call, std::move(txn),
         [&node, &call, &request, &response, pin](const EtcdOutcome& outcome) {
           if (!outcome.status.ok()) {
             return call.End(outcome.status);
           }
           BuildAndEnd(node, call, KvCall::kWrite, response,
                       [&node, &request, &response, pin, result = outcome.result](ReadTier tier) {
                         node.FillHeader(*response.mutable_header(), result.revision);
                         return ResponseBuilder(node.server.replica.etcd(), tier, node.counts,
                                                &result)
                             .Build(request, response);
                       });
         });
}

// Runs a put or delete as a single-operation transaction.
template <typename Request, typename Response>
void AnswerWrite(EtcdNode& node, CallContext& call, const Request& request, Response& response) {
  if (const RpcStatus status = Check(request); !status.ok()) {
    return call.End(status);
  }
  etcd::Txn txn;
  txn.success.push_back(OperationOf(request));
  Write(node, call, request, response, std::move(txn), request.prev_kv());
}

void AnswerRange(EtcdNode& node, CallContext& call, const etcdserverpb::RangeRequest& request,
                 etcdserverpb::RangeResponse& response) {
  if (const RpcStatus status = Check(request); !status.ok()) {
    return call.End(status);
  }
  AwaitReadable(node, call, request.serializable(), [&node, &call, &request, &response] {
    const auto revision = static_cast<std::uint64_t>(std::max<std::int64_t>(request.revision(), 0));
    const etcd::TxnError error = etcd::CheckRevision(revision, node.server.replica.etcd().state);
    if (error != etcd::TxnError::kNone) {
      return call.End(StatusOf(error));
    }
    BuildAndEnd(node, call, KvCall::kRead, response, [&node, &request, &response](ReadTier tier) {
      return BuildRange(node, tier, request, response);
    });
  });
}

void AnswerTxn(EtcdNode& node, CallContext& call, const etcdserverpb::TxnRequest& request,
               etcdserverpb::TxnResponse& response) {
  const int operations_max = node.server.limits.etcd_operations_max;
  if (const RpcStatus status = Check(request, operations_max); !status.ok()) {
    return call.End(status);
  }
  if (IsReadOnly(request)) {
    return AwaitReadable(node, call, IsSerializable(request), [&node, &call, &request, &response] {
      ReadTxn(node, call, request, response);
    });
  }
  Write(node, call, request, response, TxnOf(request), ReturnsKeys(request));
}

// Does not wait for space to be reclaimed; background table compactions do that.
void AnswerCompact(EtcdNode& node, CallContext& call,
                   const etcdserverpb::CompactionRequest& request,
                   etcdserverpb::CompactionResponse& response) {
  SubmitAndEnd(node, call, etcd::Compact{.revision = request.revision()},
               *response.mutable_header());
}

// --- RangeStream.
//
// Sends a range at one revision, in chunks; the last has the header, `count` and `more`. One worker
// task reads each chunk, and only while the outbox has room. Nothing is pinned between chunks, so a
// slow client cannot hold back compaction.

RpcStatus CheckStreamed(const etcdserverpb::RangeRequest& request) {
  if (RpcStatus status = Check(request); !status.ok()) {
    return status;
  }
  const etcd::RangeOptions options = OptionsOf(request);
  if (!options.created.is_open() || !options.modified.is_open()) {
    return {RpcCode::kUnimplemented, "RangeStream does not support revision filters"};
  }
  if (!options.is_plain() && options.order != etcd::RangeOptions::Order::kNone) {
    return {RpcCode::kUnimplemented, "RangeStream does not support custom sort orders"};
  }
  return RpcStatus{};
}

class RangeSender final : public StreamHandler, public std::enable_shared_from_this<RangeSender> {
 public:
  RangeSender(EtcdNode& node, Credentials credentials, std::shared_ptr<Outbox> outbox)
      : server_(node.server), credentials_(std::move(credentials)), outbox_(std::move(outbox)) {
    node.FillHeader(header_);
  }
  ~RangeSender() override {
    if (slot_) {
      server_.streams.Remove(*slot_);
    }
  }

  void Receive(const google::protobuf::Message& message, const Access& access) override {
    if (std::exchange(has_request_, true)) {
      return outbox_->End(kErrNotOneRequest);
    }
    request_ = static_cast<const etcdserverpb::RangeRequest&>(message);
    permitted_at_ = access.revision();
    if (const RpcStatus status = CheckStreamed(request_); !status.ok()) {
      return outbox_->End(status);
    }
    if (request_.serializable()) {
      return ScheduleChunk();
    }
    server_.replica.Read([self = shared_from_this()](CommandStatus status) {
      status == CommandStatus::kDone ? self->ScheduleChunk()
                                     : self->outbox_->End(EtcdStatusOf(status));
    });
  }
  void ReceiveEnd() override {
    if (!has_request_) {
      outbox_->End(kErrNotOneRequest);
    }
  }
  void HasRoomAgain() override { ScheduleChunk(); }
  void Leave() override { has_left_ = true; }

 private:
  static constexpr std::size_t kRangeChunkBytes = std::size_t{256} << 10;

  void ScheduleChunk() {
    if (has_left_) {
      return;
    }
    server_.workers.Post([self = shared_from_this()] {
      if (const std::optional<RpcStatus> end = self->SendChunk()) {
        self->outbox_->End(*end);
      } else if (self->outbox_->HasRoom()) {
        self->ScheduleChunk();
      }
    });
  }

  // Returns a status if the stream is over.
  std::optional<RpcStatus> SendChunk() {
    const EtcdNow now = server_.replica.etcd();
    if (sent_ == 0) {
      header_.set_revision(static_cast<std::int64_t>(now.state.revision));
      header_.set_raft_term(now.term.value);
    }
    const std::int64_t revision =
        request_.revision() > 0 ? request_.revision() : header_.revision();
    if (RpcStatus status = CheckReadable(now, revision); !status.ok()) {
      return status;
    }
    etcdserverpb::RangeStreamResponse response;
    etcdserverpb::RangeResponse& chunk = *response.mutable_range_response();
    const Result<etcd::RangeSummary> read = ReadChunk(now, revision, chunk);
    if (!read) {
      const bool raced_with_compaction =
          read.error().code == ErrorCode::kNotFound &&
          server_.replica.etcd().state.compacted != now.state.compacted;
      return raced_with_compaction ? std::nullopt : std::optional(StatusOfRead(read.error()));
    }
    if (read->resume_key.empty()) {
      *chunk.mutable_header() = header_;
      chunk.set_count(sent_ + read->count);
      chunk.set_more(read->has_more);
      outbox_->Put(Encode(response));
      return RpcStatus{};
    }
    if (!slot_) {
      slot_ = server_.streams.Add([outbox = outbox_] { outbox->End(kErrTimeout); });
    }
    if (!slot_) {
      return RpcStatus(kErrTooManyRequests);
    }
    server_.streams.Touch(*slot_);
    sent_ += read->count;
    request_.set_key(read->resume_key);
    outbox_->Put(Encode(response));
    return std::nullopt;
  }

  RpcStatus CheckReadable(const EtcdNow& now, std::int64_t revision) {
    if (!server_.availability.is_open()) {
      return kErrStopped;
    }
    const std::uint64_t auth_revision = server_.guard.revision();
    if (permitted_at_ != auth_revision) {
      RpcStatus status = server_.guard.CheckNow({.method = Method::kEtcdRangeStream,
                                                 .credentials = credentials_,
                                                 .request = request_,
                                                 .is_admitted = permitted_at_ != 0});
      permitted_at_ = auth_revision;
      if (!status.ok()) {
        return status;
      }
    }
    return StatusOf(etcd::CheckRevision(static_cast<std::uint64_t>(revision), now.state));
  }

  Result<etcd::RangeSummary> ReadChunk(const EtcdNow& now, std::int64_t revision,
                                       etcdserverpb::RangeResponse& chunk) const {
    if (revision == 1) {  // The store is empty.
      return etcd::RangeSummary{};
    }
    FIRN_TRY_ASSIGN(const std::uint64_t sequence,
                    SequenceOfRevision(now, revision, ReadTier::kDisk));
    FIRN_TRY_ASSIGN(const auto rows, ReaderAt(now, sequence, ReadTier::kDisk));
    etcd::RangeOptions options = OptionsOf(request_);
    options.chunk_bytes = kRangeChunkBytes;
    options.limit -= options.limit > 0 ? sent_ : 0;
    return etcd::ReadRange(*rows, {.key = request_.key(), .end = request_.range_end()}, options,
                           [&chunk](const etcd::KeyValue& kv) { FillKey(kv, *chunk.add_kvs()); });
  }

  const ServiceContext& server_;
  const Credentials credentials_;
  const std::shared_ptr<Outbox> outbox_;
  bool has_request_ = false;
  std::atomic<bool> has_left_{false};
  // Owned by the current chunk's task.
  etcdserverpb::RangeRequest request_;  // Its key advances with each chunk.
  etcdserverpb::ResponseHeader header_;
  std::uint64_t permitted_at_ = 0;     // Auth revision of the last check.
  std::int64_t sent_ = 0;              // Keys.
  std::optional<std::uint64_t> slot_;  // A stream of several chunks counts as an open scan.
};

}  // namespace

void RegisterKvService(MethodTable& table) {
  using namespace etcdserverpb;
  table.Add<RangeRequest, RangeResponse>(Method::kEtcdRange, {"/kv/range"}, AnswerRange);
  table.AddStreams<RangeRequest, RangeStreamResponse>(Method::kEtcdRangeStream, {},
                                                      MakeStream<RangeSender>);
  table.Add<PutRequest, PutResponse>(Method::kEtcdPut, {"/kv/put"}, AnswerWrite);
  table.Add<DeleteRangeRequest, DeleteRangeResponse>(Method::kEtcdDeleteRange, {"/kv/deleterange"},
                                                     AnswerWrite);
  table.Add<TxnRequest, TxnResponse>(
      Method::kEtcdTxn, {"/kv/txn"}, AnswerTxn,
      {.length_max = static_cast<std::size_t>(table.limits().etcd_operations_max),
       .refusal = kErrTooManyOperations});
  table.Add<CompactionRequest, CompactionResponse>(Method::kEtcdCompact, {"/kv/compaction"},
                                                   AnswerCompact);
}

}  // namespace firn::server
