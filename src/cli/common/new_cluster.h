// SPDX-License-Identifier: Apache-2.0
//
// For the commands that create the first node of a new cluster: `firn restore` and `firn recover`.
#pragma once

#include <cstdint>
#include <string>

#include "replica/node/node_directory.h"
#include "replica/types/identity.h"

namespace firn::cli {

NodeSetup NewNodeSetup(const std::string& directory);

// Whose flags and tools the operator uses.
enum class FlagStyle : std::uint8_t { kFirn, kEtcd };

// Says how to start the cluster. `details` ends the first line.
void PrintNewCluster(const std::string& directory, const Identity& identity,
                     const std::string& details, FlagStyle style = FlagStyle::kFirn);

}  // namespace firn::cli
