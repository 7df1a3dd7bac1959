// SPDX-License-Identifier: Apache-2.0
#include "options.h"

#include "flags.h"

namespace firn::bench {
namespace {

constexpr const char* kExamples = R"(Examples:
  firn bench cluster                                   gets and puts on five nodes, versus etcd
  firn bench cluster --peer none --workload put --in-flight 64 --seconds 10
  firn bench cluster --workload put --rate 5000 --in-flight 1000
  firn bench cluster --workload failover,restart --rounds 5
  firn bench cluster --api etcd --workload update,list,watch

Starts one cluster at a time on loopback. Needs etcd (apt-get install etcd-server) unless you pass
--peer none. Puts are synced on a quorum, and gets are linearizable. Ratios are Firn / etcd.)";

void Validate(const ClusterOptions& o) {
  const auto require = Require<UsageError>;
  const auto runs = [&](const char* workload) { return Contains(o.workloads, workload); };
  require(o.batch <= o.keys, "--batch must not exceed --keys");
  require(o.batch <= 128 || o.baseline == "none", "etcd limits --batch to 128; try --peer none");
  require(std::to_string(o.keys - 1).size() <= o.key_bytes, "--key-bytes is too small for --keys");
  require(o.measures_firn || o.baseline != "none", "--peer none --firn false measures nothing");
  require(o.api == "etcd" || !(runs("update") || runs("list") || runs("watch")),
          "the update, list and watch workloads require --api etcd");
  require(o.target != "follower" || o.nodes > 1, "--target follower requires at least 2 --nodes");
  require(!runs("failover") || o.nodes >= 3, "--workload failover requires at least 3 --nodes");
}

}  // namespace

std::optional<ClusterOptions> ParseClusterOptions(const Strings& arguments) {
  using CLI::IsMember;
  using CLI::Range;
  ClusterOptions o;
  Flags flags("firn bench cluster", "Compares Firn and etcd under the same load.", kExamples);
  flags.Add(
      "--workload", o.workloads,
      "mixed: half puts, half gets; update: conditional put; list: pages of 500 keys",
      IsMember({"put", "get", "batch", "mixed", "update", "list", "watch", "failover", "restart"}));
  flags.Add("--in-flight", o.in_flight, "Concurrent requests, one row each", Range(1, 100'000));
  flags.Add("--watchers", o.watchers, "Watchers of one key, one row each", Range(1, 1'000'000));
  flags.Add("--connections", o.connections, "Client connections", Range(1, 1'000));
  flags.Add("--threads", o.threads, "Client threads; one is usually enough", Range(1, 64));
  flags.Add("--target", o.target, "Where requests go", IsMember({"leader", "follower", "any"}));
  flags.Add("--rate", o.rate, "Requests per second (open loop); 0: closed loop", Range(0.0, 1e7));
  flags.Add("--keys", o.keys, "Number of keys; all are written first", Range(1, 1'000'000'000));
  flags.Add("--distribution", o.distribution, "Key distribution", IsMember({"uniform", "zipfian"}));
  flags.Add("--key-bytes", o.key_bytes, "Key size", Range(1, 32'768));
  flags.Add("--value-bytes", o.value_bytes, "Value size", Range(0, 1 << 20));
  flags.Add("--batch", o.batch, "Puts per batch; etcd allows 128", Range(1, 10'000));
  flags.Add("--seconds", o.seconds, "Duration of each row", Range(0.01, 86'400.0));
  flags.Add("--warm-up", o.warm_up_seconds, "Unmeasured seconds per row", Range(0.0, 3'600.0));
  flags.Add("--operations", o.operations, "End a row early after this many operations");
  flags.Add("--repeats", o.repeats, "Clusters per system, interleaved", Range(1, 1'000));
  flags.Add("--rounds", o.rounds, "Kills per repeat of failover and restart", Range(1, 10'000));
  flags.Add("--seed", o.seed, "Random seed");
  flags.Add("--json", o.json, "Write every metric of every run to this file");
  flags.Add("--nodes", o.nodes, "Cluster size", Range(1, 9));
  flags.Add("--peer", o.baseline, "The system to compare with", IsMember({"etcd", "none"}));
  flags.Add("--api", o.api, "The API used to access Firn", IsMember({"firn", "etcd"}));
  flags.Add("--firn", o.measures_firn, "Whether to measure Firn");
  flags.Add("--tick", o.tick_ms, "Heartbeat in ms, 1/10 of the election timeout", Range(10, 1'000));
  flags.Add("--memory", o.memory, "Memory budget of each Firn node");
  flags
      .add_option("--server-argument", o.server_arguments, "Extra firn serve argument; repeatable")
      ->allow_extra_args(false);
  flags.Add("--etcd", o.etcd, "Path of the etcd binary");
  flags.Add("--data", o.directory, "Parent directory for data and logs");
  flags.add_flag("--keep", o.keeps_data, "Keep data and logs afterwards");
  if (!flags.Parse(arguments)) {
    return std::nullopt;
  }
  o.directory = o.directory.empty() ? ClusterOptions().directory : o.directory;
  Validate(o);
  return o;
}

}  // namespace firn::bench
