// SPDX-License-Identifier: Apache-2.0
//
// A sample for packed pages. Its readings suit columns, and its index suits tokens.
#pragma once

#include <array>
#include <cstdint>
#include <string>

#include "compat/sample_of_kinds.h"

namespace firn::compat {

inline Entries SampleOfPacked() {
  static constexpr std::array kPlaces = {"glacier", "upper basin", "ridge", "lake", "north face"};
  Entries entries;
  std::uint64_t state = 1;
  for (std::uint64_t number = 0; number < 6'000; ++number) {
    state = state * 6'364'136'223'846'793'005U + 1;
    const std::string time = std::to_string(1'700'000'000 + 10 * number);
    entries["stations/alpine/readings/snow-depth/" + time] =
        std::to_string(100 + (state >> 40) % 900);
    entries["stations/alpine/index/" + std::to_string(number) + "/" +
            kPlaces.at((state >> 50) % kPlaces.size()) + "/reported-at/" + time] = "";
  }
  return entries;
}

}  // namespace firn::compat
