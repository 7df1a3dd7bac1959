// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/kv_service.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "etcd/key_counts.h"
#include "etcd/rpc.pb.h"
#include "etcd/store.h"
#include "etcd/txn.h"
#include "firn/result.h"
#include "replica/replica.h"
#include "replica/state/historical_reader.h"
#include "server/etcd/etcd_error.h"
#include "server/etcd/etcd_node.h"
#include "server/etcd/kv_conversion.h"
#include "server/etcd/kv_validation.h"
#include "server/etcd/range_sender.h"
#include "server/etcd/response_builder.h"
#include "server/service/handlers.h"

namespace firn::server {
namespace {

using Denial = Access::Denial;

Denial AuthorizeRange(const AccessQuery& query, const etcdserverpb::RangeRequest& request) {
  return query.MayRead({.key = request.key(), .end = request.range_end()});
}

// Attaching a key to a lease requires write access to its other keys, since they expire together.
Denial AuthorizePut(const AccessQuery& query, const etcdserverpb::PutRequest& request) {
  const etcd::KeyInterval key{.key = request.key()};
  return FirstOf(query.MayWrite(key), request.prev_kv() ? query.MayRead(key) : Denial::kNone,
                 request.lease() != 0
                     ? query.MayUseLease(request.lease(), etcd::Permission::Kind::kWrite)
                     : Denial::kNone);
}

Denial AuthorizeDeleteRange(const AccessQuery& query,
                            const etcdserverpb::DeleteRangeRequest& request) {
  const etcd::KeyInterval keys{.key = request.key(), .end = request.range_end()};
  return FirstOf(query.MayWrite(keys), request.prev_kv() ? query.MayRead(keys) : Denial::kNone);
}

Denial AuthorizeTxn(const AccessQuery& query, const etcdserverpb::TxnRequest& request);

Denial AuthorizeOperation(const AccessQuery& query, const etcdserverpb::RequestOp& operation) {
  switch (operation.request_case()) {
    case etcdserverpb::RequestOp::kRequestRange:
      return AuthorizeRange(query, operation.request_range());
    case etcdserverpb::RequestOp::kRequestPut: return AuthorizePut(query, operation.request_put());
    case etcdserverpb::RequestOp::kRequestDeleteRange:
      return AuthorizeDeleteRange(query, operation.request_delete_range());
    case etcdserverpb::RequestOp::kRequestTxn: return AuthorizeTxn(query, operation.request_txn());
    case etcdserverpb::RequestOp::REQUEST_NOT_SET: break;
  }
  return query.access().IsKnown();
}

// Checks both branches, because only the store knows which will run.
Denial AuthorizeTxn(const AccessQuery& query, const etcdserverpb::TxnRequest& request) {
  for (const etcdserverpb::Compare& compare : request.compare()) {
    const Denial denial = query.MayRead({.key = compare.key(), .end = compare.range_end()});
    if (denial != Denial::kNone) {
      return denial;
    }
  }
  for (const auto* operations : {&request.success(), &request.failure()}) {
    for (const etcdserverpb::RequestOp& operation : *operations) {
      if (const Denial denial = AuthorizeOperation(query, operation); denial != Denial::kNone) {
        return denial;
      }
    }
  }
  return query.access().IsKnown();
}

bool IsSerializableRange(const google::protobuf::Message& request) {
  return static_cast<const etcdserverpb::RangeRequest&>(request).serializable();
}

// A write transaction carries the auth revision into the log.
bool IsWriteOrSerializable(const google::protobuf::Message& request) {
  const auto& txn = static_cast<const etcdserverpb::TxnRequest&>(request);
  return !IsReadOnly(txn) || IsSerializable(txn);
}

rpc::ListLimit TxnListLimit(const Limits& limits) {
  return {.length_max = static_cast<std::size_t>(limits.etcd_operations_max),
          .refusal = kErrTooManyOperations};
}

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

enum class KvCall : std::uint8_t { kRead, kWrite };
using BuildResponse = std::function<Result<void>(ReadTier)>;

// Fills the response with `build`, trying memory first, and ends the call. A read restarts if users
// or roles have changed, because it may have seen data written after that change. A write has been
// applied, so if memory is short only `build` is repeated.
template <typename Response>
void BuildAndEnd(EtcdKvService& service, CallContext& call, KvCall kind, Response& response,
                 BuildResponse build) {
  if (call.IsAbandoned()) {
    return call.End({rpc::RpcCode::kCancelled});
  }
  const auto end = [&service, &call, &response, kind](const Result<void>& built,
                                                      const BuildResponse& again) {
    if (call.is_over_budget() && kind == KvCall::kRead) {
      return call.RetryWithMemory();
    }
    if (call.is_over_budget()) {
      return call.RetryWithMemory([&service, &call, &response, again] {
        BuildAndEnd(service, call, KvCall::kWrite, response, again);
      });
    }
    if (kind == KvCall::kRead && call.NeedsRestart()) {
      response.Clear();
      return call.Post([&call] { call.Restart(); });
    }
    call.End(built ? rpc::RpcStatus{} : StatusOfRead(built.error()));
  };
  const Result<void> built = build(ReadTier::kMemory);
  if (built || built.error().code != ErrorCode::kBusy) {
    return end(built, build);
  }
  call.PostRead(service.workers, [&response, end, build = std::move(build)] {
    response.Clear();
    end(build(ReadTier::kDisk), build);
  });
}

// Calls `then` once this node may serve a read with the requested consistency.
void AwaitReadable(EtcdKvService& service, CallContext& call, bool is_serializable,
                   std::function<void()> then) {
  if (!service.availability.is_open()) {
    return call.End(kErrStopped);
  }
  is_serializable ? then() : service.node.AwaitLinearizable(call, std::move(then));
}

// Read-only transactions bypass the log.
void ReadTxn(EtcdKvService& service, CallContext& call, const etcdserverpb::TxnRequest& request,
             etcdserverpb::TxnResponse& response) {
  call.PostRead(service.workers, [&service, &call, &request, &response] {
    EtcdNow now = service.replica.etcd();
    std::unique_ptr<HistoricalReader> reader = RowsAt(now.engine, now.state.sequence);
    while (reader == nullptr && now.state.revision != 1) {  // Raced with a compaction.
      now = service.replica.etcd();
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
    if (result->error != etcd::TxnError::kNone) {
      return call.End(StatusOf(result->error));
    }
    const Result<void> built =
        ResponseBuilder(now, {call, service.counts, ReadTier::kDisk, &*result})
            .Build(request, response);
    if (call.is_over_budget()) {
      return call.RetryWithMemory();
    }
    if (!built) {
      return call.End(EtcdStatusOf(built.error()));
    }
    service.node.FillHeader(*response.mutable_header(), state.revision);
    call.End(rpc::RpcStatus{});
  });
}

// Retries a read of the current revision if it races with a compaction.
Result<void> BuildRange(EtcdKvService& service, const ResponseBuilder::Setup& setup,
                        const etcdserverpb::RangeRequest& request,
                        etcdserverpb::RangeResponse& response) {
  for (;;) {
    const EtcdNow now = service.replica.etcd();
    service.node.FillHeader(*response.mutable_header(), now.state.revision);
    const Result<void> built = ResponseBuilder(now, setup).Build(request, response);
    if (built || built.error().code != ErrorCode::kNotFound || request.revision() > 0) {
      return built;
    }
    response.Clear();
  }
}

// Proposes `txn`, which was made from `request`, and responds once it is applied. If the response
// includes keys, history stays pinned against compaction until it is built.
template <typename Request, typename Response>
void Write(EtcdKvService& service, CallContext& call, const Request& request, Response& response,
           etcd::Txn txn, bool returns_keys) {
  const auto pin = returns_keys
                       ? std::make_shared<const Snapshot>(service.replica.engine()->TakeSnapshot())
                       : nullptr;
  service.node.Submit(
      call, std::move(txn),
      [&service, &call, &request, &response, pin](const EtcdOutcome& outcome) {
        if (!outcome.status.ok()) {
          return call.End(outcome.status);
        }
        BuildAndEnd(
            service, call, KvCall::kWrite, response,
            [&service, &call, &request, &response, pin, result = outcome.result](ReadTier tier) {
              service.node.FillHeader(*response.mutable_header(), result.revision);
              return ResponseBuilder(service.replica.etcd(), {call, service.counts, tier, &result})
                  .Build(request, response);
            });
      });
}

// Runs a put or delete as a single-operation transaction.
template <typename Request, typename Response>
void AnswerWrite(EtcdKvService& service, CallContext& call, const Request& request,
                 Response& response) {
  if (const rpc::RpcStatus status = ValidateRequest(request); !status.ok()) {
    return call.End(status);
  }
  etcd::Txn txn;
  txn.success.push_back(OperationOf(request));
  Write(service, call, request, response, std::move(txn), request.prev_kv());
}

void AnswerRange(EtcdKvService& service, CallContext& call,
                 const etcdserverpb::RangeRequest& request, etcdserverpb::RangeResponse& response) {
  if (const rpc::RpcStatus status = ValidateRequest(request); !status.ok()) {
    return call.End(status);
  }
  AwaitReadable(service, call, request.serializable(), [&service, &call, &request, &response] {
    const auto revision = static_cast<std::uint64_t>(std::max<std::int64_t>(request.revision(), 0));
    const etcd::TxnError error = etcd::CheckRevision(revision, service.replica.etcd().state);
    if (error != etcd::TxnError::kNone) {
      return call.End(StatusOf(error));
    }
    BuildAndEnd(service, call, KvCall::kRead, response,
                [&service, &call, &request, &response](ReadTier tier) {
                  return BuildRange(service, {call, service.counts, tier}, request, response);
                });
  });
}

void AnswerTxn(EtcdKvService& service, CallContext& call, const etcdserverpb::TxnRequest& request,
               etcdserverpb::TxnResponse& response) {
  const int operations_max = service.limits.etcd_operations_max;
  if (const rpc::RpcStatus status = ValidateRequest(request, operations_max); !status.ok()) {
    return call.End(status);
  }
  if (IsReadOnly(request)) {
    return AwaitReadable(
        service, call, IsSerializable(request),
        [&service, &call, &request, &response] { ReadTxn(service, call, request, response); });
  }
  Write(service, call, request, response, TxnOf(request), ReturnsKeys(request));
}

// Does not wait for space to be reclaimed; background table compactions do that.
void AnswerCompact(EtcdKvService& service, CallContext& call,
                   const etcdserverpb::CompactionRequest& request,
                   etcdserverpb::CompactionResponse& response) {
  service.node.SubmitAndEnd(call, etcd::Compact{.revision = request.revision()},
                            *response.mutable_header());
}

}  // namespace

// A failed split only makes counts slower.
void EtcdKvService::SplitKeyCounts() const {
  const EtcdNow now = replica.etcd();
  const std::shared_ptr<const HistoricalReader> rows =
      now.state.revision > 1 ? RowsAt(now.engine, now.state.sequence) : nullptr;
  if (rows != nullptr && now.key_counts->BeginSplit()) {
    workers.Submit(
        [now, rows] { static_cast<void>(now.key_counts->Split(*rows, now.state.sequence)); });
  }
}

std::span<const Method> EtcdKvService::Methods() {
  static constexpr Method kMethods[] = {
      {.path = "/etcdserverpb.KV/Range",
       .rule = OrStale(ByRequest<AuthorizeRange>("read access to the range"), IsSerializableRange),
       .handler = Unary<AnswerRange>(),
       .json_paths = {"/kv/range"},
       .group = RequestGroup::kEtcdRange},
      {.path = "/etcdserverpb.KV/Put",
       .rule = ByRequest<AuthorizePut>(
           "write access to the key and the lease's keys (and read access for prev_kv)",
           AuthFreshness::kLog),
       .handler = Unary<AnswerWrite<etcdserverpb::PutRequest, etcdserverpb::PutResponse>>(),
       .json_paths = {"/kv/put"},
       .group = RequestGroup::kEtcdPut},
      {.path = "/etcdserverpb.KV/DeleteRange",
       .rule = ByRequest<AuthorizeDeleteRange>(
           "write access to the range (and read access for prev_kv)", AuthFreshness::kLog),
       .handler = Unary<
           AnswerWrite<etcdserverpb::DeleteRangeRequest, etcdserverpb::DeleteRangeResponse>>(),
       .json_paths = {"/kv/deleterange"},
       .group = RequestGroup::kEtcdDelete},
      {.path = "/etcdserverpb.KV/Txn",
       .rule = OrStale(ByRequest<AuthorizeTxn>("access for each comparison and operation"),
                       IsWriteOrSerializable),
       .handler = Unary<AnswerTxn>(),
       .json_paths = {"/kv/txn"},
       .group = RequestGroup::kEtcdTxn,
       .list_limit = TxnListLimit},
      {.path = "/etcdserverpb.KV/Compact",
       .rule = LoggedAdministrator(),
       .handler = Unary<AnswerCompact>(),
       .json_paths = {"/kv/compaction"}},
      {.path = "/etcdserverpb.KV/RangeStream",
       .rule = OrStale(ByRequest<AuthorizeRange>("read access to the range"), IsSerializableRange),
       .handler = DuplexStream<RangeSender>(RpcType::kServerStream),
       .group = RequestGroup::kEtcdRange},
  };
  return kMethods;
}

}  // namespace firn::server
