// SPDX-License-Identifier: Apache-2.0
#include "firn/write_outcome.h"

#include "base/write_id.h"

namespace firn {

std::string_view Name(WriteOutcome outcome) {
  switch (outcome) {
    case WriteOutcome::kApplied: return "applied";
    case WriteOutcome::kNeverApplied: return "never applied";
    case WriteOutcome::kForgotten: break;
  }
  return "forgotten";
}

std::string WriteIdOf(const Error& error) {
  return error.code == ErrorCode::kUnknownOutcome ? std::string(FindWriteId(error.context)) : "";
}

}  // namespace firn
