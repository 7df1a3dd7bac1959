// SPDX-License-Identifier: Apache-2.0
//
// Follows a cluster's changes, a page at a time. The stream has the only cursor, so any member
// serves it.
#pragma once

#include <memory>

#include "db/read/change_reader.h"
#include "db/remote/remote_database.h"
#include "db/write/change_request.h"

namespace firn::remote {

Result<std::unique_ptr<internal::ChangeReader>> RemoteChangesSince(
    std::shared_ptr<RemoteDatabase> database, ChangeRequest request);

}  // namespace firn::remote
