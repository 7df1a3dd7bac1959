// SPDX-License-Identifier: Apache-2.0
//
// Lets a tool that copies keys write permanent ones into a keyspace with a default lifetime.
#pragma once

#include <memory>

#include "base/check.h"
#include "db/database_handle.h"
#include "firn/database.h"

namespace firn {

// The library gives each put without an expiry the default lifetime that its handle has cached.
// This returns a second handle that has none. The stored options do not change, so a crash cannot
// leave the keyspace without its lifetime. That handle would not notice a later drop.
// Requires a named keyspace of an embedded database.
inline Result<Database> WithoutDefaultLifetime(const Database& keyspace) {
  using internal::DatabaseHandle;
  const DatabaseHandle& handle = DatabaseHandle::Of(keyspace);
  FIRN_TRY(handle.CheckKeyspace());
  return Database(std::make_unique<DatabaseHandle>(
      handle.engine_reference(),
      std::make_shared<internal::Keyspace>(handle.keyspace()->name, handle.keyspace()->number),
      DatabaseHandle::OnDestruction::kLeavesOpen));
}

}  // namespace firn
