// SPDX-License-Identifier: Apache-2.0
//
// Splits a line of the shell into words. Plain words are escaped text (cli/common/notation.h), with
// double quotes around spaces. A line that has no clean reading as plain words may also have
// verbatim ones: a JSON object or array, or text in single quotes.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "firn/result.h"

namespace firn::cli {

struct ShellLine {
  std::vector<std::string> words{};
  std::vector<std::string> warnings{};  // About text that may not be read as it was meant.
  bool has_lost_quotes = false;         // Within a word, where they may have been meant as text.
};

// `fits` says whether the words are a command with its arguments.
Result<ShellLine> SplitShellLine(std::string_view line,
                                 const std::function<bool(const std::vector<std::string>&)>& fits);

}  // namespace firn::cli
