// SPDX-License-Identifier: Apache-2.0
//
// Keeps an upgrade from locking clients out. Releases up to 0.6.0 served callers who proved
// nothing, at settings with which a node now refuses them. Such a node must not start until its
// operator has decided who gets in. A new node may, because it has no clients yet.
#pragma once

#include "firn/result.h"
#include "server/config/config_loader.h"

namespace firn::server {

// Only reads the data directory. Returns kInvalidArgument with the settings that decide.
Result<void> CheckForLockout(const LoadedConfig& loaded);

}  // namespace firn::server
