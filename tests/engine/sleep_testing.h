// SPDX-License-Identifier: Apache-2.0
//
// Checks that a database falls asleep, and then has nothing due (I-E31).
#pragma once

#include <array>
#include <chrono>
#include <cstdint>

#include "engine/engine_testing.h"

namespace firn {

// Runs all work until the housekeeper sleeps for long. Returns false if it does not.
inline bool FallAsleep(TestEngine& test) {
  const EngineSetup& setup = test.engine().core().state.setup;
  for (int tick = 0; tick < 6'000; ++tick) {
    test.scheduler().Advance(std::chrono::milliseconds(100));
    test.scheduler().RunUntilIdle();
    if (setup.housekeeping->sleeps_until() > setup.Now() + std::chrono::seconds(30)) {
      return true;
    }
  }
  return false;
}

// Whether ticks that nothing has asked for change a file or the size of the cache.
inline bool NeedlessTicksFindWork(TestEngine& test) {
  const EngineState& state = test.engine().core().state;
  const auto effects = [&] {
    const FaultyFileSystem& files = test.files();
    return std::array<std::uint64_t, 5>{
        files.Count(OperationKind::kWrite), files.Count(OperationKind::kCommit),
        files.Count(OperationKind::kAllocate), files.Count(OperationKind::kDelete),
        state.memory->cache()->capacity()};
  };
  const auto before = effects();
  for (int round = 0; round < 3; ++round) {
    state.setup.housekeeping->Wake();
    test.scheduler().Advance(std::chrono::seconds(5));
    test.scheduler().RunUntilIdle();
  }
  return effects() != before;
}

}  // namespace firn
