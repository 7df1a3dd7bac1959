// SPDX-License-Identifier: Apache-2.0
//
// `firn demo` runs a loopback cluster and injects faults. See its --help.
#pragma once

#include <string>

#include "cli/commands.h"

namespace firn::cli {

struct DemoArguments {
  std::string directory;  // Kept afterwards. If empty, a temporary directory is used.
  int nodes = 5;
  int writers = 8;
  std::string script;  // If empty, the demo is interactive.
  double seconds = 0;  // 0 runs until the script ends or the user quits.
};

// Returns kFailed if a write was lost or the demo could not run.
int RunDemo(const DemoArguments& arguments);

}  // namespace firn::cli
