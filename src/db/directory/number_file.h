// SPDX-License-Identifier: Apache-2.0
//
// A two-slot file (env/two_slot_file.h) with a few numbers, which is replaced atomically and in
// place. It holds no descriptor between calls. Not thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "env/file_system.h"
#include "env/two_slot_file.h"
#include "firn/result.h"

namespace firn {

class NumberFile {
 public:
  // `format` has the file's name, and eight bytes for each number.
  NumberFile(FileSystem& files, const std::string& directory, const SlotFormat& format)
      : files_(files), path_(JoinPath(directory, format.name)), format_(format) {}

  // Returns no numbers if the file is absent, or has no intact slot.
  Result<std::vector<std::uint64_t>> Read();
  // Syncs the file, but not its directory.
  Result<void> Write(const std::vector<std::uint64_t>& numbers);

 private:
  FileSystem& files_;
  const std::string path_;
  const SlotFormat format_;
  std::optional<std::uint64_t> generation_;  // Empty until the file has been read.
};

}  // namespace firn
