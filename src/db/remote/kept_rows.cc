// SPDX-License-Identifier: Apache-2.0
#include "db/remote/kept_rows.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "db/remote/spans.h"
#include "firn/limits.h"
#include "format/keyspace.h"

namespace firn::remote {
namespace {

constexpr std::size_t kKeptNodeBytes = 160;  // A map's node, and the overhead of its allocations.

std::size_t KeptBytesOf(std::string_view key, const KeptRows::Value& value) {
  return kKeptNodeBytes + key.size() + (value ? value->size() : 0);
}

std::size_t KeptBytesOf(const Page& page) {
  return 2 * (kKeptNodeBytes + page.covered.lower.size()) +
         (page.covered.upper ? page.covered.upper->size() : 0) +
         page.entries.capacity() * sizeof(Entry) +
         (page.buffer != nullptr ? page.buffer->capacity() : 0);
}

// A get of such a key must fail as it does without a page, so the cluster has to judge it.
bool MayBeInvalidKey(std::uint32_t keyspace, std::string_view key) {
  return key.size() > kKeyBytesMax - kKeyspacePrefixBytes ||
         (keyspace == 0 && (key.empty() || key.front() == '\xFF'));
}

}  // namespace

std::shared_ptr<const Page> KeptRows::Rows::FindPage(Cut from, bool is_forward,
                                                     bool needs_values) const {
  const auto find_in = [&](const Pages& pages) -> std::shared_ptr<const Page> {
    auto after = pages.end();
    if (from) {
      after = is_forward ? pages.upper_bound(*from) : pages.lower_bound(*from);
    }
    if (after == pages.begin()) {
      return nullptr;
    }
    const std::shared_ptr<const Page>& page = std::prev(after)->second;
    const Cut end = page->covered.upper;
    return (is_forward ? Precedes(from, end) : !Precedes(end, from)) ? page : nullptr;
  };
  const std::shared_ptr<const Page> page = find_in(with_values);
  return page != nullptr || needs_values ? page : find_in(without_values);
}

bool KeptRows::FindKey(std::uint32_t keyspace, std::string_view key, ReadMode mode,
                       Value& value) const {
  const MutexLock lock(mutex_);
  const auto rows = keyspaces_.find(keyspace);
  if (rows == keyspaces_.end()) {
    return false;
  }
  const auto answer = [&](std::optional<std::string_view> stored, bool has_value) {
    if (stored && !has_value && mode == ReadMode::kValues) {
      return false;
    }
    value = stored && mode != ReadMode::kValues ? Value("") : Value(stored);
    return true;
  };
  const auto row = rows->second.by_key.find(key);
  if (row != rows->second.by_key.end() && answer(row->second.value, row->second.has_value)) {
    return true;
  }
  const std::shared_ptr<const Page> page =
      rows->second.FindPage(key, /*is_forward=*/true, /*needs_values=*/false);
  if (page == nullptr || MayBeInvalidKey(keyspace, key)) {
    return false;
  }
  const auto entry = std::ranges::lower_bound(page->entries, key, {}, &Entry::key);
  const bool is_stored = entry != page->entries.end() && entry->key == key;
  return answer(is_stored ? std::optional(entry->value) : std::nullopt, page->has_values);
}

void KeptRows::AddKeys(std::uint32_t keyspace, std::span<const std::string_view> keys,
                       std::span<const Value> values, ReadMode mode) {
  std::size_t count = 0;
  std::size_t bytes = 0;
  for (; count < keys.size(); ++count) {
    const std::size_t row_bytes = KeptBytesOf(keys[count], values[count]);
    if (bytes + row_bytes > kKeptRowsBytesMax) {
      break;
    }
    bytes += row_bytes;
  }
  const MutexLock lock(mutex_);
  MakeRoomFor(bytes);
  Rows& rows = keyspaces_[keyspace];
  for (std::size_t i = 0; i < count; ++i) {
    rows.by_key.insert_or_assign(std::string(keys[i]), Row{values[i], mode == ReadMode::kValues});
  }
}

std::shared_ptr<const Page> KeptRows::FindPage(std::uint32_t keyspace, Cut from, bool is_forward,
                                               bool needs_values) const {
  const MutexLock lock(mutex_);
  const auto rows = keyspaces_.find(keyspace);
  return rows != keyspaces_.end() ? rows->second.FindPage(from, is_forward, needs_values) : nullptr;
}

void KeptRows::AddPage(std::uint32_t keyspace, const std::shared_ptr<const Page>& page) {
  const ScanBounds& covered = page->covered;
  const std::size_t bytes = KeptBytesOf(*page);
  if (bytes > kKeptRowsBytesMax || !Precedes(covered.lower, covered.upper)) {
    return;
  }
  const MutexLock lock(mutex_);
  MakeRoomFor(bytes);
  Rows& rows = keyspaces_[keyspace];
  Pages& pages = page->has_values ? rows.with_values : rows.without_values;
  const auto ends_later = [&covered](const Pages::value_type& other) {
    return Precedes(covered.upper, other.second->covered.upper);
  };
  auto next = pages.lower_bound(covered.lower);
  if (next != pages.begin() && !Precedes(std::prev(next)->second->covered.upper, covered.upper)) {
    return;  // Another thread has fetched a page that contains this one.
  }
  next = pages.erase(next, std::find_if(next, pages.end(), ends_later));
  pages.try_emplace(next, covered.lower, page);
}

void KeptRows::MakeRoomFor(std::size_t bytes) {
  if (bytes_ + bytes > kKeptRowsBytesMax) {
    keyspaces_.clear();
    bytes_ = 0;
  }
  bytes_ += bytes;
}

}  // namespace firn::remote
