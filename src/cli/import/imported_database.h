// SPDX-License-Identifier: Apache-2.0
//
// Creates the database that an import fills, so that a failed import leaves none behind.
#pragma once

#include <functional>
#include <string>

#include "firn/database.h"
#include "firn/result.h"

namespace firn::cli {

// Creates a database at `path`, which must be missing or empty, and gives it to the owner of
// `source`. `fill` closes it. If that fails, the database is destroyed.
Result<void> CreateFilledDatabase(const std::string& path, const std::string& source,
                                  const std::function<Result<void>(Database&)>& fill);

// Returns the path at which to build the database that is then renamed to `path`. Destroys what an
// interrupted import has left there.
Result<std::string> PrepareStaging(const std::string& path);

}  // namespace firn::cli
