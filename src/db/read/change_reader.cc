// SPDX-License-Identifier: Apache-2.0
#include "db/read/change_reader.h"

#include <algorithm>

namespace firn::internal {
namespace {

Error ClosedStream() { return {ErrorCode::kClosed, "the stream of changes is closed"}; }

}  // namespace

Result<std::optional<Change>> ChangeReader::Next(const std::function<bool()>& is_interrupted) {
  using std::chrono::milliseconds;
  const milliseconds slice = is_interrupted ? milliseconds(100) : std::chrono::hours(1);
  std::optional<std::chrono::nanoseconds> began;
  for (milliseconds checked_at{0};;) {
    Result<std::optional<Change>> change = Poll();
    if (!change || *change || wait_.count() == 0) {
      return change;
    }
    const std::chrono::nanoseconds now = clock_.Now();
    began = began.value_or(now);
    const auto waited = std::chrono::floor<milliseconds>(now - *began);
    if (waited >= wait_ && is_current()) {
      return change;
    }
    if (is_interrupted && waited - checked_at >= slice) {
      checked_at = waited;
      if (is_interrupted()) {
        return Error{ErrorCode::kUnavailable, "the wait for a change was interrupted"};
      }
      continue;  // The check may have forked.
    }
    const milliseconds until_check = is_interrupted ? checked_at + slice - waited : slice;
    signal().WaitFor(waited < wait_ ? std::min(until_check, wait_ - waited) : until_check);
  }
}

Result<std::optional<Change>> ChangeReader::Poll() {
  write_time_.reset();
  if (signal().is_closed()) {
    return ClosedStream();
  }
  if (wait_.count() > 0 && is_inherited()) {
    return Error{ErrorCode::kClosed,
                 "the stream of changes belongs to the parent of this forked process: start a new "
                 "one at its sequence"};
  }
  Result<std::optional<Change>> change = ReadNext();
  if (!change) {
    write_time_.reset();
  }
  if (!change && signal().is_closed()) {  // Close has cancelled the source's call.
    return ClosedStream();
  }
  return change;
}

// In a forked child, the signal's mutex may be locked for ever, and nothing waits for it.
void ChangeReader::Close() const {
  signal().MarkClosed();
  if (!is_inherited()) {
    signal().Raise();
    StopSource();
  }
}

}  // namespace firn::internal
