// SPDX-License-Identifier: Apache-2.0
//
// The switch of the planted defects. Only the patched copy of the source includes it (defects.py).
#pragma once

#include <cstdlib>
#include <string_view>

namespace firn {

// Whether the environment variable FIRN_DEFECT names this defect.
inline bool IsPlanted(std::string_view defect) {
  static const std::string_view planted = [] {
    const char* name = std::getenv("FIRN_DEFECT");
    return name != nullptr ? name : "";
  }();
  return planted == defect;
}

}  // namespace firn
