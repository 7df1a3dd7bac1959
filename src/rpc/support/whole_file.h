// SPDX-License-Identifier: Apache-2.0
//
// Small files that others read while they are replaced: ready files, and those of founding_rules.h.
// A reader finds the old content or the new, never a part.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn::server {

// Durable once it returns. Without a mode, the file has that of any new file. kIo, kNoSpace.
Result<void> ReplaceFile(const std::string& path, std::string_view content,
                         std::optional<mode_t> mode = std::nullopt);

}  // namespace firn::server
