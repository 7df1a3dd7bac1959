// SPDX-License-Identifier: Apache-2.0
//
// Parses the lists that settings use, such as "a, b".
#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "base/text/ascii.h"

namespace firn {

// Splits a list, trims its items and drops the empty ones.
inline std::vector<std::string> ListItems(std::string_view list, char separator = ',') {
  std::vector<std::string> items;
  while (!list.empty()) {
    const std::string_view item = list.substr(0, list.find(separator));
    list.remove_prefix(std::min(list.size(), item.size() + 1));
    if (const std::string_view trimmed = text::Trim(item, " \t\n"); !trimmed.empty()) {
      items.emplace_back(trimmed);
    }
  }
  return items;
}

}  // namespace firn
