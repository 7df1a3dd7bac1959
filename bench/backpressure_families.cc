// SPDX-License-Identifier: Apache-2.0
//
// Long write loads that show how evenly an engine slows its writers down.
#include <algorithm>
#include <future>

#include "families.h"
#include "open_loop.h"
#include "testbed.h"

namespace firn::bench {
namespace {

constexpr SetSize kTailSets[] = {{2'314'814, kHashedFormat}};  // 1 GB.
constexpr Mix kTailMix = {.read = 10, .update = 90};
// The load overwrites once it has written this many keys, which bounds the disk space.
constexpr SetSize kSteadySets[] = {{200'000'000, kHashedFormat}};
constexpr double kSteadySeconds = 600;

// Puts and gets have a thread each, so that a stalled put delays no get.
void MeasureTail(const Job& job, Testbed& bed, double per_second, const std::string& load) {
  Dataset& data = bed.data();
  const auto run = [&](unsigned percent, const auto& operation) {
    EntryMaker maker = data.maker;
    Random random(job.seed + percent);
    return RunOpenLoop(per_second * percent / 100, Seconds(job.sustained_seconds),
                       [&](std::uint64_t number) {
                         operation(maker.Key(random.Below(data.entries)), maker.Value(number));
                       });
  };
  const auto print = [&](const Timeline& timeline) {
    const Histogram& latencies = timeline.latencies();
    Figures figures = latencies.Quantiles();
    figures["rate_ops_per_second"] = Divide(latencies.count(), job.sustained_seconds);
    bed.Print(figures, "p999_us", "", timeline.seconds());
  };
  bed.Begin("put at " + load);
  auto gets = std::async(std::launch::async, [&] {
    std::uint64_t digest = 0;
    return run(kTailMix.read, [&](std::string_view key, std::string_view /*value*/) {
      Require(data.engine->Get(key, digest), "a key is missing");
    });
  });
  print(run(kTailMix.update, [&](std::string_view key, std::string_view value) {
    data.engine->Put(key, value, false);
  }));
  bed.Begin("get at " + load);
  print(gets.get());
}

void RunTail(const Job& job) {
  Testbed bed(job);
  bed.Begin("load");
  bed.MeasureSettled(bed.FillFresh());
  bed.Begin("peak");
  const Load mix = bed.LoadOf({.name = "", .action = kMix, .mix = kTailMix}, 2 * job.entries);
  const Figures peak = bed.MeasureSettled(RunLoad(bed.data(), mix, &bed.meter()));
  bed.Print(peak, "mb_per_second");
  MeasureTail(job, bed, 0.8 * peak.at("ops_per_second"), "80 % of peak");
  AwaitSettled(*bed.data().engine);
  MeasureTail(job, bed, 60'000, "60,000 op/s");
}

// Returns the lowest ratio of a second's operations to the mean of the seconds that are at most
// `reach` from it.
double SlowestOverMean(const std::vector<Figures>& seconds, std::size_t reach) {
  std::vector<double> sums = {0};
  for (const Figures& second : seconds) {
    sums.push_back(sums.back() + second.at("operations"));
  }
  double lowest = 1;
  for (std::size_t i = 0; i < seconds.size(); ++i) {
    const std::size_t begin = i - std::min(i, reach);
    const std::size_t end = std::min(i + reach + 1, seconds.size());
    const double mean = Divide(std::max(sums[end] - sums[begin], 1.0), end - begin);
    lowest = std::min(lowest, (sums[i + 1] - sums[i]) / mean);
  }
  return lowest;
}

void RunSteady(const Job& job) {
  Testbed bed(job);
  Dataset& data = bed.data();
  bed.Begin("put");
  bed.OpenFresh(EntryMaker(job.format), job.entries);
  const double seconds = std::max(kSteadySeconds * job.scale, 1.0);
  bed.meter().Start();
  auto begin = bed.meter().start();
  Timeline timeline(begin);
  std::uint64_t puts = 0;
  for (; static_cast<double>(timeline.seconds().size()) < seconds; ++puts) {
    data.engine->Put(data.maker.Key(puts % job.entries), data.maker.Value(puts), false);
    const auto end = SteadyClock::now();
    timeline.Add(std::exchange(begin, end), end);
  }
  Figures figures = bed.meter().Read(puts, puts * data.maker.bytes());
  figures.merge(timeline.latencies().Quantiles());
  figures["mb_per_second"] = Divide(puts * data.maker.bytes(), 1e6 * figures["seconds"]);
  bed.Print(figures, "mb_per_second", "", timeline.seconds());
  // A growing store needs more compaction for each write. The second row leaves that trend out.
  for (const auto& [reach, suffix] : {std::pair(timeline.seconds().size(), ", slowest second"),
                                      {10, ", slowest among its neighbors"}}) {
    bed.Print({{"slowest_over_mean", SlowestOverMean(timeline.seconds(), reach)}},
              "slowest_over_mean", suffix);
  }
}

}  // namespace

Family TailFamily() {
  return {.name = "tail",
          .run = RunTail,
          .sets = kTailSets,
          .threads = kOneThread,
          .tuning = kServerMemory};
}

Family SteadyFamily() {
  return {.name = "steady",
          .run = RunSteady,
          .sets = kSteadySets,
          .threads = kOneThread,
          .tuning = kServerMemory};
}

}  // namespace firn::bench
