// SPDX-License-Identifier: Apache-2.0
#include "archive/cold/read_streams.h"

#include <algorithm>

namespace firn {
namespace {

// Converts between a file's offsets and those of a stream. Offset 0 is the end of every backward
// stream, so what lies beyond its mirror image is cut off.
FileRange Oriented(FileRange range, ReadDirection direction) {
  constexpr std::uint64_t kMirror = std::uint64_t{1} << 62;
  return direction == ReadDirection::kForward ? range
                                              : FileRange{kMirror - std::min(range.end, kMirror),
                                                          kMirror - std::min(range.begin, kMirror)};
}

}  // namespace

bool ReadStreams::TryContinue(Stream& stream, FileRange read, ReadDirection direction) const {
  if (stream.covered.end == 0 || (stream.has_direction && stream.direction != direction)) {
    return false;
  }
  const FileRange covered =
      stream.has_direction ? stream.covered : Oriented(stream.covered, direction);
  const FileRange next = Oriented(read, direction);
  const bool advances = covered.begin <= next.begin && covered.end < next.end;
  const bool is_near =
      covered.end <= next.begin + tolerance_.overlap_bytes &&
      next.begin <= std::max(covered.end + tolerance_.gap_bytes, stream.requested_to);
  if (!advances || !is_near) {
    return false;
  }
  stream.covered = {covered.begin, next.end};
  stream.direction = direction;
  stream.has_direction = true;
  return true;
}

ReadStreams::Step ReadStreams::Follow(FileRange read, const WindowFunction& window_bytes) {
  MutexLock lock(mutex_);
  auto* found = streams_.begin();
  while (found != streams_.end() && !TryContinue(*found, read, ReadDirection::kForward) &&
         !TryContinue(*found, read, ReadDirection::kBackward)) {
    ++found;
  }
  if (found == streams_.end()) {
    *--found = {.covered = read};
  }
  std::rotate(streams_.begin(), found, found + 1);
  Stream& stream = streams_.front();
  const FileRange next = Oriented(read, stream.direction);
  Step step{.position = {.direction = stream.direction,
                         .continues_stream = stream.has_direction,
                         .streamed_bytes = next.begin - stream.covered.begin}};
  const std::uint64_t window =
      stream.has_direction && window_bytes ? window_bytes(step.position) : 0;
  if (window > 0 && stream.requested_to < next.end + window / 2) {
    step.ahead =
        Oriented({std::max(next.begin, stream.requested_to), next.end + window}, stream.direction);
    stream.requested_to = next.end + window;
  }
  return step;
}

}  // namespace firn
