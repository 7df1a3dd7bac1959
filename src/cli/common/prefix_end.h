// SPDX-License-Identifier: Apache-2.0
//
// Turns a prefix into a key range.
#pragma once

#include <string>

namespace firn::cli {

// Returns the exclusive upper bound of a prefix, or "" if there is none.
inline std::string PrefixEnd(std::string prefix) {
  while (!prefix.empty() && prefix.back() == '\xff') {
    prefix.pop_back();
  }
  if (!prefix.empty()) {
    prefix.back() = static_cast<char>(static_cast<unsigned char>(prefix.back()) + 1);
  }
  return prefix;
}

}  // namespace firn::cli
