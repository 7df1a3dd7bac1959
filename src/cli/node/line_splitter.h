// SPDX-License-Identifier: Apache-2.0
//
// Splits a byte stream into lines. An overlong line is discarded as it arrives, and reported by
// number when it ends.
//
// Uses up to twice the maximum line length, and shrinks again after a long line. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace firn::node {

class LineSplitter {
 public:
  explicit LineSplitter(std::size_t line_bytes_max) : line_bytes_max_(line_bytes_max) {}

  struct Line {
    std::uint64_t number = 0;  // 1-based.
    std::string_view text;     // Excludes the trailing LF or CRLF.
    bool too_long = false;     // If set, `text` is empty.
  };

  // Invalidates earlier lines.
  void Append(std::string_view bytes);

  // Returns the next complete line, or nullopt if it needs more input.
  std::optional<Line> Next();
  // Returns the unterminated last line, if any. Call at the end of the stream.
  std::optional<Line> Last();

  static constexpr std::size_t kChunkBytes = std::size_t{64} << 10;

 private:
  Line Finish(std::size_t end_of_line);

  const std::size_t line_bytes_max_;
  std::string buffer_;
  std::size_t begin_ = 0;    // Start of the next line.
  std::size_t scanned_ = 0;  // No newline in [begin_, scanned_).
  bool discarding_ = false;  // The current line is too long and is being dropped.
  std::uint64_t lines_ = 0;
};

}  // namespace firn::node
