// SPDX-License-Identifier: Apache-2.0
//
// The server commands `firn serve` and `firn config show`. Both accept the settings of
// server/config.h as flags of the same name.
#pragma once

#include <string>

#include "firn/result.h"
#include "server/config.h"

namespace CLI {  // NOLINT(readability-identifier-naming): the library chose its name.
class App;
}

namespace firn::cli {

// `exit_code` receives the command's exit code and must outlive parsing.
void AddServerVerbs(CLI::App& app, int& exit_code);

struct ServerArguments {
  std::string config_file;    // If empty, FIRN_CONFIG is used, if set.
  server::Assignments flags;  // Only the flags that were passed.
};

// Runs a node until a signal or a failure ends it.
int RunServe(const ServerArguments& arguments);
// Prints every setting with its value and source.
int ShowConfig(const ServerArguments& arguments);

// Also reads the process environment.
Result<server::LoadedConfig> LoadServerConfig(const ServerArguments& arguments);
// Reports invalid settings. Returns kUsage.
int FailUsage(const std::string& what, const Error& error);

}  // namespace firn::cli
