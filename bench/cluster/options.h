// SPDX-License-Identifier: Apache-2.0
//
// Options of `firn bench cluster`. See options.cc for their meaning.
#pragma once

#include <optional>

#include "stats.h"

namespace firn::bench {

struct ClusterOptions {
  int nodes = 5;
  bool measures_firn = true;
  std::string baseline = "etcd";
  std::string api = "firn";
  Strings workloads = {"get", "put"};
  std::vector<std::size_t> in_flight = {1, 64, 256, 1000};
  std::vector<std::size_t> watchers = {1, 100, 10'000};
  std::size_t connections = 8;
  std::size_t threads = 1;
  std::uint64_t keys = 100'000;
  std::string distribution = "uniform";
  std::size_t key_bytes = 16;
  std::size_t value_bytes = 100;
  std::size_t batch = 100;
  double seconds = 5;
  double warm_up_seconds = 1;
  std::uint64_t operations = 0;  // Per row; 0 means only the time limit applies.
  int repeats = 1;
  int rounds = 5;
  double rate = 0;
  std::string target = "leader";
  int tick_ms = 100;
  std::string memory = "64MiB";
  std::vector<std::string> server_arguments;
  std::uint64_t seed = 1;
  std::string json;
  std::string directory = "/var/tmp";
  std::string etcd = "/usr/bin/etcd";
  bool keeps_data = false;
};

// Returns nullopt after printing the help text. Throws UsageError.
std::optional<ClusterOptions> ParseClusterOptions(const Strings& arguments);

}  // namespace firn::bench
