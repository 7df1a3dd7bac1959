// SPDX-License-Identifier: Apache-2.0
//
// Chooses the keys of a workload deterministically from a seed. Not thread-safe. Constructing a
// zipfian chooser takes O(keys) time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "base/random.h"
#include "zipfian.h"

namespace firn::bench {

enum class Distribution : std::uint8_t { kUniform, kZipfian };

class KeyChooser {
 public:
  // Requires keys >= 1.
  KeyChooser(Distribution distribution, std::uint64_t keys, std::uint64_t seed);

  // In [0, keys).
  std::uint64_t Next();

 private:
  const std::uint64_t keys_;
  Random random_;
  std::optional<Zipfian> zipfian_;  // Unset for the uniform distribution.
};

// Formats `number` in decimal, zero-padded to at least `bytes` characters.
std::string KeyText(std::uint64_t number, std::size_t bytes);

}  // namespace firn::bench
