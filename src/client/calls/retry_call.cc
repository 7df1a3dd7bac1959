// SPDX-License-Identifier: Apache-2.0
#include "client/calls/retry_call.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/backoff.h"
#include "client/calls/metadata.h"

namespace firn::client {
namespace {

// A login or OpenSession with the same deadline as its waiter gets this long to report its error.
constexpr std::chrono::milliseconds kQueueGrace{20};

}  // namespace

RetryLoop::Call::Call(RetryLoop& retry_loop, CallSpec&& spec, Done done)
    : retry_loop_(retry_loop), spec_(std::move(spec)), done_(std::move(done)) {
  began_ = Now() - spec_.time_spent;
  deadline_ = began_ + timeout();
}

void RetryLoop::Call::Prepare() {
  if (is_cancelled_) {
    return Fail(FailureKind::kUnavailable, kInterrupted);
  }
  for (const auto& [name, value] : spec_.options.metadata) {
    if (const Result<void> valid = CheckMetadata(name, value); !valid) {
      return Fail(FailureKind::kInvalid, valid.error().context);
    }
  }
  if (!FollowCluster()) {
    return Fail(FailureKind::kUnavailable, "another cluster has replaced the one that was called");
  }
  if (awaits_unknown_writes_ && retry_loop_.unknown_writes_.has_unsettled()) {
    return AwaitUnknownWrites();
  }
  awaits_unknown_writes_ = false;
  if (needs_place_ && !has_place_) {
    has_place_ = retry_loop_.held_writes_.TryTake();
    if (!has_place_) {
      return TakePlace();
    }
  }
  if (retry_loop_.tokens_.can_log_in()) {
    token_ = retry_loop_.tokens_.current();
    if (token_ == nullptr && !spec_.method.is_public) {
      return LogIn();
    }
  }
  if (spec_.method.retry != RetryPolicy::kWithRequestId || tag_.session != 0) {
    return Send();
  }
  TakeRequestId();
}

Reply<RetryLoop::Answer> RetryLoop::Call::Await() {
  Transport& transport = retry_loop_.transport();
  if (!transport.Await(
          waiter_, [this] { Prepare(); }, spec_.is_interrupted) &&
      !transport.Await(waiter_, [this] { Cancel(); }, nullptr)) {
    return Failure{is_write() ? FailureKind::kUnknownOutcome : FailureKind::kUnavailable,
                   kInterrupted};
  }
  return std::move(reply_);
}

void RetryLoop::Call::Cancel() {
  retry_loop_.transport().Cancel(is_cancelled_);
  if (spec_.on_cancel) {
    spec_.on_cancel();
  }
  DeliverIfCancelled();
}

std::chrono::nanoseconds RetryLoop::Call::ExpireIfQueued() {
  std::chrono::nanoseconds until = queued_until_;
  if (awaits_place_) {
    until = std::max(until, retry_loop_.held_writes_.progress_at() + timeout());
  }
  if (Now() < until) {
    return until;
  }
  if (Unpark()) {
    Deliver(FailureOf(FailureKind::kUnavailable, last_error_.text().empty()
                                                     ? "timed out waiting for a session or a login"
                                                     : last_error_.text()));
  }
  return kNotQueued;
}

// A call is parked while it waits for an id, a token, a place, a fence or an alarm. The thread
// that unparks it continues it. After a cancellation or an expiry, the late callback only tells the
// loop that the call has finished.
void RetryLoop::Call::Park() {
  is_parked_ = true;
  DeliverIfCancelled();
}

bool RetryLoop::Call::Unpark() {
  queued_until_ = kNotQueued;
  return is_parked_.exchange(false);
}

// Parks the call behind work that it shares with others, and that may outlast its deadline.
// `enqueue` returns true if that work ends in time. This saves the alarm, and thus a thread.
void RetryLoop::Call::Queue(const std::function<bool()>& enqueue) {
  if (Remaining().count() <= 0) {
    return TimeOut();
  }
  retry_loop_.BeginTask();
  const std::chrono::nanoseconds until = deadline_ + kQueueGrace;
  Park();
  queued_until_ = until;
  retry_loop_.EndTask(enqueue() ? kNotQueued : queued_until_.load());
}

void RetryLoop::Call::DeliverIfCancelled() {
  if (is_cancelled_ && Unpark()) {
    Deliver(FailureOf(FailureKind::kUnavailable, kInterrupted));
  }
}

// Moves the call to the client's current cluster, if that is safe. A request id means nothing
// there, and the backup that it was restored from may contain an earlier attempt.
bool RetryLoop::Call::FollowCluster() {
  const std::uint64_t current = retry_loop_.cluster_id_;
  if (current == cluster_id_) {
    return true;
  }
  if (spec_.only_cluster || (maybe_applied_ && is_write())) {
    return false;
  }
  if (tag_.session != 0) {
    sessions().Return(std::exchange(tag_, {}));
  }
  cluster_id_ = current;
  search_ = {};
  return true;
}

void RetryLoop::Call::AwaitUnknownWrites() {
  static constexpr const char* kStep = "not sent, because an earlier write is not settled yet: ";
  if (last_error_.text().empty()) {
    last_error_.Set(std::string(kStep) + "timed out waiting for the cluster");
  }
  Queue([this] {
    retry_loop_.unknown_writes_.SettleAll([self = shared_from_this()](const Failure* failure) {
      if (!self->Unpark()) {
        return self->retry_loop_.OnCallFinished(*self);
      }
      if (failure != nullptr) {
        return self->OnPreparationFailed(kStep, *failure);
      }
      self->awaits_unknown_writes_ = false;
      self->last_error_.Set("");
      self->Prepare();
    });
    return false;
  });
}

void RetryLoop::Call::LogIn() {
  Queue([this, remaining = Remaining()] {
    return retry_loop_.tokens_.Take(
        remaining, [self = shared_from_this()](const Reply<Tokens::Token>& token) {
          if (!self->Unpark()) {
            return self->retry_loop_.OnCallFinished(*self);
          }
          token ? self->Prepare() : self->OnPreparationFailed("cannot log in: ", token.error());
        });
  });
}

// The deadline starts anew with those of the writes ahead, so only an outage ends this wait.
void RetryLoop::Call::TakePlace() {
  last_error_.Set("timed out behind other writes that wait for a transaction's hold",
                  rpc::Cause::kKeysHeld);
  awaits_place_ = true;
  Queue([this] {
    retry_loop_.held_writes_.Take([self = shared_from_this()] {
      if (!self->Unpark()) {
        self->retry_loop_.OnCallFinished(*self);
        return false;
      }
      self->awaits_place_ = false;
      self->has_place_ = true;
      self->last_error_.Set("");
      self->began_ = std::max(self->began_, self->retry_loop_.held_writes_.progress_at());
      self->deadline_ = self->began_ + self->timeout();
      self->Prepare();
      return true;
    });
    return false;
  });
}

void RetryLoop::Call::TakeRequestId() {
  if (const std::optional<RequestTag> tag = sessions().TryTake()) {
    return OnRequestId(*tag);
  }
  Queue([this, has_full_time = Remaining() + kQueueGrace >= retry_loop_.options_.timeout] {
    const bool opens = sessions().Take([self = shared_from_this()](const Reply<RequestTag>& tag) {
      if (self->Unpark()) {
        return self->OnRequestId(tag);
      }
      if (tag) {
        self->sessions().Return(*tag);
      }
      self->retry_loop_.OnCallFinished(*self);
    });
    return opens && has_full_time;
  });
}

void RetryLoop::Call::OnRequestId(const Reply<RequestTag>& tag) {
  if (tag) {
    tag_ = *tag;
    request_.clear();
    return Send();
  }
  OnPreparationFailed("cannot open a session: ", tag.error());
}

void RetryLoop::Call::OnPreparationFailed(const char* step, const Failure& failure) {
  last_error_.Set(step + failure.context, failure.cause);
  if (failure.kind != FailureKind::kUnavailable) {
    return Fail(failure.kind, last_error_.text());
  }
  if (retry_loop_.AllUnreachable(spec_.options.endpoint)) {
    return TimeOut();
  }
  Wait(Milliseconds(0), true);
}

// Schedules the next attempt after a backoff of at least `least`.
void RetryLoop::Call::Wait(Milliseconds least, bool awaits_leader) {
  resends_ = 0;
  WaitFacts facts{.wait = least,
                  .remaining = Remaining(),
                  .call_age = Now() - began_,
                  .retry_timeout = spec_.options.retry_timeout};
  const Milliseconds limit = BackoffLimit({.limits = retry_loop_.options_.back_off,
                                           .waits = waits_++,
                                           .call_age = facts.call_age,
                                           .awaits_leader = awaits_leader});
  {
    const MutexLock lock(retry_loop_.mutex_);
    facts.wait += FullJitter(limit, retry_loop_.random_);
    facts.is_closing = retry_loop_.is_closing_;
  }
  switch (JudgeWait(facts)) {
    case WaitVerdict::kClientClosed: return Fail(FailureKind::kClosed, last_error_.text());
    case WaitVerdict::kPastDeadline:
    case WaitVerdict::kPastRetryTimeout: return TimeOut();
    case WaitVerdict::kWait: break;
  }
  Park();
  retry_loop_.deps_.alarms->After(facts.wait, [self = shared_from_this()] {
    if (self->Unpark()) {
      return self->Prepare();
    }
    self->retry_loop_.OnCallFinished(*self);
  });
}

void RetryLoop::Call::TimeOut() {
  Fail(FailureKind::kUnavailable,
       last_error_.text().empty() ? "deadline exceeded" : last_error_.text());
}

// An earlier attempt may have been applied, regardless of how the last one failed.
Failure RetryLoop::Call::FailureOf(FailureKind kind, const std::string& context) const {
  const bool implies_not_applied = kind != FailureKind::kServer && kind != FailureKind::kClosed;
  const bool is_unknown = maybe_applied_ && is_write() && implies_not_applied;
  return {is_unknown ? FailureKind::kUnknownOutcome : kind, context,
          context == last_error_.text() ? last_error_.cause() : rpc::Cause::kUnspecified};
}

void RetryLoop::Call::Finish(Reply<Answer>&& reply) {
  Deliver(std::move(reply));
  retry_loop_.OnCallFinished(*this);
}

// An unknown write keeps its id until it is settled, so that the session cannot forget it.
void RetryLoop::Call::Deliver(Reply<Answer>&& reply) {
  if (tag_.session != 0 && !reply && maybe_applied_) {
    const WriteId id{cluster_id_, tag_.session, tag_.sequence,
                     spec_.has_commit_list ? std::optional(0U) : std::nullopt};
    reply =
        Failure{reply.error().kind, WithWriteId(reply.error().context, id), reply.error().cause};
    retry_loop_.unknown_writes_.Add(id, spec_.options.endpoint);
  } else if (tag_.session != 0) {
    sessions().Return(tag_);
  }
  if (std::exchange(has_place_, false)) {
    if (reply || reply.error().kind == FailureKind::kConflict) {
      retry_loop_.held_writes_.NoteProgress(Now());
    }
    retry_loop_.held_writes_.Return();
  }
  if (done_) {
    return done_(std::move(reply));
  }
  reply_ = std::move(reply);
  retry_loop_.transport().Notify(waiter_);
}

}  // namespace firn::client
