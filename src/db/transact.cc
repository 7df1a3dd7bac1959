// SPDX-License-Identifier: Apache-2.0
//
// Implements Database::Transact, the retry loop of every language (decision 32).
#include "db/transact.h"

#include <algorithm>
#include <bit>
#include <chrono>
#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "db/database_handle.h"
#include "db/engine_core.h"
#include "db/hold_margin.h"
#include "db/remote/remote_transaction.h"
#include "db/transaction_attempts.h"
#include "db/tree/event_log.h"
#include "db/write/write_path.h"
#include "firn/database.h"

namespace firn {

namespace {

// These attempts hold no writer back.
constexpr std::uint64_t kOptimisticAttempts = 4;
// On a cluster, a conflict costs as much as a commit.
constexpr std::uint64_t kRemoteOptimisticAttempts = 1;
// The leader cannot see a deadlock of bodies that write outside their transactions, which then
// costs a timeout. So only later attempts keep their hold during such a write.
constexpr std::uint64_t kYieldingAttempts = 12;
// A proxy that spreads a client's calls over the members would lose snapshots for ever.
constexpr int kLostSnapshotsMax = 16;
// After this many holds that were too narrow, a transaction holds the bounds of its scans.
constexpr int kMarginMissesMax = 2;
// After this many, it holds all keys.
constexpr int kMissesMax = 4;
// If holds have not helped by this attempt, they become exponentially rarer.
constexpr std::uint64_t kUsualAttemptsMax = 32;
// They also do after this many that covered all reads in vain. A key was expiring then, or the
// leader has skipped the hold, and the same may well happen to the next one.
constexpr int kFutileHoldsMax = 3;
// A hold that times out has stalled writers, probably because the body waits for one.
constexpr int kHoldTimeoutsMax = 3;
constexpr std::chrono::nanoseconds kHoldLimitMin = std::chrono::seconds(1);

thread_local const void* running_fiber = nullptr;
thread_local std::uint64_t fiber_switches = 0;

// Learns from the attempts that conflicted what the next one must hold.
class HoldPlan {
 public:
  explicit HoldPlan(std::uint64_t optimistic_attempts)
      : optimistic_attempts_(optimistic_attempts) {}

  bool NeedsKeys(std::uint64_t attempt) const { return Holds(attempt) || Holds(attempt + 1); }
  bool Holds(std::uint64_t attempt) const {
    const bool is_promising = attempt <= kUsualAttemptsMax && futile_holds_ < kFutileHoldsMax;
    return attempt > optimistic_attempts_ && timeouts_ < kHoldTimeoutsMax &&
           (is_promising || std::has_single_bit(attempt));
  }

  void AddKeys(const TransactionKeys& attempt) {
    for (const ScanBounds& scan : attempt.scan_bounds.RangesIn({})) {
      for (ScanBounds& margin : MarginsOf(scan, attempt.used.reads)) {
        keys_.reads.AddRange(std::move(margin));
      }
    }
    read_.AddAll(attempt.used.reads);
    keys_.reads.AddAll(attempt.used.reads);
    keys_.writes.AddAll(attempt.used.writes);
    keys_.renewed.insert(attempt.used.renewed.begin(), attempt.used.renewed.end());
  }

  // A hold on all keys runs alone, so nothing can disturb it.
  void NoteFailedHold(const TransactionKeys& attempt, const HoldOutcome& hold) {
    const bool is_miss = keys_.reads.AddAll(attempt.used.reads) || hold.is_disturbed;
    if (is_miss && ++misses_ == kMissesMax) {
      keys_.reads.AddRange({});
      keys_.writes.AddRange({});
    }
    AddKeys(attempt);
    timeouts_ += hold.has_timed_out && !hold.is_disturbed ? 1 : 0;
    is_own_conflict_ = hold.own_writes.Overlaps(attempt.used.reads);
    const bool is_unexplained = !is_own_conflict_ && !is_miss;
    has_other_cause_ |= is_unexplained;
    futile_holds_ += is_unexplained && !hold.has_timed_out && !hold.has_yielded ? 1 : 0;
  }

  void NoteConflict(const std::optional<TransactionKeys>& attempt,
                    const std::optional<HoldOutcome>& hold) {
    if (attempt) {
      hold ? NoteFailedHold(*attempt, *hold) : AddKeys(*attempt);
    }
  }

  const Footprint& keys() const { return keys_; }
  int timeouts() const { return timeouts_; }
  // Whether this thread has changed what it read in every hold that could tell.
  bool ConflictsWithItself() const {
    return is_own_conflict_ && !has_other_cause_ && timeouts_ == 0;
  }

 private:
  std::vector<ScanBounds> MarginsOf(const ScanBounds& scan, const KeySet& read) const {
    return misses_ < kMarginMissesMax
               ? MarginsIn(scan, read, read_, static_cast<std::size_t>(misses_))
               : std::vector{scan};
  }

  const std::uint64_t optimistic_attempts_;
  Footprint keys_;
  KeySet read_;  // Without margins.
  int futile_holds_ = 0;
  int misses_ = 0;
  int timeouts_ = 0;
  bool is_own_conflict_ = false;  // In the last hold.
  bool has_other_cause_ = false;
};

Error EndlessConflict() {
  return {ErrorCode::kConflict,
          "the transaction conflicted " + std::to_string(kUsualAttemptsMax) +
              " times, even with other writers held back: its body must not change what it reads "
              "outside the transaction"};
}

Event StarvationEvent(int timeouts) {
  return {.kind = Event::Kind::kHeldUp,
          .text = "a transaction has conflicted " + std::to_string(kUsualAttemptsMax) +
                  " times and keeps retrying: check whether its body " +
                  (timeouts > 0 ? "waits for another thread that writes"
                                : "reads values that expire, or yields to a fiber that writes")};
}

// What a directory and a cluster have in common: when to hold which keys, and when to give up.
class PlannedAttempts : public TransactionAttempts {
 public:
  const Footprint* keys_to_hold() const final {
    return plan_.Holds(attempt_) ? &plan_.keys() : nullptr;
  }
  std::chrono::nanoseconds hold_limit() const final { return hold_limit_; }
  void NoteSharedHolder() final { has_shared_holder_ = true; }

 protected:
  explicit PlannedAttempts(std::uint64_t optimistic_attempts) : plan_(optimistic_attempts) {}

  std::uint64_t attempt() const { return attempt_; }
  bool needs_keys() const { return plan_.NeedsKeys(attempt_); }

  // Call once the hold has ended. Returns false, and sets `outcome`, if no attempt can succeed.
  bool PlanNextAttempt(const internal::OpenTransaction& conflicted,
                       const std::optional<HoldOutcome>& hold, std::chrono::nanoseconds run_time,
                       Result<void>& outcome) {
    plan_.NoteConflict(needs_keys() ? std::optional(conflicted.UsedKeys()) : std::nullopt, hold);
    hold_limit_ = std::max(hold_limit_, 2 * run_time);
    if (attempt_++ == kUsualAttemptsMax) {
      if (plan_.ConflictsWithItself() && fiber_switches == switches_ && !has_shared_holder_) {
        outcome = EndlessConflict();
        return false;
      }
      Report(StarvationEvent(plan_.timeouts()));
    }
    return true;
  }

 private:
  virtual void Report(const Event& event) const = 0;

  const std::uint64_t switches_ = fiber_switches;
  bool has_shared_holder_ = false;
  HoldPlan plan_;
  std::uint64_t attempt_ = 1;
  std::chrono::nanoseconds hold_limit_ = kHoldLimitMin;
};

// The hold belongs to the thread that calls AwaitTurn, or to the holder of its GateProxy.
class LocalAttempts final : public PlannedAttempts {
 public:
  explicit LocalAttempts(const Database& database)
      : PlannedAttempts(kOptimisticAttempts),
        database_(database),
        engine_(internal::DatabaseHandle::Of(database).engine_reference()) {}

  Result<void> AwaitTurn() override {
    // A reader has no write path or events, but also no conflicts.
    if (const Footprint* const keys = keys_to_hold()) {
      FIRN_TRY(engine_->CheckOpen());
      FIRN_TRY_ASSIGN(hold_, engine_->core().writes->BeginHold(*keys, hold_limit()));
    }
    return {};
  }

  Transaction Begin() override {
    began_at_ = engine_->clock().Now();
    Transaction transaction = database_.Begin();
    transaction.handle().records_scan_bounds = needs_keys();
    return transaction;
  }

  bool needs_turn() const override { return keys_to_hold() != nullptr; }
  std::shared_ptr<remote::Hold> remote_hold() const override { return nullptr; }

  Result<void> Commit(Transaction& transaction, const WriteOptions& options) override {
    Result<void> committed = transaction.Commit(options);
    has_conflicted_ = !committed && committed.error().code == ErrorCode::kConflict;
    return committed;
  }

  bool EndAttempt(Transaction& transaction, Result<void>& outcome) override {
    std::optional<HoldOutcome> hold;
    if (hold_ != nullptr) {
      hold = hold_->outcome();
      hold_.reset();
    } else if (needs_turn()) {  // The caller has taken the hold at its own gate.
      hold.emplace();
    }
    return std::exchange(has_conflicted_, false) &&
           PlanNextAttempt(transaction.handle(), hold, engine_->clock().Now() - began_at_, outcome);
  }

 private:
  void Report(const Event& event) const override { engine_->core().events->Report(event); }

  const Database& database_;
  const std::shared_ptr<Engine> engine_;  // The body may close the database.
  std::unique_ptr<WriteGate::Hold> hold_;
  std::chrono::nanoseconds began_at_{0};
  bool has_conflicted_ = false;
};

class RemoteAttempts final : public PlannedAttempts {
 public:
  // If the body runs on the caller's thread, that thread's other writes can make way for the hold.
  enum class Body : std::uint8_t { kOnThisThread, kAsynchronous };

  RemoteAttempts(const internal::DatabaseHandle& database, Body body)
      : PlannedAttempts(kRemoteOptimisticAttempts),
        database_(database.remote()),
        keyspace_(database.keyspace()),
        body_(body) {}

  Result<void> AwaitTurn() override { return {}; }
  bool needs_turn() const override { return false; }
  std::shared_ptr<remote::Hold> remote_hold() const override { return hold_; }
  void AvoidTentativeReads() override { is_tentative_ = false; }

  Transaction Begin() override {
    hold_ = nullptr;
    if (const Footprint* const keys = keys_to_hold()) {
      hold_ = std::make_shared<remote::Hold>(
          *keys, used_keyspaces_, std::chrono::ceil<std::chrono::milliseconds>(hold_limit()));
      if (attempt() <= kYieldingAttempts) {
        hold_->YieldToAnyWrite();
      }
      if (body_ == Body::kOnThisThread) {
        thread_scope_.emplace(hold_);
      }
    }
    // Only the first attempt bets on the mirror.
    const auto use = std::exchange(is_tentative_, false)
                         ? remote::ReadView::Use::kTentativeTransaction
                         : remote::ReadView::Use::kTransaction;
    auto attempt = std::make_unique<remote::RemoteTransaction>(database_, hold_, likely_keys_, use);
    attempt->view().AllowRestart();
    Transaction transaction(std::move(attempt));
    transaction.handle().Select(keyspace_);
    transaction.handle().records_scan_bounds = needs_keys();
    return transaction;
  }

  Result<void> Commit(Transaction& transaction, const WriteOptions& options) override {
    return transaction.Commit(options);
  }

  Error ValidateFailure(Transaction& transaction, Error failure) override {
    const Result<void> valid = remote::RemoteTransaction::Of(transaction).ValidateFailure().Wait();
    return valid ? failure : valid.error();
  }

  bool EndAttempt(Transaction& transaction, Result<void>& outcome) override {
    remote::RemoteTransaction& ended = remote::RemoteTransaction::Of(transaction);
    ended.EndHold();
    thread_scope_.reset();
    if (outcome) {
      return false;
    }
    if (!ended.has_conflicted()) {
      return ended.is_lost() && ++lost_snapshots_ < kLostSnapshotsMax;
    }
    std::optional<HoldOutcome> hold;
    if (hold_ != nullptr) {
      hold = hold_->outcome();
      hold->has_timed_out = ended.run_time() >= hold_limit() * 9 / 10;  // The grant came earlier.
    }
    ended.AddUsedKeyspaces(used_keyspaces_);
    likely_keys_ = ended.first_keys();
    return PlanNextAttempt(ended, hold, ended.run_time(), outcome);
  }

 private:
  void Report(const Event& event) const override { database_->Report(event); }

  const std::shared_ptr<remote::RemoteDatabase> database_;
  const Keyspaces::Reference keyspace_;
  const Body body_;
  bool is_tentative_ = true;  // Describes the next attempt.
  int lost_snapshots_ = 0;
  std::shared_ptr<remote::Hold> hold_;
  std::optional<remote::Hold::ThreadScope> thread_scope_;
  remote::KeyspacesByNumber used_keyspaces_;  // A hold on all keys covers only these.
  remote::RemoteTransaction::FirstKeys likely_keys_;
};

Result<void> RunAttempts(TransactionAttempts& attempts,
                         const std::function<Result<void>(Transaction&)>& body,
                         const WriteOptions& options) {
  for (;;) {
    FIRN_TRY(attempts.AwaitTurn());
    Transaction transaction = attempts.Begin();
    Result<void> outcome = body(transaction);
    if (outcome) {
      outcome = attempts.Commit(transaction, options);
    }
    if (!outcome) {
      outcome = attempts.ValidateFailure(transaction, outcome.error());
    }
    if (!attempts.EndAttempt(transaction, outcome)) {
      return outcome;
    }
  }
}

// A body may throw because of what it has read from a mirror, so an exception counts as a failure
// of the attempt. It reaches the caller only if those reads were current.
Result<void> TransactOnMirror(const Database& database,
                              const std::function<Result<void>(Transaction&)>& body,
                              const WriteOptions& options) {
  constexpr const char* kHasThrown = "the transaction's body has thrown";
  std::exception_ptr thrown;
  const auto catching_body = [&](Transaction& transaction) -> Result<void> {
    thrown = nullptr;
    try {
      return body(transaction);
    } catch (...) {
      thrown = std::current_exception();
      if (thrown == nullptr) {
        throw;  // The thread is exiting.
      }
      return Error{ErrorCode::kInvalidArgument, kHasThrown};
    }
  };
  Result<void> outcome = TransactUntilThrown(database, catching_body, options);
  if (thrown != nullptr && outcome.error().context == kHasThrown) {
    std::rethrow_exception(thrown);
  }
  return outcome;
}

}  // namespace

void NoteRunningFiber(const void* fiber) {
  if (std::exchange(running_fiber, fiber) != fiber) {
    ++fiber_switches;
  }
}

Result<void> TransactUntilThrown(const Database& database,
                                 const std::function<Result<void>(Transaction&)>& body,
                                 const WriteOptions& options) {
  if (database.is_remote()) {
    RemoteAttempts attempts(internal::DatabaseHandle::Of(database),
                            RemoteAttempts::Body::kOnThisThread);
    return RunAttempts(attempts, body, options);
  }
  LocalAttempts attempts(database);
  return RunAttempts(attempts, body, options);
}

Result<void> Database::Transact(const std::function<Result<void>(Transaction&)>& body,
                                const WriteOptions& options) const {
  return is_remote() && handle().remote()->mirror() != nullptr
             ? TransactOnMirror(*this, body, options)
             : TransactUntilThrown(*this, body, options);
}

std::unique_ptr<TransactionAttempts> AsynchronousAttemptsOf(const Database& database) {
  if (!database.is_remote()) {
    return std::make_unique<LocalAttempts>(database);
  }
  return std::make_unique<RemoteAttempts>(internal::DatabaseHandle::Of(database),
                                          RemoteAttempts::Body::kAsynchronous);
}

}  // namespace firn
