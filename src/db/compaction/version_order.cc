// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/version_order.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/loser_tree.h"
#include "base/printable.h"
#include "sstable/table_cursor.h"
#include "sstable/table_scan.h"

namespace firn {
namespace {

constexpr std::uint64_t kReadBytes = std::uint64_t{64} << 10;

// Returns the sorted runs in lookup order.
std::vector<const SortedRun*> RunsOf(const Version& version) {
  std::vector<const SortedRun*> runs;
  for (const SortedRun& run : version.level0_runs()) {
    runs.push_back(&run);
  }
  for (int level = 1; level < kLevelCount; ++level) {
    runs.push_back(&version.sorted_level(level));
  }
  return runs;
}

// Marks the tables that overlap one in a deeper run with newer entries, or the same ones. Any other
// pair is in order, whatever it holds.
std::vector<std::vector<bool>> FindSuspects(const std::vector<const SortedRun*>& runs,
                                            const KeyRange* range) {
  std::vector<std::vector<bool>> suspects;
  suspects.reserve(runs.size());
  for (const SortedRun* run : runs) {
    suspects.emplace_back(run->tables().size(), false);
  }
  for (std::size_t upper = 0; upper < runs.size(); ++upper) {
    for (std::size_t i = 0; i < runs[upper]->tables().size(); ++i) {
      const TableMeta& above = runs[upper]->tables()[i]->meta();
      if (range != nullptr && !range->Overlaps(above)) {
        continue;
      }
      for (std::size_t lower = upper + 1; lower < runs.size(); ++lower) {
        const TableList& tables = runs[lower]->tables();
        for (std::size_t j = runs[lower]->LowerBound(above.smallest_key());
             j < tables.size() && tables[j]->meta().smallest_key() <= above.largest_key(); ++j) {
          if (tables[j]->meta().properties.largest_sequence >= above.properties.smallest_sequence) {
            suspects[upper][i] = suspects[lower][j] = true;
          }
        }
      }
    }
  }
  return suspects;
}

// Reads the suspect tables of one run in order.
class RunReader {
 public:
  RunReader(const VersionOrderCheck& check, TableList tables)
      : check_(&check), tables_(std::move(tables)) {}

  Result<void> Start() { return OpenNext(); }
  Result<void> Next() {
    scan_->Next();
    return scan_->valid() ? Result<void>() : OpenNext();
  }
  bool valid() const { return scan_ != nullptr && scan_->valid(); }
  const Entry& entry() const { return scan_->entry(); }
  const TableName& table() const { return tables_[next_ - 1]->meta().name; }
  // Whether an unreadable table of this run may hold the key.
  bool MayLack(std::string_view key) const {
    return std::ranges::any_of(damaged_, [key](const TableMeta* table) {
      return table->smallest_key() <= key && key <= table->largest_key();
    });
  }

 private:
  Result<void> OpenNext() {
    do {
      if (scan_ != nullptr) {
        FIRN_TRY(Tolerate(scan_->status()));
        scan_.reset();
      }
      if (next_ == tables_.size()) {
        return {};
      }
      Result<std::shared_ptr<const Table>> table = check_->open(*tables_[next_++]);
      if (!table) {
        FIRN_TRY(Tolerate(std::move(table).error()));
        continue;
      }
      std::string_view from = tables_[next_ - 1]->meta().consumed_below;
      if (check_->range != nullptr) {
        from = std::max<std::string_view>(from, check_->range->smallest);
      }
      scan_ = std::make_unique<Table::Scan>(*std::move(table), Table::Scan::Cached::kUse,
                                            kReadBytes, Table::Scan::LargeValues::kDeferred, from);
    } while (!valid());
    return {};
  }

  Result<void> Tolerate(Result<void> result) {
    if (result || !check_->tolerates_damage) {
      return result;
    }
    damaged_.push_back(&tables_[next_ - 1]->meta());
    return {};
  }

  const VersionOrderCheck* check_;
  TableList tables_;
  std::size_t next_ = 0;
  std::unique_ptr<Table::Scan> scan_;
  std::vector<const TableMeta*> damaged_;
};

// Orders by key, then newest first, then lookup order.
struct ReadBefore {
  const std::vector<RunReader>* readers;

  bool operator()(std::size_t a, std::size_t b) const {
    const RunReader& left = (*readers)[a];
    const RunReader& right = (*readers)[b];
    if (!left.valid() || !right.valid()) {
      return left.valid();
    }
    const int order = left.entry().key.compare(right.entry().key);
    if (order != 0) {
      return order < 0;
    }
    return left.entry().sequence != right.entry().sequence
               ? left.entry().sequence > right.entry().sequence
               : a < b;
  }
};

std::string Describe(SequenceNumber sequence, const TableName& table) {
  return "version " + std::to_string(sequence.value) + " in " + Describe(table);
}

}  // namespace

Result<void> CheckVersionOrder(const VersionOrderCheck& check) {
  const std::vector<const SortedRun*> runs = RunsOf(check.version);
  const std::vector<std::vector<bool>> suspects = FindSuspects(runs, check.range);
  std::vector<RunReader> readers;
  for (std::size_t run = 0; run < runs.size(); ++run) {
    TableList tables;
    for (std::size_t i = 0; i < suspects[run].size(); ++i) {
      if (suspects[run][i]) {
        tables.push_back(runs[run]->tables()[i]);
      }
    }
    if (!tables.empty()) {
      readers.emplace_back(check, std::move(tables));
    }
  }
  for (RunReader& reader : readers) {
    FIRN_TRY(reader.Start());
  }
  LoserTree<ReadBefore> merge(readers.size(), ReadBefore{&readers});
  merge.Rebuild();

  // Tracks the last version read of the current key, and the deepest newer one. A version in two
  // runs (I-V3) counts in the upper run.
  std::string key;
  SequenceNumber sequence;
  std::size_t deepest = 0;
  SequenceNumber deepest_sequence;
  TableName deepest_table;
  for (bool is_first = true; !readers.empty() && readers[merge.winner()].valid();
       is_first = false) {
    const std::size_t run = merge.winner();
    const Entry& entry = readers[run].entry();
    if (check.range != nullptr && entry.key > check.range->largest) {
      break;
    }
    const bool is_same_key = !is_first && entry.key == key;
    if (!is_same_key) {
      key.assign(entry.key);
    } else if (entry.sequence != sequence && run < deepest &&
               std::ranges::none_of(
                   readers, [&key](const RunReader& each) { return each.MayLack(key); })) {
      return Error{ErrorCode::kCorruption, "key \"" + Printable(key, 64) +
                                               "\": " + Describe(deepest_sequence, deepest_table) +
                                               " is below the older " +
                                               Describe(entry.sequence, readers[run].table())};
    }
    if (!is_same_key || (entry.sequence != sequence && run > deepest)) {
      deepest = run;
      deepest_sequence = entry.sequence;
      deepest_table = readers[run].table();
    }
    sequence = entry.sequence;
    FIRN_TRY(readers[run].Next());
    merge.Replay();
  }
  return {};
}

}  // namespace firn
