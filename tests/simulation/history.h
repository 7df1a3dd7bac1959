// SPDX-License-Identifier: Apache-2.0
// Checks the history of one key for linearizability (Herlihy and Wing 1990), using the search of
// Wing and Gong (1993) with memoization (Lowe 2017).
#pragma once

#include <cstdint>
#include <limits>
#include <string>
#include <vector>

namespace firn::simulation {

inline constexpr std::uint64_t kNever = std::numeric_limits<std::uint64_t>::max();
inline constexpr int kAbsent = 0;  // Values are numbers from 1.

struct Operation {
  enum class Kind { kPut, kDelete, kCompareAndSet, kGet };

  Kind kind = Kind::kGet;
  int value = kAbsent;     // Written, or seen by a get.
  int expected = kAbsent;  // Compare-and-set only.
  bool applied = true;     // The result of a completed compare-and-set.
  std::uint64_t start = 0;
  std::uint64_t end = kNever;  // kNever: the outcome is unknown.
};

enum class Verdict { kLinearizable, kNotLinearizable, kTooHard };

// The key starts out absent.
Verdict CheckLinearizable(std::vector<Operation> operations);

std::string Describe(const std::vector<Operation>& operations);

}  // namespace firn::simulation
