// SPDX-License-Identifier: Apache-2.0
//
// Reads of files that are not in the page cache, which show how many requests an engine overlaps.
#include "families.h"
#include "testbed.h"

namespace firn::bench {
namespace {

constexpr SetSize kColdReadSets[] = {{1'000'000, kHashedFormat}};
constexpr unsigned kMultiGetKeys = 32;

void RunColdReads(const Job& job) {
  Testbed bed(job);
  bed.Begin("load");
  bed.MeasureSettled(bed.FillFresh());
  bed.data().engine.reset();
  bed.data().engine = job.engine->open(bed.options());
  RunLoad(bed.data(), bed.LoadOf({.name = ""}, 300));  // Loads indexes and filters.

  // The rows are short, so that few of their reads find a page that an earlier one has cached.
  std::uint64_t seed = job.seed;
  const auto measure = [&](const Workload& workload, std::uint64_t operations) {
    bed.Begin(workload.name);
    Load load = bed.LoadOf(workload, operations);
    load.seed = ++seed;
    load.timed = true;
    EvictFromPageCache(bed.options().directory);
    const LoadResult result = RunLoad(bed.data(), load, &bed.meter());
    Figures figures = bed.Measure(result, result.end);
    figures.merge(result.latencies.Quantiles());
    bed.Print(figures);
    return figures.at("us_per_op");
  };
  const double get = measure({.name = "get"}, 500);
  const double key =
      measure({.name = "MultiGet of 32", .action = kMultiGet, .each = kMultiGetKeys}, 30);
  bed.Print({{"single_gets", kMultiGetKeys * key / get}}, "single_gets", ", in single gets");
  measure({.name = "seek+10", .action = kSeek, .each = 10}, 100);
  measure({.name = "seek+10000", .action = kSeek, .each = 10'000}, 5);
}

}  // namespace

Family ColdReadFamily() {
  return {.name = "cold",
          .run = RunColdReads,
          .sets = kColdReadSets,
          .threads = kOneThread,
          .tuning = kSmallMemory};
}

}  // namespace firn::bench
