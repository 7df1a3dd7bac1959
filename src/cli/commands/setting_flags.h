// SPDX-License-Identifier: Apache-2.0
//
// The settings of a server as flags of the same name.
#pragma once

#include <string>

#include "cli/common/command_line.h"
#include "firn/result.h"
#include "server/config/config_loader.h"

namespace firn::cli {

// Generates the flags from the settings table. Secrets have none, since `ps` would show them.
void AddSettingFlags(const Command& command);

// Collects the flags that were passed, the environment and the configuration file.
server::ConfigSources SourcesOf(const Command& command);

// Reports an invalid setting of the command `what`. Returns kUsage.
int FailUsage(const std::string& what, const Error& error);

}  // namespace firn::cli
