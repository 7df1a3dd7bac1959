// SPDX-License-Identifier: Apache-2.0
//
// firn-bench-grpc runs one load for command.py. Its argument is a LoadPlan in JSON, and its last
// line of output has the figures and the errors.
#include <absl/synchronization/mutex.h>

#include <iostream>
#include <nlohmann/json.hpp>

#include "load.h"

namespace firn::bench {

NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(LoadPlan, workload, api, distribution, directory, addresses,
                                   nodes, concurrency, connections, threads, key_bytes, value_bytes,
                                   batch, keys, operations, seed, seconds, warm_up_seconds, rate,
                                   timeout_seconds, wait_for_ready, times_outage)

namespace {

// Polls until `done` returns true. Returns false on timeout.
bool Poll(Seconds timeout, auto done) {
  for (const auto end = SteadyClock::now() + timeout; !done();) {
    if (SteadyClock::now() >= end) {
      return false;
    }
    std::this_thread::sleep_for(std::min<Seconds>(end - SteadyClock::now(), 20ms));
  }
  return true;
}

struct Usage {
  SteadyClock::time_point time;
  double client_cpu_seconds;
  std::vector<ProcessUsage> nodes{};
};

// Also resets the peak RSS, so each sample has the peak since the previous one.
Usage Sample(const LoadPlan& plan) {
  Usage usage{SteadyClock::now(), OwnCpuSeconds()};
  for (const pid_t node : plan.nodes) {
    usage.nodes.push_back(ReadUsage(node));
    ResetPeakRss(node);
  }
  return usage;
}

Figures Compare(const Usage& before, const Usage& after, const LoadResult& result) {
  const double operations = std::max(static_cast<double>(result.latencies.count()), 1.0);
  Figures figures = result.latencies.Quantiles();
  double& server = figures["server_cpu_us_per_op"];
  double& busiest = figures["busiest_node_cpu_us_per_op"];
  double& rss = figures["resident_peak_mib"];
  for (std::size_t i = 0; i < after.nodes.size(); ++i) {
    const ProcessUsage& first = before.nodes[i];
    const ProcessUsage& last = after.nodes[i];
    const double cpu = (last.cpu_seconds - first.cpu_seconds) * 1e6 / operations;
    server += cpu;
    busiest = std::max(busiest, cpu);
    rss = std::max(rss, last.rss_peak_mib);
    figures["written_bytes_per_op"] += (last.written_bytes - first.written_bytes) / operations;
  }
  const double client = (after.client_cpu_seconds - before.client_cpu_seconds) * 1e6 / operations;
  figures["client_cpu_us_per_op"] = client;
  figures["client_cpu_share"] = client / std::max(client + server, 1e-9);
  figures["seconds"] = Seconds(after.time - before.time).count();
  figures["operations_per_second"] = Divide(result.latencies.count(), figures["seconds"]);
  figures["missing"] = static_cast<double>(result.missing);
  return figures;
}

void Print(const Figures& figures, const LoadResult& result = {}) {
  std::cout << nlohmann::json{{"figures", figures}, {"errors", result.errors}} << '\n';
}

void Fill(const LoadPlan& plan) {
  Load load(plan);
  load.SetRecording(true);
  load.Start();
  // Every request completes or times out.
  Poll(Seconds(HUGE_VAL), [&] { return load.completed() * plan.batch >= plan.keys; });
  Print({}, load.Stop());
}

void Requests(const LoadPlan& plan) {
  const Histogram sync = MeasureSync(plan.directory, 200);
  Load load(plan);
  load.Start();
  std::this_thread::sleep_for(Seconds(plan.warm_up_seconds));
  const Usage before = Sample(plan);
  load.SetRecording(true);
  Poll(Seconds(plan.seconds),
       [&] { return plan.operations > 0 && load.succeeded() >= plan.operations; });
  load.SetRecording(false);
  const Usage after = Sample(plan);
  const LoadResult result = load.Stop();
  Figures figures = Compare(before, after, result);
  const std::uint64_t page = plan.workload == "list" ? std::min(plan.keys, kPageKeys) : 1;
  const std::uint64_t keys = plan.workload == "batch" ? plan.batch : page;
  figures["keys_per_second"] = figures["operations_per_second"] * static_cast<double>(keys);
  figures["sync_p50_us"] = Micros(sync.Quantile(0.5));
  figures["sync_p99_us"] = Micros(sync.Quantile(0.99));
  Print(figures, result);
}

void Watch(const LoadPlan& plan) {
  WatchLoad load(plan.addresses.front(), plan.concurrency);
  load.Run(plan.warm_up_seconds, plan.value_bytes);
  const Usage before = Sample(plan);
  const LoadResult result = load.Run(plan.seconds, plan.value_bytes);
  Figures figures = Compare(before, Sample(plan), result);
  figures["events_per_second"] =
      figures["operations_per_second"] * static_cast<double>(plan.concurrency);
  Print(figures);
}

// Prints an empty line after the warm-up, and then reads when the outage began, in nanoseconds of
// the monotonic clock.
void TimeOutage(const LoadPlan& plan) {
  Load load(plan);
  load.Start();
  std::this_thread::sleep_for(Seconds(plan.warm_up_seconds));
  std::cout << '\n' << std::flush;
  std::int64_t start = 0;
  Require(!(std::cin >> start).fail(), "expected the start of the outage");
  load.Mark(SteadyClock::time_point(1ns * start));
  Require(Poll(60s, [&] { return load.recovery_ms() > 0; }),
          "timed out after 60 s waiting for a successful request after the kill");
  Print({{"outage_ms", load.recovery_ms()}});
}

int Main(const Strings& arguments) {
  Require<UsageError>(arguments.size() == 1, "expected the argument PLAN");
  const auto plan = nlohmann::json::parse(arguments[0]).get<LoadPlan>();
  // Debian's gRPC runs deadlock detection on every lock, which would skew the results.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  if (plan.times_outage) {
    TimeOutage(plan);
  } else if (plan.workload == "fill") {
    Fill(plan);
  } else if (plan.workload == "watch") {
    Watch(plan);
  } else {
    Requests(plan);
  }
  return 0;
}

}  // namespace
}  // namespace firn::bench

int main(int argc, char** argv) {
  return firn::bench::RunMain("firn-bench-grpc", firn::bench::Main, argc, argv);
}
