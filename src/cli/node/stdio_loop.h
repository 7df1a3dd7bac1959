// SPDX-License-Identifier: Apache-2.0
//
// Splits one descriptor's input into lines, feeds them to a Node, and writes the replies to
// another. Replies are buffered only while complete lines are pending. A waiting client thus gets
// its reply immediately, and a pipelining client costs one sync and one write for many lines.
//
// Single-threaded. Memory is bounded by the longest line and the longest reply, because unread
// replies apply backpressure to the input.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>

#include "cli/node/line_splitter.h"
#include "cli/node/node.h"
#include "firn/result.h"

namespace firn::node {

inline constexpr std::size_t kLineBytesMax = std::size_t{32} << 20;

class StdioLoop {
 public:
  struct Descriptors {
    int input = 0;
    int output = 1;
    int stop = -1;  // The loop exits when this is readable; -1 disables it.
  };

  // `report` is called for lines that cannot be answered. `sync`, unless it is null, is called
  // before any reply leaves. If it fails, Run drops the buffered replies and returns the error.
  StdioLoop(Node& node, Descriptors descriptors, std::function<void(const std::string&)> report,
            std::function<Result<void>()> sync = nullptr)
      : node_(node),
        descriptors_(descriptors),
        report_(std::move(report)),
        sync_(std::move(sync)) {}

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
  const std::function<Result<void>()> sync_;
  LineSplitter lines_{kLineBytesMax};
  std::string answers_;
  bool stopping_ = false;
};

}  // namespace firn::node
