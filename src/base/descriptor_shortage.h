// SPDX-License-Identifier: Apache-2.0
//
// Tells a shortage of file descriptors from a full disk. Both are kNoSpace, because failed work is
// retried in the same way, but they need different advice. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <string>

#include "base/clock.h"
#include "firn/result.h"

namespace firn {

inline constexpr const char* kDescriptorShortage =
    "the process is out of file descriptors: raise its limit (ulimit -n)";

// The reason that errors give for EMFILE and ENFILE.
inline constexpr const char* kTooManyOpenFiles = "too many open files";

inline bool IsOutOfDescriptors(const Error& error) {
  return error.code == ErrorCode::kNoSpace &&
         error.context.find(kTooManyOpenFiles) != std::string::npos;
}

namespace internal {
inline constinit std::atomic<std::chrono::nanoseconds> descriptor_shortage_until{
    std::chrono::nanoseconds::min()};
}  // namespace internal

// Descriptors belong to the process, so a shortage concerns all its databases. It is remembered for
// longer than the delay between two retries of failed work.
inline void NoteDescriptorShortage() {
  internal::descriptor_shortage_until = MonotonicClock().Now() + std::chrono::seconds(10);
}
inline bool RanOutOfDescriptorsRecently() {
  return MonotonicClock().Now() < internal::descriptor_shortage_until.load();
}

}  // namespace firn
