// SPDX-License-Identifier: Apache-2.0
//
// The data directory of a benchmark.
#pragma once

#include <string>

#include "firn/result.h"

namespace firn::bench {

// Removes the directory on destruction, unless `is_kept`.
class BenchDirectory {
 public:
  explicit BenchDirectory(bool is_kept = false) : is_kept_(is_kept) {}
  ~BenchDirectory();
  BenchDirectory(const BenchDirectory&) = delete;
  BenchDirectory& operator=(const BenchDirectory&) = delete;

  // Creates a unique directory under `parent`, creating that too if needed. The default parent is
  // /var/tmp, because /tmp may be in memory. Returns kIo on failure.
  Result<void> Make(const std::string& parent);
  const std::string& path() const { return path_; }

 private:
  const bool is_kept_;
  std::string path_;
};

}  // namespace firn::bench
