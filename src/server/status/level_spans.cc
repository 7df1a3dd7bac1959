// SPDX-License-Identifier: Apache-2.0
#include "server/status/level_spans.h"

#include <algorithm>
#include <cmath>

#include "db/version/key_scale.h"

namespace firn::server {
namespace {

std::vector<LevelSpan> SpansOfLevel(const LevelInfo& level, const KeyScale& scale) {
  constexpr std::size_t kSpansMax = 128;
  const std::size_t group = level.sorted ? (level.tables.size() + kSpansMax - 1) / kSpansMax : 1;
  std::vector<LevelSpan> spans;
  for (std::size_t begin = 0; begin < level.tables.size(); begin += group) {
    const TableInfo& first = level.tables[begin];
    if (group == 1 && first.entries == 0) {
      continue;
    }
    const std::size_t end = std::min(begin + group, level.tables.size());
    const std::string& last_key = level.tables[end - 1].max_key;
    const KeyScale::Span position = scale.SpanOf(first.min_key, last_key);
    spans.push_back({.left = std::round(position.left * 1000) / 1000,
                     .right = std::round(position.right * 1000) / 1000,
                     .tables = end - begin,
                     .name = first.name,
                     .first_key = first.min_key,
                     .last_key = last_key});
    for (std::size_t i = begin; i < end; ++i) {
      spans.back().bytes += level.tables[i].size_bytes;
      spans.back().entries += level.tables[i].entries;
    }
  }
  return spans;
}

}  // namespace

std::vector<std::vector<LevelSpan>> SpansOf(const std::vector<LevelInfo>& levels) {
  std::vector<KeyScale::Range> ranges;
  for (const LevelInfo& level : levels) {
    for (const TableInfo& table : level.tables) {
      ranges.push_back({table.min_key, table.max_key, table.entries});
    }
  }
  const KeyScale scale(ranges);
  std::vector<std::vector<LevelSpan>> spans;
  spans.reserve(levels.size());
  for (const LevelInfo& level : levels) {
    spans.push_back(SpansOfLevel(level, scale));
  }
  return spans;
}

JsonObject SpanJson(const LevelSpan& span) {
  return {
      {"left", span.left}, {"right", span.right}, {"tables", span.tables}, {"bytes", span.bytes}};
}

JsonObject LevelJson(const LevelInfo& level) {
  return {{"level", level.level},
          {"tables", level.tables.size()},
          {"total_bytes", level.total_bytes},
          {"max_bytes", level.max_bytes}};
}

}  // namespace firn::server
