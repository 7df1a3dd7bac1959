// SPDX-License-Identifier: Apache-2.0
//
// Chooses the prefixes that best describe a sample of keys, for space and for load.
#pragma once

#include <cstddef>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace firn::server {

inline constexpr std::string_view kDefaultSeparators = "/:|#!";
inline constexpr int kPrefixDepthMax = 32;
inline constexpr std::size_t kPrefixCountMax = 1000;

struct WeightedKey {
  std::string_view key;
  double weight = 0;
  // How much of the weight of a prefix of this key may be due to chance. A prefix needs several
  // times that, or each of a million light prefixes would look heavy once it is sampled.
  double noise = 0;
};

// See SpaceQuery for the fields.
struct PrefixChoice {
  std::string_view prefix{};  // All keys start with it.
  int depth = 0;
  std::string_view separators{};
  std::size_t limit = 20;
  std::function<bool(std::string_view prefix)> may_read{};
};

struct ChosenPrefix {
  std::string prefix;
  int depth = 1;
  std::size_t begin = 0;  // The keys in [begin, end) have the prefix.
  std::size_t end = 0;
};

// Takes sorted keys. Each prefix of the result is followed by those that it contains, and heavier
// siblings come first. Keys without separators are divided where they begin to differ.
std::vector<ChosenPrefix> ChoosePrefixes(std::span<const WeightedKey> keys,
                                         const PrefixChoice& choice);

}  // namespace firn::server
