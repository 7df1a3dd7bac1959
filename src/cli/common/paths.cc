// SPDX-License-Identifier: Apache-2.0
#include "cli/common/paths.h"

#include <algorithm>
#include <cstddef>
#include <filesystem>
#include <system_error>

namespace firn::cli {

namespace fs = std::filesystem;

fs::path ResolvePath(const std::string& path) {
  std::error_code ignored;
  fs::path resolved = fs::weakly_canonical(fs::absolute(path, ignored), ignored);
  return resolved.has_filename() ? resolved : resolved.parent_path();
}

bool IsWithin(const fs::path& inner, const fs::path& outer) {
  return std::mismatch(outer.begin(), outer.end(), inner.begin(), inner.end()).first == outer.end();
}

FilePath SplitPath(const std::string& path) {
  const std::size_t slash = path.rfind('/');
  if (slash == std::string::npos) {
    return {.directory = ".", .name = path};
  }
  return {.directory = slash == 0 ? "/" : path.substr(0, slash), .name = path.substr(slash + 1)};
}

}  // namespace firn::cli
