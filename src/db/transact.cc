// SPDX-License-Identifier: Apache-2.0
//
// Implements Database::Transact, the retry loop of every language (decision 32).
#include "db/transact.h"

#include <algorithm>
#include <bit>
#include <chrono>
#include <cstdint>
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

// Returns nullopt after a conflict. An error of the body is final, whatever its code.
std::optional<Result<void>> AttemptTransaction(
    Transaction& transaction, const std::function<Result<void>(Transaction&)>& body,
    const WriteOptions& options) {
  if (Result<void> ran = body(transaction); !ran) {
    return ran;
  }
  Result<void> committed = transaction.Commit(options);
  if (!committed && committed.error().code == ErrorCode::kConflict) {
    return std::nullopt;
  }
  return committed;
}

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

class RemoteAttempts final : public TransactionAttempts {
 public:
  explicit RemoteAttempts(const internal::DatabaseHandle& database)
      : database_(database.remote()), keyspace_(database.keyspace()) {}

  Transaction Begin() override {
    hold_ = plan_.Holds(attempt_) ? std::make_shared<remote::Hold>(
                                        plan_.keys(), used_keyspaces_,
                                        std::chrono::ceil<std::chrono::milliseconds>(hold_limit_))
                                  : nullptr;
    if (hold_ != nullptr && attempt_ <= kYieldingAttempts) {
      hold_->YieldToAnyWrite();
    }
    auto attempt = std::make_unique<remote::RemoteTransaction>(database_, hold_, likely_keys_);
    attempt->view().AllowRestart();
    Transaction transaction(std::move(attempt));
    transaction.handle().Select(keyspace_);
    transaction.handle().records_scan_bounds = plan_.NeedsKeys(attempt_);
    return transaction;
  }

  const KeySet* AwaitedKeys() const override {
    return hold_ != nullptr && !hold_->is_granted() ? &hold_->keys() : nullptr;
  }

  bool EndAttempt(Transaction& transaction, Result<void>& outcome) override {
    auto& ended = static_cast<remote::RemoteTransaction&>(transaction.handle());
    ended.EndHold();
    if (outcome) {
      return false;
    }
    if (!ended.has_conflicted()) {
      return ended.is_lost() && ++lost_snapshots_ < kLostSnapshotsMax;
    }
    NoteConflict(ended);
    if (attempt_++ == kUsualAttemptsMax) {
      if (plan_.ConflictsWithItself() && fiber_switches == switches_) {
        outcome = EndlessConflict();
        return false;
      }
      database_->Report(StarvationEvent(plan_.timeouts()));
    }
    return true;
  }

  const std::shared_ptr<remote::Hold>& hold() const { return hold_; }

 private:
  void NoteConflict(const remote::RemoteTransaction& ended) {
    std::optional<HoldOutcome> hold;
    if (hold_ != nullptr) {
      hold = hold_->outcome();
      hold->has_timed_out = ended.run_time() >= hold_limit_ * 9 / 10;  // The grant came earlier.
    }
    plan_.NoteConflict(ended.records_scan_bounds ? std::optional(ended.UsedKeys()) : std::nullopt,
                       hold);
    hold_limit_ = std::max(hold_limit_, 2 * ended.run_time());
    ended.AddUsedKeyspaces(used_keyspaces_);
    likely_keys_ = ended.first_keys();
  }

  const std::shared_ptr<remote::RemoteDatabase> database_;
  const Keyspaces::Reference keyspace_;
  const std::uint64_t switches_ = fiber_switches;
  HoldPlan plan_{kRemoteOptimisticAttempts};
  std::uint64_t attempt_ = 1;
  int lost_snapshots_ = 0;
  std::shared_ptr<remote::Hold> hold_;
  std::chrono::nanoseconds hold_limit_ = kHoldLimitMin;
  remote::KeyspacesByNumber used_keyspaces_;  // A hold on all keys covers only these.
  remote::RemoteTransaction::FirstKeys likely_keys_;
};

Result<void> TransactRemotely(const Database& database,
                              const std::function<Result<void>(Transaction&)>& body,
                              const WriteOptions& options) {
  RemoteAttempts attempts(internal::DatabaseHandle::Of(database));
  for (;;) {
    Transaction transaction = attempts.Begin();
    const remote::Hold::ThreadScope scope(attempts.hold());
    Result<void> outcome = body(transaction);
    if (outcome) {
      outcome = transaction.Commit(options);
    }
    if (!attempts.EndAttempt(transaction, outcome)) {
      return outcome;
    }
  }
}

Result<void> TransactLocally(const Database& database,
                             const std::function<Result<void>(Transaction&)>& body,
                             const WriteOptions& options) {
  // The body may close the database.
  const std::shared_ptr<Engine> engine = internal::DatabaseHandle::Of(database).engine_reference();
  std::optional<Result<void>> outcome;
  std::chrono::nanoseconds hold_limit = kHoldLimitMin;
  const std::uint64_t switches = fiber_switches;
  HoldPlan plan(kOptimisticAttempts);
  for (std::uint64_t attempt = 1;; ++attempt) {
    std::optional<TransactionKeys> keys;
    const auto run = [&] {
      const bool needs_keys = plan.NeedsKeys(attempt);
      const auto start = engine->clock().Now();
      Transaction transaction = database.Begin();
      transaction.handle().records_scan_bounds = needs_keys;
      outcome = AttemptTransaction(transaction, body, options);
      if (!outcome) {
        hold_limit = std::max(hold_limit, 2 * (engine->clock().Now() - start));
        keys = needs_keys ? std::optional(transaction.handle().UsedKeys()) : std::nullopt;
      }
    };
    std::optional<HoldOutcome> hold;
    if (plan.Holds(attempt)) {  // A reader has no write path or events, but also no conflicts.
      FIRN_TRY(engine->CheckOpen());
      FIRN_TRY_ASSIGN(hold, engine->core().writes->RunHolding(plan.keys(), hold_limit, run));
    } else {
      run();
    }
    if (outcome) {
      return *std::move(outcome);
    }
    plan.NoteConflict(keys, hold);
    if (attempt == kUsualAttemptsMax) {
      if (plan.ConflictsWithItself() && fiber_switches == switches) {
        return EndlessConflict();
      }
      engine->core().events->Report(StarvationEvent(plan.timeouts()));
    }
  }
}

}  // namespace

void NoteRunningFiber(const void* fiber) {
  if (std::exchange(running_fiber, fiber) != fiber) {
    ++fiber_switches;
  }
}

Result<void> Database::Transact(const std::function<Result<void>(Transaction&)>& body,
                                const WriteOptions& options) const {
  return is_remote() ? TransactRemotely(*this, body, options)
                     : TransactLocally(*this, body, options);
}

std::unique_ptr<TransactionAttempts> RemoteAttemptsOf(const Database& database) {
  return std::make_unique<RemoteAttempts>(internal::DatabaseHandle::Of(database));
}

Result<std::vector<std::optional<std::string>>> FindRemoteKeys(
    Transaction& transaction, std::span<const std::string_view> keys) {
  return static_cast<remote::RemoteTransaction&>(transaction.handle())
      .ReadKeys(keys, ReadMode::kKeysOnly);
}

}  // namespace firn
