// SPDX-License-Identifier: Apache-2.0
//
// What became of a write to a cluster that failed with kUnknownOutcome. Such a write may still be
// on its way. Settling it ends the doubt: if it has not been applied yet, it never will be.
//
//   firn::Result<void> paid = database.Transact(pay);
//   if (!paid && paid.error().code == firn::ErrorCode::kUnknownOutcome) {
//     const auto outcome = database.Settle(firn::WriteIdOf(paid.error()));
//     if (outcome && *outcome == firn::WriteOutcome::kNeverApplied) {
//       paid = database.Transact(pay);
//     }
//   }
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "firn/result.h"

#pragma GCC visibility push(default)
namespace firn {

// The answer of Database::Settle about a write whose outcome was unknown.
enum class WriteOutcome : std::uint8_t {
  kApplied,       // The cluster has applied the write. Do not repeat it.
  kNeverApplied,  // The write will never be applied, so it is safe to repeat.
  kForgotten,     // It can no longer be applied, but it may have been. Read to find out.
};

// Returns "applied", "never applied" or "forgotten".
std::string_view Name(WriteOutcome outcome);

// Returns the ID of the write whose outcome `error` leaves unknown, or "" for any other error. The
// ID is text, which a program may log or store, and pass to Database::Settle or `firn settle`.
std::string WriteIdOf(const Error& error);

}  // namespace firn
#pragma GCC visibility pop
