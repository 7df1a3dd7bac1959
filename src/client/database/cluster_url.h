// SPDX-License-Identifier: Apache-2.0
//
// Parses the URL of a cluster:
//
//   firn://[user:password@]host[:port],host[:port]...[/keyspace][?timeout=10s&token=...]
//   firn://...[?mirror=1s&mirror_prefix=PREFIX&mirror_memory=1GiB]
//   firns://...[?ca=FILE&cert=FILE&key=FILE]
//   firn+unix://[user:password@]/path/to/socket[?keyspace=NAME&...]
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "db/remote/connection.h"
#include "firn/result.h"

namespace firn::client {

struct ClusterUrl {
  std::vector<std::string> endpoints{};  // "host:port" or "unix:///path". At least one.
  bool has_tls = false;
  bool is_unix = false;
  std::chrono::milliseconds timeout{10'000};
  bool has_timeout = false;                   // Otherwise `timeout` is the default.
  std::chrono::milliseconds open_timeout{0};  // 0 if the open does not wait for a server.
  std::string user{};
  std::string password{};
  std::string token{};
  std::string ca_file{};
  std::string certificate_file{};
  std::string key_file{};
  std::string keyspace{};  // Empty for the default keyspace.
  std::optional<remote::MirrorSettings> mirror{};
};

// Fails with kInvalidArgument. The error quotes nothing, because any part of a malformed URL may
// belong to a secret.
Result<ClusterUrl> ParseClusterUrl(std::string_view location);

}  // namespace firn::client
