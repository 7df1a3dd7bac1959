// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <string_view>

#include "firn/options.h"

namespace firn {

// Callbacks::filter, for keys as they are stored.
using StoredFilter = std::function<FilterVerdict(std::string_view key, std::string_view value)>;

}  // namespace firn
