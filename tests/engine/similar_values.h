// SPDX-License-Identifier: Apache-2.0
//
// Values that resemble each other, as the records of one program do.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "base/random.h"

namespace firn {

// The values of one shape share their words. Other shapes have other words.
struct ValueShape {
  std::uint64_t seed = 0;
  // The default suits tables of a few kilobytes. With many more, a block repeats few of its words,
  // and only a dictionary compresses it well.
  std::uint64_t words = 8;
};

inline std::string SimilarValue(std::uint64_t number, std::size_t bytes, ValueShape shape = {}) {
  std::string value = "{\"id\":" + std::to_string(SplitMix64(number) % 1'000'000);
  while (value.size() < bytes) {
    std::uint64_t word = shape.seed << 32 | SplitMix64(number) % shape.words;
    value += ",\"";
    for (int half = 0; half < 2; ++half) {
      std::uint64_t letters = SplitMix64(word);
      for (int i = 0; i < 12; ++i, letters /= 26) {
        value += static_cast<char>('a' + letters % 26);
      }
      value += half == 0 ? "\":\"" : "\"";
    }
  }
  value.resize(bytes);
  return value;
}

}  // namespace firn
