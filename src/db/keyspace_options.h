// SPDX-License-Identifier: Apache-2.0
//
// Reads back the options of a keyspace, for tools that copy a database.
#pragma once

#include <optional>
#include <string_view>

#include "firn/database.h"

namespace firn {

// Returns nullopt if the keyspace does not exist. `expire_after` is always set.
Result<std::optional<KeyspaceOptions>> StoredKeyspaceOptions(const Database& database,
                                                             std::string_view name);

}  // namespace firn
