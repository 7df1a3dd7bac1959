// SPDX-License-Identifier: Apache-2.0
//
// The switch of the planted defects. Only run_seeds and the patched copy of the source include it
// (defects.py).
#pragma once

#include <cstdlib>
#include <set>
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

inline std::set<std::string_view>& BrokenInvariants() {
  static std::set<std::string_view> broken;
  return broken;
}

// Replaces the abort of FIRN_INVARIANT, so that a run also shows what the checks from outside find.
// Takes the arguments of CheckFailed.
inline void NoteBrokenInvariant(const char*, int, const char* condition, std::string_view) {
  BrokenInvariants().insert(condition);
}

}  // namespace firn
