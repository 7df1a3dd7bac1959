// SPDX-License-Identifier: Apache-2.0
//
// The tables of a database that another process writes, and may delete at any time. A pinned file
// stays readable after that, for as long as it keeps its descriptor (posix_readable_file.cc).
// Thread-safe.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <string>

#include "base/mutex.h"
#include "db/directory/read_only_file_system.h"

namespace firn {

class PinnedFiles final : public ReadOnlyFileSystem {
 public:
  using ReadOnlyFileSystem::ReadOnlyFileSystem;

  // Opens the file. OpenReadable shares it while the result, or any file opened from it, lives.
  Result<std::shared_ptr<const void>> Pin(const std::string& path);
  // A read of a pinned file returns kBusy if the file has lost its descriptor and is deleted.
  Result<std::unique_ptr<ReadableFile>> OpenReadable(const std::string& path) override;

 private:
  Mutex mutex_;
  std::map<std::string, std::weak_ptr<ReadableFile>> pinned_ FIRN_GUARDED_BY(mutex_);
  std::size_t sweep_at_ FIRN_GUARDED_BY(mutex_) = 0;  // The size at which expired entries go.
};

}  // namespace firn
