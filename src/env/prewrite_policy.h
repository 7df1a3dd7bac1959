// SPDX-License-Identifier: Apache-2.0
//
// Decides when a log's writer fills the space ahead of it with zeros (decision 6).
//
// ext4 and XFS mark preallocated blocks as unwritten. The first sync of such a block changes that
// mark, and so commits the journal, which costs a second disk flush. If one sync also writes zeros
// to the following blocks, the syncs that later fill them change no metadata.
//
// The disk then writes those blocks twice, so the policy prewrites only for small syncs of few
// records. It judges by the averages since its last decision.
//
// NoteSync is thread-safe. Only the writer calls NoteRecord.
#pragma once

#include <algorithm>
#include <atomic>
#include <bit>
#include <cstdint>
#include <utility>

#include "base/page.h"

namespace firn::posix {

struct ZeroFill {
  std::uint64_t begin = 0;
  std::uint64_t end = 0;
  std::uint64_t piece_bytes = 0;  // Size and alignment of each write, and thus of its folio.
};

class PrewritePolicy {
 public:
  // Prewrites nothing beyond the offset `limit`.
  explicit PrewritePolicy(std::uint64_t limit) : limit_(limit) {}

  void NoteSync() { syncs_.fetch_add(1, std::memory_order_relaxed); }

  // Returns the range to prewrite, which is usually empty and never begins before `record_end`.
  ZeroFill NoteRecord(std::uint64_t record_end) {
    ++records_;
    if (syncs_.load(std::memory_order_relaxed) < kSampleSyncsMin || record_end <= sample_end_) {
      return {};
    }
    return Decide(record_end);
  }

 private:
  // A short-lived program ends before its first sample does.
  static constexpr std::uint64_t kSampleSyncsMin = 4;
  static constexpr std::uint64_t kSampleBytesMin = 16 << 10;
  // Writing a larger sync twice takes longer than a journal commit.
  static constexpr std::uint64_t kBytesPerSyncMax = 256 << 10;
  // More records indicate background syncs, for which no writer waits.
  static constexpr std::uint64_t kRecordsPerSyncMax = 64;
  // One sync waits for the whole fill, so its size balances tail latency against journal commits.
  static constexpr std::uint64_t kSyncsPerFill = 128;
  static constexpr std::uint64_t kFillBytesMin = 64 << 10;
  static constexpr std::uint64_t kFillBytesMax = 1 << 20;
  // Syncs may become much smaller before the fill is used up.
  static constexpr std::uint64_t kPieceBytesMax = 16 << 10;

  ZeroFill Decide(std::uint64_t record_end) {
    const std::uint64_t syncs = syncs_.exchange(0, std::memory_order_relaxed);
    const std::uint64_t records_per_sync = std::exchange(records_, 0) / syncs;
    const std::uint64_t bytes_per_sync =
        (record_end - std::exchange(sample_begin_, record_end)) / syncs;
    if (records_per_sync > kRecordsPerSyncMax || bytes_per_sync > kBytesPerSyncMax) {
      sample_end_ = record_end + kSampleBytesMin;
      return {};
    }
    sample_end_ = SystemPageUp(
        record_end + std::clamp(kSyncsPerFill * bytes_per_sync, kFillBytesMin, kFillBytesMax));
    // A sync may write whole folios, so they must be small compared with it.
    return {.begin = std::min<std::uint64_t>(SystemPageUp(record_end), limit_),
            .end = std::min(sample_end_, limit_),
            .piece_bytes =
                std::bit_floor(SystemPageUp(std::min(bytes_per_sync / 2 + 1, kPieceBytesMax)))};
  }

  const std::uint64_t limit_;
  // The sample for the next decision. It lasts at least until a record passes `sample_end_`.
  std::uint64_t sample_begin_ = 0;
  std::uint64_t sample_end_ = kSampleBytesMin;
  std::uint64_t records_ = 0;
  std::atomic<std::uint64_t> syncs_{0};
};

}  // namespace firn::posix
