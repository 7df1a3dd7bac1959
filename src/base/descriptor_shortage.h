// SPDX-License-Identifier: Apache-2.0
//
// Tells a shortage of file descriptors from a full disk. Both are kNoSpace, because failed work is
// retried in the same way, but they need different advice.
#pragma once

#include <string>

#include "firn/result.h"

namespace firn {

inline constexpr const char* kDescriptorShortage =
    "the process is out of file descriptors: raise its limit (ulimit -n)";

// The reason that errors give for EMFILE and ENFILE.
inline constexpr const char* kTooManyOpenFiles = "too many open files";

// Matches the system's reason, because only the code and the context survive a trip through a
// program built with released headers: Error has no spare member, and its padding is arbitrary.
inline bool IsOutOfDescriptors(const Error& error) {
  return error.code == ErrorCode::kNoSpace && error.context.contains(kTooManyOpenFiles);
}

}  // namespace firn
