// SPDX-License-Identifier: Apache-2.0
//
// Reads the limits of the process's control group, in v1 or v2 (cgroups(7)). A missing or malformed
// file sets no limit. Thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace firn {

class FileSystem;

struct Cgroup {
  // Returns the words of a file, or none on failure.
  std::vector<std::string> ReadWords(std::string_view name) const;

  FileSystem& files;
  std::string directory;
  bool is_v2 = false;
};

// Returns the process's cgroup and its visible ancestors, in each hierarchy that may have the
// controller.
std::vector<Cgroup> CgroupsOf(FileSystem& files, std::string_view controller);

// Returns 0 for anything but a number, such as "max" and "-1", which mean no limit.
std::uint64_t ParseCgroupLimit(std::string_view text);

// Returns the lowest limit in bytes at which the process is throttled or killed.
std::optional<std::uint64_t> CgroupMemoryLimit(FileSystem& files);

}  // namespace firn
