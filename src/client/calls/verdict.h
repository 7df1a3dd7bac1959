// SPDX-License-Identifier: Apache-2.0
//
// What a fence has found out about a request id.
#pragma once

#include <vector>

#include "base/write_id.h"
#include "firn/write_outcome.h"

namespace firn::client {

struct Verdict {
  WriteOutcome Of(const WriteId& id) const {
    if (outcome != WriteOutcome::kApplied || !id.index) {
      return outcome;
    }
    return *id.index < applied.size() && applied[*id.index] ? outcome : WriteOutcome::kNeverApplied;
  }

  WriteOutcome outcome;
  std::vector<bool> applied{};  // With kApplied, which of the request's commits were.
};

}  // namespace firn::client
