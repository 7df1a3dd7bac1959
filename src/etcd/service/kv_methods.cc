// SPDX-License-Identifier: Apache-2.0
#include "etcd/service/kv_methods.h"

#include <memory>
#include <optional>
#include <utility>

#include "etcd/service/kv_answer.h"
#include "etcd/service/kv_request.h"
#include "etcd/service/read_only_rows.h"

namespace firn::server {
namespace {

using Reach = KvAnswer::Reach;

// Whether the disk, or much work, is needed after all.
bool IsForWorker(const Result<void>& shown) {
  return !shown && shown.error().code == ErrorCode::kBusy;
}

enum class Shown : std::uint8_t { kRead, kWrite };

// Fills the response by `show`, first from memory alone, and ends the exchange. A read begins anew
// if users or roles have changed: it may have seen what is written since.
template <typename Response>
void ShowAndEnd(const EtcdNode& node, CallContext& exchange, Shown kind, Response& response,
                std::function<Result<void>(Reach)> show) {
  if (exchange.IsAbandoned()) {
    return exchange.End({RpcCode::kCancelled});
  }
  const auto end = [&exchange, &response, kind](const Result<void>& shown) {
    if (kind == Shown::kRead && exchange.NeedsRestart()) {
      response.Clear();
      return exchange.Post([&exchange] { exchange.Restart(); });
    }
    if (shown) {
      return exchange.End(RpcStatus{});
    }
    exchange.End(shown.error().code == ErrorCode::kNotFound ? StatusOf(EtcdError::kCompacted)
                                                            : EtcdStatusOf(shown.error()));
  };
  const Result<void> shown = show(Reach::kMemory);
  if (!IsForWorker(shown)) {
    return end(shown);
  }
  exchange.PostRead(node.node.workers, [&response, end, show = std::move(show)] {
    response.Clear();
    end(show(Reach::kDisk));
  });
}

// Goes on once the store here holds all that was acknowledged anywhere before.
void AwaitFresh(const EtcdNode& node, CallContext& exchange, bool is_serializable,
                std::function<void()> then) {
  if (!node.node.availability.is_open()) {
    return exchange.End(StatusOf(EtcdError::kStopped));
  }
  if (is_serializable || exchange.is_fresh()) {
    return then();
  }
  node.node.replica.Read([&exchange, then = std::move(then)](CommandStatus status) {
    exchange.Post([&exchange, then, status] {
      if (exchange.NeedsRestart()) {
        return exchange.Restart();
      }
      if (status != CommandStatus::kDone) {
        return exchange.End(EtcdStatusOf(status));
      }
      then();
    });
  });
}

std::optional<EtcdError> CheckRevision(std::int64_t revision, const etcd::StoreState& state) {
  if (revision > static_cast<std::int64_t>(state.revision)) {
    return EtcdError::kFutureRevision;
  }
  return revision > 0 && revision < state.compacted ? std::optional(EtcdError::kCompacted)
                                                    : std::nullopt;
}

// Keeps the states that an answer will speak of from being compacted before it has read them.
std::shared_ptr<const Snapshot> HoldStates(const EtcdNode& node, bool is_needed) {
  return is_needed ? std::make_shared<const Snapshot>(node.node.replica.engine()->TakeSnapshot())
                   : nullptr;
}

// A transaction that only reads needs no place in the log.
void ReadTxn(const EtcdNode& node, CallContext& exchange, const etcdserverpb::TxnRequest& request,
             etcdserverpb::TxnResponse& response) {
  exchange.PostRead(node.node.workers, [&node, &exchange, &request, &response] {
    EtcdNow now = node.node.replica.etcd();
    std::unique_ptr<HistoricalReader> past = RowsAt(now.engine, now.state.sequence);
    while (past == nullptr && now.state.revision != 1) {  // It was compacted just then.
      now = node.node.replica.etcd();
      past = RowsAt(now.engine, now.state.sequence);
    }
    if (exchange.NeedsRestart()) {
      return exchange.Post([&exchange] { exchange.Restart(); });
    }
    etcd::StoreState state = now.state;
    ReadOnlyRows rows(past.get(), state.sequence);
    const Result<etcd::TxnResult> result = etcd::Store(rows, state).Run(TxnOf(request));
    if (!result) {
      return exchange.End(EtcdStatusOf(result.error()));
    }
    if (result->refusal != etcd::TxnError::kNone) {
      return exchange.End(StatusOf(result->refusal));
    }
    const Result<void> shown =
        KvAnswer(now, Reach::kDisk, node.counts).Show(request, *result, response);
    if (!shown) {
      return exchange.End(EtcdStatusOf(shown.error()));
    }
    node.Fill(*response.mutable_header(), state.revision);
    exchange.End(RpcStatus{});
  });
}

// Of the store of now there is always an answer, also when that is compacted while it is read.
Result<void> ShowRange(const EtcdNode& node, Reach reach, const etcdserverpb::RangeRequest& request,
                       etcdserverpb::RangeResponse& response) {
  for (;;) {
    const EtcdNow now = node.node.replica.etcd();
    node.Fill(*response.mutable_header(), now.state.revision);
    const Result<void> shown = KvAnswer(now, reach, node.counts).Show(request, response);
    if (shown || shown.error().code != ErrorCode::kNotFound || request.revision() > 0) {
      return shown;
    }
    response.Clear();
  }
}

// Of a request that is a transaction of one operation.
template <typename Request, typename Response>
void RunAlone(const EtcdNode& node, CallContext& exchange, const Request& request,
              Response& response) {
  if (const RpcStatus status = Check(request); !status.ok()) {
    return exchange.End(status);
  }
  etcd::Txn txn;
  txn.success.push_back(OperationOf(request));
  Submit(node, exchange, std::move(txn),
         [&node, &exchange, &request, &response,
          held = HoldStates(node, request.prev_kv())](const EtcdOutcome& outcome) {
           if (!outcome.status.ok() || outcome.result.refusal != etcd::TxnError::kNone) {
             return exchange.End(outcome.status.ok() ? StatusOf(outcome.result.refusal)
                                                     : outcome.status);
           }
           ShowAndEnd(node, exchange, Shown::kWrite, response,
                      [&node, &request, &response, held, result = outcome.result](Reach reach) {
                        node.Fill(*response.mutable_header(), result.revision);
                        return KvAnswer(node.node.replica.etcd(), reach, node.counts)
                            .Show(request, result.operations.at(0), response);
                      });
         });
}

}  // namespace

void AnswerRange(const EtcdNode& node, CallContext& exchange,
                 const etcdserverpb::RangeRequest& request, etcdserverpb::RangeResponse& response) {
  if (const RpcStatus status = Check(request); !status.ok()) {
    return exchange.End(status);
  }
  AwaitFresh(node, exchange, request.serializable(), [&node, &exchange, &request, &response] {
    if (const auto error = CheckRevision(request.revision(), node.node.replica.etcd().state)) {
      return exchange.End(StatusOf(*error));
    }
    ShowAndEnd(node, exchange, Shown::kRead, response, [&node, &request, &response](Reach reach) {
      return ShowRange(node, reach, request, response);
    });
  });
}

void AnswerPut(const EtcdNode& node, CallContext& exchange, const etcdserverpb::PutRequest& request,
               etcdserverpb::PutResponse& response) {
  RunAlone(node, exchange, request, response);
}

void AnswerDeleteRange(const EtcdNode& node, CallContext& exchange,
                       const etcdserverpb::DeleteRangeRequest& request,
                       etcdserverpb::DeleteRangeResponse& response) {
  RunAlone(node, exchange, request, response);
}

void AnswerTxn(const EtcdNode& node, CallContext& exchange, const etcdserverpb::TxnRequest& request,
               etcdserverpb::TxnResponse& response) {
  const int operations_max = node.node.limits.etcd_operations_max;
  if (const RpcStatus status = Check(request, operations_max); !status.ok()) {
    return exchange.End(status);
  }
  if (IsReadOnly(request)) {
    return AwaitFresh(
        node, exchange, IsSerializable(request),
        [&node, &exchange, &request, &response] { ReadTxn(node, exchange, request, response); });
  }
  Submit(node, exchange, TxnOf(request),
         [&node, &exchange, &request, &response,
          held = HoldStates(node, ShowsKeys(request))](const EtcdOutcome& outcome) {
           if (!outcome.status.ok() || outcome.result.refusal != etcd::TxnError::kNone) {
             return exchange.End(outcome.status.ok() ? StatusOf(outcome.result.refusal)
                                                     : outcome.status);
           }
           ShowAndEnd(node, exchange, Shown::kWrite, response,
                      [&node, &request, &response, held, result = outcome.result](Reach reach) {
                        node.Fill(*response.mutable_header(), result.revision);
                        return KvAnswer(node.node.replica.etcd(), reach, node.counts)
                            .Show(request, result, response);
                      });
         });
}

// Space comes back by itself, as tables are merged: there is nothing to wait for.
void AnswerCompact(const EtcdNode& node, CallContext& exchange,
                   const etcdserverpb::CompactionRequest& request,
                   etcdserverpb::CompactionResponse& response) {
  Submit(node, exchange, etcd::Compact{.revision = request.revision()},
         [&node, &exchange, &response](const EtcdOutcome& outcome) {
           node.Fill(*response.mutable_header(), outcome.result.revision);
           exchange.End(outcome.status.ok() ? StatusOf(outcome.result.refusal) : outcome.status);
         });
}

}  // namespace firn::server
