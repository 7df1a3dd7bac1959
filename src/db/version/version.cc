// SPDX-License-Identifier: Apache-2.0
#include "db/version/version.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/check.h"
#include "base/key_head.h"
#include "base/printable.h"

namespace firn {
namespace {

Error InvariantError(int level, const TableName& name, std::string_view what) {
  return {ErrorCode::kCorruption,
          "version: L" + std::to_string(level) + " " + Describe(name) + " " + std::string(what)};
}

bool ByKey(const std::shared_ptr<const TableFile>& a, const std::shared_ptr<const TableFile>& b) {
  return a->meta().smallest_key() < b->meta().smallest_key();
}

// Level-0 tables that share a key have disjoint sequence ranges. Table numbers do not reflect age,
// because compactions may rewrite level-0 tables.
bool NewestFirst(const std::shared_ptr<const TableFile>& a,
                 const std::shared_ptr<const TableFile>& b) {
  const TableMeta& left = a->meta();
  const TableMeta& right = b->meta();
  return left.properties.largest_sequence != right.properties.largest_sequence
             ? left.properties.largest_sequence > right.properties.largest_sequence
             : left.name.number > right.name.number;
}

// Removes and returns the named table, or null if it is absent.
std::shared_ptr<const TableFile> ExtractTable(TableList& tables, const TableName& name) {
  const auto found = std::ranges::find_if(
      tables, [&name](const auto& table) { return table->meta().name == name; });
  if (found == tables.end()) {
    return nullptr;
  }
  std::shared_ptr<const TableFile> taken = *found;
  tables.erase(found);
  return taken;
}

Result<void> CheckSortedLevel(int level, const TableList& tables) {
  const TableMeta* previous = nullptr;
  for (const auto& table : tables) {
    const TableMeta& meta = table->meta();
    if (meta.empty()) {
      return InvariantError(level, meta.name, "is empty");
    }
    if (previous != nullptr && previous->largest_key() >= meta.smallest_key()) {
      return InvariantError(level, meta.name, "overlaps " + Describe(previous->name));
    }
    previous = &meta;
  }
  return {};
}

bool MayHideEntriesOf(const RangeTombstone& tombstone, const TableMeta& table) {
  return table.MayBeHiddenBy(tombstone.sequence) && table.largest_key() >= tombstone.lower &&
         tombstone.EndsAfter(table.smallest_key());
}

bool MayHideAnyOf(const RangeTombstone& tombstone, const TableList& tables) {
  return std::ranges::any_of(tables, [&tombstone](const auto& table) {
    return MayHideEntriesOf(tombstone, table->meta());
  });
}

}  // namespace

SortedRun::SortedRun(TableList tables_in_key_order) : tables_(std::move(tables_in_key_order)) {
  if (tables_.empty()) {
    return;
  }
  // Sorted keys share the common prefix of the first and last.
  const std::string_view first = tables_.front()->meta().largest_key();
  prefix_ = first.substr(0, CommonPrefix(first, tables_.back()->meta().largest_key()));
  largest_heads_.reserve(tables_.size());
  smallest_heads_.reserve(tables_.size());
  for (const auto& table : tables_) {
    largest_heads_.push_back(KeyHead(table->meta().largest_key(), prefix_.size()));
    // The first table's smallest key may sort before the prefix.
    const std::string_view smallest = table->meta().smallest_key();
    smallest_heads_.push_back(smallest.starts_with(prefix_) ? KeyHead(smallest, prefix_.size())
                                                            : 0);
  }
}

SortedRun::Place SortedRun::Locate(std::string_view key) const {
  if (const int order = key.substr(0, prefix_.size()).compare(prefix_); order != 0) {
    return {order < 0 ? 0 : tables_.size(), 0};
  }
  const std::uint64_t head = KeyHead(key, prefix_.size());
  std::size_t at = LowerHead(largest_heads_, head);
  while (at < tables_.size() && largest_heads_[at] == head &&
         tables_[at]->meta().largest_key() < key) {
    ++at;
  }
  return {at, head};
}

const TableFile* SortedRun::TableFor(std::string_view key) const {
  const Place place = Locate(key);
  if (place.at == tables_.size()) {
    return nullptr;
  }
  // Comparing heads avoids most cache misses on the full keys.
  const TableFile* table = tables_[place.at].get();
  return place.head > smallest_heads_[place.at] || key >= table->meta().smallest_key() ? table
                                                                                       : nullptr;
}

Result<std::shared_ptr<const Version>> Version::Apply(
    VersionEdit edit, const std::shared_ptr<TableDirectory>& directory) const {
  AppliedPoint applied = {.index = std::max(applied_.index, edit.applied_index.value_or(0)),
                          .state = std::move(edit.replica_state).value_or(applied_.state)};
  if (edit.removed.empty() && edit.added.empty() && edit.range_tombstones.empty()) {
    auto same = std::make_shared<Version>(*this);
    same->applied_ = std::move(applied);
    return std::shared_ptr<const Version>(std::move(same));
  }
  auto next = std::make_shared<Version>();
  next->empty_ = empty_;
  std::array<TableList, kLevelCount> lists;
  for (int level = 0; level < kLevelCount; ++level) {
    lists[static_cast<std::size_t>(level)] = tables(level);
  }
  TableList taken;  // Tables moved down keep their object, and with it their cached blocks.
  for (const VersionEdit::Removed& removed : edit.removed) {
    if (removed.table.is_blob_file()) {
      continue;
    }
    auto table = ExtractTable(lists[static_cast<std::size_t>(removed.level)], removed.table);
    if (table == nullptr && removed.level == 0) {
      table = ExtractTable(next->empty_, removed.table);
    }
    if (table == nullptr) {
      return InvariantError(removed.level, removed.table,
                            "cannot be removed: it is not in that level");
    }
    taken.push_back(std::move(table));
  }
  FIRN_TRY_ASSIGN(next->blobs_, blobs_.After(edit, taken, directory));
  const bool has_rewritten_blob_file = std::ranges::any_of(edit.added, [this](const auto& added) {
    return added.table.name.is_blob_file() && blobs_.Find(added.table.name.blob) != nullptr;
  });
  std::erase_if(edit.added, [](const auto& added) { return added.table.name.is_blob_file(); });
  TableList narrowed;  // As they were before.
  for (VersionEdit::Added& added : edit.added) {
    TableList& list =
        added.table.empty() ? next->empty_ : lists[static_cast<std::size_t>(added.level)];
    auto table = ExtractTable(taken, added.table.name);
    if (table == nullptr) {
      const std::uint64_t separated_bytes = next->blobs_.StoredBytesOf(added.table);
      table = std::make_shared<TableFile>(std::move(added.table), directory, separated_bytes);
    } else if (table->meta().consumed_below != added.table.consumed_below) {
      narrowed.push_back(table);
      table = std::make_shared<TableFile>(table, std::move(added.table.consumed_below));
    }
    list.push_back(std::move(table));
  }
  std::ranges::sort(lists[0], NewestFirst);
  next->level0_ = std::move(lists[0]);
  for (const auto& table : next->level0_) {
    next->level0_runs_.emplace_back(TableList{table});
  }
  for (std::size_t level = 1; level < kLevelCount; ++level) {
    if (!std::ranges::is_sorted(lists[level], ByKey)) {  // Usually still sorted.
      std::ranges::sort(lists[level], ByKey);
    }
    // SortedRun requires ordered tables, and an edit read from disk is untrusted.
    FIRN_TRY(CheckSortedLevel(static_cast<int>(level), lists[level]));
    next->sorted_[level - 1] = SortedRun(std::move(lists[level]));
  }
  next->SumLevels(has_rewritten_blob_file);
  next->applied_ = std::move(applied);
  taken.insert(taken.end(), narrowed.begin(), narrowed.end());
  next->InheritRangeTombstones(*this, edit, taken);
  FIRN_TRY(next->CheckNumbers());
  return std::shared_ptr<const Version>(std::move(next));
}

void Version::SumLevels(bool has_rewritten_blob_file) {
  for (int level = 0; level < kLevelCount; ++level) {
    for (const auto& table : tables(level)) {
      bytes_[static_cast<std::size_t>(level)] += table->meta().bytes();
      quick_bytes_[static_cast<std::size_t>(level)] += table->meta().quick_bytes();
      deepest_ = level;
      if (has_rewritten_blob_file) {
        table->SetSeparatedBytes(blobs_.StoredBytesOf(table->meta()));
      }
    }
  }
}

// Examines only the new tombstones, and those that may have hidden entries of a removed table.
void Version::InheritRangeTombstones(const Version& before, const VersionEdit& edit,
                                     const TableList& removed) {
  newest_range_tombstone_ =
      std::max(before.newest_range_tombstone_, edit.range_tombstones.newest());
  const auto hid_removed = [&removed](const RangeTombstone& range) {
    return MayHideAnyOf(range, removed);
  };
  const auto is_needed = [this](const RangeTombstone& range) { return MayHideAnything(range); };
  range_tombstones_ = before.range_tombstones_.Only(hid_removed, is_needed)
                          .With(edit.range_tombstones, edit.readers, is_needed);
}

bool Version::MayHideAnything(const RangeTombstone& tombstone) const {
  if (MayHideAnyOf(tombstone, level0_)) {
    return true;
  }
  for (const SortedRun& run : sorted_) {
    for (std::size_t i = run.LowerBound(tombstone.lower); i < run.tables().size(); ++i) {
      const TableMeta& table = run.tables()[i]->meta();
      if (tombstone.upper && table.smallest_key() >= *tombstone.upper) {
        break;
      }
      if (MayHideEntriesOf(tombstone, table)) {
        return true;
      }
    }
  }
  return false;
}

std::uint64_t Version::table_count() const {
  std::uint64_t count = empty_.size();
  for (int level = 0; level < kLevelCount; ++level) {
    count += tables(level).size();
  }
  return count;
}

TableList Version::AllFiles() const {
  TableList all = empty_;
  for (int level = 0; level < kLevelCount; ++level) {
    all.insert(all.end(), tables(level).begin(), tables(level).end());
  }
  for (const BlobFile& blob : blob_files()) {
    all.push_back(blob.file);
  }
  return all;
}

TableList Version::Overlapping(int level, const KeyRange& range) const {
  TableList overlapping;
  for (const auto& table : tables(level)) {
    if (range.Overlaps(table->meta())) {
      overlapping.push_back(table);
    }
  }
  return overlapping;
}

VersionEdit Version::Snapshot() const {
  VersionEdit edit;
  edit.added.reserve(table_count());
  ForEachFile([&edit](int level, const TableMeta& table) {
    edit.added.push_back({.level = level, .table = table});
  });
  edit.range_tombstones = range_tombstones_;
  edit.readers = {kSequenceMax};
  edit.applied_index = applied_.index;
  edit.replica_state = applied_.state;
  return edit;
}

Result<void> Version::CheckInvariants() const {
  for (int level = 1; level < kLevelCount; ++level) {
    FIRN_TRY(CheckSortedLevel(level, tables(level)));
  }
  return CheckNumbers();
}

// Checks that table numbers are unique.
Result<void> Version::CheckNumbers() const {
  struct Place {
    TableNumber number;
    int level;
    const TableMeta* table;
  };
  std::vector<Place> places;
  places.reserve(table_count());
  ForEachFile([&places](int level, const TableMeta& table) {
    places.push_back({table.name.number, level, &table});
  });
  std::ranges::sort(places, {},
                    [](const Place& place) { return std::pair(place.number, place.level); });
  const auto twice = std::ranges::adjacent_find(places, {}, &Place::number);
  if (twice == places.end()) {
    return {};
  }
  const Place& second = *std::next(twice);
  return InvariantError(second.level, second.table->name, "has a duplicate table number");
}

std::string Describe(const Version& version) {
  std::string text;
  for (int level = 0; level < kLevelCount; ++level) {
    if (version.tables(level).empty()) {
      continue;
    }
    text += "L" + std::to_string(level) + ":";
    for (const auto& table : version.tables(level)) {
      const TableProperties& properties = table->meta().properties;
      text += " " + std::to_string(table->meta().name.number.value) + ":[" +
              Printable(table->meta().smallest_key()) + " .. " + Printable(properties.largest_key) +
              "]#" + std::to_string(properties.smallest_sequence.value) + "-" +
              std::to_string(properties.largest_sequence.value);
    }
    text += "\n";
  }
  return text.empty() ? "no tables\n" : text;
}

}  // namespace firn
