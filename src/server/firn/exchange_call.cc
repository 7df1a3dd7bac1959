// SPDX-License-Identifier: Apache-2.0
// Only Flush destroys operations and ends the call, and no operation is then on the stack.
#include "server/firn/exchange_call.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "server/firn/database_validation.h"
#include "server/firn/exchange_commits.h"
#include "server/firn/read_call.h"
#include "server/firn/wire_fields.h"
#include "server/member/replica_failure.h"

namespace firn::server {
namespace {

// Outcomes share a response up to this size.
constexpr std::size_t kSharedResponseBytes = std::size_t{256} << 10;
// Cached keys are read on the loop, which turns to its other calls after this much (I-S3).
constexpr std::size_t kQueriesPerTask = 1'024;
constexpr std::size_t kOutcomeBytesPerTask = std::size_t{1} << 20;

// Whether it needs only a linearizable state, and so does nothing if that cannot be had.
bool IsPlainRead(const v1::ReadRequest& read) {
  return !read.has_snapshot() && !read.consistency().has_stale() && !read.has_hold() &&
         read.renew_snapshots().empty() && read.release_snapshots().empty() &&
         read.release_hold_id() == 0;
}

std::size_t LongestListOf(const v1::ReadRequest& read) {
  return static_cast<std::size_t>(
      std::max({read.queries_size(), read.hold().spans_size(), read.renew_snapshots_size(),
                read.release_snapshots_size()}));
}

}  // namespace

// Its request stays in the outer one.
template <typename Handler, typename Request, typename Response>
class ExchangeCall::Operation : public InnerCall, private Exchange {
 public:
  Operation(ExchangeCall& owner, const BoundMethod& method, const Request& request)
      : InnerCall(method, owner.outer_), owner_(owner), request_(request) {}

 protected:
  void DropResponse() final { Response().Swap(&response_); }

  ExchangeCall& owner_;
  const Request& request_;
  Response response_;
  std::optional<Handler> handler_;

 private:
  Exchange& exchange() final { return *this; }
  // Only a transport changes a request, to parse it.
  google::protobuf::Message& request() final { return const_cast<Request&>(request_); }
  const google::protobuf::Message& response() const final { return response_; }
  void RunHandler(CallContext& call) final {
    StartCall<Handler>(owner_.service_, call, request_, response_, handler_);
  }
};

class ExchangeCall::ReadOperation final
    : public Operation<ReadCall, v1::ReadRequest, v1::ReadResponse> {
 public:
  ReadOperation(ExchangeCall& owner, int index)
      : Operation(owner, *owner.service_.read_method, owner.request_.reads(index)),
        index_{static_cast<std::uint64_t>(index)} {}

 private:
  void OnEnd(const rpc::RpcStatus& status) override {
    Count(method(), request_, status.code, owner_.age());
    if (status.ok()) {
      const auto outcome = wire::Nested<1>(
          index_, wire::Nested<2>(wire::Encoded{encoded_fields()}, wire::FieldsOf{response_}));
      AppendField(owner_.MakeRoomFor(outcome.size()), outcome);
    } else {
      const v1::Failure failure = FailureOf(status);
      const auto outcome = wire::Nested<1>(index_, wire::Object<3>{failure});
      AppendField(owner_.MakeRoomFor(outcome.size()), outcome);
    }
    std::string().swap(encoded_fields());
    owner_.NoteEnd(index_.value);
  }

  const wire::Varint<1> index_;
};

class ExchangeCall::CommitsOperation final
    : public Operation<ExchangeCommits, v1::ExchangeRequest, v1::ExchangeResponse> {
 public:
  explicit CommitsOperation(ExchangeCall& owner)
      : Operation(owner, owner.outer_.call.method(), owner.request_) {}

 private:
  void OnEnd(const rpc::RpcStatus& status) override {
    const std::chrono::nanoseconds latency = owner_.age();
    for (std::size_t index = 0; const v1::CommitRequest& commit : request_.commits()) {
      Count(*owner_.service_.commit_method, commit,
            status.ok() ? handler_->codes()[index++] : status.code, latency);
    }
    if (!status.ok()) {
      AppendField(encoded_fields(), wire::Object<3>{FailureOf(status)});
    }
    owner_.MakeRoomFor(encoded_fields().size()) += encoded_fields();
    owner_.NoteEnd(owner_.operations_.size() - 1);
  }
};

void ExchangeCall::Start() {
  CallContext& call = outer_.call;
  if (const std::optional<RpcError> error = CheckExchange(request_, call.MayHaveUnknownFields())) {
    return call.End(StatusOf(*error));
  }
  // Half as much again covers a read's plan, and the tasks that wait for it.
  constexpr std::size_t kBytesPerRead =
      sizeof(ReadOperation) * 3 / 2 + InnerCall::kFreeResponseBytes;
  if (!call.TryChargeState(static_cast<std::size_t>(request_.reads_size()) * kBytesPerRead)) {
    return call.End(StatusOf(NoRequestMemory()));
  }
  began_ = call.method().counts->Now();
  const bool has_commits = !request_.commits().empty() || request_.has_fence();
  unfinished_ = static_cast<std::size_t>(request_.reads_size()) + (has_commits ? 1 : 0);
  operations_.resize(unfinished_);
  if (has_commits) {
    operations_.back() = std::make_unique<CommitsOperation>(*this);
    operations_.back()->Begin(call.is_fresh());
  }
  for (int index = 0; index < request_.reads_size(); ++index) {
    const bool waits = !call.is_fresh() && IsPlainRead(request_.reads(index));
    (waits ? plain_reads_ : own_reads_).indexes.push_back(index);
  }
  if (!plain_reads_.indexes.empty()) {
    AwaitFreshness();
  }
  own_reads_.is_fresh = call.is_fresh();
  StartReads(own_reads_);
}

void ExchangeCall::AwaitFreshness() {
  service_.replica.Read([this](CommandStatus status) {
    outer_.call.Post([this, status] {
      plain_reads_.is_fresh = status == CommandStatus::kDone;
      if (!plain_reads_.is_fresh) {
        plain_reads_.failure = StatusOfFailure(status, RequestKind::kRead, service_.replica);
      }
      StartReads(plain_reads_);
    });
  });
}

void ExchangeCall::StartReads(ReadBatch& batch) {
  const bool was_flush_due = std::exchange(is_flush_due_, true);
  const rpc::ListLimit& list_limit = service_.read_method->list_limit;
  const std::size_t bytes_end = outcome_bytes_ + kOutcomeBytesPerTask;
  for (std::size_t queries = 0; batch.started < batch.indexes.size();) {
    if (queries >= kQueriesPerTask || outcome_bytes_ >= bytes_end) {
      outer_.call.Post([this, &batch] { StartReads(batch); });
      break;
    }
    const int index = batch.indexes[batch.started++];
    const std::size_t length = LongestListOf(request_.reads(index));
    queries += length;
    InnerCall& read = *(operations_[static_cast<std::size_t>(index)] =
                            std::make_unique<ReadOperation>(*this, index));
    if (length > list_limit.length_max) {
      NoteLimitReached(Limit::kOperations);
      read.End(list_limit.refusal);
    } else {
      batch.failure.ok() ? read.Begin(batch.is_fresh) : read.End(batch.failure);
    }
  }
  if (!was_flush_due) {
    Flush();
  }
}

std::string& ExchangeCall::MakeRoomFor(std::size_t bytes) {
  std::string& fields = outer_.call.encoded_fields();
  if (!fields.empty() && fields.size() + bytes > kSharedResponseBytes) {
    outer_.call.SendEncodedFields();
  }
  outcome_bytes_ += bytes;
  return fields;
}

// A large outcome leaves at once, while its operation still has the memory for it.
void ExchangeCall::NoteEnd(std::size_t operation) {
  MakeRoomFor(0);
  ended_.push_back(operation);
  --unfinished_;
  if (!std::exchange(is_flush_due_, true)) {
    outer_.call.Post([this] { Flush(); });
  }
}

void ExchangeCall::Flush() {
  is_flush_due_ = false;
  for (const std::size_t operation : ended_) {
    operations_[operation] = nullptr;
  }
  ended_.clear();
  if (unfinished_ == 0) {
    outer_.call.End({});
  } else if (!outer_.call.encoded_fields().empty()) {
    outer_.call.SendEncodedFields();
  }
}

}  // namespace firn::server
