// SPDX-License-Identifier: Apache-2.0
//
// Server configuration. In order of precedence: flags, the environment (FIRN_ plus the upper-case
// name, with _ for -), a TOML file, defaults. One table of settings drives these, --help and `firn
// config show`. Errors for unknown or invalid settings name the setting, its source and the closest
// known name. A variable that resembles no setting causes only a warning, and none if Kubernetes
// sets it for a Service named firn*.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "firn/options.h"
#include "firn/result.h"
#include "net/log.h"
#include "net/tls/certificates.h"
#include "server/etcd/auto_compaction.h"
#include "server/services/limits.h"

namespace firn::server {

enum class ClusterState : std::uint8_t { kNew, kExisting };

struct Config {
  std::string data = "firn-data";
  std::string listen = "127.0.0.1:7101";
  std::string peer_listen = "127.0.0.1:7201";
  std::string http_listen = "127.0.0.1:7301";
  std::string etcd_listen;          // Empty disables the etcd API.
  std::string etcd_metrics_listen;  // Comma-separated URLs.
  // If empty, the listen addresses are advertised.
  std::string advertise;
  std::string peer_advertise;
  std::string etcd_advertise;
  std::string etcd_http_listen;  // If set, etcd_listen serves only gRPC.
  bool etcd_gateway = true;
  std::uint32_t etcd_streams_max = 0;  // Per connection; 0 means no limit.
  std::string etcd_auth_token = "simple";
  std::chrono::milliseconds etcd_token_ttl{0};
  EtcdRetention etcd_retention;
  std::chrono::milliseconds etcd_progress{std::chrono::minutes(10)};
  // Comma-separated node addresses, which may include this node's. If empty, a new directory founds
  // a cluster.
  std::string join;
  std::string join_token;       // A root token.
  std::string join_token_file;  // Overrides join_token if set.
  bool learner = false;
  // etcd's way to form a cluster (docs/etcd/members.md). `join` overrides it.
  std::string name;
  std::string initial_cluster;
  ClusterState initial_cluster_state = ClusterState::kNew;
  std::string initial_cluster_token = "etcd-cluster";
  bool insecure = false;
  TlsFiles tls;
  ClientCertificates client_certificates = ClientCertificates::kIgnored;
  TlsFiles peer_tls;
  std::string server_authority;  // CA of other servers' client ports. Default: see `tls-ca`.
  std::chrono::milliseconds drain{10'000};
  std::chrono::milliseconds tick{50};
  std::uint64_t election_ticks = 10;
  std::size_t workers = 0;  // Threads; 0 means two per CPU, at least four.
  bool reflection = true;
  std::string ready_file;
  LogLevel log_level = LogLevel::kInfo;
  Durability durability = Durability::kDisk;
  Options engine;
  std::size_t log_segment_bytes = std::size_t{16} << 20;
  std::size_t log_kept_bytes = std::size_t{64} << 20;
  Limits limits;
  // Set by `firn etcd serve`: the process reports readiness, reloads and exits as etcd does.
  bool acts_as_etcd = false;
};

struct Setting {
  std::string_view name;         // "peer-listen"
  std::string_view placeholder;  // Stands for the value in --help: "HOST:PORT".
  std::string_view about;
  // Returns kInvalidArgument with a description of the valid values.
  std::function<Result<void>(Config& config, std::string_view text)> set;
  std::function<std::string(const Config& config)> get;
  // Secrets are never displayed and cannot be flags, which other local users can see.
  bool is_secret = false;
};
// In display order.
std::span<const Setting> Settings();

using Assignments = std::vector<std::pair<std::string, std::string>>;  // Name and text.

// In order of precedence, highest first.
struct ConfigSources {
  Assignments flags{};        // Keyed by setting name.
  Assignments environment{};  // The variables that begin with FIRN_.
  std::string file{};         // If empty, FIRN_CONFIG is used if set.
};

struct LoadedConfig {
  Config config;
  // By setting; "flag --data", "environment FIRN_DATA", "/etc/firn.toml", "default".
  std::map<std::string, std::string, std::less<>> origins;
  // Reports exposed ports, and ignored variables that may have been meant as settings.
  std::vector<std::string> warnings;
};
Result<LoadedConfig> LoadConfig(const ConfigSources& sources);

// The variables of this process that begin with `prefix`.
Assignments FirnEnvironment(std::string_view prefix = "FIRN_");
// Converts "FIRN_PEER_LISTEN" to "peer-listen", whatever the first word is.
std::string SettingName(std::string_view variable);

// --- Setting values.
//
// Parses and formats setting values. settings.cc also defines the table of settings.

// "67108864", "64MiB", "16KiB", "1GiB".
Result<std::size_t> ParseBytes(std::string_view text);
std::string FormatBytes(std::size_t bytes);

// "250ms", "10s", "5m", "1h".
Result<std::chrono::milliseconds> ParseTime(std::string_view text);

Result<std::uint64_t> ParseCount(std::string_view text, std::uint64_t max);

// "host:port", with port 0 to 65535 and an IPv6 host in brackets.
Result<void> CheckAddress(std::string_view text);

}  // namespace firn::server
