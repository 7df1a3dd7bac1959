// SPDX-License-Identifier: Apache-2.0
//
// What a server can be told, and where it hears it: flags, then the environment (FIRN_ and the name
// in capitals, with _ for -), then a TOML file, then defaults. One table of settings drives all of
// them, --help and `firn config show`. What is unknown or makes no sense is an error that names the
// setting, where it came from and the nearest that there is. Nothing is ignored but the variables
// that Kubernetes sets beside a Service whose name begins with firn.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "etcd/service/auto_compaction.h"
#include "firn/options.h"
#include "firn/result.h"
#include "rpc/support/log.h"
#include "rpc/tls/certificates.h"
#include "server/services/limits.h"

namespace firn::server {

struct Config {
  std::string data = "firn-data";
  std::string listen = "127.0.0.1:7101";
  std::string peer_listen = "127.0.0.1:7201";
  std::string http_listen = "127.0.0.1:7301";
  std::string etcd_listen;  // Empty: nowhere.
  // What others are told; empty: what is listened on.
  std::string advertise;
  std::string peer_advertise;
  std::string etcd_advertise;
  EtcdRetention etcd_retention;
  std::chrono::milliseconds etcd_progress{std::chrono::minutes(10)};
  // Addresses of nodes, with commas between them; this one may be among them. Empty: the first of a
  // new cluster, when the directory is new.
  std::string join;
  std::string join_token;       // Of root. Empty: see the file.
  std::string join_token_file;  // Empty: there is none.
  bool learner = false;
  bool insecure = false;
  TlsFiles tls;
  ClientCertificates client_certificates = ClientCertificates::kIgnored;
  TlsFiles peer_tls;
  std::string server_authority;  // Signs what other servers show to clients. Empty: see `tls-ca`.
  std::chrono::milliseconds drain{10'000};
  std::chrono::milliseconds tick{50};
  std::size_t workers = 0;  // Threads; 0: two for each processor, four at least.
  bool reflection = true;
  std::string ready_file;
  LogLevel log_level = LogLevel::kInfo;
  Durability durability = Durability::kDisk;
  Options engine;
  std::size_t log_segment_bytes = std::size_t{16} << 20;
  std::size_t log_kept_bytes = std::size_t{64} << 20;
  Limits limits;
};

struct Setting {
  std::string_view name;         // "peer-listen"
  std::string_view placeholder;  // Of its value, for --help: "HOST:PORT".
  std::string_view about;
  // kInvalidArgument says what would be a value.
  Result<void> (*set)(Config& config, std::string_view text);
  std::string (*get)(const Config& config);
  // No flag, since other users of the machine see those, and never shown.
  bool is_secret = false;
};
// In the order in which they are shown.
std::span<const Setting> Settings();
// "FIRN_PEER_LISTEN"
std::string EnvironmentName(std::string_view setting);

using Assignments = std::vector<std::pair<std::string, std::string>>;  // Name and text.

// Where settings come from, the strongest first.
struct ConfigSources {
  Assignments flags{};        // By name of the setting.
  Assignments environment{};  // The variables that begin with FIRN_.
  std::string file{};         // Empty: what the environment says, or none.
};

struct LoadedConfig {
  Config config;
  // By setting; "flag --data", "environment FIRN_DATA", "/etc/firn.toml", "default".
  std::map<std::string, std::string, std::less<>> origins;
  // Variables that were passed over and may have been meant as settings, and ports that are open.
  std::vector<std::string> warnings;
};
Result<LoadedConfig> LoadConfig(const ConfigSources& sources);

// The variables of this process that begin with FIRN_.
Assignments FirnEnvironment();

// The settings of a file: top-level keys with strings, numbers and booleans. kInvalidArgument names
// file and line; kNotFound, kIo.
Result<Assignments> ReadConfigFile(const std::string& path);
// The same of its text.
Result<Assignments> ParseConfigText(std::string_view text, const std::string& path);

// Contradictions, and what would expose an unprotected node. kInvalidArgument.
Result<void> CheckConfig(const Config& config);

}  // namespace firn::server
