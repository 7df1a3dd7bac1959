// SPDX-License-Identifier: Apache-2.0
//
// The format of the small text files in a data directory: one "name value" pair per line.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>

namespace firn::cluster {

// Skips lines without a value.
inline std::map<std::string, std::string> ParseNameValueLines(std::string_view text) {
  std::map<std::string, std::string> values;
  while (!text.empty()) {
    const std::size_t end = text.find('\n');
    const std::string_view line = text.substr(0, end);
    text.remove_prefix(end == std::string_view::npos ? text.size() : end + 1);
    if (const std::size_t blank = line.find(' '); blank != std::string_view::npos) {
      values[std::string(line.substr(0, blank))] = line.substr(blank + 1);
    }
  }
  return values;
}

}  // namespace firn::cluster
