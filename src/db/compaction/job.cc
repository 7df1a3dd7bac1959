// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/job.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/key_head.h"
#include "base/loser_tree.h"
#include "db/compaction/damage.h"
#include "db/compaction/picker.h"
#include "db/compaction/version_filter.h"
#include "db/version/version_set.h"
#include "firn/result.h"
#include "format/entry.h"
#include "sstable/table_cursor.h"

namespace firn {

// --- Input stream.
//
// Combines the inputs of a compaction into one stream in entry order. Each level-0 table is one
// source, as is each sorted level. Tables are released once read. Sequences are unique, so inputs
// share no entry unless an earlier compaction was partly installed (job.h). Large values are not
// loaded, because every source would hold one. Forward only; not thread-safe.

// Walks tables that follow each other in key order as if they were one.
class RunScan {
 public:
  // Reads about `read_bytes` at once.
  RunScan(TableList tables, std::uint64_t read_bytes, std::size_t shared_prefix)
      : tables_(std::move(tables)), read_bytes_(read_bytes), shared_prefix_(shared_prefix) {}

  // Positions on the first entry of the next table. Must be called first.
  Result<void> OpenNext();
  Result<void> Next();
  bool valid() const { return scan_ != nullptr; }
  const Entry& entry() const { return entry_; }
  // See Table::Scan.
  bool value_is_left_out() const { return scan_->value_is_left_out(); }
  std::unique_ptr<ValueSource> OpenValue() const;
  std::uint64_t head() const { return head_; }
  std::uint64_t bytes_read() const { return bytes_read_; }

 private:
  Result<void> Load();
  Result<void> MarkDamaged(Result<void> result) const;

  TableList tables_;
  std::uint64_t read_bytes_;
  std::size_t next_table_ = 0;
  std::unique_ptr<Table::Scan> scan_;
  Entry entry_;
  std::uint64_t head_ = 0;
  std::size_t shared_prefix_;
  std::uint64_t bytes_read_ = 0;
};

namespace {

// Smaller reads would cost more in system calls than they save.
constexpr std::uint64_t kReadBytesMin = std::uint64_t{16} << 10;

// Marks the table that failed. A read error becomes kCorruption, because kIo would be mistaken for
// a write failure. Running out of file descriptors is transient and is not damage.
Result<void> MarkIfDamaged(const TableFile& table, Result<void> result) {
  if (result || result.error().code == ErrorCode::kNoSpace) {
    return result;
  }
  table.MarkDamaged();
  return Error{ErrorCode::kCorruption, result.error().context};
}

// Marks the table as damaged if the value cannot be read.
class ValueOfTable final : public ValueSource {
 public:
  ValueOfTable(std::shared_ptr<const TableFile> table, std::unique_ptr<ValueSource> value)
      : table_(std::move(table)), value_(std::move(value)) {}

  Result<void> Read(std::span<char> out) override {
    return MarkIfDamaged(*table_, value_->Read(out));
  }

 private:
  const std::shared_ptr<const TableFile> table_;
  const std::unique_ptr<ValueSource> value_;
};

// The sources share about `memory_bytes` of read buffers.
std::vector<RunScan> SourcesOf(const CompactionPlan& plan, std::size_t memory_bytes) {
  std::vector<TableList> runs;
  for (const CompactionInput& input : plan.inputs) {
    if (input.level > 0) {
      runs.push_back(input.tables);
      continue;
    }
    for (const auto& table : input.tables) {
      runs.push_back({table});
    }
  }
  const std::uint64_t read_bytes = std::clamp<std::uint64_t>(
      memory_bytes / std::max<std::size_t>(1, runs.size()), kReadBytesMin, Table::Scan::kReadBytes);
  // All keys share the common prefix of the bounds.
  const KeyRange range = plan.range();
  const std::size_t shared = CommonPrefix(range.smallest, range.largest);
  std::vector<RunScan> sources;
  sources.reserve(runs.size());
  for (TableList& run : runs) {
    sources.emplace_back(std::move(run), read_bytes, shared);
  }
  return sources;
}

}  // namespace

Result<void> RunScan::OpenNext() {
  do {
    if (scan_ != nullptr) {
      bytes_read_ += scan_->bytes_read();
      scan_.reset();
      tables_[next_table_ - 1].reset();  // Lets the file be deleted once an edit removes it.
    }
    if (next_table_ == tables_.size()) {
      return {};
    }
    Result<std::shared_ptr<const Table>> table = tables_[next_table_++]->Open();
    if (!table) {
      return MarkDamaged(std::move(table).error());
    }
    scan_ = std::make_unique<Table::Scan>(*std::move(table), Table::Scan::Cached::kUse, read_bytes_,
                                          Table::Scan::LargeValues::kLeftOut);
    FIRN_TRY(MarkDamaged(scan_->status()));
  } while (!scan_->valid());
  return Load();
}

Result<void> RunScan::Load() {
  entry_ = scan_->entry();
  head_ = KeyHead(entry_.key, shared_prefix_);
  return {};
}

Result<void> RunScan::Next() {
  scan_->Next();
  if (scan_->valid()) [[likely]] {
    return Load();
  }
  FIRN_TRY(MarkDamaged(scan_->status()));
  return OpenNext();
}

Result<void> RunScan::MarkDamaged(Result<void> result) const {
  return MarkIfDamaged(*tables_[next_table_ - 1], std::move(result));
}

std::unique_ptr<ValueSource> RunScan::OpenValue() const {
  return std::make_unique<ValueOfTable>(tables_[next_table_ - 1], scan_->OpenValue());
}

struct EntryOrder {
  const std::vector<RunScan>* sources;

  bool operator()(std::size_t a, std::size_t b) const {
    const RunScan& left = (*sources)[a];
    const RunScan& right = (*sources)[b];
    if (!left.valid() || !right.valid()) {
      return left.valid();
    }
    if (left.head() != right.head()) [[likely]] {
      return left.head() < right.head();
    }
    const int order = left.entry().key.compare(right.entry().key);
    return order != 0 ? order < 0 : left.entry().sequence > right.entry().sequence;
  }
};

// --- Held outputs.
//
// Writes the entries that stay in the source level because they must not pass a damaged table
// (damage.h). The outputs lie within the damaged range. Level 0 gets one per layer between
// overlapping damaged tables, so that no output holds entries both newer and older than a damaged
// table. Not thread-safe.

class HeldOutputs {
 public:
  // `holds` is sorted by smallest key. The outputs belong to `level`.
  HeldOutputs(std::vector<Hold> holds, const TableOutput::Setup& setup, int level);

  // True if no damaged table affects the compaction.
  bool empty() const { return holds_.empty(); }

  // Advances to the key of the next entry. Keys must ascend.
  void Enter(std::string_view key);
  // Whether a damaged table may hold the key. If so, its tombstones must be kept.
  bool MayBeInDamaged() const { return !active_.empty(); }
  // Whether this version of the key has to stay above a damaged table.
  bool Holds(SequenceNumber sequence) const;
  // Whether the keys passed a damaged table of the target level since the last call. No output in
  // that level may span such a table.
  bool TakePassedTarget() { return std::exchange(passed_target_, false); }

  // Returns the output for the next entry. Requires Holds. kNoSpace, kIo.
  Result<TableOutput*> OutputFor(const Entry& entry);
  Result<void> Finish();
  // The finished tables.
  const std::vector<VersionEdit::Added>& added() const { return added_; }

 private:
  struct Layer {
    explicit Layer(const TableOutput::Setup& setup) : output(setup) {}
    TableOutput output;
    std::size_t stretch = 0;  // stretch_ when the output was started.
    std::size_t key = 0;      // keys_ at the last entry added.
  };
  std::size_t LayerOf(SequenceNumber sequence) const;
  Result<void> FinishLayer(Layer& layer);

  const std::vector<Hold> holds_;
  const TableOutput::Setup setup_;
  const int level_;
  std::vector<SequenceNumber> bounds_;  // Newest sequences of the damaged tables of level 0.
  std::vector<std::unique_ptr<Layer>> layers_;
  std::vector<const Hold*> active_;  // Holds that cover the current key.
  std::size_t next_ = 0;
  std::size_t stretch_ = 0;  // Incremented whenever active_ changes.
  bool passed_target_ = false;
  std::size_t keys_ = 0;
  std::string key_;
  std::vector<VersionEdit::Added> added_;
};

HeldOutputs::HeldOutputs(std::vector<Hold> holds, const TableOutput::Setup& setup, int level)
    : holds_(std::move(holds)), setup_(setup), level_(level) {
  for (const Hold& hold : holds_) {
    if (hold.newest != SequenceNumber{}) {
      bounds_.push_back(hold.newest);
    }
  }
  std::ranges::sort(bounds_);
  bounds_.erase(std::unique(bounds_.begin(), bounds_.end()), bounds_.end());
  layers_.resize(bounds_.size() + 1);
}

void HeldOutputs::Enter(std::string_view key) {
  if (keys_ > 0 && key == key_) {
    return;
  }
  ++keys_;
  key_.assign(key);
  const auto passed = [this](const Hold* hold) {
    if (hold->range.largest >= key_) {
      return false;
    }
    passed_target_ = passed_target_ || hold->newest == SequenceNumber{};
    return true;
  };
  bool changed = std::erase_if(active_, passed) > 0;
  for (; next_ < holds_.size() && holds_[next_].range.smallest <= key_; ++next_) {
    if (!passed(&holds_[next_])) {
      active_.push_back(&holds_[next_]);
      changed = true;
    }
  }
  stretch_ += changed ? 1 : 0;
}

bool HeldOutputs::Holds(SequenceNumber sequence) const {
  return std::ranges::any_of(active_,
                             [sequence](const Hold* hold) { return hold->newest < sequence; });
}

std::size_t HeldOutputs::LayerOf(SequenceNumber sequence) const {
  return static_cast<std::size_t>(std::ranges::lower_bound(bounds_, sequence) - bounds_.begin());
}

Result<TableOutput*> HeldOutputs::OutputFor(const Entry& entry) {
  std::unique_ptr<Layer>& layer = layers_[LayerOf(entry.sequence)];
  if (layer == nullptr) {
    layer = std::make_unique<Layer>(setup_);
  }
  // Stretches start at key boundaries, so only a damaged table splits a key's versions.
  if (layer->output.begun() && layer->key != keys_ &&
      (layer->stretch != stretch_ || layer->output.bytes() >= setup_.options.table_bytes)) {
    FIRN_TRY(FinishLayer(*layer));
  }
  if (!layer->output.begun()) {
    FIRN_TRY(layer->output.Begin(level_, 0));
    layer->stretch = stretch_;
  }
  layer->key = keys_;
  return &layer->output;
}

Result<void> HeldOutputs::FinishLayer(Layer& layer) {
  FIRN_TRY_ASSIGN(TableMeta table, layer.output.Finish());
  added_.push_back({.level = level_, .table = std::move(table)});
  return {};
}

Result<void> HeldOutputs::Finish() {
  for (const std::unique_ptr<Layer>& layer : layers_) {
    if (layer != nullptr && layer->output.begun()) {
      FIRN_TRY(FinishLayer(*layer));
    }
  }
  return {};
}

// --- Job.

namespace {

constexpr std::uint64_t kEntriesBetweenPauses = 1024;
// Limits an output's overlap with the next level, in table sizes, to bound the cost of compacting
// it later.
constexpr std::uint64_t kGrandparentTablesMax = 10;
// If outputs and inputs have similar sizes, their boundaries may rarely align. After this many
// outputs, one is cut short to align them.
constexpr std::size_t kOutputsBetweenParts = 3;

// A table's key range and size. Does not keep the file alive.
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

// Advances through sorted extents as keys ascend.
class ExtentCursor {
 public:
  explicit ExtentCursor(std::vector<Extent> extents) : extents_(std::move(extents)) {}

  // Skips the extents that end before `key`. Returns their size, or nullopt if there are none.
  std::optional<std::uint64_t> PassUntil(std::string_view key) {
    std::optional<std::uint64_t> bytes;
    for (; next_ < extents_.size() && extents_[next_].range.largest < key; ++next_) {
      bytes = bytes.value_or(0) + extents_[next_].bytes;
    }
    return bytes;
  }
  // Whether the next extent begins at or before `key`.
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

// Decides where to cut outputs: by size, and preferably at a table boundary. A boundary in the
// level below aligns the inputs of later compactions; one in the target level lets a part be
// installed.
class OutputCutter {
 public:
  OutputCutter(std::vector<Extent> grandparents, std::uint64_t table_bytes)
      : grandparents_(std::move(grandparents)), table_bytes_(table_bytes) {}

  // Whether to start a new output at the first entry of `key`. `input_ended`: an input of the
  // target level ended with the previous key.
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

// The tables that a job removes.
struct Inputs {
  std::vector<Extent> replaced;  // Inputs in the target level, replaced part by part.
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

// Estimates the entries in a full output. An overestimate costs only address space.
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
  // Retains neither plan nor version, so that only sources_ keeps the inputs alive.
  Job(const CompactionPlan& plan, CompactionSetup setup)
      : setup_(std::move(setup)),
        target_level_(plan.target_level),
        expected_entries_(ExpectedEntries(plan, setup_)),
        inputs_(InputsOf(plan)),
        replaced_(std::move(inputs_.replaced)),
        sources_(SourcesOf(plan, setup_.read_memory_bytes)),
        tournament_(sources_.size(), EntryOrder{&sources_}),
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
      // Ignore cleanup errors. The next open removes leftover files.
      std::vector<VersionEdit::Added> outputs = outcome_.edit.added;
      outputs.insert(outputs.end(), held_.added().begin(), held_.added().end());
      for (const VersionEdit::Added& added : outputs) {
        static_cast<void>(
            setup_.output.files.Delete(setup_.output.tables.PathOf(added.table.name)));
      }
      return std::move(merged).error();
    }
    Replace(replaced_.all());
    outcome_.edit.added.insert(outcome_.edit.added.end(), held_.added().begin(),
                               held_.added().end());
    outcome_.result.tables_merged += inputs_.others.size();
    for (const auto* removed : {&inputs_.others, &inputs_.empty}) {
      outcome_.edit.removed.insert(outcome_.edit.removed.end(), removed->begin(), removed->end());
    }
    for (const RunScan& source : sources_) {
      outcome_.result.bytes_read += source.bytes_read();
    }
    return std::move(outcome_);
  }

 private:
  RunScan& current() { return sources_[tournament_.winner()]; }

  Result<void> MergeAll() {
    for (RunScan& source : sources_) {
      FIRN_TRY(source.OpenNext());
    }
    tournament_.Rebuild();
    for (std::uint64_t count = 1; !sources_.empty() && current().valid(); ++count) {
      FIRN_TRY(Take(current().entry()));
      FIRN_TRY(current().Next());
      tournament_.Replay();
      if (count % kEntriesBetweenPauses == 0) {
        FIRN_TRY(
            setup_.pause(outcome_.result.bytes_written + (output_.begun() ? output_.bytes() : 0)));
      }
    }
    if (fold_.has_pending()) {
      FIRN_TRY(EndFold());
    }
    FIRN_TRY(FinishOutput());
    FIRN_TRY(held_.Finish());
    for (const VersionEdit::Added& added : held_.added()) {
      outcome_.result.bytes_written += added.table.bytes();
      ++outcome_.result.tables_written;
    }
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
    bool is_left_out = current().value_is_left_out();
    bool is_expired = false;
    FIRN_TRY_ASSIGN(Entry entry, Unexpired(merged, is_expired));
    is_left_out = is_left_out && !is_expired;
    // Do not filter a value that pending operands are about to change.
    if (setup_.filter && !is_expired && !fold_.has_pending()) {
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

  // Applies the compaction filter to a value that every reader sees. A large value is read here,
  // and again if it is kept.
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
      FIRN_TRY(current().OpenValue()->Read(large));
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

  // Turns an expired entry into a tombstone. If an operand written before the expiry may apply to
  // it, only the value is dropped.
  Result<Entry> Unexpired(const Entry& entry, bool& is_expired) {
    if (entry.kind != Kind::kPutWithExpiry) [[likely]] {
      return entry;
    }
    expiry_.assign(entry.value.substr(0, kExpiryBytes));
    if (current().value_is_left_out()) {
      expiry_.resize(kExpiryBytes);
      FIRN_TRY(current().OpenValue()->Read(expiry_));
    }
    if (!IsExpired(expiry_, setup_.now)) {
      return entry;
    }
    is_expired = true;
    const bool is_changed = (has_met_operand_ && entry.key == operand_key_) ||
                            (setup_.has_operand_above && setup_.has_operand_above(entry.key));
    return Entry{.key = entry.key,
                 .sequence = entry.sequence,
                 .kind = is_changed ? Kind::kPutWithExpiry : Kind::kDelete,
                 .value = is_changed ? std::string_view(expiry_) : std::string_view()};
  }

  // `is_left_out`: the value is not loaded and must be streamed from the input.
  Result<void> Write(const Entry& entry, bool is_left_out) {
    if (held_.Holds(entry.sequence)) {
      FIRN_TRY_ASSIGN(TableOutput* const output, held_.OutputFor(entry));
      return AddTo(*output, entry, is_left_out);
    }
    // A key's versions stay in one table, and no table spans a damaged one.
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
      return output.AddLarge(entry, current().OpenValue());
    }
    return entry.value.size() < kLargeValueBytes
               ? output.Add(entry)
               : output.AddLarge(entry, std::make_unique<CopiedValue>(entry.value));
  }

  // Whether to cut the output before `key`.
  bool EndsBefore(std::string_view key) {
    const bool input_ended = replaced_.PassUntil(key).has_value();
    const bool part_is_late = outcome_.edit.added.size() >= kOutputsBetweenParts;
    return cutter_.CutBefore(key, output_.bytes(), input_ended) || (input_ended && part_is_late) ||
           output_.filter_memory_bytes() >= setup_.filter_memory_bytes;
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

  // After an output ends, replaces the target-level inputs that are fully consumed. Stops doing so
  // after the first operand: the upper level still holds it, so a read would apply it twice, or
  // miss the value that a later compaction folds it into.
  Result<void> InstallPart() {
    if (has_met_operand_ || replaced_.passed().size() == replaced_count_ ||
        replaced_.NextBeginsBy(last_key_)) {
      return {};
    }
    FIRN_TRY(setup_.output.files.SyncDirectory(setup_.directory));
    Replace(replaced_.passed());
    return setup_.install(std::exchange(outcome_.edit, {}));
  }

  // `inputs` starts at the first input, so some may already be replaced.
  void Replace(std::span<const Extent> inputs) {
    for (const Extent& input : inputs.subspan(replaced_count_)) {
      outcome_.edit.removed.push_back({.level = target_level_, .table = input.name});
    }
    outcome_.result.tables_merged += inputs.size() - replaced_count_;
    replaced_count_ = inputs.size();
  }

  CompactionSetup setup_;
  const int target_level_;
  const std::uint64_t expected_entries_;
  Inputs inputs_;
  ExtentCursor replaced_;
  std::size_t replaced_count_ = 0;
  std::vector<RunScan> sources_;
  LoserTree<EntryOrder> tournament_;
  VersionFilter filter_;
  const SequenceNumber seen_by_all_;
  MergeHelper fold_;
  bool has_met_operand_ = false;
  std::string operand_key_;     // Key of the last operand.
  std::string expiry_;          // Encoded expiry of the last expiring entry.
  std::string replaced_value_;  // Set by the compaction filter.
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

Result<void> VisitInputs(const CompactionPlan& plan, std::size_t read_memory_bytes,
                         const std::function<void(const Entry&)>& visit,
                         const std::function<Result<void>()>& pause) {
  if (plan.inputs.empty()) {
    return {};
  }
  std::vector<RunScan> sources = SourcesOf(plan, read_memory_bytes);
  LoserTree<EntryOrder> tournament(sources.size(), EntryOrder{&sources});
  for (RunScan& source : sources) {
    FIRN_TRY(source.OpenNext());
  }
  tournament.Rebuild();
  for (std::uint64_t count = 1; sources[tournament.winner()].valid(); ++count) {
    RunScan& source = sources[tournament.winner()];
    visit(source.entry());
    FIRN_TRY(source.Next());
    tournament.Replay();
    if (count % kEntriesBetweenPauses == 0) {
      FIRN_TRY(pause());
    }
  }
  return {};
}

}  // namespace firn
