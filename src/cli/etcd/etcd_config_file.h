// SPDX-License-Identifier: Apache-2.0
//
// Reads etcd's YAML configuration file.
#pragma once

#include <string>

#include "firn/result.h"
#include "server/config/config_loader.h"

namespace firn::cli {

// Returns its values under the names of their flags. Keys match in any case. Refuses one that
// concerns access, unless it means the same as for etcd.
Result<server::Assignments> ReadYamlFlags(const std::string& path);

// Returns the key that sets a flag, such as "peer-transport-security.cert-file".
std::string YamlKeyOf(const std::string& flag);

}  // namespace firn::cli
