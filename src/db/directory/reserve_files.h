// SPDX-License-Identifier: Apache-2.0
//
// The preallocated files, RESERVE-0 and up, that hold a SpaceReserve's space in one directory.
// Their content means nothing. Thread-safe.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "base/mutex.h"
#include "env/file_system.h"
#include "firn/result.h"

namespace firn {

class ReserveFiles {
 public:
  struct Layout {
    std::uint64_t first_bytes = 0;
    std::size_t doublings = 0;  // How many of the next files are twice as large as the one before.
    std::size_t count_max = SIZE_MAX;
    std::uint64_t headroom_bytes = 0;  // A new file leaves this much free.
    bool is_synced = false;
    bool has_leading_zero = false;  // In its names, which sets two layouts in one directory apart.
  };
  // From 192 KiB to 6 MiB, so that a small store holds little and a large one few files.
  static Layout StoreLayout() {
    return {.first_bytes = 192 << 10, .doublings = 5, .is_synced = true};
  }
  // RESERVE-00 and up, which earlier releases also know as reserve files. They leave room for the
  // log segment and the manifest edit of a flush.
  static Layout OpeningLayout() {
    return {.first_bytes = 32 << 10,
            .doublings = 7,
            .headroom_bytes = 128 << 10,
            .is_synced = true,
            .has_leading_zero = true};
  }
  // Each file covers the smallest segment, and the small files that a start writes.
  static Layout LogLayout(std::size_t count) {
    constexpr std::uint64_t kBytes = (1 << 20) + (64 << 10);
    return {.first_bytes = kBytes, .count_max = count, .headroom_bytes = kBytes};
  }

  ReserveFiles(std::shared_ptr<FileSystem> files, std::string directory, const Layout& layout);

  // Takes over the files of an earlier process. Call first.
  void Adopt();
  // Adds files until they hold `bytes`, as far as the layout and the free space allow. Returns
  // false if creating one failed. Fails only if the directory's sync does.
  Result<bool> GrowTo(std::uint64_t bytes);
  // Grows to the layout's count. Best effort.
  void Refill() { static_cast<void>(GrowTo(UINT64_MAX)); }
  // Deletes the files that are not needed to hold `bytes`.
  void ShrinkTo(std::uint64_t bytes);
  // Deletes all files, adopted or not. Returns whether that freed any space.
  bool Release();
  // Deletes the last file. False if more space would not help, or no file is left.
  bool ReleaseOneFor(const Error& error);

  // Runs `attempt`, and again after deleting each file for as long as it finds the disk full. The
  // files do not grow back in between.
  template <typename Attempt>
  auto Retry(const Attempt& attempt) {
    auto result = attempt();
    if (!result) [[unlikely]] {
      ++retries_in_flight_;
      while (!result && ReleaseOneFor(result.error())) {
        result = attempt();
      }
      --retries_in_flight_;
    }
    return result;
  }

  // Neither waits for I/O.
  std::uint64_t held_bytes() const { return held_bytes_; }
  bool is_complete() const { return count_ == layout_.count_max; }

 private:
  std::string PathOf(std::size_t index) const;
  std::uint64_t BytesOf(std::size_t index) const;
  bool CreateNext() FIRN_REQUIRES(mutex_);
  void DeleteLast() FIRN_REQUIRES(mutex_);

  const std::shared_ptr<FileSystem> files_;
  const std::string directory_;
  const Layout layout_;
  std::atomic<int> retries_in_flight_{0};
  Mutex mutex_;  // Held during I/O, and to change the counts below.
  std::atomic<std::size_t> count_{0};
  std::atomic<std::uint64_t> held_bytes_{0};
};

}  // namespace firn
