// SPDX-License-Identifier: Apache-2.0
//
// The names of log segments.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/strong_id.h"

namespace firn {

// "000007.wal"
std::string WalFileName(WalNumber number);
// The inverse of WalFileName. Returns nullopt for any other name.
std::optional<WalNumber> ParseWalFileName(std::string_view name);

}  // namespace firn
