// SPDX-License-Identifier: Apache-2.0
//
// Builds a Config from its sources. In order of precedence: flags, the environment (FIRN_ plus the
// upper-case name, with _ for -), a TOML file, defaults. Errors for unknown or invalid settings
// name the setting, its source and the closest known name. A variable that resembles no setting
// causes only a warning, and none if Kubernetes sets it for a Service named firn*.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "firn/result.h"
#include "net/tls/tls_settings.h"
#include "server/config/config.h"

namespace firn::server {

using Assignments = std::vector<std::pair<std::string, std::string>>;  // Name and text.

// In order of precedence, highest first.
struct ConfigSources {
  Assignments flags{};        // Keyed by setting name.
  Assignments environment{};  // The variables that begin with FIRN_.
  std::string file{};         // If empty, FIRN_CONFIG is used if set.
  Assignments defaults{};     // Replace those of Config.
  Spellings spellings{};      // If the flags were translated from etcd's.
  net::CertificateRules certificate_rules = net::CertificateRules::kFirn;
  std::optional<std::uint64_t> memory_limit{};  // Of the container. Defaults shrink to fit it.
};

// The origin of tls-client-certificates if only tls-client-ca is set.
inline constexpr std::string_view kOriginWithClientCa = "default with a client CA";

struct LoadedConfig {
  Config config;
  // By setting; "flag --data", "environment FIRN_DATA", "/etc/firn.toml", "default".
  std::map<std::string, std::string, std::less<>> origins;
  // Reports exposed ports, lowered limits, and ignored variables that may have been meant as
  // settings.
  std::vector<std::string> warnings;
};
Result<LoadedConfig> LoadConfig(const ConfigSources& sources);

// The variables of this process that begin with `prefix`.
Assignments FirnEnvironment(std::string_view prefix = "FIRN_");
// Converts "FIRN_PEER_LISTEN" to "peer-listen", whatever the first word is.
std::string SettingName(std::string_view variable);

}  // namespace firn::server
