// SPDX-License-Identifier: Apache-2.0
#include "db/async/attempts.h"

#include <utility>

#include "db/database_handle.h"
#include "db/remote/remote_transaction.h"

namespace firn::async {

Attempts::Attempts(const Loop& loop, Handle database)
    : database_(std::move(database)),
      hold_requests_(loop.hold_requests()),
      hold_quota_(loop.hold_quota()),
      body_(std::make_shared<Body>(Body{.outer = loop.body()})),
      policy_(AsynchronousAttemptsOf(*database_)) {}

Task<void> Attempts::AwaitTurn() { return AwaitTurnIn(shared_from_this()); }

// A request within another hold must not queue, because those before it may wait for that hold.
Task<void> Attempts::AwaitTurnIn(std::shared_ptr<Attempts> self) {
  TaskRunner* const runner = co_await CurrentRunner();
  const std::shared_ptr<TransactionAttempts> policy = self->policy_;
  if (policy == nullptr) {
    co_return CancelledCall();
  }
  const void* holder = self->body_->holder();
  const bool is_nested = holder != nullptr;
  std::unique_ptr<HoldRequests::Place> place;
  if (is_nested) {
    policy->NoteSharedHolder();
  } else {
    holder = self->body_.get();
    place = std::make_unique<HoldRequests::Place>(
        self->hold_requests_, internal::DatabaseHandle::Of(*self->database_).identity(),
        policy->keys_to_hold()->reads);
    FIRN_CO_TRY(co_await place->AwaitTurn());
  }
  std::unique_ptr<HoldQuota::Share> share;
  const auto job = [&] {
    share = is_nested ? nullptr : std::make_unique<HoldQuota::Share>(self->hold_quota_);
    return policy->AwaitTurn();
  };
  FIRN_CO_TRY(co_await Offload(JobKind::kHold, job, holder));
  self->body_->local_holder = holder;
  self->hold_share_ = std::move(share);
  if (runner->is_cancelled() || self->policy_ == nullptr) {
    self->Abandon();
    co_return CancelledCall();
  }
  co_return {};
}

std::shared_ptr<TransactionSource> Attempts::Begin() {
  Transaction transaction = policy_->Begin();
  body_->remote_hold = policy_->remote_hold();
  std::function<std::unique_ptr<HoldRequests::Place>()> queue_hold_request;
  if (body_->remote_hold != nullptr) {
    queue_hold_request = [hold = body_->remote_hold, outer = body_->outer, queue = hold_requests_,
                          database = internal::DatabaseHandle::Of(*database_).identity()] {
      return hold->is_requested() || (outer != nullptr && outer->is_in_hold())
                 ? nullptr
                 : std::make_unique<HoldRequests::Place>(queue, database, hold->keys());
    };
  }
  current_ = std::make_shared<TransactionSource>(std::move(transaction), database_->is_remote(),
                                                 std::move(queue_hold_request));
  return current_;
}

Task<Attempts::Verdict> Attempts::End(Result<void> body, WriteOptions options) {
  if (current_ == nullptr) {
    return ReadyTask<Verdict>(CancelledCall());
  }
  return current_->End<Verdict>([self = shared_from_this(), source = current_.get(),
                                 body = std::move(body), options](Transaction& transaction) {
    return self->Decide(*source, transaction, body, options);
  });
}

Task<Attempts::Verdict> Attempts::Decide(const TransactionSource& source, Transaction& transaction,
                                         Result<void> outcome, WriteOptions options) {
  const std::shared_ptr<TransactionAttempts> policy = policy_;
  if (outcome && database_->is_remote()) {
    outcome = co_await remote::RemoteTransaction::Of(transaction).SendCommit(options);
  } else if (outcome) {
    std::function<Result<void>()> commit = [&] { return policy->Commit(transaction, options); };
    outcome = co_await source.CommitLocally(transaction, std::move(commit), body_->holder());
  }
  if (!outcome && database_->is_remote()) {
    const Result<void> valid =
        co_await remote::RemoteTransaction::Of(transaction).ValidateFailure();
    outcome = valid ? outcome : valid;
  }
  TaskRunner* const runner = co_await CurrentRunner();
  const bool runs_again = policy->EndAttempt(transaction, outcome);
  ForgetHold();
  current_ = nullptr;
  if (runs_again && (policy_ == nullptr || runner->is_cancelled())) {
    co_return Verdict{CancelledCall()};
  }
  co_return Verdict{std::move(outcome), runs_again};
}

void Attempts::Abandon() {
  if (const std::shared_ptr<TransactionSource> current = std::exchange(current_, nullptr)) {
    current->Discard();
  }
  ForgetHold();
  body_->outer = nullptr;
  policy_ = nullptr;
}

void Attempts::ForgetHold() {
  body_->remote_hold = nullptr;
  body_->local_holder = nullptr;
  hold_share_ = nullptr;
}

}  // namespace firn::async
