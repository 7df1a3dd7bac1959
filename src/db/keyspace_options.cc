// SPDX-License-Identifier: Apache-2.0
#include "db/keyspace_options.h"

#include "db/engine.h"
#include "db/read/snapshot_handle.h"
#include "db/write/keyspaces.h"

namespace firn {

Result<std::optional<KeyspaceOptions>> StoredKeyspaceOptions(const Database& database,
                                                             std::string_view name) {
  const Snapshot snapshot = database.TakeSnapshot();  // The only public path to the engine.
  return snapshot.handle().engine()->keyspaces().GetOptions(name);
}

}  // namespace firn
