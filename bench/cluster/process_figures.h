// SPDX-License-Identifier: Apache-2.0
//
// Process resource usage, disk sync latency and machine information.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <string>

#include "firn/result.h"

namespace firn::bench {

struct ProcessFigures {
  double cpu_seconds = 0;  // User plus system time, at 10 ms resolution.
  std::uint64_t resident_bytes = 0;
  std::uint64_t resident_peak_bytes = 0;
  std::uint64_t written_bytes = 0;  // Sent to the disk, whole pages.
};

// Returns kIo if the process has exited or belongs to another user.
Result<ProcessFigures> ReadProcess(pid_t process);
// Resets the process's peak RSS to its current RSS.
void ResetPeakRss(pid_t process);
// Includes all threads of this process.
double OwnCpuSeconds();

struct SyncLatency {
  std::chrono::nanoseconds median{0};
  std::chrono::nanoseconds p99{0};
};
// Measures sequential 4 KiB writes, each followed by fdatasync, in a preallocated temporary file in
// `directory`. Returns kIo on failure.
Result<SyncLatency> MeasureSync(const std::string& directory, int writes);

// Returns the CPU count and model, such as "2 x Intel Xeon …".
std::string MachineName();
// Returns "ext4", "xfs", "tmpfs" and so on, or the magic number in hex for an unknown type.
std::string FileSystemOf(const std::string& directory);

}  // namespace firn::bench
