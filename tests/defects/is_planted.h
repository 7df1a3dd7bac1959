// SPDX-License-Identifier: Apache-2.0
//
// The switch of the planted defects. Only run_seeds and the patched copy of the source include it
// (defects.py).
#pragma once

#include <cstdlib>
#include <set>
#include <string>
#include <string_view>

#include "base/check.h"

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
  thread_local std::set<std::string_view> broken;
  return broken;
}

// Does not abort while a defect is on, so that the run shows what the checks from outside find.
inline void NoteBrokenInvariant(const char* file, int line, const char* condition,
                                const std::string& values) {
  if (IsPlanted("")) {
    internal::CheckFailed(file, line, condition, values);
  }
  BrokenInvariants().insert(condition);
}

}  // namespace firn

// Patching check.h instead would change every object, and ccache could share none.
#undef FIRN_INVARIANT
#define FIRN_INVARIANT(number, condition, ...)                                                \
  (static_cast<bool>(condition)                                                               \
       ? static_cast<void>(0)                                                                 \
       : ::firn::NoteBrokenInvariant(__FILE__, __LINE__, "invariant " number ": " #condition, \
                                     ::firn::internal::DescribeValues(__VA_ARGS__)))
