// SPDX-License-Identifier: Apache-2.0
//
// Shows the progress of long work on standard error. On a terminal it updates one line. Otherwise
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
    if (done < next_ || !is_shown()) {
      return;
    }
    next_ = done + all / (is_terminal_ ? kTerminalSteps : kSteps) + 1;
    Print(text::RoundedSize(done) + " of " + text::RoundedSize(all));
  }

  // Shows one step of a job, such as "reading [=====     ] 50%, 1.5 GiB". If `all` is unknown, pass
  // 0: there is then no bar, and a new line whenever `done` has grown by a share of itself.
  void ShowStep(const char* step, std::uint64_t done, std::uint64_t all,
                const std::string& amount) {
    if ((step == step_ && done < next_) || !is_shown()) {
      return;
    }
    step_ = step;
    next_ = done +
            (all > 0 ? all / (is_terminal_ ? kTerminalSteps : kSteps)
                     : done / (is_terminal_ ? kTerminalSteps : 1)) +
            1;
    Print(step_ + " " + Share(done, all) + amount);
  }

  // For a step that is shown once a second. Without a terminal, the lines become rarer, down to one
  // a minute. On a terminal the cursor stays at the start, so that a warning overwrites the line.
  void ShowElapsed(const std::string& step, std::uint64_t done, std::uint64_t all,
                   std::uint64_t seconds) {
    if (seconds < next_ || !is_shown()) {
      return;
    }
    next_ = seconds + (is_terminal_ ? 1 : std::min<std::uint64_t>(seconds, 60));
    Print(step + " " + Share(done, all) + std::to_string(seconds) + " s");
    std::fputs(is_terminal_ ? "\r" : "", err_);
  }

  bool is_shown() const { return is_terminal_ || is_forced_; }

  // Clears the line for subsequent output.
  void Clear() {
    if (is_terminal_ && std::exchange(next_, 0) > 0) {
      std::fputs("\r\033[K", err_);
    }
  }
  ~ProgressLine() { Clear(); }

 private:
  // Returns "[=====     ] 50%, ", or "" if `all` is unknown.
  std::string Share(std::uint64_t done, std::uint64_t all) const {
    if (all == 0) {
      return "";
    }
    const std::uint64_t percent = std::min(done, all) * 100 / all;
    const std::size_t filled = percent * kBarWidth / 100;
    const std::string bar =
        "[" + std::string(filled, '=') + std::string(kBarWidth - filled, ' ') + "] ";
    return (is_terminal_ ? bar : "") + std::to_string(percent) + "%, ";
  }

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
