// SPDX-License-Identifier: Apache-2.0
#include "server/firn/follow_call.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "server/firn/change_pages.h"
#include "server/firn/view_read.h"
#include "server/member/replica_failure.h"

namespace firn::server {

void FollowCall::Receive(const v1::ChangesRequest& request, const Verdict& verdict) {
  request_ = request;
  permitted_at_ = verdict.access.revision();
  if (const std::optional<RpcError> error = PlanChangesHere(service_, request_, plan_)) {
    return outbox_->End(StatusOf(*error));
  }
  if (request_.limit() != 0) {
    return outbox_->End(StatusOf(InvalidRequest("Follow does not accept a limit: use Changes")));
  }
  slot_ = service_.polls.AcquireSlot({verdict.access.user(), stream_.credentials.address});
  slot_ != nullptr ? Confirm(verdict.is_fresh) : outbox_->End(StatusOf(service_.polls.TooMany()));
}

void FollowCall::Confirm(bool is_fresh) {
  if (!service_.availability.is_open()) {
    return outbox_->End(StatusOf(service_.availability.WhyClosed()));
  }
  constexpr std::chrono::milliseconds kWaitMin{100};  // Each answer costs a read of a quorum.
  const std::chrono::milliseconds asked = MillisecondsOf(request_.wait_ms());
  confirm_at_ = service_.clock.Now() +
                (asked.count() == 0 ? kChangeWaitMax : std::clamp(asked, kWaitMin, kChangeWaitMax));
  owes_response_ = true;
  AwaitFreshness(service_.replica, is_fresh, {}, [self = shared_from_this()](CommandStatus status) {
    self->service_.workers.Submit([self, status] {
      status == CommandStatus::kDone
          ? self->SendPage()
          : self->outbox_->End(StatusOfFailure(status, RequestKind::kRead, self->service_.replica));
    });
  });
}

void FollowCall::SendPageSoon() {
  service_.workers.Submit([self = shared_from_this()] { self->SendPage(); });
}

// A call parks only right after a read, because ChangePolls goes back to its revision for all.
void FollowCall::SendPage() {
  if (!outbox_->HasRoom()) {
    return;
  }
  v1::ChangesResponse page;
  if (const rpc::RpcStatus status = ReadPage(page); !status.ok()) {
    return outbox_->End(status);
  }
  rpc::Rope framed = stream_.call->Frame(page, {});
  const std::optional<rpc::ResponseCharge> admitted = outbox_->Admit(framed.size());
  if (!admitted) {
    return;
  }
  plan_.query.after = page.revision();
  if (std::exchange(owes_response_, page.has_more()) || page.has_more() ||
      !page.changes().empty()) {
    outbox_->Put(std::move(framed), Outbox::Framing::kFramed);
  }
  page.has_more() ? SendPageSoon() : Park();
}

rpc::RpcStatus FollowCall::ReadPage(v1::ChangesResponse& page) {
  if (has_left_ || !service_.availability.is_open()) {
    return StatusOf(has_left_ ? Cancelled() : service_.availability.WhyClosed());
  }
  if (owes_response_ || expiry_.HasPassed()) {  // A token expires without a new auth revision.
    const Verdict verdict = stream_.Check(request_, false);
    if (!verdict.status.ok()) {
      return verdict.status;
    }
    expiry_ = verdict.access.expiry();
  }
  std::optional<StoreView> view;
  do {  // The view must be of the auth revision that permits the call.
    if (rpc::RpcStatus permitted = stream_.Recheck(request_, permitted_at_, &expiry_);
        !permitted.ok()) {
      return permitted;
    }
    view = service_.replica.OpenView();
  } while (stream_.method.auth_revision() != permitted_at_);
  if (const std::optional<RpcError> error = ReadChangePage(service_, *view, plan_.query, page)) {
    return StatusOf(*error);
  }
  // Pushes go by the keyspace's number alone, so no call parks before its name is verified. If the
  // keyspace was dropped, its last changes precede the error.
  const std::optional<RpcError> missing =
      page.has_more() ? std::nullopt : service_.keyspaces.Verify(*view, plan_.keyspaces);
  page.set_has_more(page.has_more() || missing.has_value());
  return missing && page.changes().empty() ? StatusOf(*missing) : rpc::RpcStatus();
}

void FollowCall::Park() {
  const auto wake = [self = shared_from_this()](std::uint64_t revision, bool has_change) {
    self->plan_.query.after = revision;
    if (has_change || self->has_left_) {
      self->SendPageSoon();
    } else {
      self->Confirm(false);
    }
  };
  service_.polls.Park({.span = plan_.query.span,
                       .after = plan_.query.after,
                       .deadline = confirm_at_,
                       .auth_revision = permitted_at_,
                       .is_abandoned = [this] { return has_left_.load(); },
                       .wake = wake,
                       .push = std::bind_front(&FollowCall::Push, this)});
}

// After a refusal, HasRoomAgain may run at once on another thread.
bool FollowCall::Push(std::uint64_t after, rpc::Rope response) {
  plan_.query.after = after;
  if (expiry_.HasPassed()) {
    SendPageSoon();
    return false;
  }
  if (!outbox_->HasRoom()) {
    return false;
  }
  const std::optional<rpc::ResponseCharge> admitted = outbox_->Admit(response.size());
  if (admitted) {
    outbox_->Put(std::move(response));
  }
  return admitted.has_value();
}

}  // namespace firn::server
