// SPDX-License-Identifier: Apache-2.0
//
// Splits a line of the shell into words. A word is escaped text (cli/common/notation.h), except
// that a JSON object or array is taken as typed. Single and double quotes mean the same: a pair
// around a word lets it contain spaces, and a quote anywhere else is text.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "firn/result.h"

namespace firn::cli {

// Refuses \n, \t, \r and \0, which may be text as in C:\new, unless `has_confirmed_escapes`.
Result<std::vector<std::string>> SplitShellLine(std::string_view line, bool has_confirmed_escapes);

// Returns the text that the shell prints for `bytes`, and reads back unchanged within one word.
std::string ShellText(std::string_view bytes);

}  // namespace firn::cli
