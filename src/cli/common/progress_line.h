// SPDX-License-Identifier: Apache-2.0
//
// Shows the progress of a long copy on standard error. On a terminal it updates one line. Otherwise
// it prints a line every 10%, if requested.
#pragma once

#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <string>
#include <utility>

#include "base/text/byte_size.h"
#include "cli/common/terminal_size.h"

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
    Print(text::RoundedSize(done) + " of " + text::RoundedSize(all));
  }

  // Shows one step of a job, such as "reading [=====     ] 50%, 1.5 GiB". If `all` is unknown, pass
  // 0: there is then no bar, and a new line whenever `done` has grown by a share of itself.
  void ShowStep(const char* step, std::uint64_t done, std::uint64_t all,
                const std::string& amount) {
    if ((step == step_ && done < next_) || !(is_terminal_ || is_forced_)) {
      return;
    }
    step_ = step;
    next_ = done +
            (all > 0 ? all / (is_terminal_ ? kTerminalSteps : kSteps)
                     : done / (is_terminal_ ? kTerminalSteps : 1)) +
            1;
    std::string line = step_ + " ";
    if (all > 0) {
      const std::uint64_t percent = std::min(done, all) * 100 / all;
      const std::size_t filled = percent * kBarWidth / 100;
      line += is_terminal_
                  ? "[" + std::string(filled, '=') + std::string(kBarWidth - filled, ' ') + "] "
                  : "";
      line += std::to_string(percent) + "%, ";
    }
    Print(line + amount);
  }

  // Clears the line for subsequent output.
  void Clear() {
    if (is_terminal_ && std::exchange(next_, 0) > 0) {
      std::fputs("\r\033[K", err_);
    }
  }
  ~ProgressLine() { Clear(); }

 private:
  // A carriage return cannot undo a line that has wrapped.
  void Print(const std::string& line) const {
    const std::size_t columns = std::max<std::size_t>(TerminalSize::Of(err_).columns, 2);
    std::fprintf(err_, is_terminal_ ? "\r%s \033[K" : "%s\n", line.substr(0, columns - 2).c_str());
    std::fflush(err_);
  }

  static constexpr std::size_t kBarWidth = 30;
  static constexpr std::uint64_t kTerminalSteps = 200;
  static constexpr std::uint64_t kSteps = 10;

  std::FILE* const err_;
  const bool is_terminal_;
  const bool is_forced_;
  std::uint64_t next_ = 0;
  std::string step_;
};

}  // namespace firn::cli
