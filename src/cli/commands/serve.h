// SPDX-License-Identifier: Apache-2.0
//
// The life of a server process, which `firn etcd serve` shares with `firn serve`.
#pragma once

#include "firn/result.h"
#include "server/config/config_loader.h"

namespace firn::cli {

// The caller has checked what the data directory is. Blocks until the node has stopped. Returns the
// signal that stopped it, or 0 if it stopped by itself. SIGHUP reads `sources` again.
Result<int> Serve(const server::LoadedConfig& loaded, const server::ConfigSources& sources);

}  // namespace firn::cli
