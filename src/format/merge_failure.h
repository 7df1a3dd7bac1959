// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdexcept>

namespace firn {

// Thrown by a merge function that cannot compute a value, since MergeFunction has no way to return
// an error. It has the effect of a missing operator: the read fails, and the operands are kept.
class MergeFailure : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

}  // namespace firn
