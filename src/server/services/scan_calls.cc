// SPDX-License-Identifier: Apache-2.0
#include "server/services/scan_calls.h"

#include <optional>
#include <utility>

#include "firn/v1/kv.pb.h"
#include "server/services/page.h"
#include "server/services/unary_call.h"

namespace firn::server {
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

// --- One page.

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

// The next page.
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

// --- All pages.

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

}  // namespace firn::server
