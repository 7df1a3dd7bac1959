// SPDX-License-Identifier: Apache-2.0
//
// The replica completes reads and writes in batches on its own task, so its callbacks only post
// each call to a loop or a worker.
#include "server/services/kv_service.h"

#include <optional>
#include <utility>

#include "firn/v1/kv.pb.h"
#include "server/services/calls.h"
#include "server/services/page.h"
#include "server/services/service_context.h"
#include "server/services/validation.h"

namespace firn::server {

// --- Scans.
//
// Scan returns one page per call, linked by tokens. ScanStream sends all pages as fast as the
// client reads. Each scan holds at most one page in memory.

// Calls `reply` once the store is fresh enough for `consistency`.
void AwaitFreshness(Replica& replica, const v1::Consistency& consistency,
                    const std::function<void(CommandStatus)>& reply);

// Reads one page on a worker.
class ScanCall final : public TypedCall<v1::ScanRequest, v1::ScanResponse> {
 public:
  using TypedCall::TypedCall;

 private:
  void Begin() override;
  std::optional<RpcError> Resume();
  void ReadFirstPage();
  void ReadPage();
  void AttachPageToken();

  ScanPlan plan_;
  CommandStatus status_ = CommandStatus::kStopped;
  std::uint64_t pin_ = 0;
  std::optional<PinnedState> state_;
};

// Streams all pages, reading them on workers.
class ScanStreamCall final : public StreamCall {
 public:
  using StreamCall::StreamCall;

 private:
  google::protobuf::Message& request() override { return request_; }
  void Begin() override;
  void GoOn() override;
  void Open();
  void ReadPage();

  ScanPlan plan_;
  CommandStatus status_ = CommandStatus::kStopped;
  std::optional<PinnedState> state_;
  std::optional<Iterator> iterator_;  // Reads state_.
  v1::ScanRequest request_;
  v1::ScanResponse page_;
};

namespace {

constexpr std::uint64_t kStreamRetryMs = 1'000;

PinnedState PinNow(const Replica& replica) {
  std::shared_ptr<Engine> engine = replica.engine();
  Snapshot snapshot = engine->TakeSnapshot();
  return {.engine = std::move(engine), .snapshot = std::move(snapshot)};
}

}  // namespace

void AwaitFreshness(Replica& replica, const v1::Consistency& consistency,
                    const std::function<void(CommandStatus)>& reply) {
  if (consistency.has_stale()) {
    replica.ReadStale(consistency.stale().max_age_ms(), reply);
  } else {
    replica.Read(reply);
  }
}

// --- Scan.

void ScanCall::Begin() {
  if (IsClosed()) {
    return Refuse(node_.availability.WhyClosed());
  }
  auto plan = PlanOf(request_, node_.limits);
  if (const auto* refusal = std::get_if<RpcError>(&plan)) {
    return Refuse(*refusal);
  }
  plan_ = std::move(std::get<ScanPlan>(plan));
  if (!request_.page_token().empty()) {
    if (const auto refusal = Resume()) {
      return Refuse(*refusal);
    }
    return PostRead(node_.workers, [this] { ReadPage(); });
  }
  const auto read = [this](CommandStatus status) {
    status_ = status;
    PostRead(node_.workers, [this] { ReadFirstPage(); });
  };
  if (is_fresh()) {
    return read(CommandStatus::kDone);
  }
  AwaitFreshness(node_.replica, request_.consistency(), read);
}

std::optional<RpcError> ScanCall::Resume() {
  const auto token = TokenOf(request_, node_.seal, node_.id());
  if (const auto* refusal = std::get_if<RpcError>(&token)) {
    return *refusal;
  }
  const PageToken& left_off = std::get<PageToken>(token);
  pin_ = left_off.pin;
  state_ = node_.pins.Use(pin_);
  if (!state_) {
    return ScanExpired("the state at revision " + std::to_string(left_off.revision) +
                       " is not kept any more");
  }
  plan_.ContinueAfter(left_off.last_key);
  return std::nullopt;
}

void ScanCall::ReadFirstPage() {
  if (status_ != CommandStatus::kDone) {
    return Refuse(status_, RequestKind::kRead);
  }
  state_ = PinNow(node_.replica);
  if (NeedsRestart()) {
    return Post([this] { Restart(); });
  }
  ReadPage();
}

void ScanCall::ReadPage() {
  bool has_more = false;
  if (!plan_.is_empty()) {
    Iterator iterator = OpenScan(*state_, plan_);
    const Result<bool> filled = FillPage(iterator, plan_, node_.limits.page_bytes_max, response_);
    if (!filled) {
      return Refuse(RpcErrorOf(filled.error()));
    }
    has_more = *filled;
  }
  if (has_more) {
    AttachPageToken();
  } else if (pin_ != 0) {
    node_.pins.Finish(pin_);
  }
  Succeed();
}

void ScanCall::AttachPageToken() {
  if (pin_ == 0) {
    pin_ = node_.pins.Add(*state_);
  }
  response_.set_next_page_token(
      node_.seal.Seal({.node = node_.id(),
                       .pin = pin_,
                       .revision = state_->snapshot.sequence(),
                       .query = QueryHash(request_),
                       .last_key = response_.entries(response_.entries_size() - 1).key()}));
}

// --- ScanStream.

void ScanStreamCall::Begin() {
  if (!node_.availability.is_open()) {
    return Refuse(node_.availability.WhyClosed());
  }
  auto plan = PlanOf(request_, node_.limits);
  if (const auto* refusal = std::get_if<RpcError>(&plan)) {
    return Refuse(*refusal);
  }
  if (!request_.page_token().empty()) {
    return Refuse(InvalidRequest("a stream takes no page token: use Scan"));
  }
  plan_ = std::move(std::get<ScanPlan>(plan));
  if (!BeWatchedBy(node_.streams)) {
    return Refuse(Overloaded("too many scans are streamed", kStreamRetryMs));
  }
  const auto open = [this](CommandStatus status) {
    status_ = status;
    node_.workers.Post([this] { Open(); });
  };
  if (is_fresh()) {
    return open(CommandStatus::kDone);
  }
  AwaitFreshness(node_.replica, request_.consistency(), open);
}

void ScanStreamCall::Open() {
  if (status_ != CommandStatus::kDone) {
    return Refuse(RpcErrorOf(status_, RequestKind::kRead, LeaderOf(node_.replica)));
  }
  if (plan_.is_empty()) {
    return Succeed();
  }
  state_ = PinNow(node_.replica);
  if (HasAccessChanged()) {
    return AdmitAgain([this] { node_.workers.Post([this] { Open(); }); });
  }
  iterator_.emplace(OpenScan(*state_, plan_));
  ReadPage();
}

void ScanStreamCall::ReadPage() {
  page_.Clear();
  const Result<bool> filled = FillPage(*iterator_, plan_, node_.limits.page_bytes_max, page_);
  if (!filled) {
    return Refuse(RpcErrorOf(filled.error()));
  }
  if (*filled) {
    Send(page_);
  } else {
    SendLast(page_);
  }
}

void ScanStreamCall::GoOn() {
  node_.workers.Post([this] { ReadPage(); });
}

// --- Writes and point reads.

namespace {

template <typename Request, typename Response>
class WriteCall final : public TypedCall<Request, Response> {
 public:
  using TypedCall<Request, Response>::TypedCall;

 private:
  void Begin() override {
    if (this->IsClosed()) {
      return this->Refuse(this->node_.availability.WhyClosed());
    }
    WriteOrError validated = Validate(this->request_, this->node_.limits);
    if (const auto* refusal = std::get_if<RpcError>(&validated)) {
      return this->Refuse(*refusal);
    }
    write_ = std::move(std::get<ValidatedWrite>(validated));
    const Access& access = this->access();
    const Author author{.user = access.user(), .auth_revision = access.revision()};
    this->node_.replica.Submit(write_.AsCommand(author), this->MayForward(),
                               [this](const CommandReply& reply) {
                                 reply_ = reply;
                                 this->Post([this] { Complete(); });
                               });
  }

  void Complete() {
    if (reply_.status == CommandStatus::kDone &&
        reply_.outcome.code == Outcome::Code::kAuthChanged) {
      return this->Restart();
    }
    if (reply_.status != CommandStatus::kDone) {
      return this->Refuse(reply_.status, RequestKind::kWrite);
    }
    this->Conclude(Answer(reply_.outcome, this->response_));
  }

  ValidatedWrite write_;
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
    if (const auto refusal = CheckKey(request_.key(), node_.limits)) {
      return Refuse(*refusal);
    }
    if (is_fresh()) {
      status_ = CommandStatus::kDone;
      return ReadInMemory();
    }
    AwaitFreshness(node_.replica, request_.consistency(), [this](CommandStatus status) {
      status_ = status;
      Post([this] { ReadInMemory(); });
    });
  }

  void ReadInMemory() {
    if (IsAbandoned()) {
      return Refuse(Cancelled());
    }
    if (status_ != CommandStatus::kDone) {
      return Refuse(status_, RequestKind::kRead);
    }
    const Result<std::optional<TracedRead>> read =
        node_.replica.engine()->GetInMemory(request_.key());
    if (!read) {
      return Refuse(RpcErrorOf(read.error()));
    }
    if (!*read) {
      return PostRead(node_.workers, [this] { ReadFromDisk(); });
    }
    Show(**read);
  }

  void ReadFromDisk() {
    const Result<TracedRead> read = node_.replica.engine()->Get(request_.key(), {});
    if (!read) {
      return Refuse(RpcErrorOf(read.error()));
    }
    Show(*read);
  }

  void Show(const TracedRead& read) {
    if (NeedsRestart()) {
      return Post([this] { Restart(); });
    }
    if (read.value) {
      response_.set_found(true);
      response_.set_value(*read.value);
      response_.set_revision(read.sequence.value);
    }
    Succeed();
  }

  CommandStatus status_ = CommandStatus::kStopped;
};

}  // namespace

void AddKvService(MethodMap& methods, const ServiceContext& node) {
  AddMethod<GetCall>(methods, node, Method::kGet);
  AddMethod<WriteCall<v1::PutRequest, v1::PutResponse>>(methods, node, Method::kPut);
  AddMethod<WriteCall<v1::DeleteRequest, v1::DeleteResponse>>(methods, node, Method::kDelete);
  AddMethod<WriteCall<v1::BatchWriteRequest, v1::BatchWriteResponse>>(methods, node,
                                                                      Method::kBatchWrite);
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
