// SPDX-License-Identifier: Apache-2.0
//
// A file system that keeps count of the space that the files of one directory take, so that asking
// for it costs no I/O. Each file counts in whole disk blocks, and a preallocated one in full.
// Thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "env/forwarding_file_system.h"

namespace firn {

class MeteredDirectory final : public ForwardingFileSystem,
                               public std::enable_shared_from_this<MeteredDirectory> {
 public:
  struct Sizes {
    std::uint64_t all = 0;
    std::uint64_t backlog = 0;  // The files whose names have one of the backlog's prefixes.
  };

  MeteredDirectory(std::shared_ptr<FileSystem> base, const std::string& directory)
      : ForwardingFileSystem(std::move(base)), directory_(directory), prefix_(directory + "/") {}

  // Counts the files that exist already. From then on, each thread that makes a file larger calls
  // `on_growth`. Call this once, while no other thread writes, and before the backlog is written.
  void Start(std::vector<std::string> backlog_prefixes,
             std::function<void(const Sizes& sizes)> on_growth);
  Sizes sizes() const FIRN_EXCLUDES(mutex_);

  Result<std::unique_ptr<AppendableFile>> CreateAppendable(const std::string& path) override;
  Result<std::unique_ptr<SlottedFile>> OpenSlotted(const std::string& path) override;
  Result<std::unique_ptr<LogFile>> CreateLog(const std::string& path, std::uint64_t capacity,
                                             WalAppend mode) override;
  Result<std::unique_ptr<LogFile>> RecycleLog(const std::string& from, const std::string& path,
                                              std::uint64_t capacity, WalAppend mode) override;
  Result<void> Delete(const std::string& path) override;
  Result<void> Link(const std::string& from, const std::string& to) override;

 private:
  class Appendable;
  class Slotted;

  bool Covers(const std::string& path) const;
  bool IsBacklog(const std::string& path) const;
  void NoteSize(const std::string& path, std::uint64_t bytes_min) FIRN_EXCLUDES(mutex_);
  void NoteDeleted(const std::string& path) FIRN_EXCLUDES(mutex_);
  void MeasureFile(const std::string& path);

  const std::string directory_;
  const std::string prefix_;
  std::vector<std::string> backlog_prefixes_;
  std::function<void(const Sizes& sizes)> on_growth_;
  mutable Mutex mutex_;
  Sizes totals_ FIRN_GUARDED_BY(mutex_);
  std::map<std::string, std::uint64_t> sizes_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
