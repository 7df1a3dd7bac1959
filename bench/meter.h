// SPDX-License-Identifier: Apache-2.0
//
// Measures what a row costs the process, and waits for an engine's background work.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <thread>

#include "engines.h"
#include "system.h"

namespace firn::bench {

// Measures the resource usage of the whole process, including background threads, since Start.
class Meter {
 public:
  explicit Meter(const std::string& directory);

  void Start();
  SteadyClock::time_point start() const { return start_; }
  Figures Read(std::uint64_t operations, std::uint64_t user_bytes = 0,
               SteadyClock::time_point end = SteadyClock::now()) const;

 private:
  std::string device_;
  ProcessUsage usage_{};
  double device_reads_ = 0;
  double cpu_seconds_ = 0;
  SteadyClock::time_point start_;
};

// Returns the CPU time of the calling thread.
double ThreadCpuSeconds();

// Measures the CPU time of all threads but the constructing one. Polls, because a
// thread's time disappears when it exits.
class ThreadMeter {
 public:
  ThreadMeter();

  struct CpuSeconds {
    double all;
    double busiest;
  };
  // Call once, on the constructing thread.
  CpuSeconds Stop();

 private:
  void Poll();

  const pid_t own_id_ = ::gettid();
  const double others_at_start_;
  std::map<pid_t, double> seconds_;  // By thread.
  double poller_seconds_ = 0;
  std::jthread poller_;
};

// Returns the space allocated to all files. Tolerates concurrent creation and deletion.
std::uint64_t DiskBytes(const std::string& directory);

// Waits for background work to finish, by the same rule for all engines: for the `quiet` period,
// the engine reports none, no other thread is running or in disk wait, and CPU use is negligible.
// Returns the start of that period, which must outlast the 250 ms before Firn's idle compactions.
SteadyClock::time_point AwaitSettled(
    Engine& engine, std::chrono::milliseconds quiet = std::chrono::milliseconds(500));

}  // namespace firn::bench
