// SPDX-License-Identifier: Apache-2.0
//
// KVService (proto/firn/v1/kv.proto): writes, point reads and scans. A write is validated, encoded
// and submitted to the replica, and completes once applied. A read waits until the store is fresh
// enough, then runs on the call's loop if the data is in memory and on a worker otherwise.
//
// A write whose deadline passes may still be applied.
//
// The replica completes reads and writes in batches on its own task, so its callbacks only post
// each call to a loop or a worker.

#include <optional>
#include <utility>

#include "firn/v1/kv.pb.h"
#include "server/firn/scan_plan.h"
#include "server/firn/write_validation.h"
#include "server/service/calls.h"
#include "server/service/service_context.h"

namespace firn::server {

namespace {

// Calls `reply` once the store is fresh enough. `is_fresh`: authorization has already ensured that.
void AwaitFreshness(Replica& replica, bool is_fresh, const v1::Consistency& consistency,
                    const ReadCallback& reply) {
  if (is_fresh) {
    reply(CommandStatus::kDone);
  } else if (consistency.has_stale()) {
    replica.ReadStale(consistency.stale().max_age_ms(), reply);
  } else {
    replica.Read(reply);
  }
}

// --- Writes and point reads.

template <typename Request, typename Response>
class WriteCall final : public TypedCall<Request, Response>, private CommandWaiter {
 public:
  using TypedCall<Request, Response>::TypedCall;

 private:
  void Begin() override {
    if (this->IsClosed()) {
      return this->Refuse(this->node_.availability.WhyClosed());
    }
    write_ = Validate(this->request_, this->node_.limits);
    if (const auto* error = std::get_if<RpcError>(&write_)) {
      return this->Refuse(*error);
    }
    const Author author{.user = this->access().user(), .auth_revision = this->access().revision()};
    const Command command = std::get<ValidatedWrite>(write_).AsCommand(author);
    this->node_.replica.Submit(command, this->MayForward(), *this);
  }

  void OnReply(const CommandReply& reply) override {
    reply_ = reply;
    this->Post([this] {
      if (reply_.status != CommandStatus::kDone) {
        this->Refuse(reply_.status, RequestKind::kWrite);
      } else if (reply_.outcome.code == Outcome::Code::kAuthChanged) {
        this->Restart();
      } else {
        this->Conclude(Answer(reply_.outcome, this->response_));
      }
    });
  }

  WriteOrError write_;
  CommandReply reply_;
};

class GetCall final : public TypedCall<v1::GetRequest, v1::GetResponse> {
 public:
  using TypedCall::TypedCall;

 private:
  void Begin() override {
    if (IsClosed()) {
      return Refuse(node_.availability.WhyClosed());
    }
    if (const auto error = CheckKey(request_.key(), node_.limits)) {
      return Refuse(*error);
    }
    if (is_fresh()) {
      return Read(CommandStatus::kDone);
    }
    AwaitFreshness(node_.replica, false, request_.consistency(),
                   [this](CommandStatus status) { Post([this, status] { Read(status); }); });
  }

  void Read(CommandStatus status) {
    if (IsAbandoned()) {
      return Refuse(Cancelled());
    }
    if (status != CommandStatus::kDone) {
      return Refuse(status, RequestKind::kRead);
    }
    if (auto read = node_.replica.engine()->GetInMemory(request_.key()); !read) {
      Reply(read.error());
    } else if (*read) {
      Reply(**std::move(read));
    } else {
      PostRead(node_.workers, [this] {
        Result<TracedRead> from_disk = node_.replica.engine()->Get(request_.key(), {});
        Reply(std::move(from_disk));
      });
    }
  }

  void Reply(Result<TracedRead> read) {
    if (!read) {
      return Refuse(RpcErrorOf(read.error()));
    }
    if (NeedsRestart()) {
      return Post([this] { Restart(); });
    }
    if (read->value) {
      response_.set_found(true);
      response_.set_value(*std::move(read->value));
      response_.set_revision(read->sequence.value);
    }
    End({});
  }
};

// --- Scans. Each holds at most one page in memory, and reads it on a worker.

PinnedState PinNow(const Replica& replica) {
  const std::shared_ptr<Engine> engine = replica.engine();
  return {.engine = engine, .snapshot = engine->TakeSnapshot()};
}

// Returns one page, with a token for the next.
class ScanCall final : public TypedCall<v1::ScanRequest, v1::ScanResponse> {
 public:
  using TypedCall::TypedCall;

 private:
  void Begin() override {
    if (IsClosed()) {
      return Refuse(node_.availability.WhyClosed());
    }
    auto plan = PlanOf(request_, node_.limits);
    if (const auto* error = std::get_if<RpcError>(&plan)) {
      return Refuse(*error);
    }
    plan_ = std::move(std::get<ScanPlan>(plan));
    if (!request_.page_token().empty()) {
      return Resume();
    }
    AwaitFreshness(node_.replica, is_fresh(), request_.consistency(), [this](CommandStatus status) {
      PostRead(node_.workers, [this, status] { ReadFirstPage(status); });
    });
  }

  void Resume() {
    const auto opened = TokenOf(request_, node_.seal, node_.id());
    if (const auto* error = std::get_if<RpcError>(&opened)) {
      return Refuse(*error);
    }
    const PageToken& token = std::get<PageToken>(opened);
    pin_ = token.pin;
    state_ = node_.pins.Use(pin_);
    if (!state_) {
      return Refuse(ScanExpired("the snapshot at revision " + std::to_string(token.revision) +
                                " has expired"));
    }
    plan_.ContinueAfter(token.last_key);
    PostRead(node_.workers, [this] { ReadPage(); });
  }

  void ReadFirstPage(CommandStatus status) {
    if (status != CommandStatus::kDone) {
      return Refuse(status, RequestKind::kRead);
    }
    state_ = PinNow(node_.replica);
    if (NeedsRestart()) {
      return Post([this] { Restart(); });
    }
    ReadPage();
  }

  void ReadPage() {
    Result<bool> has_more = false;
    if (!plan_.is_empty()) {
      Iterator iterator = OpenScan(*state_, plan_);
      has_more = FillPage(iterator, plan_, node_.limits.page_bytes_max, response_);
    }
    if (!has_more) {
      return Refuse(RpcErrorOf(has_more.error()));
    }
    if (*has_more) {
      const PageToken token{.node = node_.id(),
                            .pin = pin_ != 0 ? pin_ : node_.pins.Add(*state_),
                            .revision = state_->snapshot.sequence(),
                            .query = QueryHash(request_),
                            .last_key = response_.entries().rbegin()->key()};
      response_.set_next_page_token(node_.seal.Seal(token));
    } else if (pin_ != 0) {
      node_.pins.Finish(pin_);
    }
    Succeed();
  }

  ScanPlan plan_;
  std::uint64_t pin_ = 0;
  std::optional<PinnedState> state_;
};

// Sends all pages as fast as the client reads.
class ScanStreamCall final : public StreamCall {
 public:
  using StreamCall::StreamCall;

 private:
  static constexpr std::uint64_t kRetryMs = 1'000;

  google::protobuf::Message& request() override { return request_; }

  void Begin() override {
    auto plan = PlanOf(request_, node_.limits);
    if (const auto* error = std::get_if<RpcError>(&plan)) {
      return Refuse(*error);
    }
    if (!request_.page_token().empty()) {
      return Refuse(InvalidRequest("ScanStream does not accept a page token: use Scan"));
    }
    plan_ = std::move(std::get<ScanPlan>(plan));
    if (!RegisterWith(node_.streams)) {
      return Refuse(Overloaded("too many streaming scans", kRetryMs));
    }
    AwaitFreshness(node_.replica, is_fresh(), request_.consistency(), [this](CommandStatus status) {
      node_.workers.Post([this, status] { Open(status); });
    });
  }

  void Open(CommandStatus status) {
    if (status != CommandStatus::kDone) {
      return Refuse(RpcErrorOf(status, RequestKind::kRead, LeaderOf(node_.replica)));
    }
    if (plan_.is_empty()) {
      return Succeed();
    }
    state_ = PinNow(node_.replica);
    if (HasAccessChanged()) {
      return Reauthorize([this] { node_.workers.Post([this] { Open(CommandStatus::kDone); }); });
    }
    iterator_.emplace(OpenScan(*state_, plan_));
    ReadPage();
  }

  void OnSendReady() override {
    node_.workers.Post([this] { ReadPage(); });
  }

  void ReadPage() {
    page_.Clear();
    const Result<bool> has_more = FillPage(*iterator_, plan_, node_.limits.page_bytes_max, page_);
    if (!has_more) {
      return Refuse(RpcErrorOf(has_more.error()));
    }
    *has_more ? Send(page_) : SendLast(page_);
  }

  ScanPlan plan_;
  std::optional<PinnedState> state_;
  std::optional<Iterator> iterator_;  // Reads state_.
  v1::ScanRequest request_;
  v1::ScanResponse page_;
};

}  // namespace

void AddKvService(MethodMap& methods, const ServiceContext& node) {
  AddMethod<GetCall>(methods, node, Method::kGet);
  AddMethod<WriteCall<v1::PutRequest, v1::PutResponse>>(methods, node, Method::kPut);
  AddMethod<WriteCall<v1::DeleteRequest, v1::DeleteResponse>>(methods, node, Method::kDelete);
  AddMethod<WriteCall<v1::BatchWriteRequest, v1::BatchWriteResponse>>(methods, node,
                                                                      Method::kBatchWrite);
  const std::size_t operations_max = node.limits.batch_operations_max;
  methods[PathOf(Method::kBatchWrite)].list_limit = {
      .length_max = operations_max,
      .refusal =
          StatusOf(InvalidRequest("the batch exceeds the limit of " +
                                  std::to_string(operations_max) + " operations; split it"))};
  AddMethod<WriteCall<v1::CompareAndSetRequest, v1::CompareAndSetResponse>>(methods, node,
                                                                            Method::kCompareAndSet);
  AddMethod<WriteCall<v1::OpenSessionRequest, v1::OpenSessionResponse>>(methods, node,
                                                                        Method::kOpenSession);
  AddMethod<WriteCall<v1::CloseSessionRequest, v1::CloseSessionResponse>>(methods, node,
                                                                          Method::kCloseSession);
  AddMethod<ScanCall>(methods, node, Method::kScan);
  AddMethod<ScanStreamCall>(methods, node, Method::kScanStream);
}

}  // namespace firn::server
