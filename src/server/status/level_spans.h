// SPDX-License-Identifier: Apache-2.0
//
// Where the tables of each level lie on the axis of keys, for the pages that draw them.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "firn/statistics.h"
#include "server/status/page_json.h"

namespace firn::server {

// A table, or neighbors in a large sorted level.
struct LevelSpan {
  // Positions derive from keys, so they are no more precise than the drawing needs.
  double left = 0;
  double right = 0;
  std::uint64_t tables = 0;
  std::uint64_t bytes = 0;
  std::uint64_t entries = 0;
  std::string name;  // Of the first table.
  std::string first_key;
  std::string last_key;
};

// Returns the spans of each level: at most 128 if it is sorted.
std::vector<std::vector<LevelSpan>> SpansOf(const std::vector<LevelInfo>& levels);
// These reveal no key.
JsonObject SpanJson(const LevelSpan& span);
JsonObject LevelJson(const LevelInfo& level);

}  // namespace firn::server
