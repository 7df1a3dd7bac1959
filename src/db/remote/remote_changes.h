// SPDX-License-Identifier: Apache-2.0
//
// Follows a cluster's changes, a page at a time. The stream has the only cursor, so any member
// serves it.
#pragma once

#include <cstdint>
#include <memory>

#include "db/read/change_reader.h"
#include "db/remote/remote_database.h"

namespace firn::remote {

// The handle of a URL's keyspace stands for a database of its own. So its stream has only that
// keyspace, and does not name it. Every other handle follows all keyspaces.
std::unique_ptr<internal::ChangeReader> RemoteChangesSince(std::shared_ptr<RemoteDatabase> database,
                                                           const Keyspaces::Reference& keyspace,
                                                           std::uint64_t revision);

}  // namespace firn::remote
