// SPDX-License-Identifier: Apache-2.0
#include "db/remote/read_checks.h"

#include <iterator>
#include <utility>

#include "db/remote/spans.h"

namespace firn::remote {

void ReadChecks::AddRange(std::string_view lower, std::optional<std::string_view> upper,
                          std::optional<std::string_view> row) {
  const MutexLock lock(mutex_);
  if (!is_finished_ && Precedes(lower, upper)) {
    Join(lower, upper, row).is_key = false;
  }
}

void ReadChecks::AddKey(std::string_view key, bool is_stored) {
  const MutexLock lock(mutex_);
  if (is_finished_) {
    return;
  }
  const std::string end = KeyAfter(key);
  Range& range = Join(key, end, is_stored ? std::optional(key) : std::nullopt);
  range.is_key = range.upper == end && ranges_.contains(key);
}

ReadChecks::Range& ReadChecks::Join(std::string_view lower, std::optional<std::string_view> upper,
                                    std::optional<std::string_view> row) {
  bool is_new_row = false;
  if (row) {
    const auto after = ranges_.upper_bound(*row);
    is_new_row = after == ranges_.begin() || !Precedes(row, std::prev(after)->second.upper);
  }
  auto next = ranges_.upper_bound(lower);
  if (next == ranges_.begin() || Precedes(std::prev(next)->second.upper, lower)) {
    ranges_.emplace_hint(next, lower, Range{.upper = std::string(lower)});
  }
  Range& joined = std::prev(next)->second;
  joined.rows += is_new_row ? 1 : 0;
  for (; next != ranges_.end() && !Precedes(upper, next->first); next = ranges_.erase(next)) {
    joined.rows += next->second.rows;
    joined.upper = std::move(next->second.upper);
  }
  if (Precedes(joined.upper, upper)) {
    joined.upper = upper;
  }
  return joined;
}

void ReadChecks::Finish(const KeyspaceId& keyspace, std::vector<Check>& checks) {
  const MutexLock lock(mutex_);
  is_finished_ = true;
  for (const auto& [lower, range] : ranges_) {
    checks.push_back({.span = {.keyspace = keyspace,
                               .lower = lower,
                               .upper = range.upper,
                               .is_key = range.is_key},
                      .count = range.rows});
  }
}

}  // namespace firn::remote
