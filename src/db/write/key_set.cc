// SPDX-License-Identifier: Apache-2.0
#include "db/write/key_set.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "wal/operations.h"

namespace firn {
namespace {

// A missing bound lies above all keys.
bool IsBelow(std::optional<std::string_view> a, std::optional<std::string_view> b) {
  return a && (!b || *a < *b);
}

}  // namespace

bool KeySet::AddRange(ScanBounds range) {
  if (!IsBelow(range.lower, range.upper)) {
    return false;
  }
  auto next = ranges_.upper_bound(range.lower);
  if (next != ranges_.begin() && !IsBelow(std::prev(next)->second, range.lower)) {
    --next;
    if (!IsBelow(next->second, range.upper)) {
      return false;
    }
    range.lower = next->first;
  }
  for (; next != ranges_.end() && !IsBelow(range.upper, next->first); next = ranges_.erase(next)) {
    if (IsBelow(range.upper, next->second)) {
      range.upper = next->second;
    }
  }
  ranges_.emplace_hint(next, std::move(range.lower), std::move(range.upper));
  return true;
}

bool KeySet::AddAll(const KeySet& other) {
  bool has_grown = false;
  for (const auto& [lower, upper] : other.ranges_) {
    has_grown |= AddRange({lower, upper});
  }
  return has_grown;
}

void KeySet::AddWrites(std::string_view operations) {
  while (!operations.empty()) {
    const BatchOperation operation = DecodeOperation(operations).value();
    ScanBounds range{std::string(operation.key), std::nullopt};
    if (operation.kind != Kind::kRangeDelete) {
      range.upper = range.lower + '\0';
    } else if (!operation.reaches_end) {
      range.upper = operation.value;
    }
    AddRange(std::move(range));
  }
}

bool KeySet::Contains(std::string_view key) const {
  const auto next = ranges_.upper_bound(key);
  return next != ranges_.begin() && IsBelow(key, std::prev(next)->second);
}

bool KeySet::Overlaps(const KeySet& other) const {
  const bool is_smaller = ranges_.size() < other.ranges_.size();
  const KeySet& larger = is_smaller ? other : *this;
  return std::ranges::any_of(is_smaller ? ranges_ : other.ranges_, [&larger](const auto& range) {
    return larger.OverlapsRange(range.first, range.second);
  });
}

bool KeySet::IsWrittenBy(std::string_view operations) const {
  while (!operations.empty()) {
    const BatchOperation operation = DecodeOperation(operations).value();
    if (operation.kind == Kind::kRangeDelete
            ? OverlapsRange(operation.key, operation.Tombstone({}).upper)
            : Contains(operation.key)) {
      return true;
    }
  }
  return false;
}

std::vector<ScanBounds> KeySet::RangesIn(const ScanBounds& bounds) const {
  std::vector<ScanBounds> parts;
  auto next = ranges_.upper_bound(bounds.lower);
  if (next != ranges_.begin()) {
    --next;
  }
  for (; next != ranges_.end() && IsBelow(next->first, bounds.upper); ++next) {
    ScanBounds part{std::max(next->first, bounds.lower),
                    IsBelow(next->second, bounds.upper) ? next->second : bounds.upper};
    if (IsBelow(part.lower, part.upper)) {
      parts.push_back(std::move(part));
    }
  }
  return parts;
}

bool KeySet::OverlapsRange(std::string_view lower, std::optional<std::string_view> upper) const {
  const auto next = ranges_.upper_bound(lower);
  return IsBelow(lower, upper) &&
         (Contains(lower) || (next != ranges_.end() && IsBelow(next->first, upper)));
}

}  // namespace firn
