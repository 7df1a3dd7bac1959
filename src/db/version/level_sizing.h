// SPDX-License-Identifier: Apache-2.0
//
// Derives the size limit of each level from the options.
#pragma once

#include "db/version/levels.h"
#include "firn/options.h"

namespace firn {

LevelLimits LimitsOf(const Options& options);

}  // namespace firn
