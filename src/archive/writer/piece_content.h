// SPDX-License-Identifier: Apache-2.0
//
// The bytes of a piece that awaits its upload. Frames in the backlog's files are loaded one at a
// time, so a large piece needs little memory. Thread-safe once all parts are added.
#pragma once

#include <cstdint>
#include <deque>
#include <span>
#include <string>
#include <string_view>

#include "base/mutex.h"
#include "env/file_system.h"
#include "env/provisional_file.h"
#include "format/mapped_allocator.h"

namespace firn {

class PieceContent {
 public:
  explicit PieceContent(FileSystem& files) : files_(files) {}

  void PrependHeader(std::string_view header);
  void AppendFrame(MappedString frame);
  // The caller keeps the file until the last Read.
  void AppendFrameFile(std::string path, std::uint64_t bytes, std::uint64_t offset = 0);

  // See ObjectContent::read. It checks each frame that it loads, because a bad local disk must
  // cause a gap, not a damaged piece.
  Result<void> Read(std::uint64_t offset, std::span<char> out) FIRN_EXCLUDES(mutex_);

  // Appends the piece to `out`. Deletes the file of each frame before it writes that, so the copy
  // fits on a full disk. Any failure loses the piece.
  Result<void> MoveTo(ProvisionalFile& out) FIRN_EXCLUDES(mutex_);

  std::uint64_t bytes() const { return bytes_; }
  std::uint64_t MemoryBytes() const;
  // Whether a frame is lost: it is corrupt, or several attempts in a row have failed to read it.
  bool is_damaged() const FIRN_EXCLUDES(mutex_);

 private:
  struct Part {
    std::uint64_t bytes = 0;
    MappedString content{};
    std::string path{};         // Empty if the part is in memory.
    unsigned failed_loads = 0;  // Counts since the last success, under the mutex.
    std::uint64_t offset = 0;
  };

  Result<std::string_view> Load(const Part& part) FIRN_REQUIRES(mutex_);

  FileSystem& files_;
  std::deque<Part> parts_;
  std::uint64_t bytes_ = 0;
  mutable Mutex mutex_;
  const Part* loaded_part_ FIRN_GUARDED_BY(mutex_) = nullptr;
  MappedString loaded_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
