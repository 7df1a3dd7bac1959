// SPDX-License-Identifier: Apache-2.0
//
// Loads of new keys that show how an engine spreads its work over threads.
#include "families.h"
#include "testbed.h"

namespace firn::bench {
namespace {

constexpr SetSize kCeilingSets[] = {{6'944'444, kHashedFormat}};  // 3 GB.
constexpr SetSize kSlowedSets[] = {{2'314'814, kHashedFormat}};   // 1 GB.
// Less than a memtable, so that there is no background work.
constexpr SetSize kWriterSets[] = {
    {300'000, {.key_bytes = 32, .value_bytes = 100, .hashed = true}}};
constexpr unsigned kWriterThreads[] = {1, 2, 4, 16};

void RunCeiling(const Job& job) {
  Testbed bed(job);
  bed.Begin("put");
  ThreadMeter threads;
  const LoadResult result = bed.FillFresh();
  const double writer_seconds = ThreadCpuSeconds();  // Excludes polling for the settled state.
  bed.Print(bed.MeasureSettled(result), "mb_per_second", " settled");
  const ThreadMeter::CpuSeconds background = threads.Stop();
  for (const auto& [seconds, suffix] :
       {std::pair(writer_seconds, ", CPU of the writer"),
        std::pair(background.all, ", CPU of all background threads"),
        std::pair(background.busiest, ", CPU of the busiest of them")}) {
    bed.Print({{"cpu_seconds", seconds}}, "cpu_seconds", suffix);
  }
}

void RunSlowed(const Job& job) {
  Testbed bed(job);
  bed.Begin("put");
  SlowdownState& slowdown = LoadedSlowdown();
  slowdown.kind = job.family->slowdown;
  const Figures figures = bed.MeasureSettled(bed.FillFresh());
  Require(slowdown.busy_ns > 0, "the engine was not slowed down: link LZ4 and libc dynamically");
  bed.Print(figures, "mb_per_second", " settled");
  bed.Print({{"at_once", Divide(slowdown.busy_ns.load(), 1e9 * figures.at("seconds"))}}, "at_once",
            slowdown.kind == Slowdown::kDisk ? ", requests in flight" : ", threads that compress");
}

void RunWriters(const Job& job) {
  Testbed bed(job);
  bed.Begin("put");
  bed.OpenFresh(EntryMaker(job.format), job.entries);
  Load load = bed.LoadOf({.name = "", .action = kPut, .order = kSequential}, job.entries);
  load.spin_up = job.entries >= 10'000;
  const LoadResult result = RunLoad(bed.data(), load, &bed.meter());
  Figures figures = bed.Measure(result, result.end);
  figures.merge(result.latencies.Quantiles());
  bed.Print(figures);
}

}  // namespace

Family CeilingFamily() {
  return {.name = "ceiling",
          .run = RunCeiling,
          .sets = kCeilingSets,
          .threads = kOneThread,
          .tuning = kServerMemory};
}

Family SlowedFamily(Slowdown slowdown) {
  Tuning tuning = kSmallMemory;
  tuning.background_threads = 16;
  return {.name = slowdown == Slowdown::kDisk ? "slow-disk" : "cores",
          .run = RunSlowed,
          .sets = kSlowedSets,
          .threads = kOneThread,
          .tuning = tuning,
          .slowdown = slowdown};
}

Family WritersFamily() {
  return {.name = "writers",
          .run = RunWriters,
          .sets = kWriterSets,
          .threads = kWriterThreads,
          .tuning = kServerMemory};
}

}  // namespace firn::bench
