// SPDX-License-Identifier: Apache-2.0
#include "testbed.h"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <utility>

namespace firn::bench {
namespace {

void PrintLine(const nlohmann::json& line) {
  std::puts(line.dump().c_str());
  std::fflush(stdout);
}

}  // namespace

Testbed::Testbed(const Job& job)
    : job_(job), options_(job.options), data_{EntryMaker(job.format)}, meter_(options_.directory) {
  options_.directory += "/database";
}

void Testbed::OpenFresh(EntryMaker maker, std::uint64_t entries) {
  data_.maker = std::move(maker);
  data_.live = data_.entries = entries;
  data_.engine.reset();
  std::filesystem::remove_all(options_.directory);
  // Free the deleted files now, or a faster engine would carry more of that work into the row.
  const posix::Descriptor parent(::open(job_.options.directory.c_str(), O_RDONLY | O_CLOEXEC));
  Require(::syncfs(parent.get()) == 0, "cannot sync " + job_.options.directory);
  data_.engine = job_.engine->open(options_);
}

LoadResult Testbed::FillFresh() {
  OpenFresh(EntryMaker(job_.format), job_.entries);
  return RunLoad(data_, LoadOf({.name = "", .action = kPut, .order = kSequential}, job_.entries),
                 &meter_);
}

Load Testbed::LoadOf(const Workload& workload, std::uint64_t operations) const {
  Load load{workload, std::max<std::uint64_t>(operations, job_.threads), job_.threads, job_.seed};
  load.timed = !IsReadOnly(load.action);
  return load;
}

Figures Testbed::Measure(const LoadResult& result, SteadyClock::time_point end) const {
  Figures figures = meter_.Read(result.operations, result.bytes_written, end);
  if (result.reads > 0) {
    figures["found_share"] = Divide(result.found, result.reads);
  }
  return figures;
}

// Reading the clock would distort throughput, so latencies come from a second, shorter pass.
Figures Testbed::MeasureReads(Load load) {
  const LoadResult result = RunLoad(data_, load, &meter_);
  Figures figures = Measure(result, result.end);
  if (load.action != kScan && load.action != kScanBack) {
    load.operations = std::clamp<std::uint64_t>(1000, load.operations / 5, load.operations);
    load.seed += 1000;
    load.timed = true;
    figures.merge(RunLoad(data_, load).latencies.Quantiles());
  }
  return figures;
}

Figures Testbed::MeasureSettled(const LoadResult& result) {
  data_.engine->Flush();
  Figures figures = Measure(result, AwaitSettled(*data_.engine, kDefaultOptionsQuiet));
  figures.merge(result.latencies.Quantiles());
  figures["mb_per_second"] = Divide(result.bytes_written, 1e6 * figures["seconds"]);
  figures["acknowledged_seconds"] = Seconds(result.end - meter_.start()).count();
  figures["space_amplification"] = SpaceAmplification(data_.live);
  return figures;
}

double Testbed::SpaceAmplification(std::uint64_t live_entries) const {
  return Divide(DiskBytes(options_.directory), live_entries * data_.maker.bytes());
}

void Testbed::Begin(std::string_view row) {
  row_ = row;
  PrintLine({{"begin", row_}});
}

void Testbed::Print(const Figures& figures, const char* main_figure, const char* suffix,
                    const std::vector<Figures>& timeline) const {
  nlohmann::json run = {{"set", job_.set},
                        {"threads", job_.threads},
                        {"family", job_.family->name},
                        {"row", row_ + suffix},
                        {"engine", job_.EngineName()},
                        {"repeat", job_.repeat},
                        {"main_figure", main_figure},
                        {"figures", figures}};
  if (!timeline.empty()) {
    run["seconds"] = timeline;
  }
  PrintLine(run);
}

void Testbed::PrintSettled(const Figures& figures) const {
  Print(figures, "us_per_op", " settled");
  for (const auto& [figure, suffix] : {std::pair("write_amplification", ", bytes written"),
                                       std::pair("space_amplification", ", space")}) {
    Print({{figure, figures.at(figure)}}, figure, suffix);
  }
}

}  // namespace firn::bench
