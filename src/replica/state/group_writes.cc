// SPDX-License-Identifier: Apache-2.0
#include "replica/state/group_writes.h"

#include <algorithm>
#include <iterator>

namespace firn {

void GroupWrites::Record(const BatchOperation& operation, std::uint64_t revision) {
  if (operation.kind == Kind::kRangeDelete) {
    RecordRangeDelete(operation.key, operation.value);
  } else if (operation.kind == Kind::kMerge) {
    if (!keys_.contains(operation.key)) {
      keys_.emplace(operation.key, Find(operation.key).value_or(Written{}));
    }
    Written& written = keys_[operation.key];
    written.operands.push_back(operation.value);
    written.revision = revision;
  } else {
    keys_[operation.key] = {.kind = operation.kind, .value = operation.value, .revision = revision};
  }
}

void GroupWrites::RecordRangeDelete(std::string_view lower, std::string_view upper) {
  if (lower == upper) {
    return;
  }
  keys_.erase(keys_.lower_bound(lower), keys_.lower_bound(upper));
  // Absorbs the ranges that it touches, from the last to the first.
  auto after = deleted_ranges_.upper_bound(upper);
  while (after != deleted_ranges_.begin() && std::prev(after)->second >= lower) {
    const auto touched = std::prev(after);
    lower = std::min(lower, touched->first);
    upper = std::max(upper, touched->second);
    after = deleted_ranges_.erase(touched);
  }
  deleted_ranges_.emplace_hint(after, lower, upper);
}

std::optional<GroupWrites::Written> GroupWrites::Find(std::string_view key) const {
  if (const auto found = keys_.find(key); found != keys_.end()) {
    return found->second;
  }
  const auto after = deleted_ranges_.upper_bound(key);
  if (after != deleted_ranges_.begin() && key < std::prev(after)->second) {
    return Written{.kind = Kind::kDelete};
  }
  return std::nullopt;
}

bool GroupWrites::Overlaps(std::string_view lower, std::string_view upper) const {
  const auto key = keys_.lower_bound(lower);
  const auto after = deleted_ranges_.lower_bound(upper);
  return (key != keys_.end() && key->first < upper) ||
         (after != deleted_ranges_.begin() && lower < std::prev(after)->second);
}

bool GroupWrites::HasValueIn(std::string_view lower, std::string_view upper) const {
  return std::any_of(keys_.lower_bound(lower), keys_.lower_bound(upper), [](const auto& key) {
    return key.second.kind != Kind::kDelete || !key.second.operands.empty();
  });
}

}  // namespace firn
