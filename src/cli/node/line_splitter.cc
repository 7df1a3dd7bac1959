// SPDX-License-Identifier: Apache-2.0
#include "cli/node/line_splitter.h"

#include <algorithm>
#include <utility>

namespace firn::node {

namespace {

// After this many consumed bytes, the buffer is reallocated.
constexpr std::size_t kConsumedBytesMax = std::size_t{1} << 20;

}  // namespace

void LineSplitter::Append(std::string_view bytes) {
  buffer_.erase(0, begin_);
  if (begin_ > kConsumedBytesMax) {
    buffer_.shrink_to_fit();
  }
  scanned_ -= std::exchange(begin_, 0);
  buffer_ += bytes;
}

std::optional<LineSplitter::Line> LineSplitter::Next() {
  if (const std::size_t newline = buffer_.find('\n', scanned_); newline != std::string::npos) {
    return Finish(newline);
  }
  scanned_ = buffer_.size();
  if (discarding_ || scanned_ - begin_ > line_bytes_max_) {
    discarding_ = true;
    begin_ = scanned_;
  }
  return std::nullopt;
}

std::optional<LineSplitter::Line> LineSplitter::Last() {
  if (begin_ == buffer_.size() && !discarding_) {
    return std::nullopt;
  }
  return Finish(buffer_.size());
}

LineSplitter::Line LineSplitter::Finish(std::size_t end_of_line) {
  Line line{.number = ++lines_,
            .text = {buffer_.data() + begin_, end_of_line - begin_},
            .too_long = discarding_ || end_of_line - begin_ > line_bytes_max_};
  begin_ = scanned_ = std::min(end_of_line + 1, buffer_.size());
  discarding_ = false;
  if (line.too_long) {
    line.text = {};
  } else if (line.text.ends_with('\r')) {
    line.text.remove_suffix(1);
  }
  return line;
}

}  // namespace firn::node
