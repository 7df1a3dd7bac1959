// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>

namespace firn {

// What a read needs of the keys that it finds. Both modes find the same keys, sequences and expiry
// times (docs/internals/invariants.md I-B4).
enum class ReadMode : std::uint8_t {
  kValues,
  kKeysOnly,  // Values are empty. Reads no blob file and calls no merge operator.
};

// What a read of many keys adds to the block cache.
enum class ReadCaching : std::uint8_t {
  kNothing,
  kKeys,  // Everything but separated values. For callers that read each value once.
  kAll,
};

}  // namespace firn
