// SPDX-License-Identifier: Apache-2.0
//
// Atomically replaces small files, such as ready files and cluster bootstrap state. Concurrent
// readers see either the old content or the new.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn::server {

// Durable on return. Without `mode`, uses default permissions. Fails with kIo or kNoSpace.
Result<void> ReplaceFile(const std::string& path, std::string_view content,
                         std::optional<mode_t> mode = std::nullopt);

}  // namespace firn::server
