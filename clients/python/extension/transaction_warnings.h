// SPDX-License-Identifier: Apache-2.0
//
// The warning that the transactions of firn.open and of firn.aio.open share.
#pragma once

#include <cstdint>
#include <string>

#include "gil.h"

namespace firn::python {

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
