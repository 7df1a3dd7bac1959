// SPDX-License-Identifier: Apache-2.0
//
// The data directory of `firn node`: either a named one, which is kept, or a temporary one under
// $TMPDIR, which is removed with its files on destruction. Not thread-safe.
#pragma once

#include <memory>
#include <string>

#include "env/file_system.h"
#include "firn/result.h"

namespace firn::node {

class DataDirectory {
 public:
  static DataDirectory Named(std::string path) { return DataDirectory(std::move(path), nullptr); }
  // Returns kIo if it cannot be created.
  static Result<DataDirectory> Temporary(std::shared_ptr<FileSystem> files);

  DataDirectory(DataDirectory&&) noexcept = default;
  ~DataDirectory();

  const std::string& path() const { return path_; }

  // Removes the directory if it is temporary. It must no longer be in use. Stops at the first
  // error.
  Result<void> Remove();

 private:
  DataDirectory(std::string path, std::shared_ptr<FileSystem> files)
      : path_(std::move(path)), files_(std::move(files)) {}

  std::string path_;
  std::shared_ptr<FileSystem> files_;  // Null for a named directory.
};

}  // namespace firn::node
