// SPDX-License-Identifier: Apache-2.0
//
// Recognizes scans among the reads of one file. A *stream* is a series of reads in one direction,
// each of which starts where the previous one ended. A few streams may interleave. Thread-safe.
#pragma once

#include <array>
#include <cstdint>
#include <functional>

#include "base/mutex.h"
#include "sstable/block_checker.h"

namespace firn {

enum class ReadDirection : std::uint8_t { kForward, kBackward };

class ReadStreams {
 public:
  // How far from the end of a stream a read may start, and still continue it.
  struct Tolerance {
    std::uint64_t overlap_bytes = 0;
    std::uint64_t gap_bytes = 0;  // A stream may also skip whatever it has requested ahead.
  };
  struct Position {
    ReadDirection direction = ReadDirection::kForward;
    bool continues_stream = false;
    std::uint64_t streamed_bytes = 0;  // The distance from the stream's start to the read.
  };
  struct Step {
    Position position;
    FileRange ahead{0, 0};  // What to request now. It may extend beyond the end of the file.
  };
  // Returns how far to read ahead of a read that continues a stream.
  using WindowFunction = std::function<std::uint64_t(const Position&)>;

  explicit ReadStreams(Tolerance tolerance) : tolerance_(tolerance) {}

  // Adds the read to the stream that it continues, or replaces the oldest stream. The window is
  // refilled once half of it is consumed, so that requests are large.
  Step Follow(FileRange read, const WindowFunction& window_bytes = nullptr) FIRN_EXCLUDES(mutex_);

 private:
  // The offsets of a backward stream are mirrored, so that all streams grow upward.
  struct Stream {
    FileRange covered{0, 0};
    std::uint64_t requested_to = 0;
    ReadDirection direction = ReadDirection::kForward;
    bool has_direction = false;  // The second read decides it.
  };

  // If `read` continues `stream` in `direction`, turns the stream that way and returns true.
  bool TryContinue(Stream& stream, FileRange read, ReadDirection direction) const;

  const Tolerance tolerance_;
  Mutex mutex_;
  std::array<Stream, 4> streams_ FIRN_GUARDED_BY(mutex_){};  // Most recent first.
};

}  // namespace firn
