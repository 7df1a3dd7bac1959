// SPDX-License-Identifier: Apache-2.0
//
// Shows the progress of a long copy on standard error. On a terminal it updates one line. Otherwise
// it prints a line every 10%, if requested.
#pragma once

#include <unistd.h>

#include <cstdint>
#include <cstdio>

#include "cli/byte_count.h"

namespace firn::cli {

class ProgressLine {
 public:
  ProgressLine(std::FILE* err, bool is_forced)
      : err_(err), is_terminal_(::isatty(::fileno(err)) == 1), is_forced_(is_forced) {}

  void Show(std::uint64_t done, std::uint64_t all) {
    if (done < next_ || !(is_terminal_ || is_forced_)) {
      return;
    }
    next_ = done + all / (is_terminal_ ? kTerminalSteps : kSteps) + 1;
    std::fprintf(err_, is_terminal_ ? "\r%s of %s \033[K" : "%s of %s\n", Bytes(done).c_str(),
                 Bytes(all).c_str());
    std::fflush(err_);
  }
  // Clears the line for subsequent output.
  ~ProgressLine() {
    if (is_terminal_ && next_ > 0) {
      std::fputs("\r\033[K", err_);
    }
  }

 private:
  static constexpr std::uint64_t kTerminalSteps = 200;
  static constexpr std::uint64_t kSteps = 10;

  std::FILE* const err_;
  const bool is_terminal_;
  const bool is_forced_;
  std::uint64_t next_ = 0;
};

}  // namespace firn::cli
