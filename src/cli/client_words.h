// SPDX-License-Identifier: Apache-2.0
//
// Preprocesses the command line for CLI11. Keys and values are arbitrary text, such as "-5", "--x"
// or a certificate, which CLI11 would mistake for unknown options.
#pragma once

#include <string>
#include <vector>

#include "firn/result.h"

namespace CLI {  // NOLINT(readability-identifier-naming): the library chose its name.
class App;
}

namespace firn::cli {

// Arranges the arguments after the program name for CLI::App::parse. A word that starts with a dash
// but is not an option of the command becomes a key or value, if one is expected. Everything after
// "--" is positional. Returns kInvalidArgument for a likely misspelled option or an unknown
// command.
Result<std::vector<std::string>> ArrangeWords(const CLI::App& app, std::vector<std::string> words);

}  // namespace firn::cli
