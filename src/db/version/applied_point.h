// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>

namespace firn {

// How far the tables reflect the external log that replaces the WAL.
struct AppliedPoint {
  std::uint64_t index = 0;
  std::string state;  // Replica state at that index; opaque to the engine.

  friend bool operator==(const AppliedPoint&, const AppliedPoint&) = default;
};

}  // namespace firn
