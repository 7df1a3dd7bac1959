// SPDX-License-Identifier: Apache-2.0
//
// Runs a closed-loop load against an open engine, on one or more threads.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <thread>

#include "cluster/histogram.h"
#include "engine.h"
#include "entries.h"
#include "meter.h"
#include "workload.h"

namespace firn::bench {

// The database that rows of a family share.
struct Stage {
  std::unique_ptr<Engine> engine;
  EntryForm form;
  std::uint64_t entries = 0;               // Size of the range that keys are drawn from.
  std::atomic<std::uint64_t> numbers = 0;  // Entries written so far; inserts increase it.
  unsigned threads = 1;
};

struct Load {
  Action action = Action::kGet;
  KeyOrder order = KeyOrder::kUniform;
  std::uint64_t operations = 1;  // Total across all threads.
  unsigned each = 1;
  Mix mix{};
  bool is_timed = false;  // Time each operation, with one clock read.
  // Spin the threads before starting. Idle virtual CPUs may share a core for 0.1 to 0.4 s until the
  // host migrates them, which would halve the throughput of short runs.
  bool wakes = false;
  std::uint64_t seed = 1;
};

struct LoadFigures {
  std::uint64_t operations = 0;  // Entries for sweeps, keys for MultiGet.
  std::uint64_t reads = 0;
  std::uint64_t found = 0;  // Reads that found their key.
  std::uint64_t bytes_written = 0;
  double seconds = 0;
  Histogram histogram;
};

// Returns when all threads are done. `at_begin` is called when all are about to begin.
LoadFigures RunLoad(Stage& stage, const Load& load, const std::function<void()>& at_begin = {});

// Overwrites entries at a fixed rate on a background thread.
class BackgroundWriter {
 public:
  BackgroundWriter(Stage& stage, std::uint64_t seed);
  // Joins the thread; call Stop first.
  ~BackgroundWriter() { thread_.join(); }
  BackgroundWriter(const BackgroundWriter&) = delete;
  BackgroundWriter& operator=(const BackgroundWriter&) = delete;

  // Signals the thread to stop. Returns the bytes written.
  std::uint64_t Stop();

 private:
  void Write(std::uint64_t seed);

  Stage& stage_;
  std::atomic<bool> is_over_ = false;
  std::atomic<std::uint64_t> bytes_ = 0;
  std::thread thread_;
};

// Waits for background work to finish, by the same rule for all engines: for 500 ms, the engine
// reports none, no other thread is running or in disk wait, and CPU use is negligible. Returns the
// start of that quiet period.
SteadyClock::time_point AwaitSettled(Engine& engine);

}  // namespace firn::bench
