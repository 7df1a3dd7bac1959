// SPDX-License-Identifier: Apache-2.0
//
// The exit codes of `firn`.
#pragma once

namespace firn::cli {

inline constexpr int kOk = 0;
inline constexpr int kFailed = 1;  // The command failed; standard error says why.
inline constexpr int kUsage = 2;   // Invalid command line.

// For the commands that talk to a cluster, instead of kFailed.
inline constexpr int kNotFoundOrMismatch = 1;  // Key not found, or condition failed.
inline constexpr int kUnavailable = 3;         // Not applied. Retry later.
inline constexpr int kRefused = 4;             // Not applied. The message says why.
inline constexpr int kOutcomeUnknown = 5;      // May or may not have been applied.
inline constexpr int kOtherFailure = 6;

}  // namespace firn::cli
