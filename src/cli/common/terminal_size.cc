// SPDX-License-Identifier: Apache-2.0
#include "cli/common/terminal_size.h"

#include <sys/ioctl.h>

#include <algorithm>

#include "base/utf8.h"

namespace firn::cli {

TerminalSize TerminalSize::Of(std::FILE* stream) {
  winsize size{};
  if (::ioctl(::fileno(stream), TIOCGWINSZ, &size) != 0 || size.ws_col == 0 || size.ws_row == 0) {
    return {};
  }
  return {.columns = size.ws_col, .rows = size.ws_row};
}

std::string TerminalSize::Wrap(std::string_view lines) const {
  // No earlier character takes two cells. Overestimating a later one only breaks a line early.
  constexpr char32_t kFirstWide = 0x1100;
  std::string wrapped;
  std::size_t used = 0;
  for (std::size_t at = 0; at < lines.size();) {
    const std::size_t start = at;
    const char32_t point = TakeCodePoint(lines, at).value_or(kReplacementCharacter);
    const std::size_t cells = point < kFirstWide ? 1 : 2;
    used = point == '\n' ? 0 : used + cells;
    if (used > columns) {
      wrapped += '\n';
      used = cells;
    }
    wrapped += lines.substr(start, at - start);
  }
  return wrapped;
}

std::size_t TerminalSize::RowsOf(std::string_view lines) const {
  return static_cast<std::size_t>(std::ranges::count(Wrap(lines), '\n'));
}

std::string TerminalSize::Fit(std::string_view lines) const {
  const std::string wrapped = Wrap(lines);
  std::size_t end = 0;
  for (std::size_t row = 1; row < rows && end < wrapped.size(); ++row) {
    end = std::min(wrapped.find('\n', end), wrapped.size()) + 1;
  }
  return wrapped.substr(0, end);
}

}  // namespace firn::cli
