// SPDX-License-Identifier: Apache-2.0
//
// Database::Transact for a body that is asynchronous. The caller runs the body in its own language,
// and db/transact.cc decides all the rest:
//
//   do {
//     if (attempts->needs_turn()) { await attempts->AwaitTurn(); }
//     await body(attempts->Begin());  // Its other calls belong to attempts->body().
//     verdict = await attempts->End(…);
//   } while (verdict.runs_again);
#pragma once

#include <memory>

#include "db/async/loop.h"
#include "db/async/transaction_source.h"
#include "db/transaction_attempts.h"

namespace firn::async {

class Attempts : public std::enable_shared_from_this<Attempts> {
 public:
  struct Verdict {
    Result<void> outcome{};
    bool runs_again = false;
  };

  // It is nested in the loop's current body, if there is one.
  Attempts(const Loop& loop, Handle database);
  ~Attempts() { Abandon(); }
  Attempts(const Attempts&) = delete;
  Attempts& operator=(const Attempts&) = delete;

  std::shared_ptr<const Body> body() const { return body_; }
  // Only an attempt in a directory that takes a hold must wait before it begins.
  bool needs_turn() const { return policy_ != nullptr && policy_->needs_turn(); }
  Task<void> AwaitTurn();
  // See TransactionAttempts.
  void AvoidTentativeReads() { policy_->AvoidTentativeReads(); }
  // Does not block. Do not call it after Abandon.
  std::shared_ptr<TransactionSource> Begin();
  // Call once after each Begin. Commits after the body's reads, unless the body has failed. Any
  // error serves for that: the verdict returns it, or runs the body again if the snapshot was lost
  // or the mirror was stale. If the cluster cannot tell the latter, the verdict has that error
  // instead. The task fails only if it was cancelled or abandoned before it could commit.
  Task<Verdict> End(Result<void> body, WriteOptions options);
  // Ends the transaction and its hold, or lets the task that is using them do so.
  void Abandon();

 private:
  static Task<void> AwaitTurnIn(std::shared_ptr<Attempts> self);
  Task<Verdict> Decide(const TransactionSource& source, Transaction& transaction,
                       Result<void> outcome, WriteOptions options);
  void ForgetHold();

  const Handle database_;
  const std::shared_ptr<HoldRequests> hold_requests_;
  const std::shared_ptr<HoldQuota> hold_quota_;
  const std::shared_ptr<Body> body_;
  std::unique_ptr<HoldQuota::Share> hold_share_;
  std::shared_ptr<TransactionAttempts> policy_;  // Null once abandoned.
  std::shared_ptr<TransactionSource> current_;
};

}  // namespace firn::async
