// SPDX-License-Identifier: Apache-2.0
//
// A stream of changes over the rows of a directory's change log.
#pragma once

#include <memory>

#include "db/engine.h"
#include "db/read/change_reader.h"
#include "db/write/change_request.h"

namespace firn {

Result<std::unique_ptr<internal::ChangeReader>> LocalChangesSince(std::shared_ptr<Engine> engine,
                                                                  ChangeRequest request);

}  // namespace firn
