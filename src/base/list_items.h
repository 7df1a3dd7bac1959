// SPDX-License-Identifier: Apache-2.0
//
// Parses the lists that settings use, such as "a, b".
#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace firn {

// Splits a list, trims its items and drops the empty ones.
inline std::vector<std::string> ListItems(std::string_view list, char separator = ',') {
  std::vector<std::string> items;
  while (!list.empty()) {
    const std::string_view item = list.substr(0, list.find(separator));
    list.remove_prefix(std::min(list.size(), item.size() + 1));
    if (const std::size_t first = item.find_first_not_of(" \t\n"); first != item.npos) {
      items.emplace_back(item.substr(first, item.find_last_not_of(" \t\n") + 1 - first));
    }
  }
  return items;
}

}  // namespace firn
