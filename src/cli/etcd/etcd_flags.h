// SPDX-License-Identifier: Apache-2.0
//
// Translates the command line, environment and configuration file of etcd 3.4 to 3.7 into Firn's
// settings. docs/reference/etcd-flags.md describes the result for operators.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cli/etcd/etcd_data_directory.h"
#include "env/posix_descriptor.h"
#include "firn/result.h"
#include "server/config/config_loader.h"

namespace firn::cli {

struct EtcdInvocation {
  enum class Action : std::uint8_t { kServe, kDryRun, kVersion };
  Action action = Action::kServe;
  server::ConfigSources sources;
  bool keeps_peer_address = false;  // See Config.
  server::Assignments ignored;      // Flags and variables, each with the reason.
  EtcdDataFlags data;
  // In-memory files with generated certificates. The settings refer to them.
  std::vector<posix::Descriptor> certificates;
};

// `environment` holds the ETCD_* variables. Fails for a flag that is unknown, invalid or refused.
// Writes nothing to disk.
Result<EtcdInvocation> TranslateEtcdFlags(const std::vector<std::string>& arguments,
                                          const server::Assignments& environment);

}  // namespace firn::cli
