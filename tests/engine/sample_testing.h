// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdlib>

#include "base/sanitizers.h"

namespace firn {

// Whether a test tries only some of its seeds, or of its places for a fault. CTest sets FIRN_SAMPLE
// for the cases that firn_test lists as SAMPLED, and also runs them in full in another lane.
inline bool IsSample() {
  static const bool is_sample = kIsSanitized || std::getenv("FIRN_SAMPLE") != nullptr;
  return is_sample;
}

}  // namespace firn
