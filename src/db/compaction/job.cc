// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/job.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "db/compaction/held_outputs.h"
#include "db/compaction/merge.h"
#include "db/compaction/merge_helper.h"

namespace firn {
namespace {

constexpr std::uint64_t kEntriesBetweenPauses = 1024;
// An output may overlap this many outputs' worth of the level below it, so that the compaction that
// will move it on stays bounded.
constexpr std::uint64_t kGrandparentTablesMax = 10;
// Outputs may end beside inputs for long, if they are about as large. Then a small one makes ends
// meet.
constexpr std::size_t kOutputsBetweenParts = 3;

// Of a table: its keys and bytes without the table, whose file may go meanwhile.
struct Extent {
  TableName name;
  KeyRange range;
  std::uint64_t bytes = 0;
};

std::vector<Extent> ExtentsOf(const TableList& tables) {
  std::vector<Extent> extents;
  extents.reserve(tables.size());
  for (const auto& table : tables) {
    extents.push_back({.name = table->meta().name, .range = {}, .bytes = table->meta().bytes()});
    extents.back().range.Extend(table->meta());
  }
  return extents;
}

// Extents in key order beside keys in order.
class ExtentCursor {
 public:
  explicit ExtentCursor(std::vector<Extent> extents) : extents_(std::move(extents)) {}

  // Passes what ends before `key`; returns its bytes, or nothing where nothing does.
  std::optional<std::uint64_t> PassUntil(std::string_view key) {
    std::optional<std::uint64_t> bytes;
    for (; next_ < extents_.size() && extents_[next_].range.largest < key; ++next_) {
      bytes = bytes.value_or(0) + extents_[next_].bytes;
    }
    return bytes;
  }
  // Of those not passed: whether the first one begins at or before `key`.
  bool NextBeginsBy(std::string_view key) const {
    return next_ < extents_.size() && extents_[next_].range.smallest <= key;
  }
  std::span<const Extent> passed() const { return std::span(extents_).first(next_); }
  std::span<const Extent> all() const { return extents_; }

 private:
  std::vector<Extent> extents_;
  std::size_t next_ = 0;
};

// Answers whether a table deeper than the target may hold a key. Keys must come in order.
class DeeperTables {
 public:
  DeeperTables(const Version& version, int target_level) {
    for (int level = target_level + 1; level < kLevelCount; ++level) {
      if (!version.tables(level).empty()) {
        levels_.emplace_back(ExtentsOf(version.tables(level)));
      }
    }
  }

  bool NoneHolds(std::string_view key) {
    for (ExtentCursor& level : levels_) {
      level.PassUntil(key);
      if (level.NextBeginsBy(key)) {
        return false;
      }
    }
    return true;
  }

 private:
  std::vector<ExtentCursor> levels_;
};

// Decides where one output ends and the next begins: at a size, and preferably where a table of the
// level below begins, so that later compactions find their inputs already aligned, or where an
// input of the target level ends, so that what came before can be put into effect.
class OutputCutter {
 public:
  OutputCutter(std::vector<Extent> grandparents, std::uint64_t table_bytes)
      : grandparents_(std::move(grandparents)), table_bytes_(table_bytes) {}

  // Whether to start a new output at `key`, the first entry of a key. `input_ended`: one of the
  // target level, with the key before.
  bool CutBefore(std::string_view key, std::uint64_t output_bytes, bool input_ended) {
    const std::optional<std::uint64_t> below = grandparents_.PassUntil(key);
    overlapped_ += below.value_or(0);
    const bool crossed = input_ended || below.has_value();
    const bool cut = output_bytes >= table_bytes_ ||
                     (crossed && output_bytes >= table_bytes_ / 2) ||
                     overlapped_ > kGrandparentTablesMax * table_bytes_;
    if (cut) {
      overlapped_ = 0;
    }
    return cut;
  }

 private:
  ExtentCursor grandparents_;
  const std::uint64_t table_bytes_;
  std::uint64_t overlapped_ = 0;
};

// What the edits of a job remove.
struct Inputs {
  std::vector<Extent> replaced;  // Of level 1, part by part while level 0 is merged into it.
  std::vector<VersionEdit::Removed> others;
  std::vector<VersionEdit::Removed> empty;
};

Inputs InputsOf(const CompactionPlan& plan) {
  const bool in_parts = plan.in_parts && plan.inputs.front().level + 1 == plan.target_level;
  Inputs inputs;
  for (const CompactionInput& input : plan.inputs) {
    if (in_parts && input.level == plan.target_level) {
      inputs.replaced = ExtentsOf(input.tables);
      continue;
    }
    for (const auto& table : input.tables) {
      inputs.others.push_back({.level = input.level, .table = table->meta().name});
    }
  }
  for (const auto& table : plan.empty_tables) {
    inputs.empty.push_back({.level = 0, .table = table->meta().name, .may_be_gone = true});
  }
  return inputs;
}

// Of an output that becomes as large as it may. Too many cost address space alone.
std::uint64_t ExpectedEntries(const CompactionPlan& plan, const CompactionSetup& setup) {
  std::uint64_t entries = 0;
  for (const CompactionInput& input : plan.inputs) {
    for (const auto& table : input.tables) {
      entries += table->meta().properties.entry_count;
    }
  }
  const double outputs = std::max(1.0, static_cast<double>(plan.input_bytes()) /
                                           static_cast<double>(setup.output.options.table_bytes));
  const auto each = static_cast<std::uint64_t>(1.1 * static_cast<double>(entries) / outputs);
  return std::min<std::uint64_t>(each, setup.filter_memory_bytes / sizeof(std::uint64_t));
}

class Job {
 public:
  // Plan and version end here, so that the merge alone keeps the inputs.
  Job(const CompactionPlan& plan, CompactionSetup setup)
      : setup_(std::move(setup)),
        target_level_(plan.target_level),
        expected_entries_(ExpectedEntries(plan, setup_)),
        inputs_(InputsOf(plan)),
        replaced_(std::move(inputs_.replaced)),
        merge_(plan, setup_.read_memory_bytes),
        filter_(setup_.readers, setup_.version->range_tombstones()),
        seen_by_all_(setup_.readers.SeenByAll(kSequenceMax)),
        fold_(setup_.merges, setup_.now,
              [this](const Entry& entry) { return Write(entry, false); }),
        deeper_(*setup_.version, plan.target_level),
        cutter_(ExtentsOf(plan.grandparents), setup_.output.options.table_bytes),
        output_(setup_.output),
        held_(plan.holds, setup_.output, plan.inputs.front().level) {
    setup_.version.reset();
  }

  Result<CompactionOutcome> Run() {
    Result<void> merged = MergeAll();
    if (!merged) {
      DeleteOutputs();
      return std::move(merged).error();
    }
    Replace(replaced_.all());
    outcome_.edit.added.insert(outcome_.edit.added.end(), held_.added().begin(),
                               held_.added().end());
    outcome_.result.tables_merged += inputs_.others.size();
    for (const auto* removed : {&inputs_.others, &inputs_.empty}) {
      outcome_.edit.removed.insert(outcome_.edit.removed.end(), removed->begin(), removed->end());
    }
    outcome_.result.bytes_read = merge_.bytes_read();
    return std::move(outcome_);
  }

 private:
  Result<void> MergeAll() {
    FIRN_TRY(merge_.Start());
    for (std::uint64_t count = 1; merge_.valid(); ++count) {
      FIRN_TRY(Take(merge_.entry()));
      FIRN_TRY(merge_.Next());
      if (count % kEntriesBetweenPauses == 0) {
        FIRN_TRY(
            setup_.pause(outcome_.result.bytes_written + (output_.begun() ? output_.bytes() : 0)));
      }
    }
    if (fold_.has_pending()) {
      FIRN_TRY(EndFold());
    }
    FIRN_TRY(FinishOutput());
    FIRN_TRY(FinishHeld());
    return setup_.output.files.SyncDirectory(setup_.directory);
  }

  Result<void> Take(const Entry& merged) {
    if (merged.kind == Kind::kMerge) {
      has_met_operand_ = true;
      operand_key_.assign(merged.key);
    }
    if (fold_.has_pending() && merged.key != fold_.key()) {
      FIRN_TRY(EndFold());
    }
    if (!held_.empty()) {
      held_.Enter(merged.key);
    }
    bool is_left_out = merge_.value_is_left_out();
    bool is_over = false;
    FIRN_TRY_ASSIGN(Entry entry, Unexpired(merged, is_over));
    is_left_out = is_left_out && !is_over;
    // Under an operand the value is about to be another.
    if (setup_.filter && !is_over && !fold_.has_pending()) {
      FIRN_TRY_ASSIGN(entry, Filtered(entry, is_left_out));
    }
    const bool keep = filter_.Keep(entry, [this](std::string_view key) { return NoneBelow(key); });
    if (!keep) {
      ++outcome_.result.entries_dropped;
      return {};
    }
    if (!held_.empty() || (entry.kind != Kind::kMerge && !fold_.has_pending())) [[likely]] {
      return Write(entry, is_left_out);
    }
    if (is_left_out) {
      FIRN_TRY(fold_.WritePending());
      return Write(entry, true);
    }
    return fold_.AddEntry(entry, filter_.stripe());
  }

  bool NoneBelow(std::string_view key) { return !held_.MayBeInDamaged() && deeper_.NoneHolds(key); }

  Result<void> EndFold() { return fold_.FinishKey(NoneBelow(fold_.key())); }

  // What the program makes of a value that every reader sees. A large one is read for that, and
  // once more if it stays.
  Result<Entry> Filtered(const Entry& entry, bool& is_left_out) {
    const bool expires = entry.kind == Kind::kPutWithExpiry;
    if ((entry.kind != Kind::kPut && !expires) || entry.sequence > seen_by_all_) {
      return entry;
    }
    const std::size_t head = expires ? kExpiryBytes : 0;
    std::string large;
    std::string_view value = entry.value;
    if (is_left_out) {
      large.resize(value.size());
      FIRN_TRY(merge_.OpenValue()->Read(large));
      value = large;
    }
    FilterVerdict verdict = setup_.filter(entry.key, value.substr(head));
    Entry filtered = entry;
    if (verdict.action == FilterVerdict::Action::kDelete) {
      filtered.kind = Kind::kDelete;
      filtered.value = {};
    } else if (verdict.action == FilterVerdict::Action::kReplace &&
               verdict.value.size() <= kValueBytesMax) {
      replaced_value_.assign(value, 0, head).append(verdict.value);
      filtered.value = replaced_value_;
      is_left_out = false;
    }
    return filtered;
  }

  // An entry whose time is over is a tombstone. Where an operand may change it that was written
  // before that, its value goes alone.
  Result<Entry> Unexpired(const Entry& entry, bool& is_over) {
    if (entry.kind != Kind::kPutWithExpiry) [[likely]] {
      return entry;
    }
    expiry_.assign(entry.value.substr(0, kExpiryBytes));
    if (merge_.value_is_left_out()) {
      expiry_.resize(kExpiryBytes);
      FIRN_TRY(merge_.OpenValue()->Read(expiry_));
    }
    if (!IsExpired(expiry_, setup_.now)) {
      return entry;
    }
    is_over = true;
    const bool is_changed = (has_met_operand_ && entry.key == operand_key_) ||
                            (setup_.has_operand_above && setup_.has_operand_above(entry.key));
    return Entry{.key = entry.key,
                 .sequence = entry.sequence,
                 .kind = is_changed ? Kind::kPutWithExpiry : Kind::kDelete,
                 .value = is_changed ? std::string_view(expiry_) : std::string_view()};
  }

  // `is_left_out`: its value is the one that the merge has left out.
  Result<void> Write(const Entry& entry, bool is_left_out) {
    if (held_.Holds(entry.sequence)) {
      FIRN_TRY_ASSIGN(TableOutput* const output, held_.OutputFor(entry));
      return AddTo(*output, entry, is_left_out);
    }
    // A key's versions stay together in one table, and no table lies around a damaged one.
    const bool passed_damage = held_.TakePassedTarget();
    if (output_.begun() && entry.key != last_key_ && (EndsBefore(entry.key) || passed_damage)) {
      FIRN_TRY(FinishOutput());
      FIRN_TRY(InstallPart());
    }
    if (!output_.begun()) {
      FIRN_TRY(output_.Begin(target_level_, expected_entries_));
    }
    last_key_.assign(entry.key);
    return AddTo(output_, entry, is_left_out);
  }

  Result<void> AddTo(TableOutput& output, const Entry& entry, bool is_left_out) {
    if (is_left_out && entry.kind != Kind::kDelete) {
      return output.AddLarge(entry, merge_.OpenValue());
    }
    return entry.value.size() < kLargeValueBytes
               ? output.Add(entry)
               : output.AddLarge(entry, std::make_unique<CopiedValue>(entry.value));
  }

  // Whether the output does.
  bool EndsBefore(std::string_view key) {
    const bool input_ended = replaced_.PassUntil(key).has_value();
    const bool part_is_late = outcome_.edit.added.size() >= kOutputsBetweenParts;
    return cutter_.CutBefore(key, output_.bytes(), input_ended) || (input_ended && part_is_late) ||
           output_.filter_memory_bytes() >= setup_.filter_memory_bytes;
  }

  Result<void> FinishHeld() {
    FIRN_TRY(held_.Finish());
    for (const VersionEdit::Added& added : held_.added()) {
      outcome_.result.bytes_written += added.table.bytes();
      ++outcome_.result.tables_written;
    }
    return {};
  }

  Result<void> FinishOutput() {
    if (!output_.begun()) {
      return {};
    }
    FIRN_TRY_ASSIGN(TableMeta table, output_.Finish());
    outcome_.result.bytes_written += table.bytes();
    outcome_.edit.added.push_back({.level = target_level_, .table = std::move(table)});
    ++outcome_.result.tables_written;
    return {};
  }

  // When an output has ended: if inputs of the target level ended with it, they are replaced. Not
  // behind an operand: the upper level still has it, and would apply it again, or not find the
  // value that a later merge makes of the one below.
  Result<void> InstallPart() {
    if (has_met_operand_ || replaced_.passed().size() == replaced_count_ ||
        replaced_.NextBeginsBy(last_key_)) {
      return {};
    }
    FIRN_TRY(setup_.output.files.SyncDirectory(setup_.directory));
    Replace(replaced_.passed());
    return setup_.install(std::exchange(outcome_.edit, {}));
  }

  // `inputs`: from the first on, so some may be replaced already.
  void Replace(std::span<const Extent> inputs) {
    for (const Extent& input : inputs.subspan(replaced_count_)) {
      outcome_.edit.removed.push_back({.level = target_level_, .table = input.name});
    }
    outcome_.result.tables_merged += inputs.size() - replaced_count_;
    replaced_count_ = inputs.size();
  }

  // The failure that led here matters more than one met in clearing up; files left behind are
  // removed at the next open.
  void DeleteOutputs() {
    std::vector<VersionEdit::Added> outputs = outcome_.edit.added;
    outputs.insert(outputs.end(), held_.added().begin(), held_.added().end());
    for (const VersionEdit::Added& added : outputs) {
      static_cast<void>(setup_.output.files.Delete(setup_.output.tables.PathOf(added.table.name)));
    }
  }

  CompactionSetup setup_;
  const int target_level_;
  const std::uint64_t expected_entries_;
  Inputs inputs_;
  ExtentCursor replaced_;
  std::size_t replaced_count_ = 0;
  CompactionMerge merge_;
  VersionFilter filter_;
  const SequenceNumber seen_by_all_;
  MergeHelper fold_;
  bool has_met_operand_ = false;
  std::string operand_key_;     // Of the last operand.
  std::string expiry_;          // Of the last entry that has one.
  std::string replaced_value_;  // By the program.
  DeeperTables deeper_;
  OutputCutter cutter_;
  TableOutput output_;
  HeldOutputs held_;
  std::string last_key_;
  CompactionOutcome outcome_;
};

}  // namespace

Result<CompactionOutcome> RunCompaction(CompactionPlan plan, CompactionSetup setup) {
  Job job(plan, std::move(setup));
  plan = {};
  return job.Run();
}

}  // namespace firn
