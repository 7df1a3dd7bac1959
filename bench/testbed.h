// SPDX-License-Identifier: Apache-2.0
//
// One job's database, and the steps that all families use to measure and report their rows.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "closed_loop.h"
#include "runner.h"

namespace firn::bench {

// The quiet period for AwaitSettled where space and bytes written are results. It leaves ample time
// for work that an engine starts only when idle.
inline constexpr std::chrono::seconds kDefaultOptionsQuiet{1};

class Testbed {
 public:
  explicit Testbed(const Job& job);

  EngineOptions& options() { return options_; }
  Dataset& data() { return data_; }
  Meter& meter() { return meter_; }

  // Replaces the database with an empty one, for `entries` entries from `maker`.
  void OpenFresh(EntryMaker maker, std::uint64_t entries);
  // Replaces the database with an empty one, and writes each of the job's entries once. Starts the
  // meter before the first.
  LoadResult FillFresh();
  // Returns a load with the job's threads and seed.
  Load LoadOf(const Workload& workload, std::uint64_t operations) const;

  // Returns the figures of the time from the meter's start to `end`.
  Figures Measure(const LoadResult& result, SteadyClock::time_point end) const;
  // Runs a read-only load.
  Figures MeasureReads(Load load);
  // Flushes and waits for all background work, including work that starts only in an idle engine.
  // Returns the figures of the writes in `result`, including that work.
  Figures MeasureSettled(const LoadResult& result);
  double SpaceAmplification(std::uint64_t live_entries) const;

  // Names the row that runs next.
  void Begin(std::string_view row);
  // Reports a run of that row, with `suffix` added to its name.
  void Print(const Figures& figures, const char* main_figure = "us_per_op", const char* suffix = "",
             const std::vector<Figures>& timeline = {}) const;
  // Reports the time, bytes written and space of MeasureSettled as three rows, each of which has
  // its own baseline.
  void PrintSettled(const Figures& figures) const;

 private:
  const Job& job_;
  EngineOptions options_;
  Dataset data_;
  Meter meter_;
  std::string row_;
};

}  // namespace firn::bench
