// SPDX-License-Identifier: Apache-2.0
//
// Operations on paths that are named on the command line.
#pragma once

#include <filesystem>
#include <string>

namespace firn::cli {

// Returns the canonical path, so that "data", "./data/" and a symlink to it compare equal.
std::filesystem::path ResolvePath(const std::string& path);

bool IsWithin(const std::filesystem::path& inner, const std::filesystem::path& outer);

// Splits "a/b.wal" into the directory "a" and the name "b.wal".
struct FilePath {
  std::string directory;
  std::string name;
};
FilePath SplitPath(const std::string& path);

}  // namespace firn::cli
