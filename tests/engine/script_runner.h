// SPDX-License-Identifier: Apache-2.0
//
// Runs a script against a database and records its writes, for the crash and fault tests. Writes
// are atomic, so a recovered database must match a prefix of the history. The prefix includes every
// write acknowledged as durable enough for the crash, and at most those started. This one check
// detects lost writes, holes, torn batches and invented values.
//
// Scripts are the same with and without faults. A failed step is recorded, and the script continues
// until the database rejects writes.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <ranges>
#include <string>
#include <utility>
#include <vector>

#include "engine/engine_testing.h"
#include "engine/model_sum.h"
#include "engine/similar_values.h"

namespace firn {

class History {
 public:
  struct Operation {
    std::string key;
    std::optional<std::string> value;     // nullopt for a delete.
    std::optional<std::string> until{};   // The exclusive end of a range delete.
    std::optional<std::int64_t> added{};  // Set if an add of this number gives the value.
  };
  using Write = std::vector<Operation>;
  using Content = std::map<std::string, std::string>;
  struct Bounds {
    std::size_t least = 0;
    std::size_t most = 0;
  };

  void Begin(Write write) { writes_.push_back(std::move(write)); }
  // Removes the last write, which was rejected and had no effect.
  void TakeBack() { writes_.pop_back(); }
  // Removes the writes after the first `count`, which a restart without a WAL has lost.
  void Truncate(std::size_t count) {
    writes_.resize(count);
    acknowledged_ = count;
  }
  // Marks all started writes as acknowledged.
  void Acknowledge() { acknowledged_ = writes_.size(); }
  // Records that the first `count` writes survive power loss.
  void NoteDurable(std::size_t count) { durable_ = std::max(durable_, count); }

  const std::vector<Write>& writes() const { return writes_; }  // All started writes.
  // Ignores range deletes.
  std::optional<std::string> LastValueOf(const std::string& key) const {
    std::optional<std::string> value;
    for (const Operation& operation : writes_ | std::views::join) {
      value = operation.key == key ? operation.value : value;
    }
    return value;
  }
  std::size_t begun() const { return writes_.size(); }
  std::size_t acknowledged() const { return acknowledged_; }
  Bounds AfterKill() const { return {acknowledged_, writes_.size()}; }
  Bounds AfterPowerLoss() const { return {durable_, writes_.size()}; }

  // Returns the length of the longest prefix within `bounds` that produces `content`, if any.
  std::optional<std::size_t> PrefixThatGives(const Content& content, Bounds bounds) const {
    Content state;
    std::size_t different = content.size();
    std::optional<std::size_t> found;
    for (std::size_t length = 0;; ++length) {
      if (different == 0 && length >= bounds.least) {
        found = length;
      }
      if (length == bounds.most) {
        return found;
      }
      for (const Operation& operation : writes_[length]) {
        if (operation.until) {
          const auto end = state.lower_bound(*operation.until);
          for (auto key = state.lower_bound(operation.key); key != end; key = state.erase(key)) {
            // Erasing an extra key removes a difference; erasing a matching key adds one.
            const auto same = content.find(key->first);
            if (same == content.end()) {
              --different;
            } else if (same->second == key->second) {
              ++different;
            }
          }
          continue;
        }
        different -= Differs(state, content, operation.key);
        if (operation.value) {
          state[operation.key] = *operation.value;
        } else {
          state.erase(operation.key);
        }
        different += Differs(state, content, operation.key);
      }
    }
  }

  // Whether `content` is the result of exactly `length` writes, which lies within `bounds`.
  bool IsPrefix(const Content& content, std::size_t length, Bounds bounds) const {
    return bounds.least <= length && length <= bounds.most &&
           PrefixThatGives(content, {length, length}).has_value();
  }

 private:
  static std::size_t Differs(const Content& a, const Content& b, const std::string& key) {
    const auto left = a.find(key);
    const auto right = b.find(key);
    const bool same =
        left == a.end() ? right == b.end() : right != b.end() && left->second == right->second;
    return same ? 0 : 1;
  }

  std::vector<Write> writes_;
  std::size_t acknowledged_ = 0;
  std::size_t durable_ = 0;
};

// Returns all rows. Fails if forward and reverse scans disagree.
inline Result<History::Content> ReadAll(const Engine& engine, const ReadOptions& options = {}) {
  History::Content contents[2];
  for (const bool reverse : {false, true}) {
    ScanOptions scan;
    scan.reverse = reverse;
    scan.snapshot = options.snapshot;
    ScanRange range(engine.NewIterator(scan), reverse);
    for (auto [key, value] : range) {
      contents[reverse ? 1 : 0].emplace(key, value);
    }
    if (Result<void> status = range.status(); !status) {
      return std::move(status).error();
    }
  }
  if (contents[0] != contents[1]) {
    return Error{ErrorCode::kCorruption, "scans in the two directions differ"};
  }
  return std::move(contents[0]);
}

inline std::vector<OperationKind> AllOperationKinds() {
  std::vector<OperationKind> kinds;
  kinds.reserve(kOperationKinds);
  for (std::size_t kind = 0; kind < kOperationKinds; ++kind) {
    kinds.push_back(static_cast<OperationKind>(kind));
  }
  return kinds;
}

class ScriptRunner {
 public:
  explicit ScriptRunner(Options options, std::uint64_t seed = 1)
      : options_(std::move(options)), random_(seed), engine_(seed) {}

  // Calls `hook` before every file operation, including after a crash.
  void Watch(std::function<void(const Operation&)> hook) {
    hook_ = std::move(hook);
    engine_.files().SetHook(hook_);
  }

  // Like FaultyFileSystem::Plant, for a fault that matches all names. Its count continues across
  // kills, and the first kill after it has hit removes it.
  void Plant(const Fault& fault) {
    fault_ = fault;
    engine_.files().Plant(fault);
  }
  bool has_hit_fault() { return has_hit_before_kill_ || engine_.files().faults_hit() > 0; }
  // The operations that a fault could have hit so far: those up to the kill that has removed it.
  std::uint64_t CountOperations(OperationKind kind) {
    return counts_before_kill_[kind] + (has_hit_before_kill_ ? 0 : engine_.files().Count(kind));
  }

  // Makes the script keep its files across kills.
  void ExpectReaders() { has_readers_ = true; }

  // Gives every put a lifetime that outlasts the script.
  void UseLifetimes() { has_lifetimes_ = true; }
  bool has_lifetimes() const { return has_lifetimes_; }

  // Makes values resemble each other, and all compactions write dense tables. Call before Open.
  void UseDenseTables() {
    is_dense_ = true;
    engine_.set_always_dense(true);
  }
  // The same for a script of small records, whose pages are read as they are stored.
  void UsePackedPages() {
    UseDenseTables();
    is_packed_ = true;
    options_.memory_budget_bytes = LeastBudgetFor(options_);
  }
  bool is_dense() const { return is_dense_; }
  // Counts the files that were written in the form that the script is about.
  std::uint64_t CountDenseFiles() const {
    const DenseFileCounts& counts = engine_.dense_files();
    return is_packed_ ? counts.with_packed_pages : counts.Of(options_.compression);
  }

  // Script steps. All but Open do nothing while the database is not open.
  void Open() {
    if (!Note(engine_.Open(options_))) {
      return;
    }
    if (!options_.wal) {
      ResumeAtAppliedIndex();
    } else if (write_failed_) {
      SettleFailedWrite();
    }
    Check();
  }
  void Put(const std::string& key, std::string value, bool to_disk = false) {
    Write({{key, std::move(value)}}, to_disk);
  }
  void Delete(const std::string& key, bool to_disk = false) {
    Write({{key, std::nullopt}}, to_disk);
  }

  // Adds to each key in one batch, which must be refused if one of them holds no integer.
  void Add(const std::vector<std::string>& keys, std::int64_t number, bool to_disk = false) {
    History::Write write;
    for (const std::string& key : keys) {
      write.push_back(
          {.key = key, .value = ModelSum(history_.LastValueOf(key), number), .added = number});
    }
    Write(std::move(write), to_disk);
  }

  void Write(History::Write write, bool to_disk = false) {
    if (!is_open()) {
      return;
    }
    WriteOptions options;
    if (to_disk && options_.wal) {
      options.durability = Durability::kDisk;
    }
    if (!options_.wal) {
      options.applied_index = history_.begun() + 1;
    }
    WriteBatch batch;
    bool has_adds = false;
    bool is_refused = false;
    for (const History::Operation& operation : write) {
      if (operation.added) {
        batch.Add(operation.key, *operation.added);
        has_adds = true;
        is_refused = is_refused || !operation.value;
      } else if (operation.until) {
        batch.DeleteRange(operation.key, *operation.until);
      } else if (operation.value && has_lifetimes_) {
        batch.Put(operation.key, *operation.value,
                  TimePointOf(engine_.engine().UnixNow() + std::chrono::days(30)));
      } else if (operation.value) {
        batch.Put(operation.key, *operation.value);
      } else {
        batch.Delete(operation.key);
      }
    }
    if (is_refused) {
      const Result<void> refused = engine_.Write(batch, options);
      if ((refused || refused.error().code != ErrorCode::kInvalidArgument) && Note(refused)) {
        wrong_ = "an add was not refused";
      }
      return;
    }
    history_.Begin(std::move(write));
    NoteWritten(engine_.Write(batch, options), options, has_adds);
  }

  // Makes each put a joined write. They share one log record, so the history has them as one.
  void PutTogether(History::Write puts) {
    if (!is_open()) {
      return;
    }
    std::vector<WriteBatch> batches(puts.size());
    for (std::size_t i = 0; i < puts.size(); ++i) {
      batches[i].Put(puts[i].key, puts[i].value.value());
    }
    history_.Begin(std::move(puts));
    const std::vector<Result<void>> outcomes = engine_.WriteTogether(batches);
    for (const Result<void>& outcome : outcomes) {
      EXPECT_EQ(outcome.has_value(), outcomes.front().has_value());
    }
    NoteWritten(outcomes.front(), {}, /*has_adds=*/false);
  }

  // A bulk load that is larger than a memtable. A snapshot forces it to take a new sequence.
  void Load(const History::Content& rows, bool has_snapshot) {
    Result<BulkLoad> load = is_open() ? engine_.engine().BeginBulkLoad(nullptr) : Error{};
    if (!is_open() || !Note(load)) {
      return;
    }
    History::Write write;
    for (const auto& [key, value] : rows) {
      if (!Note(load->Put(key, value))) {
        return;
      }
      write.push_back({key, value});
    }
    const std::optional<Snapshot> snapshot =
        has_snapshot ? std::optional(engine_.engine().TakeSnapshot()) : std::nullopt;
    history_.Begin(std::move(write));
    if (const Result<void> finished = load->Finish(); Note(finished)) {
      history_.Acknowledge();
      history_.NoteDurable(history_.begun());
    } else if (engine_.engine().for_replica().CheckWritable()) {
      history_.TakeBack();
    } else {
      write_failed_ = true;
    }
  }

  void Sync() {
    if (is_open() && Note(engine_.engine().Sync())) {
      history_.NoteDurable(history_.acknowledged());
    }
  }
  void Flush() {
    const std::size_t before = history_.acknowledged();
    if (is_open() && Note(engine_.engine().Flush())) {
      history_.NoteDurable(before);
    }
  }
  void Compact() {
    if (is_open()) {
      Note(engine_.engine().CompactRange({}));
    }
  }
  void CompactLevel(int level) {
    if (is_open()) {
      Note(engine_.engine().CompactLevel(level));
    }
  }
  void Checkpoint(const std::string& directory) {
    if (is_open()) {
      const auto copied = engine_.engine().Checkpoint(directory);
      Note(copied ? Result<void>() : Result<void>(copied.error()));
    }
  }
  void Run() {
    if (is_open()) {
      engine_.scheduler().RunUntilIdle();
    }
  }
  void Advance(std::chrono::nanoseconds time) {
    if (is_open()) {
      engine_.scheduler().Advance(time);
    }
  }
  void Close() {
    if (is_open() && Note(engine_.Close())) {
      history_.NoteDurable(history_.acknowledged());
    }
  }
  void Reopen() {
    if (is_open()) {
      Close();
      Open();
    }
  }
  void KillAndReopen() {
    if (is_open()) {
      for (const OperationKind kind : AllOperationKinds()) {
        counts_before_kill_[kind] = CountOperations(kind);
      }
      has_hit_before_kill_ = has_hit_fault();
      if (has_hit_before_kill_) {
        fault_.reset();
      } else if (fault_) {
        fault_->nth -= engine_.files().Count(fault_->kind);
      }
      has_readers_ ? engine_.CrashInPlace() : engine_.CrashByKill();
      engine_.files().SetHook(hook_);
      if (fault_) {
        engine_.files().Plant(*fault_);
      }
      Open();
    }
  }
  // Checks that the database holds all acknowledged writes, and possibly the one that failed.
  void Check() {
    if (!is_open()) {
      return;
    }
    const Result<History::Content> content = ReadAll(engine_.engine());
    if (Note(content) && wrong_.empty() &&
        !history_.PrefixThatGives(*content, history_.AfterKill())) {
      wrong_ = "the open database holds something that was never written";
    }
  }

  std::string Value(std::size_t bytes) {
    if (is_dense_) {
      return SimilarValue(history_.begun() * 1'000 + random_.Below(1'000), bytes);
    }
    std::string value = "w" + std::to_string(history_.begun()) + ".";
    while (value.size() < bytes) {
      value += static_cast<char>('a' + random_.Below(26));
    }
    return value;
  }
  static std::string Key(std::uint64_t number) {
    std::string digits = std::to_string(number);
    return "key" + std::string(5 - std::min<std::size_t>(5, digits.size()), '0') + digits;
  }

  bool is_open() const { return engine_.is_open(); }
  const Options& options() const { return options_; }
  Random& random() { return random_; }
  TestEngine& engine() { return engine_; }
  const History& history() const { return history_; }
  const std::vector<Error>& errors() const { return errors_; }
  bool write_failed() const { return write_failed_; }
  // Describes the first mismatch with the history; empty if there is none.
  const std::string& wrong() const { return wrong_; }

 private:
  void NoteWritten(const Result<void>& written, const WriteOptions& options, bool has_adds) {
    if (Note(written)) {
      history_.Acknowledge();
      if (options_.wal && options.durability.value_or(options_.durability) == Durability::kDisk) {
        history_.NoteDurable(history_.begun());
      }
    } else if (written.error().code != ErrorCode::kIo ||
               (has_adds && engine_.engine().for_replica().CheckWritable())) {  // A read failed.
      history_.TakeBack();
    } else {
      write_failed_ = true;  // Its outcome is unknown, and no write may follow it.
    }
  }

  // Like a replica, trusts the applied index to say which writes have survived. Check then compares
  // the content with exactly those.
  void ResumeAtAppliedIndex() {
    write_failed_ = false;
    const std::uint64_t applied = engine_.engine().AppliedIndex();
    const History::Bounds bounds = history_.AfterPowerLoss();
    if (applied < bounds.least || applied > bounds.most) {
      wrong_ = "the applied index after a restart is " + std::to_string(applied) + ", not " +
               std::to_string(bounds.least) + " to " + std::to_string(bounds.most);
      return;
    }
    history_.Truncate(applied);
  }

  // Determines after recovery whether the failed write took effect.
  void SettleFailedWrite() {
    write_failed_ = false;
    const Result<History::Content> content = ReadAll(engine_.engine());
    if (!Note(content)) {
      return;
    }
    if (history_.PrefixThatGives(*content, {history_.begun(), history_.begun()})) {
      history_.Acknowledge();
    } else {
      history_.TakeBack();
    }
  }

  template <typename T>
  bool Note(const Result<T>& result) {
    if (!result) {
      errors_.push_back(result.error());
    }
    return result.has_value();
  }

  Options options_;
  Random random_;
  std::function<void(const Operation&)> hook_;
  std::optional<Fault> fault_;  // Counts from the last kill.
  bool has_hit_before_kill_ = false;
  std::map<OperationKind, std::uint64_t> counts_before_kill_;
  TestEngine engine_;
  History history_;
  std::vector<Error> errors_;
  bool write_failed_ = false;
  bool has_readers_ = false;
  bool has_lifetimes_ = false;
  bool is_dense_ = false;
  bool is_packed_ = false;
  std::string wrong_;
};

}  // namespace firn
