// SPDX-License-Identifier: Apache-2.0
#include "server/status/node_report.h"

#include <filesystem>
#include <system_error>

namespace firn::server {

std::optional<DiskUsage> DiskUsageOf(const std::string& directory) {
  std::error_code error;
  const std::filesystem::space_info space = std::filesystem::space(directory, error);
  if (error || space.capacity == 0) {
    return std::nullopt;
  }
  return DiskUsage{.used_bytes = space.capacity - space.free, .free_bytes = space.available};
}

}  // namespace firn::server
