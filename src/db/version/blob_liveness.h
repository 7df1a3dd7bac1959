// SPDX-License-Identifier: Apache-2.0
//
// A blob file leaves the database in the edit that removes its last reference. Only the installer
// knows which edit that is, because jobs run side by side.
#pragma once

#include <vector>

#include "db/version/table_meta.h"
#include "db/version/version.h"
#include "db/version/version_edit.h"

namespace firn {

// Makes `edit` remove each blob file that no table references after it. Takes out the new blob
// files that would be unreferenced, as when a rewrite ends after its input has gone, and returns
// them.
std::vector<TableName> DropUnreferencedBlobFiles(VersionEdit& edit, const Version& before);

}  // namespace firn
