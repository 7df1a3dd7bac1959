// SPDX-License-Identifier: Apache-2.0
//
// Runs the operations of one row on several threads, each as fast as the engine allows.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "engines.h"
#include "meter.h"
#include "workloads.h"

namespace firn::bench {

struct Dataset {
  EntryMaker maker;
  std::unique_ptr<Engine> engine{};
  std::uint64_t entries = 0;            // Size of the range that keys are drawn from.
  std::atomic<std::uint64_t> live = 0;  // Entries written so far; inserts increase it.
};

struct Load : Workload {
  std::uint64_t operations = 1;  // Total across all threads.
  unsigned threads = 1;
  std::uint64_t seed = 1;
  bool timed = false;  // Record the latency of each operation.
  // Spin before starting. Idle virtual CPUs may share a core for up to 0.4 s until the host
  // migrates them, which would halve the throughput of short runs.
  bool spin_up = false;
};

struct LoadResult {
  std::uint64_t operations = 0;  // Entries for scans, keys for MultiGet.
  std::uint64_t reads = 0;
  std::uint64_t found = 0;
  std::uint64_t bytes_written = 0;
  Histogram latencies;
  SteadyClock::time_point end;

  void Merge(const LoadResult& other) {
    operations += other.operations;
    reads += other.reads;
    found += other.found;
    bytes_written += other.bytes_written;
    latencies.Merge(other.latencies);
  }
};

// Starts `meter`, if given, once all threads are ready.
LoadResult RunLoad(Dataset& data, const Load& load, Meter* meter = nullptr);

}  // namespace firn::bench
