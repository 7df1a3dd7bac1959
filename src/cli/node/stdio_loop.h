// SPDX-License-Identifier: Apache-2.0
//
// Splits one descriptor's input into lines, feeds them to a Node, and writes the replies to
// another. Replies are buffered only while complete lines are pending. A waiting client thus gets
// its reply immediately, and a pipelining client costs one system call for many lines.
//
// Single-threaded. Memory is bounded by the longest line and the longest reply, because unread
// replies apply backpressure to the input.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "cli/node/node.h"
#include "firn/result.h"

namespace firn::node {

// --- Line splitter.
//
// Splits a byte stream into lines. An overlong line is discarded as it
// arrives, and reported by number when it ends.
//
// Uses up to twice the maximum line length, and shrinks again after a long line. Not thread-safe.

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

// --- Stdio loop.

inline constexpr std::size_t kLineBytesMax = std::size_t{32} << 20;

class StdioLoop {
 public:
  struct Descriptors {
    int input = 0;
    int output = 1;
    int stop = -1;  // The loop exits when this is readable; -1 disables it.
  };

  // `report` is called for lines that cannot be answered.
  StdioLoop(Node& node, Descriptors descriptors, std::function<void(const std::string&)> report)
      : node_(node), descriptors_(descriptors), report_(std::move(report)) {}

  // Runs until the input ends or `stop` becomes readable, and flushes all replies. Returns kIo if a
  // descriptor fails or the remaining replies are not read.
  Result<void> Run();

 private:
  enum class Wake { kReady, kStop };

  // Blocks until `descriptor` is ready for the poll `events`, or a stop is requested.
  Result<Wake> Wait(int descriptor, short events) const;
  // Reads once; false at the end of the input.
  Result<bool> ReadSome();
  Result<void> AnswerLines();
  void AnswerLine(const LineSplitter::Line& line);
  Result<void> Flush();
  Result<std::size_t> WriteSome(std::string_view bytes) const;

  Node& node_;
  const Descriptors descriptors_;
  const std::function<void(const std::string&)> report_;
  LineSplitter lines_{kLineBytesMax};
  std::string answers_;
  bool stopping_ = false;
};

}  // namespace firn::node
