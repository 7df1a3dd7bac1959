// SPDX-License-Identifier: Apache-2.0
//
// Opens a Database on a cluster.
#pragma once

#include <memory>
#include <string>

#include "db/option_values.h"
#include "db/remote/remote_database.h"
#include "firn/database.h"

namespace firn {

// Refuses the options that would change results. It ignores those that tune files.
Result<Database> OpenRemote(const std::string& url, const OptionValues& values);
Database DatabaseOf(std::shared_ptr<remote::RemoteDatabase> remote);

}  // namespace firn
