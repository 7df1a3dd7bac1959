// SPDX-License-Identifier: Apache-2.0
//
// Implements Database::Transact, the retry loop of every language (decision 32).
#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "db/database_handle.h"
#include "firn/database.h"

namespace firn {

namespace {

// These attempts hold no writer back.
constexpr int kOptimisticAttempts = 4;
// Later ones conflict only if the body changes what it has read, or if that expires.
constexpr int kTransactAttemptsMax = 32;
// Or if the hold times out, probably because the body waits for a writer. That stalls all writers.
constexpr int kHoldTimeoutsMax = 3;
constexpr std::chrono::nanoseconds kHoldLimitMin = std::chrono::seconds(1);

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

Error EndlessConflict(int attempts) {
  return {ErrorCode::kConflict,
          "the transaction conflicted " + std::to_string(attempts) +
              " times, even with other writers held back: it must not read what expires meanwhile, "
              "or what it changes outside the transaction or through another thread"};
}

}  // namespace

Result<void> Database::Transact(const std::function<Result<void>(Transaction&)>& body,
                                const WriteOptions& options) const {
  const std::shared_ptr<Engine> engine = handle().engine_reference();  // The body may close it.
  std::optional<Result<void>> outcome;
  std::chrono::nanoseconds hold_limit = kHoldLimitMin;
  const auto attempt = [&] {
    const auto start = engine->clock().Now();
    outcome = AttemptTransaction(Begin(), body, options);
    if (!outcome) {
      hold_limit = std::max(hold_limit, 2 * (engine->clock().Now() - start));
    }
  };
  for (int attempts = 0, timeouts = 0; !outcome; ++attempts) {
    if (attempts < kOptimisticAttempts) {
      attempt();
    } else if (attempts < kTransactAttemptsMax && timeouts < kHoldTimeoutsMax) {
      FIRN_TRY_ASSIGN(const bool has_lasted, engine->RunAsOnlyWriter(hold_limit, attempt));
      timeouts += has_lasted ? 0 : 1;
    } else {
      return EndlessConflict(attempts);
    }
  }
  return *std::move(outcome);
}

}  // namespace firn
