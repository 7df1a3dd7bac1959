// SPDX-License-Identifier: Apache-2.0
//
// Keeps the disk space that deletes need before they free any: room for opening, for the log, for a
// flush and for one compaction output. When less is left, puts are refused.
//
// Free space alone is no reserve, because another program can take it. So part of it is held in
// ReserveFiles, which are deleted when the engine runs out of space. They cover opening and
// flushing, which is all that a range delete needs. On a nearly full disk they hold the whole
// reserve. Work that frees nothing can spend all that, so further files are kept for opening alone.
// Only an open that fails deletes those (open.cc).
//
// An external log has files in its own directory, because it outlives a store that is replaced. The
// log spends them with ReserveFiles::Retry. The reserve of an open store refills them, and
// allows only deletes until it has. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>

#include "base/mutex.h"
#include "db/directory/reserve_files.h"
#include "firn/result.h"

namespace firn {

class BackgroundError;
class Version;
struct EngineSetup;

// What the size of a reserve depends on.
struct StoreContents {
  const Version& version;
  std::uint64_t unflushed_bytes = 0;
  std::uint64_t unflushed_entries = 0;
};

class SpaceReserve {
 public:
  SpaceReserve(const EngineSetup& setup, BackgroundError& background_error);

  // Estimates the size of the table for memtables with this content, without compression.
  static std::uint64_t FlushBytes(std::uint64_t data_bytes, std::uint64_t entries) {
    return data_bytes + data_bytes / 16 + 16 * entries + (16 << 10);
  }

  // Takes over the files of an earlier process. Call first.
  void AdoptFiles();
  // Makes an external log's files part of this reserve. Call at most once. Does not block.
  void AttachLog(std::shared_ptr<ReserveFiles> files);

  // What to do with the store's files.
  enum class Files : std::uint8_t {
    kKeep,
    kGrow,    // For a busy database, whose needs change with every flush.
    kResize,  // Also deletes the files that are not needed.
    kFinal,   // Like kResize, even right after a release.
  };
  // Decides whether puts are refused, and adjusts the files. Blocks on disk I/O.
  void Update(const StoreContents& store, Files files);
  // Recreates the files that the external log has spent, if there is space. Blocks on disk I/O.
  void RefillLog();

  // Nothing reports that another program fills the disk, so Update must poll. Returns when.
  std::chrono::nanoseconds NextUpdate();
  // Call before a pause in the updates. Work that needs space then updates first.
  void MarkStale() { is_stale_ = true; }
  bool is_stale() const { return is_stale_.load(std::memory_order_relaxed); }

  // Counts a write, and returns whether the writer should call Update. On a nearly full disk a fast
  // writer would otherwise use up the reserve between two ticks.
  bool IsUpdateDueAfter(std::uint64_t bytes) {
    constexpr int kIntervalBits = 20;
    if (is_stale()) [[unlikely]] {
      return true;
    }
    if (!is_nearly_full_.load(std::memory_order_relaxed)) [[likely]] {
      return false;
    }
    const std::uint64_t before = written_bytes_.fetch_add(bytes, std::memory_order_relaxed);
    return (before + bytes) >> kIntervalBits != before >> kIntervalBits;
  }

  // Lowers room_bytes until the next Update, but not to 0.
  void DeductRoom(std::uint64_t bytes);

  // Deletes the store's files. Returns whether that freed any space.
  bool Release();
  // Calls Release if fewer than `bytes` are free.
  void MakeRoom(std::uint64_t bytes);

  // Whether only a few times the reserve is left, so that deletes should give space back promptly.
  bool is_nearly_full() const { return is_nearly_full_; }
  // Whether the remaining space is only for deletes.
  bool is_low() const { return is_store_low_ || (has_log_files_ && !log_files_->is_complete()); }
  // Whether the engine fails puts with PutError. Without a WAL it never does: its writes replay an
  // external log, whose owner asks is_low before it accepts them.
  bool refuses_puts() const { return is_store_low_.load(std::memory_order_relaxed) && has_wal_; }
  Error PutError() const;
  // Free bytes at the last Update, including held_bytes.
  std::uint64_t available_bytes() const { return available_bytes_; }
  // What puts may still take. 0 while the store allows only deletes.
  std::uint64_t room_bytes() const { return room_bytes_; }
  // Available bytes at the last Update that the next flush does not need.
  std::uint64_t bytes_beside_flush() const { return bytes_beside_flush_; }
  // What Release would free.
  std::uint64_t held_bytes() const { return store_files_.held_bytes(); }

 private:
  void Grow(ReserveFiles& files, std::uint64_t bytes) FIRN_REQUIRES(mutex_);

  const EngineSetup& setup_;
  BackgroundError& background_error_;
  const bool has_wal_;
  std::atomic<bool> is_stale_{false};
  std::atomic<bool> is_nearly_full_{false};
  std::atomic<bool> is_store_low_{false};
  std::atomic<std::uint64_t> available_bytes_{0};
  std::atomic<std::uint64_t> room_bytes_{UINT64_MAX};
  std::atomic<std::uint64_t> bytes_beside_flush_{UINT64_MAX};
  std::atomic<std::uint64_t> written_bytes_{0};  // While nearly full.
  Mutex mutex_;  // Held during I/O, so that the files and the free space are counted consistently.
  ReserveFiles store_files_;
  ReserveFiles opening_files_;
  std::shared_ptr<ReserveFiles> log_files_;  // Constant once has_log_files_ is set.
  std::atomic<bool> has_log_files_{false};
  std::optional<std::chrono::nanoseconds> released_at_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
