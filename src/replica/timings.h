// SPDX-License-Identifier: Apache-2.0
// Latency and batch size histograms for a node's write path. Thread-safe.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>

#include "base/counters.h"

namespace firn {

// From 100 µs to 10 s.
inline constexpr std::array<std::uint64_t, 20> kMicroseconds = {
    100,     200,     500,       1'000,     2'000,     5'000,     10'000,
    20'000,  50'000,  75'000,    100'000,   150'000,   200'000,   300'000,
    500'000, 750'000, 1'000'000, 2'000'000, 5'000'000, 10'000'000};
inline constexpr std::array<std::uint64_t, 12> kGroupSizes = {1,  2,   4,   8,   16,   32,
                                                              64, 128, 256, 512, 1024, 4096};

inline void AddLatency(Histogram& histogram, std::chrono::nanoseconds latency) {
  histogram.Add(static_cast<std::uint64_t>(latency / std::chrono::microseconds(1)));
}

struct ReplicaTimings {
  Histogram log_writes{kMicroseconds};  // Until the configured durability is reached.
  Histogram applies{kMicroseconds};     // Per entry.
  Histogram groups{kGroupSizes};        // Commands per entry.
};

}  // namespace firn
