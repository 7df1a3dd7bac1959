// SPDX-License-Identifier: Apache-2.0
//
// firn-bench-cluster (`firn bench cluster`) runs Firn and etcd alternately under the same load.
#include <absl/synchronization/mutex.h>

#include <span>

#include "load.h"
#include "nodes.h"

namespace firn::bench {

NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(ClusterOptions, nodes, api, workloads, in_flight, watchers,
                                   connections, threads, keys, distribution, key_bytes, value_bytes,
                                   batch, seconds, warm_up_seconds, operations, repeats, rounds,
                                   rate, target, tick_ms, memory, server_arguments)

namespace {

struct Column {
  const char* heading;
  const char* figure;
  double scale = 1;
  bool shows_range = false;
};
constexpr Column kColumns[] = {
    {"op/s", "operations_per_second", 1, true},
    {"keys/s", "keys_per_second"},
    {"events/s", "events_per_second"},
    {"p50 ms", "p50_us", 1e-3},
    {"p99 ms", "p99_us", 1e-3},
    {"p99.9 ms", "p999_us", 1e-3},
    {"max ms", "max_us", 1e-3},
    {"cpu us/op", "server_cpu_us_per_op"},
    {"busiest", "busiest_node_cpu_us_per_op"},
    {"client", "client_cpu_us_per_op"},
    {"RSS MiB", "resident_peak_mib"},
    {"B/op", "written_bytes_per_op"},
    {"sync us", "sync_p50_us"},
    {"outage ms", "unavailable_ms", 1, true},
    {"restart ms", "restart_ms", 1, true},
};

class Report {
 public:
  void BeginCluster(const std::string& system, int repeat, const std::string& version) {
    system_ = system;
    repeat_ = repeat;
    versions_[system] = version;
  }
  std::string Label(const std::string& row) const {
    return system_ + " " + std::to_string(repeat_) + " " + row + ":";
  }

  void Add(const std::string& name, const Figures& figures, const LoadResult& result = {}) {
    if (!rows_.contains(name)) {
      names_.push_back(name);
    }
    rows_[name].Add(system_, figures);
    runs_.push_back({{"system", system_},
                     {"repeat", repeat_},
                     {"name", name},
                     {"figures", figures},
                     {"errors", result.errors}});
    Strings line = {Label(name)};
    for (const Column& column : kColumns) {
      if (figures.contains(column.figure)) {
        line.push_back(column.heading + (" " + Rounded(figures.at(column.figure) * column.scale)));
      }
    }
    if (!result.errors.empty() || result.missing > 0) {
      line.push_back("errors " + nlohmann::json(result.errors).dump() + ", missing keys " +
                     std::to_string(result.missing));
      errors_ += Label(name) + " " + line.back() + "\n";
    }
    Log(Join(line, "  "));
  }

  // Omits empty columns.
  std::string Table() const {
    Strings systems = {"firn", "etcd", "ratio"};
    if (versions_.size() == 1) {
      systems = {system_};
    }
    std::vector<Strings> lines = {{"row", "system"}};
    for (const std::string& name : names_) {
      for (const std::string& system : systems) {
        lines.push_back({name, system});
      }
    }
    for (const Column& column : kColumns) {
      const auto cell = [&](const Strings& line) { return Cell(line[0], line[1], column); };
      const auto body = std::span(lines).subspan(1);
      if (std::ranges::any_of(body, [&](const Strings& line) { return cell(line) != "-"; })) {
        lines[0].emplace_back(column.heading);
        std::ranges::for_each(body, [&](Strings& line) { line.push_back(cell(line)); });
      }
    }
    return names_.empty() ? "" : TextTable(lines) + errors_;
  }

  nlohmann::json Json(const ClusterOptions& options) const {
    nlohmann::json medians = nlohmann::json::array();
    for (const std::string& name : names_) {
      for (const auto& [system, version] : versions_) {
        medians.push_back(
            {{"system", system}, {"name", name}, {"figures", rows_.at(name).Medians(system)}});
      }
    }
    return {{"machine", MachineName()}, {"file_system", FileSystemOf(options.directory)},
            {"versions", versions_},    {"options", options},
            {"seed", options.seed},     {"runs", runs_},
            {"medians", medians}};
  }

 private:
  std::string Cell(const std::string& name, const std::string& system, const Column& column) const {
    const Samples& row = rows_.at(name);
    if (system == "ratio") {
      return Rounded(Ratio(row.Median("firn", column.figure), row.Median("etcd", column.figure)));
    }
    const auto median = row.Median(system, column.figure);
    return median && !column.shows_range ? Rounded(*median * column.scale)
                                         : MedianAndRange(row, system, column.figure);
  }

  std::string system_;
  int repeat_ = 0;
  std::map<std::string, std::string, std::greater<>> versions_;  // Firn before etcd.
  Strings names_;                                                // In order of first appearance.
  std::map<std::string, Samples> rows_;
  nlohmann::json runs_ = nlohmann::json::array();
  std::string errors_;
};

// Fills a running cluster and then runs each workload on it.
class Benchmark {
 public:
  Benchmark(const ClusterOptions& options, Cluster& cluster, Report& report)
      : options_(options), cluster_(cluster), report_(report) {}

  void Run() {
    Fill();
    for (const std::string& workload : options_.workloads) {
      if (workload == "failover" || workload == "restart") {
        for (int round = 0; round < options_.rounds; ++round) {
          report_.Add(workload, workload == "failover" ? Failover() : Restart());
          cluster_.AwaitReady();
        }
      } else if (workload == "watch") {
        std::ranges::for_each(options_.watchers, [&](std::size_t n) { Watch(n); });
      } else {
        std::ranges::for_each(options_.in_flight, [&](std::size_t n) { Requests(workload, n); });
      }
    }
  }

 private:
  struct Usage {
    SteadyClock::time_point time;
    double client_cpu_seconds;
    std::vector<ProcessUsage> nodes{};
  };

  // Also resets the peak RSS, so each sample has the peak since the previous one.
  Usage Sample() {
    Usage usage{SteadyClock::now(), OwnCpuSeconds()};
    for (const Cluster::Node& node : cluster_.nodes()) {
      usage.nodes.push_back(ReadUsage(node.process.id()));
      ResetPeakRss(node.process.id());
    }
    return usage;
  }

  static Figures Compare(const Usage& before, const Usage& after, const LoadResult& result) {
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

  LoadPlan Plan(const std::string& workload, std::size_t concurrency, double rate) const {
    LoadPlan plan{options_, workload, concurrency};
    plan.connections = std::min(plan.connections, concurrency);
    plan.seed += concurrency;
    plan.rate = rate;
    return plan;
  }

  // Throttled when comparing with etcd. Each etcd read copies a buffer sized for the most keys ever
  // written within 100 ms, so a fast fill would double the cost of its gets.
  void Fill() {
    LoadPlan plan = Plan("fill", kBatchesInFlight, 0);
    if (options_.baseline == "etcd") {
      plan.rate = 1000;
      plan.batch = std::min<std::size_t>(plan.batch, 8);
    }
    Load load(plan, cluster_.Addresses(options_.target));
    load.SetRecording(true);
    load.Start();
    while (load.completed() * plan.batch < plan.keys) {  // Every request completes or times out.
      Pause(20ms);
    }
    const nlohmann::json errors = load.Stop().errors;
    Require(errors.empty(), report_.Label("fill") + " batches failed: " + errors.dump());
  }

  void Requests(const std::string& workload, std::size_t concurrency) {
    const std::string name = workload + " " + std::to_string(concurrency);
    const Histogram sync = MeasureSync(options_.directory, 200);
    Load load(Plan(workload, concurrency, options_.rate), cluster_.Addresses(options_.target));
    Log(report_.Label(name) + " " + Rounded(options_.warm_up_seconds + options_.seconds) + " s");
    load.Start();
    Pause(Seconds(options_.warm_up_seconds));
    const Usage before = Sample();
    load.SetRecording(true);
    Poll(Seconds(options_.seconds),
         [&] { return options_.operations > 0 && load.succeeded() >= options_.operations; });
    load.SetRecording(false);
    const Usage after = Sample();
    const LoadResult result = load.Stop();
    Figures figures = Compare(before, after, result);
    const std::uint64_t page = std::min(options_.keys, kPageKeys);
    const std::uint64_t keys = workload == "batch" ? options_.batch : workload == "list" ? page : 1;
    figures["keys_per_second"] = figures["operations_per_second"] * static_cast<double>(keys);
    figures["sync_p50_us"] = Micros(sync.Quantile(0.5));
    figures["sync_p99_us"] = Micros(sync.Quantile(0.99));
    report_.Add(name, figures, result);
  }

  void Watch(std::size_t watchers) {
    WatchLoad load(cluster_.Addresses(options_.target).front(), watchers);
    load.Run(options_.warm_up_seconds, options_.value_bytes);
    const Usage before = Sample();
    const LoadResult result = load.Run(options_.seconds, options_.value_bytes);
    Figures figures = Compare(before, Sample(), result);
    figures["events_per_second"] = figures["operations_per_second"] * static_cast<double>(watchers);
    report_.Add("watch " + std::to_string(watchers), figures);
  }

  // Kills the leader while the followers receive puts, which they forward.
  Figures Failover() {
    Cluster::Node& leader = cluster_.Leader();
    Strings followers = cluster_.Addresses("any");
    std::erase(followers, leader.address);
    LoadPlan plan = Plan("put", kProbesInFlight, options_.rate > 0 ? options_.rate : kProbeRate);
    plan.timeout = kProbeTimeout;
    plan.connections = std::max(plan.connections, followers.size());
    Load load(plan, followers);
    load.Start();
    Pause(500ms);
    leader.process.Signal(SIGKILL);
    load.Mark();
    leader.process.Kill();
    const double outage_ms = load.AwaitRecovery();
    load.Stop();
    leader.Start();
    return {{"unavailable_ms", outage_ms}};
  }

  // Writes batches for the duration of a row, then kills and restarts the last node. Measures the
  // time until it serves a linearizable read, which requires replaying its log and catching up.
  Figures Restart() {
    Load writes(Plan("batch", kBatchesInFlight, 0), cluster_.Addresses(options_.target));
    writes.Start();
    Pause(Seconds(options_.seconds));
    writes.Stop();
    Cluster::Node& node = cluster_.nodes().back();
    node.process.Kill();
    LoadPlan plan = Plan("get", kProbesInFlight, kProbeRate);
    plan.timeout = kProbeTimeout;
    plan.connections = 1;
    plan.wait_for_ready = true;
    Load reads(plan, {node.address});
    reads.Mark();
    node.Start();
    reads.Start();
    return {{"restart_ms", reads.AwaitRecovery()}};
  }

  static constexpr std::size_t kBatchesInFlight = 16;
  // The load that detects the end of an outage. It must not hit its in-flight limit.
  static constexpr double kProbeRate = 500;
  static constexpr std::size_t kProbesInFlight = 2000;
  static constexpr auto kProbeTimeout = 2s;
  const ClusterOptions& options_;
  Cluster& cluster_;
  Report& report_;
};

void RunSystem(ClusterOptions options, const std::string& system, int repeat, Report& report) {
  std::fprintf(stderr, "%s %d: starting %d nodes\n", system.c_str(), repeat, options.nodes);
  options.api = system == "etcd" ? system : options.api;
  options.seed += static_cast<std::uint64_t>(repeat) * 1'000'003;
  const std::string directory = options.directory + "/" + system + std::to_string(repeat);
  {
    Cluster cluster(options, system == "etcd", directory);
    report.BeginCluster(system, repeat, cluster.GetStatus(cluster.nodes()[0]).version);
    Benchmark(options, cluster, report).Run();
  }
  if (!options.keeps_data) {
    std::filesystem::remove_all(directory);
  }
}

int Main(const Strings& arguments) {
  std::optional<ClusterOptions> options = ParseClusterOptions(arguments);
  if (!options) {
    return 0;
  }
  CatchInterrupts();
  const ScratchDirectory scratch(options->directory, options->keeps_data);
  options->directory = scratch.path();
  Log(MachineName() + ", data on " + FileSystemOf(scratch.path()) + " in " + scratch.path());
  // Debian's gRPC runs deadlock detection on every lock, which would skew the results.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  Report report;
  std::string failure;
  try {
    for (int repeat = 1; repeat <= options->repeats; ++repeat) {
      if (options->measures_firn) {
        RunSystem(*options, "firn", repeat, report);
      }
      if (options->baseline == "etcd") {
        RunSystem(*options, "etcd", repeat, report);
      }
    }
  } catch (const std::exception& error) {
    failure = error.what();  // Report the partial results first.
  }
  std::fputs(report.Table().c_str(), stdout);
  if (!options->json.empty()) {
    WriteFile(options->json, report.Json(*options).dump(2) + "\n");
  }
  Require(failure.empty(), failure);
  return 0;
}

}  // namespace
}  // namespace firn::bench

int main(int argc, char** argv) {
  return firn::bench::RunMain("firn bench cluster", firn::bench::Main, argc, argv);
}
