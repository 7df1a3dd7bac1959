// SPDX-License-Identifier: Apache-2.0
//
// The ADDRESSES file, which stores ephemeral ports for reuse after a restart. Its format is that of
// name_value_lines.h.
#pragma once

#include <string>

#include "cluster/server_addresses.h"
#include "firn/result.h"

namespace firn::cluster {

// Reads ADDRESSES, or failing that, the addresses in JOIN. Missing entries are empty.
Result<ServerAddresses> FormerAddresses(const std::string& directory);
Result<void> WriteAddressesFile(const std::string& directory, const ServerAddresses& addresses);
// Whether the release that last served the directory admitted callers who proved nothing.
bool HasServedStrangers(const std::string& directory);

}  // namespace firn::cluster
