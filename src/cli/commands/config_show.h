// SPDX-License-Identifier: Apache-2.0
//
// The action of `firn config show`, which `firn etcd serve --dry-run` shares.
#pragma once

#include "server/config/config_loader.h"

namespace firn::cli {

// Returns the exit code.
int ShowConfig(const server::ConfigSources& sources);

}  // namespace firn::cli
