// SPDX-License-Identifier: Apache-2.0
//
// The CPU time and memory of this process, from /proc. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

namespace firn::server {

struct ProcessUsage {
  std::chrono::nanoseconds cpu_time{0};  // User and system time of all threads.
  std::uint64_t virtual_bytes = 0;
  std::uint64_t resident_bytes = 0;
  std::chrono::nanoseconds started_after_boot{0};
};

// Both return nullopt if /proc is unreadable, for example for lack of file descriptors.
std::optional<ProcessUsage> ReadProcessUsage();
std::optional<std::chrono::seconds> ReadBootTime();  // Since the Unix epoch.

}  // namespace firn::server
