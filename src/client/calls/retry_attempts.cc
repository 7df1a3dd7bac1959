// SPDX-License-Identifier: Apache-2.0
//
// Sends the attempts of a call, and carries out what next_step.h decides after each failure.
#include <algorithm>
#include <utility>
#include <vector>

#include "base/text/hex.h"
#include "client/calls/fence.h"
#include "client/calls/retry_call.h"

namespace firn::client {

void RetryLoop::Call::Send() {
  if (retry_loop_.is_closing()) {
    return Fail(FailureKind::kClosed, "the client was closed");
  }
  if (request_.empty()) {
    request_ = spec_.encode(tag_);
  }
  sent_at_ = Now();
  const auto remaining = std::chrono::duration_cast<Milliseconds>(deadline_ - sent_at_);
  if (remaining.count() <= 0) {
    return TimeOut();
  }
  OutgoingRequest outgoing{
      .path = spec_.method.path, .endpoint = spec_.options.endpoint, .request = request_};
  outgoing.is_cancelled = &is_cancelled_;
  outgoing.metadata = spec_.options.metadata;
  if (token_ != nullptr && !token_->empty()) {
    outgoing.metadata.emplace_back("token", *token_);
  }
  if (cluster_id_ != 0) {
    outgoing.metadata.emplace_back(kClusterMetadata, text::HexNumber(cluster_id_, 16));
  }
  outgoing.may_forward = IsForwardingTurn(++attempts_);
  const bool has_untried_node = !is_pinned() && Route(outgoing);
  endpoint_ = outgoing.endpoint;
  const AttemptFacts facts{.number = attempts_,
                           .timeouts = timeouts_,
                           .was_answer_cut_off = was_answer_cut_off_,
                           .request_bytes = request_.size(),
                           .remaining = remaining,
                           .usual = retry_loop_.options_.attempt_timeout,
                           .least = spec_.attempt_time_min,
                           .is_slow_method = spec_.method.is_slow,
                           .is_repeatable = is_repeatable(),
                           .waits_for_holds = spec_.waits_for_holds,
                           .has_untried_node = has_untried_node};
  outgoing.timeout = DecideAttemptTime(facts).timeout;
  outgoing.timeout_max = remaining + std::max(spec_.transfer_timeout - timeout(), Milliseconds(0));
  if (spec_.method.is_paged || retry_loop_.options_.finishes_transfers) {
    outgoing.overtime = std::max(spec_.transfer_timeout, timeout());
  }
  auto done = [self = shared_from_this()](Attempt&& attempt) {
    self->OnAttemptDone(std::move(attempt));
  };
  if (spec_.send) {
    return spec_.send(std::move(outgoing), std::move(done));
  }
  retry_loop_.deps_.transport->Send(std::move(outgoing), std::move(done));
}

bool RetryLoop::Call::Route(OutgoingRequest& outgoing) {
  const MutexLock lock(retry_loop_.mutex_);
  const bool is_read = spec_.method.is_local;
  bool is_shortcut = false;
  if (const std::string* searched = search_.cluster_id() == 0
                                        ? nullptr
                                        : search_.NextOf(retry_loop_.endpoints_.addresses())) {
    outgoing.endpoint = *searched;
  } else {
    outgoing.endpoint =
        is_read ? retry_loop_.endpoints_.NextForRead() : retry_loop_.endpoints_.Next();
    is_shortcut = outgoing.endpoint != retry_loop_.endpoints_.Next();
  }
  outgoing.may_forward =
      outgoing.may_forward || is_read || retry_loop_.endpoints_.ShouldForward(sent_at_);
  if (const KnownAddress* known = retry_loop_.endpoints_.Find(outgoing.endpoint)) {
    outgoing.failed_at = known->failed_at;
    if (IsWatched()) {
      outgoing.patience = PatienceWith(*known, request_.size(), timeouts_);
      outgoing.on_overdue = [&loop = retry_loop_, is_shortcut](const std::string& address,
                                                               std::chrono::nanoseconds waited) {
        return loop.OnOverdue(is_shortcut, address, waited);
      };
    }
  }
  return retry_loop_.endpoints_.HasUntried(outgoing.endpoint, tried_);
}

// Whether an attempt may end early: the call must be able to try again, and must expect a prompt
// answer.
bool RetryLoop::Call::IsWatched() const {
  return retry_loop_.options_.read_routes && is_repeatable() && !spec_.method.is_slow &&
         !spec_.method.is_long_poll;
}

void RetryLoop::Call::OnAttemptDone(Attempt&& attempt) {
  if (!attempt.endpoint.empty()) {
    endpoint_ = attempt.endpoint;
  }
  RecordAttempt(attempt);
  if (attempt.code == rpc::RpcCode::kOk) {
    if (spec_.method.is_long_poll && !is_pinned()) {
      retry_loop_.UpdateEndpoints([this](Endpoints& endpoints, Endpoints::Time now) {
        return endpoints.OnLongPoll(endpoint_, now);
      });
    }
    return Finish(Answer{.response = std::move(attempt.response), .endpoint = endpoint_});
  }
  if (!is_pinned() && !is_cancelled_ && !attempt.was_refused) {
    tried_.insert(endpoint_);
    SearchCluster(attempt);
  }
  const Diagnosis diagnosis = Review(attempt);
  if (IsUnrelated(attempt)) {
    last_error_.OnUnrelatedNode(endpoint_, attempt, cluster_id_);
  } else {
    last_error_.OnAttempt(endpoint_, attempt, diagnosis);
  }
  maybe_applied_ = (maybe_applied_ || diagnosis.maybe_applied) && !IsRejectionByLog(attempt);
  const NextStep step = DecideNextStep(FactsOf(attempt, diagnosis));
  Learn(step.reason, attempt);
  TakeStep(step);
}

// Records the attempt's timeout and reachability information.
void RetryLoop::Call::RecordAttempt(const Attempt& attempt) {
  const bool timed_out = attempt.code == rpc::RpcCode::kDeadlineExceeded;
  timeouts_ += timed_out && !IsForwardingTurn(attempts_) ? 1 : 0;
  was_answer_cut_off_ = timed_out && attempt.has_begun;
  const MutexLock lock(retry_loop_.mutex_);
  retry_loop_.endpoints_.OnAttempt(endpoint_, attempt, Now());
  if (attempt.code == rpc::RpcCode::kOk && !is_pinned()) {
    retry_loop_.endpoints_.OnSuccess(endpoint_);
  }
}

bool RetryLoop::Call::IsUnrelated(const Attempt& attempt) const {
  return AreUnrelated(retry_loop_.origin_id_, attempt.detail.foreign_origin);
}

void RetryLoop::Call::SearchCluster(const Attempt& attempt) {
  const std::vector<std::string>& named = retry_loop_.options_.endpoints;
  // A timeout just before the deadline says nothing about the node.
  const bool was_cut_short =
      attempt.code != rpc::RpcCode::kUnavailable && Now() - sent_at_ < timeout() / 16;
  if (attempt.detail.foreign_cluster != 0) {
    if (search_.cluster_id() == 0) {
      tried_ = {endpoint_};  // A search visits each node anew.
    }
    const bool is_named = std::ranges::find(named, endpoint_) != named.end();
    search_.OnForeignNode(endpoint_, attempt.detail, is_named && !IsUnrelated(attempt));
  } else if (attempt.was_sent) {
    search_ = {};
  } else if (!was_cut_short) {
    search_.OnUnreachable(endpoint_);
  }
  const MutexLock lock(retry_loop_.mutex_);
  // After a drain, the old cluster's sessions are being closed.
  if (search_.NextOf(retry_loop_.endpoints_.addresses()) == nullptr &&
      retry_loop_.cluster_id_ == cluster_id_ && !retry_loop_.is_drained_) {
    retry_loop_.origin_id_ = search_.origin_id();
    retry_loop_.cluster_id_ = search_.cluster_id();
    retry_loop_.endpoints_.MoveToCluster(search_.cluster_id(), search_.address());
  }
}

Diagnosis RetryLoop::Call::Review(const Attempt& attempt) const {
  Diagnosis diagnosis = Diagnose(attempt);
  if (attempt.code == rpc::RpcCode::kUnauthenticated && token_ != nullptr) {
    diagnosis.remedy = Remedy::kRenewToken;
  } else if (spec_.waits_for_holds && diagnosis.remedy == Remedy::kRetrySameNode &&
             CauseOf(attempt) == rpc::Cause::kKeysHeld) {
    diagnosis.remedy = Remedy::kKeepPlace;
  }
  if (spec_.review && !is_cancelled_) {
    spec_.review(attempt, diagnosis);
  }
  return diagnosis;
}

FailureFacts RetryLoop::Call::FactsOf(const Attempt& attempt, const Diagnosis& diagnosis) const {
  return {
      .diagnosis = diagnosis,
      .retry_after_ms = attempt.detail.retry_after_ms,
      .names_itself = attempt.detail.leader_address == endpoint_,
      .was_refused = attempt.was_refused,
      .maybe_applied = maybe_applied_,
      .is_repeatable = is_repeatable(),
      .has_request_id = tag_.session != 0,
      .is_pinned = is_pinned(),
      .is_cancelled = is_cancelled_,
      .resends = resends_,
      .renewals = renewals_,
      .is_cluster_absent = !attempt.was_sent && retry_loop_.AllUnreachable(spec_.options.endpoint),
      .is_cluster_replaced = retry_loop_.cluster_id_ != cluster_id_};
}

void RetryLoop::Call::Learn(StepReason reason, const Attempt& attempt) {
  switch (reason) {
    case StepReason::kRedirected:
    case StepReason::kRedirectLoop:
      return retry_loop_.UpdateEndpoints([&](Endpoints& endpoints, Endpoints::Time now) {
        return endpoints.OnRedirect(endpoint_, attempt.detail.leader_address,
                                    spec_.method.needs_leader, now);
      });
    case StepReason::kNodeCannotServe:
      return retry_loop_.UpdateEndpoints([&](Endpoints& endpoints, Endpoints::Time now) {
        return endpoints.OnFailure(endpoint_, spec_.method.is_local, now);
      });
    case StepReason::kSessionExpiredInDoubt: return sessions().Expired(tag_.session);
    case StepReason::kSessionExpired:
      sessions().Expired(std::exchange(tag_, {}).session);
      ++renewals_;
      return;
    case StepReason::kTokenExpired:
      retry_loop_.tokens_.Expired(token_);
      ++renewals_;
      return;
    case StepReason::kClusterReplaced: ++renewals_; return;
    default: return;
  }
}

void RetryLoop::Call::TakeStep(const NextStep& step) {
  switch (step.action) {
    case StepAction::kFail:
      return Fail(step.kind,
                  step.reason == StepReason::kCancelled ? kInterrupted : last_error_.text());
    case StepAction::kResend: ++resends_; return Send();
    case StepAction::kPrepare: return Prepare();
    case StepAction::kBackOff: return Wait(step.wait_min, false);
    case StepAction::kAwaitLeader: return Wait(step.wait_min, true);
    case StepAction::kKeepPlace: return KeepPlace();
  }
}

// The call's deadline counts from its next attempt. A write gives up its id, which would block the
// session's window. The leader knows it again by its session and its content.
void RetryLoop::Call::KeepPlace() {
  if (tag_.session != 0 && !maybe_applied_) {
    sessions().Return(std::exchange(tag_, {}));
    needs_place_ = spec_.needs_place != CallSpec::Place::kNever;
  }
  const std::chrono::nanoseconds now = Now();
  const std::chrono::nanoseconds due = sent_at_ + HeldInterval(request_.size());
  if (needs_place_) {
    retry_loop_.held_writes_.NoteProgress(now);
  }
  began_ = std::max(now, due);
  deadline_ = began_ + timeout();
  attempts_ = 0;  // A forwarding turn would end before the leader answers.
  waits_ = 0;
  if (due <= now) {
    return Prepare();
  }
  Wait(std::chrono::ceil<Milliseconds>(due - now), false);
}

}  // namespace firn::client
