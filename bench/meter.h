// SPDX-License-Identifier: Apache-2.0
//
// Measures time and process and disk resource usage, as the difference between two samples of the
// system's counters. The method is the same for every engine and includes background threads.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "cluster/histogram.h"

#ifdef __x86_64__
#include <x86intrin.h>
#endif

namespace firn::bench {

// --- Stopwatch.
//
// A clock for single operations. On x86-64 it reads the time-stamp counter (about 10 ns, versus 25
// ns for the system clock), calibrated once. Elsewhere it uses the system clock.

using SteadyClock = std::chrono::steady_clock;

inline std::uint64_t Ticks() {
#ifdef __x86_64__
  return __rdtsc();
#else
  return static_cast<std::uint64_t>(SteadyClock::now().time_since_epoch().count());
#endif
}

// The first call calibrates for 20 ms.
inline double NanosecondsPerTick() {
  static const double rate = [] {
    const auto start = SteadyClock::now();
    const std::uint64_t ticks = Ticks();
    while (SteadyClock::now() - start < std::chrono::milliseconds(20)) {
    }
    const std::chrono::duration<double, std::nano> took = SteadyClock::now() - start;
    return took.count() / static_cast<double>(Ticks() - ticks);
  }();
  return rate;
}

inline double SecondsSince(SteadyClock::time_point start) {
  return std::chrono::duration<double>(SteadyClock::now() - start).count();
}

// --- Meter.

// Metrics by name, which ends in the unit. See Meter and Row.
using Figures = std::map<std::string, double>;

// One second of a row that is reported over time.
struct Second {
  double operations = 0;
  double p99_us = 0;
  double max_us = 0;
};

struct Row {
  std::string name;
  std::string main_figure = "us_per_op";  // The metric to compare by; lower is better.
  Figures figures{};
  std::vector<Second> timeline{};
};

class Meter {
 public:
  // Also counts reads on the device that holds `directory`, if it exposes counters.
  explicit Meter(const std::string& directory);

  SteadyClock::time_point started() const { return start_.time; }
  // Restarts the measurement and resets the peak RSS.
  void Start();

  struct Work {
    std::uint64_t operations = 0;
    std::uint64_t user_bytes_written = 0;
    double seconds = -1;  // Negative: since Start.
  };
  // Returns seconds, operations, ops_per_second, us_per_op, cpu_us_per_op (all threads),
  // written_mib and write_amplification (whole pages sent to disk), device_reads_per_op (all
  // processes), read_bytes_per_op (this process's disk reads), rss_mib and rss_peak_mib.
  Figures Take(const Work& work) const;

 private:
  struct Counters {
    SteadyClock::time_point time;
    double cpu_seconds = 0;
    std::uint64_t written_bytes = 0;
    std::uint64_t read_bytes = 0;
    std::uint64_t device_reads = 0;
    double resident_bytes = 0;
    double resident_peak_bytes = 0;
  };
  Counters Look() const;

  std::string device_counters_;  // A path; empty when there is none.
  Counters start_;
};

// p50_us, p99_us, p999_us, max_us.
void AddQuantiles(const Histogram& histogram, Figures& figures);

// Returns the disk usage of all files under `directory`.
std::uint64_t DiskBytes(const std::string& directory);

// Returns true if another thread of this process is running or in disk wait.
bool HasBusyThreads();

}  // namespace firn::bench
