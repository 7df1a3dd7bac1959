// SPDX-License-Identifier: Apache-2.0
//
// Feeds a node the lines of one descriptor and writes its answers to another. Answers are held back
// only while whole lines wait to be answered: a client that waits for its answer gets it at once,
// and one that streams costs a system call for many lines, not for each.
//
// One thread. Memory is bounded by the longest line and the longest answer: while nobody reads the
// answers, no more lines are read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "cli/node/node.h"
#include "firn/result.h"

namespace firn::node {

// --- Line splitter.
//
// Cuts a stream of bytes into lines. Bytes are read straight into its buffer and lines are views of
// it, so a line is copied only when the buffer's end comes in its middle. A line longer than
// allowed is thrown away as it comes in, and reported by its number when it ends.
//
// Memory: twice the longest line allowed, and back to a chunk once a long line is done. Not
// thread-safe.

class LineSplitter {
 public:
  explicit LineSplitter(std::size_t line_bytes_max) : line_bytes_max_(line_bytes_max) {}

  struct Line {
    std::uint64_t number = 0;  // From 1.
    std::string_view text;     // Without the newline and a carriage return before it.
    bool too_long = false;     // Then the text is empty.
  };

  // Where to read the next bytes of the stream to: kChunkBytes. Ends the life of lines.
  std::span<char> Room();
  // So many were read there.
  void Take(std::size_t bytes) { end_ += bytes; }

  // The next whole line; nothing when more bytes are needed. Holds until Room is called.
  std::optional<Line> Next();
  // At the end of the stream: what stands behind the last newline, if anything.
  std::optional<Line> Last();

  static constexpr std::size_t kChunkBytes = std::size_t{64} << 10;

 private:
  void Reallocate(std::size_t capacity);
  Line Finish(std::size_t end_of_line);

  const std::size_t line_bytes_max_;
  std::unique_ptr<char[]> buffer_;
  std::size_t capacity_ = 0;
  std::size_t begin_ = 0;    // Of the line to come.
  std::size_t scanned_ = 0;  // No newline in [begin_, scanned_).
  std::size_t end_ = 0;
  bool discarding_ = false;  // The line to come is too long; what was read of it is gone.
  std::uint64_t lines_ = 0;
};

// --- Stdio loop.

inline constexpr std::size_t kLineBytesMax = std::size_t{32} << 20;

class StdioLoop {
 public:
  struct Descriptors {
    int input = 0;
    int output = 1;
    int stop = -1;  // Readable once the loop is to end; -1: it never is.
  };

  // `report` is told about lines that are not answered.
  StdioLoop(Node& node, Descriptors descriptors, std::function<void(const std::string&)> report)
      : node_(node), descriptors_(descriptors), report_(std::move(report)) {}

  // Until the input ends or stop becomes readable; then every answer has been written. kIo when a
  // descriptor fails, or when answers are left that nobody reads.
  Result<void> Run();

 private:
  enum class Wake { kReady, kStop };

  // Until `descriptor` is ready for `events` (of poll), or it is time to stop.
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
