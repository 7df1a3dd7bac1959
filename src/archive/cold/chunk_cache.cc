// SPDX-License-Identifier: Apache-2.0
#include "archive/cold/chunk_cache.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "archive/format/frames.h"
#include "base/check.h"
#include "base/crc.h"

namespace firn {
namespace {

constexpr std::uint64_t kChunkBytesMin = 16 << 10;
constexpr std::uint64_t kChunkBytesMax = 1 << 20;
constexpr std::uint64_t kCachedChunksMax = 1 << 17;
constexpr std::uint64_t kCacheSegments = 64;

}  // namespace

ChunkCache::ChunkCache(std::shared_ptr<FileSystem> files, std::string directory,
                       std::uint64_t capacity_max)
    : files_(std::move(files)),
      directory_(std::move(directory)),
      chunk_bytes_(std::clamp(std::bit_ceil(capacity_max / kCachedChunksMax), kChunkBytesMin,
                              kChunkBytesMax)),
      segment_bytes_(std::max(capacity_max / kCacheSegments, chunk_bytes_)),
      capacity_(capacity_max) {}

// NOLINTNEXTLINE(bugprone-exception-escape): only allocations throw, which is fatal.
ChunkCache::~ChunkCache() { SetCapacity(0); }

std::string ChunkCache::PathOf(std::uint64_t segment) const {
  return JoinPath(directory_, std::string(kCacheFilePrefix) + SortableNumber(segment));
}

void ChunkCache::SetCapacity(std::uint64_t bytes) {
  MutexLock writing(writing_);
  capacity_ = bytes;
  ShrinkTo(bytes);
}

void ChunkCache::ShrinkTo(std::uint64_t bytes) {
  while (bytes_ > bytes) {
    std::optional<Segment> oldest;
    {
      MutexLock lock(mutex_);
      oldest = std::move(segments_.front());
      segments_.pop_front();
      for (const CachedChunkKey& key : oldest->keys) {
        if (const auto it = places_.find(key);
            it != places_.end() && it->second.segment == oldest->number) {
          places_.erase(it);
        }
      }
    }
    if (oldest->number + 1 == next_segment_) {
      writer_.reset();
    }
    bytes_ -= oldest->bytes;
    static_cast<void>(files_->Delete(PathOf(oldest->number)));
  }
}

bool ChunkCache::Contains(CachedChunkKey key) const {
  MutexLock lock(mutex_);
  return places_.contains(key);
}

bool ChunkCache::Read(CachedChunkKey key, std::uint64_t offset, std::span<char> out) {
  Place place;
  std::shared_ptr<const ReadableFile> file;
  bool is_old = false;
  {
    MutexLock lock(mutex_);
    const auto found = places_.find(key);
    if (found == places_.end()) {
      return false;
    }
    place = found->second;
    const std::size_t index = place.segment - segments_.front().number;
    file = segments_[index].file;
    is_old = 2 * (index + 1) <= segments_.size() && segments_.front().number > 1;
  }
  const std::uint64_t part = part_bytes();
  const std::uint64_t begin = is_old ? 0 : offset / part * part;
  const std::uint64_t end = is_old ? place.bytes : (offset + out.size() + part - 1) / part * part;
  std::string bytes(std::min(end, place.bytes) - begin, '\0');
  bool is_intact = file->Read(place.offset + begin, bytes).value_or(0) == bytes.size();
  for (std::uint64_t at = 0; is_intact && at < bytes.size(); at += part) {
    is_intact =
        Crc32c(std::string_view(bytes).substr(at, part)) == place.checksums[(begin + at) / part];
  }
  if (!is_intact) {
    MutexLock lock(mutex_);
    places_.erase(key);
    return false;
  }
  bytes.copy(out.data(), out.size(), offset - begin);
  if (is_old) {
    Insert(key, bytes);
  }
  return true;
}

Result<void> ChunkCache::StartSegment() {
  writer_.reset();
  const std::string path = PathOf(next_segment_);
  FIRN_TRY_ASSIGN(std::unique_ptr<SlottedFile> writer, files_->OpenSlotted(path));
  FIRN_TRY_ASSIGN(std::unique_ptr<ReadableFile> reader, files_->OpenReadable(path));
  writer_ = std::move(writer);
  written_ = 0;
  MutexLock lock(mutex_);
  segments_.push_back({.number = next_segment_++, .file = std::move(reader)});
  return {};
}

void ChunkCache::Insert(CachedChunkKey key, std::string_view chunk) {
  std::array<std::uint32_t, kParts> checksums{};
  for (std::uint64_t at = 0; at < chunk.size(); at += part_bytes()) {
    checksums[at / part_bytes()] = Crc32c(chunk.substr(at, part_bytes()));
  }
  MutexLock writing(writing_);
  if (chunk.size() > capacity_) {
    return;
  }
  ShrinkTo(capacity_ - chunk.size());
  if (((writer_ == nullptr || written_ >= segment_bytes_) && !StartSegment()) ||
      !writer_->Write(written_, chunk)) {
    return;
  }
  MutexLock lock(mutex_);
  Segment& newest = segments_.back();
  places_[key] = {
      .segment = newest.number, .offset = written_, .bytes = chunk.size(), .checksums = checksums};
  newest.keys.push_back(key);
  newest.bytes += chunk.size();
  written_ += chunk.size();
  bytes_ += chunk.size();
}

}  // namespace firn
