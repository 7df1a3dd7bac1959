// SPDX-License-Identifier: Apache-2.0
//
// Tells which failures to read an input say nothing about the file.
#pragma once

#include "firn/result.h"

namespace firn {

// A lack of descriptors, or an archive that does not answer. The job is retried later.
inline bool IsTransient(const Error& error) {
  return error.code == ErrorCode::kNoSpace || error.code == ErrorCode::kUnavailable;
}

}  // namespace firn
