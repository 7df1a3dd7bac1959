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

#include "base/check.h"
#include "db/database_handle.h"
#include "db/engine_core.h"
#include "db/tree/event_log.h"
#include "db/write/write_path.h"
#include "firn/database.h"

namespace firn {

namespace {

// These attempts hold no writer back.
constexpr std::uint64_t kOptimisticAttempts = 4;
// If holds have not helped by this attempt, they become exponentially rarer.
constexpr std::uint64_t kUsualAttemptsMax = 32;
// A hold that times out has stalled all writers, probably because the body waits for one.
constexpr int kHoldTimeoutsMax = 3;
constexpr std::chrono::nanoseconds kHoldLimitMin = std::chrono::seconds(1);

thread_local const void* running_fiber = nullptr;
thread_local std::uint64_t fiber_switches = 0;

bool HoldsWritersBack(std::uint64_t attempt, int timeouts) {
  return attempt > kOptimisticAttempts && timeouts < kHoldTimeoutsMax &&
         (attempt <= kUsualAttemptsMax || std::has_single_bit(attempt));
}

// Returns nullopt after a conflict. An error of the body is final, whatever its code.
std::optional<Result<void>> AttemptTransaction(
    Transaction transaction, const std::function<Result<void>(Transaction&)>& body,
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

}  // namespace

void NoteRunningFiber(const void* fiber) {
  if (std::exchange(running_fiber, fiber) != fiber) {
    ++fiber_switches;
  }
}

Result<void> Database::Transact(const std::function<Result<void>(Transaction&)>& body,
                                const WriteOptions& options) const {
  const std::shared_ptr<Engine> engine = handle().engine_reference();  // The body may close it.
  std::optional<Result<void>> outcome;
  std::chrono::nanoseconds hold_limit = kHoldLimitMin;
  const std::uint64_t switches = fiber_switches;
  int timeouts = 0;
  bool writes_in_every_hold = true;  // While a hold lasts, only this thread can write.
  const auto run = [&] {
    const auto start = engine->clock().Now();
    outcome = AttemptTransaction(Begin(), body, options);
    if (!outcome) {
      hold_limit = std::max(hold_limit, 2 * (engine->clock().Now() - start));
    }
  };
  const auto run_held = [&] {
    const SequenceNumber before = engine->LatestSequence();
    run();
    writes_in_every_hold = writes_in_every_hold && !outcome && engine->LatestSequence() > before;
  };
  for (std::uint64_t attempt = 1;; ++attempt) {
    if (HoldsWritersBack(attempt, timeouts)) {
      FIRN_TRY(engine->CheckOpen());
      FIRN_TRY_ASSIGN(const bool has_lasted,
                      engine->core().writes->RunAsOnlyWriter(hold_limit, run_held));
      timeouts += has_lasted ? 0 : 1;
    } else {
      run();
    }
    if (outcome) {
      return *std::move(outcome);
    }
    if (attempt == kUsualAttemptsMax) {
      if (writes_in_every_hold && timeouts == 0 && fiber_switches == switches) {
        return EndlessConflict();
      }
      engine->core().events->Report(StarvationEvent(timeouts));  // A reader has no conflicts.
    }
  }
}

}  // namespace firn
