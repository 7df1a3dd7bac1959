// SPDX-License-Identifier: Apache-2.0
//
// Makes compression or table I/O sleep, for all engines alike. Sleeping threads need no core, so a
// small machine can show how much work an engine overlaps. slowdown_module.cc replaces the library
// functions; it is preloaded only into the jobs that need it.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <vector>

namespace firn::bench {

enum class Slowdown : std::uint8_t { kNone, kCompression, kDisk };

// Shared between the program and the module.
struct SlowdownState {
  std::atomic<Slowdown> kind{Slowdown::kNone};
  std::atomic<std::int64_t> busy_ns{0};  // The added durations of all calls or requests.
};

// Replaces this process by one with `arguments` and the module, unless it has the module.
// Throws if the module cannot be loaded.
void PreloadSlowdown(std::vector<std::string> arguments);

// Requires PreloadSlowdown.
SlowdownState& LoadedSlowdown();

}  // namespace firn::bench
