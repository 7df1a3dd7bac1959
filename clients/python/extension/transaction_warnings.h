// SPDX-License-Identifier: Apache-2.0
//
// The warnings that the atomic writes of firn.open and of firn.aio.open share.
#pragma once

#include <cstdint>
#include <string>

#include "gil.h"

namespace firn::python {

inline constexpr const char* kDiscardedByInnerBlock =
    "an exception in the block of a keyspace's view has also discarded any writes before it: "
    "catch it inside the view's block to keep them, or outside the outer block to write nothing";

// The engine reports an event at the same point, which few Python programs would see.
inline void WarnIfStarving(std::uint64_t conflicts) {
  constexpr std::uint64_t kUsualConflictsMax = 32;
  if (conflicts == kUsualConflictsMax) {
    const std::string text = "the transaction has conflicted " + std::to_string(conflicts) +
                             " times and keeps retrying: check whether its function waits for a "
                             "thread or greenlet that writes, or reads values that expire";
    Warn(text.c_str());
  }
}

}  // namespace firn::python
