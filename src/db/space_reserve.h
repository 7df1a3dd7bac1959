// SPDX-License-Identifier: Apache-2.0
//
// Keeps the disk space that deletes need before they free any: room for opening, for the log, for a
// flush and for one compaction output. When less is left, puts are refused.
//
// Free space alone is no reserve, because another program can take it. So part of it is held in
// preallocated files, RESERVE-0 and up, which are deleted when the engine runs out of space. They
// cover opening and flushing, which is all that a range delete needs. On a nearly full disk they
// hold the whole reserve. Their content means nothing. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "db/background_error.h"
#include "db/engine_setup.h"
#include "db/view.h"

namespace firn {

class SpaceReserve {
 public:
  SpaceReserve(const EngineSetup& setup, BackgroundError& background_error)
      : setup_(setup), background_error_(background_error) {}

  // Deletes the files, and returns whether there were any. The caller holds the directory lock.
  static bool DeleteFiles(FileSystem& files, const std::string& directory);

  // Estimates the size of the table for memtables with this content, without compression.
  static std::uint64_t FlushBytes(std::uint64_t data_bytes, std::uint64_t entries) {
    return data_bytes + data_bytes / 16 + 16 * entries + (16 << 10);
  }

  // Takes over the files of an earlier process. Call first.
  void AdoptFiles();

  enum class Files : std::uint8_t {
    kKeep,
    kGrow,    // For a busy database, whose needs change with every flush.
    kResize,  // Also deletes the files that are not needed.
    kFinal,   // Like kResize, even right after a release.
  };
  // Decides whether puts are refused, and adjusts the files. Blocks on disk I/O.
  void Update(const View& view, Files files);

  // Counts a write, and returns whether the writer should call Update. On a nearly full disk a fast
  // writer would otherwise use up the reserve between two ticks.
  bool IsUpdateDueAfter(std::uint64_t bytes) {
    constexpr int kIntervalBits = 20;
    if (!is_nearly_full_.load(std::memory_order_relaxed)) [[likely]] {
      return false;
    }
    const std::uint64_t before = written_bytes_.fetch_add(bytes, std::memory_order_relaxed);
    return (before + bytes) >> kIntervalBits != before >> kIntervalBits;
  }

  // Deletes the files. Returns whether that freed any space.
  bool Release();
  // Calls Release if fewer than `bytes` are free.
  void MakeRoom(std::uint64_t bytes);

  // Whether only a few times the reserve is left, so that deletes should give space back promptly.
  bool is_nearly_full() const { return is_nearly_full_; }
  // Whether puts are refused.
  bool is_low() const { return is_low_.load(std::memory_order_relaxed); }
  // Free bytes at the last Update, including held_bytes.
  std::uint64_t available_bytes() const { return available_bytes_; }
  std::uint64_t held_bytes() const { return held_bytes_; }

 private:
  void Resize(std::uint64_t bytes, bool may_shrink) FIRN_REQUIRES(mutex_);

  const EngineSetup& setup_;
  BackgroundError& background_error_;
  std::atomic<bool> is_nearly_full_{false};
  std::atomic<bool> is_low_{false};
  std::atomic<std::uint64_t> available_bytes_{0};
  std::atomic<std::uint64_t> held_bytes_{0};
  std::atomic<std::uint64_t> written_bytes_{0};  // While nearly full.
  Mutex mutex_;  // Held during I/O, so that the files and the free space are counted consistently.
  std::size_t file_count_ FIRN_GUARDED_BY(mutex_) = 0;
  std::optional<std::chrono::nanoseconds> released_at_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
