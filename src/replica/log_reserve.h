// SPDX-License-Identifier: Apache-2.0
// Disk space that a node sets aside for its Raft log, so that it can start and log deletes after
// the disk has filled up. It is held in preallocated files, raft/RESERVE-0 and up, of one small
// segment each. The store has a reserve of its own (db/space_reserve.h). One thread at a time may
// change it.
#pragma once

#include <atomic>
#include <cstddef>
#include <string>

#include "base/descriptor_shortage.h"
#include "env/file_system.h"

namespace firn {

class LogReserve {
 public:
  // Takes over the files of an earlier run. With a `count` of 0 it does nothing.
  LogReserve(FileSystem& files, std::string directory, std::size_t count);

  // Creates the missing files, as far as that leaves the log room for a segment. Best effort.
  void Refill();
  // Runs `attempt`, and again after deleting each file for as long as it finds the disk full.
  template <typename Attempt>
  auto Retry(const Attempt& attempt) {
    auto result = attempt();
    while (!result && result.error().code == ErrorCode::kNoSpace &&
           !IsOutOfDescriptors(result.error()) && ReleaseOne()) {
      result = attempt();
    }
    return result;
  }

  bool is_complete() const { return held_ == count_; }  // Thread-safe.

 private:
  bool ReleaseOne();  // False if no file is left.
  std::string PathOf(std::size_t index) const;

  FileSystem& files_;
  const std::string directory_;
  const std::size_t count_;
  std::atomic<std::size_t> held_{0};
};

}  // namespace firn
