// SPDX-License-Identifier: Apache-2.0
//
// Helpers for randomised tests: they read seeds and durations from the environment and print how to
// reproduce a failure.
//
//   FIRN_SEED=N          runs only this seed
//   FIRN_SOAK_MINUTES=N  runs the tests labelled timed with new seeds for N minutes
#pragma once

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <string>

#include "base/check.h"
#include "base/clock.h"
#include "base/sanitizers.h"
#include "engine/sample_testing.h"

namespace firn {

inline std::optional<std::uint64_t> NumberFromEnvironment(const char* name) {
  const char* text = std::getenv(name);
  return text == nullptr ? std::nullopt
                         : std::optional<std::uint64_t>(std::strtoull(text, nullptr, 10));
}

inline std::string HowToReproduce(std::uint64_t seed) {
  const testing::TestInfo* test = testing::UnitTest::GetInstance()->current_test_info();
  return "reproduce: FIRN_SEED=" + std::to_string(seed) +
         " <test program> --gtest_filter=" + test->test_suite_name() + "." + test->name();
}

// Calls `run(seed)` for `count` seeds starting at `first`, or only for FIRN_SEED, until one fails.
// A sample is a twelfth of them.
template <typename Run>
void ForSeeds(std::uint64_t first, std::uint64_t count, Run&& run) {
  if (const auto seed = NumberFromEnvironment("FIRN_SEED")) {
    first = *seed;
    count = 1;
  } else if (IsSample()) {
    count = (count + 11) / 12;
  }
  for (std::uint64_t seed = first; seed < first + count; ++seed) {
    run(seed);
    if (testing::Test::HasFailure()) {
      ADD_FAILURE() << HowToReproduce(seed);
      return;
    }
  }
}

// Calls `run(seed)` with new seeds for FIRN_SOAK_MINUTES. Skips the test if that is unset.
template <typename Run>
void Soak(std::uint64_t first, Run&& run) {
  const auto minutes = NumberFromEnvironment("FIRN_SOAK_MINUTES");
  if (!minutes) {
    GTEST_SKIP() << "set FIRN_SOAK_MINUTES to soak";
  }
  const MonotonicClock clock;
  const auto end = clock.Now() + std::chrono::minutes(*minutes);
  for (std::uint64_t seed = first; clock.Now() < end && !testing::Test::HasFailure(); ++seed) {
    ForSeeds(seed, 1, run);
  }
}

}  // namespace firn
