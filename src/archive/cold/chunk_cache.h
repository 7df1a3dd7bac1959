// SPDX-License-Identifier: Apache-2.0
//
// A bounded cache on the local disk for chunks of cold tables. Chunks are appended to segment
// files, and the oldest segment is deleted whole. A chunk that is read in the older half is
// appended again, so hot ones stay. A failure of the disk or a wrong checksum is a miss, and drops
// the chunk. Thread-safe.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "env/file_system.h"

namespace firn {

inline constexpr std::string_view kCacheFilePrefix = "ARCHIVE-CACHE-";

struct CachedChunkKey {
  std::uint64_t file = 0;
  std::uint64_t chunk = 0;

  friend auto operator<=>(const CachedChunkKey&, const CachedChunkKey&) = default;
};

class ChunkCache {
 public:
  ChunkCache(std::shared_ptr<FileSystem> files, std::string directory, std::uint64_t capacity_max);
  ~ChunkCache();  // Deletes its files.
  ChunkCache(const ChunkCache&) = delete;
  ChunkCache& operator=(const ChunkCache&) = delete;

  // A cache with a larger maximum capacity has larger chunks, so that its index stays bounded.
  std::uint64_t chunk_bytes() const { return chunk_bytes_; }
  std::uint64_t bytes() const { return bytes_; }
  void SetCapacity(std::uint64_t bytes) FIRN_EXCLUDES(writing_, mutex_);

  bool Contains(CachedChunkKey key) const FIRN_EXCLUDES(mutex_);
  // Fills `out` from `offset` in the chunk, or returns false.
  bool Read(CachedChunkKey key, std::uint64_t offset, std::span<char> out)
      FIRN_EXCLUDES(writing_, mutex_);
  void Insert(CachedChunkKey key, std::string_view chunk) FIRN_EXCLUDES(writing_, mutex_);

 private:
  struct Segment {
    std::uint64_t number = 0;
    std::shared_ptr<const ReadableFile> file;
    std::uint64_t bytes = 0;
    std::vector<CachedChunkKey> keys{};
  };
  // A chunk is checked in parts, so that reading a block does not read all of a large chunk.
  static constexpr std::size_t kParts = 8;
  struct Place {
    std::uint64_t segment = 0;
    std::uint64_t offset = 0;
    std::uint64_t bytes = 0;
    std::array<std::uint32_t, kParts> checksums{};
  };

  std::uint64_t part_bytes() const { return chunk_bytes_ / kParts; }
  std::string PathOf(std::uint64_t segment) const;
  Result<void> StartSegment() FIRN_REQUIRES(writing_) FIRN_EXCLUDES(mutex_);
  void ShrinkTo(std::uint64_t bytes) FIRN_REQUIRES(writing_) FIRN_EXCLUDES(mutex_);

  const std::shared_ptr<FileSystem> files_;
  const std::string directory_;
  const std::uint64_t chunk_bytes_;
  const std::uint64_t segment_bytes_;
  std::atomic<std::uint64_t> bytes_{0};

  Mutex writing_;  // Held during writes. Taken before mutex_.
  std::uint64_t capacity_ FIRN_GUARDED_BY(writing_);
  std::unique_ptr<SlottedFile> writer_ FIRN_GUARDED_BY(writing_);  // Fills the newest segment.
  std::uint64_t written_ FIRN_GUARDED_BY(writing_) = 0;
  std::uint64_t next_segment_ FIRN_GUARDED_BY(writing_) = 1;

  mutable Mutex mutex_;
  std::deque<Segment> segments_ FIRN_GUARDED_BY(mutex_);  // Numbered without gaps.
  std::map<CachedChunkKey, Place> places_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
