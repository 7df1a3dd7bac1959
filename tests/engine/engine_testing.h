// SPDX-License-Identifier: Apache-2.0
//
// An engine in a simulated environment. Its in-memory files support fault injection and crash
// clones. Its scheduler runs all tasks on the calling thread in a seeded order, so runs are
// reproducible.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "db/compaction/version_order.h"
#include "db/database_handle.h"
#include "db/engine.h"
#include "db/engine_core.h"
#include "db/recorded_options.h"
#include "env/testing/faulty_file_system.h"
#include "env/testing/memory_file_system.h"
#include "env/testing/stepped_scheduler.h"

namespace firn {

inline constexpr const char* kTestDirectory = "/db";

// Options small enough that a few kilobytes make a tree of several levels.
inline Options SmallOptions() {
  Options options;
  options.memory_budget_bytes = 1 << 20;
  options.memtable_bytes = 16 << 10;
  options.block_bytes = 1 << 10;
  options.table_bytes = 16 << 10;
  options.level0_tables_max = 3;
  options.level0_bytes_max = 32 << 10;
  options.level_ratio = 3;
  options.wal_append = WalAppend::kWrite;
  options.durability = Durability::kProcess;  // So that a test decides which writes are synced.
  return options;
}

// Even smaller tables and levels, and threads to compact them side by side.
inline Options SideBySideOptions() {
  Options options = SmallOptions();
  options.background_threads = 8;
  options.table_bytes = 4 << 10;
  options.level0_tables_max = 2;
  options.level1_bytes_max = 8 << 10;
  return options;
}

// A cache this small keeps pages as they are stored.
inline std::size_t LeastBudgetFor(const Options& options) {
  return std::max<std::size_t>(64 << 10, 4 * options.memtable_bytes);
}

// Counts the files that compactions have written in each dense form.
struct DenseFileCounts {
  std::uint64_t with_phrases = 0;
  std::uint64_t with_zstd_dictionary = 0;
  std::uint64_t with_packed_pages = 0;

  void Add(const VersionEdit& change) {
    for (const VersionEdit::Added& added : change.added) {
      const DenseProperties& dense = added.table.properties.dense;
      with_phrases += dense.phrases_id != 0 ? 1 : 0;
      with_zstd_dictionary += dense.has_zstd_dictionary() ? 1u : 0u;
      with_packed_pages += dense.has_packed_pages ? 1 : 0;
    }
  }
  std::uint64_t Of(Compression compression) const {
    return compression == Compression::kZstd ? with_zstd_dictionary : with_phrases;
  }
};

class TestEngine {
 public:
  explicit TestEngine(std::uint64_t seed = 1, std::shared_ptr<MemoryFileSystem> memory = nullptr)
      : seed_(seed),
        memory_(memory != nullptr ? std::move(memory) : std::make_shared<MemoryFileSystem>()),
        files_(std::make_shared<FaultyFileSystem>(memory_)) {}

  // The clock keeps its value across reopens. Simulates one thread unless the options ask for more.
  Result<void> Open(const Options& options, const MergeOperators& merge_operators = {}) {
    auto next = std::make_shared<SteppedScheduler>(seed_, std::max(1U, options.background_threads));
    next->manual_clock().CopyFrom(clock());
    scheduler_ = std::move(next);
    auto engine = Engine::Open(
        {.files = files_,
         .scheduler = scheduler_,
         .seed = seed_,
         .manifest_bytes_max = manifest_bytes_max_,
         .retention = retention_,
         .after_change =
             [memory = memory_, dense = dense_files_, checks_all = options.background_threads > 1](
                 const Version& version, const VersionEdit& change) {
               dense->Add(change);
               CheckOrder(memory, version, change, checks_all);
             },
         .merge_operators = merge_operators,
         .holds_reserve = true,
         .separates_values = separates_values_,
         .recorded_options = EncodeRecordedOptions(options),
         .always_dense = always_dense_},
        kTestDirectory, options);
    if (!engine) {
      return std::move(engine).error();
    }
    engine_ = *std::move(engine);
    return {};
  }

  Result<void> Close() {
    Result<void> closed = engine_->Close();
    engine_.reset();
    return closed;
  }

  // Simulates a kill. Unsynced data survives in the page cache.
  void CrashByKill() { Replace(memory_->CloneAfterKill()); }
  // Like CrashByKill, but keeps the files, for other processes that have them open.
  void CrashInPlace() {
    files_->SetHook(nullptr);
    for (std::size_t kind = 0; kind < kOperationKinds; ++kind) {
      files_->Plant({.kind = static_cast<OperationKind>(kind), .for_ever = true});
    }
    engine_.reset();
    scheduler_->RunUntilIdle();
    Replace(memory_);
  }
  // Simulates power loss. `survival_percent` percent of the unsynced data survives.
  void CrashByPowerLoss(Random& random, std::optional<unsigned> survival_percent = std::nullopt) {
    Replace(memory_->CloneAfterPowerLoss(random, survival_percent));
    clock().Reboot();
  }

  Result<void> Put(std::string_view key, std::string_view value, const WriteOptions& options = {}) {
    CommitRequest request;
    request.key = key;
    request.value = value;
    return engine_->Write(request, options);
  }
  Result<void> Delete(std::string_view key, const WriteOptions& options = {}) {
    CommitRequest request;
    request.kind = Kind::kDelete;
    request.key = key;
    return engine_->Write(request, options);
  }
  Result<void> Write(const WriteBatch& batch, const WriteOptions& options = {}) {
    CommitRequest request;
    request.operations = batch.encoded();
    return engine_->Write(request, options);
  }
  // Writes the batches as the asynchronous calls of one turn do, but on this thread.
  std::vector<Result<void>> WriteTogether(std::span<const WriteBatch> batches) {
    std::vector<JoinedWrite> writes(batches.size());
    std::vector<JoinedWrite*> joined;
    for (std::size_t i = 0; i < batches.size(); ++i) {
      writes[i].request.operations = batches[i].encoded();
      joined.push_back(&writes[i]);
    }
    engine_->WriteTogether(joined);
    std::vector<Result<void>> outcomes;
    outcomes.reserve(batches.size());
    for (std::size_t i = 0; i < batches.size(); ++i) {
      outcomes.push_back(writes[i].outcome ? *writes[i].outcome : Write(batches[i]));
    }
    return outcomes;
  }
  Result<std::optional<std::string>> Get(std::string_view key, const ReadOptions& options = {}) {
    auto read = engine_->Get(key, options);
    if (!read) {
      return std::move(read).error();
    }
    return std::move(read->value);
  }

  // The public API on top of this engine. Destroy the handle before closing or crashing.
  Database Handle() {
    engine_->keyspaces().Load();
    return Database(std::make_unique<internal::DatabaseHandle>(
        engine_, nullptr, internal::DatabaseHandle::OnDestruction::kLeavesOpen));
  }

  void SetWallClockError(std::chrono::milliseconds error) { scheduler_->SetWallClockError(error); }
  // Changes of the clock last across reopens. Its Advance fires no timers, unlike the scheduler's.
  ManualClock& clock() { return scheduler_->manual_clock(); }

  // These take effect at the next Open.
  void set_manifest_bytes_max(std::uint64_t bytes) { manifest_bytes_max_ = bytes; }
  void set_separates_values(bool separates) { separates_values_ = separates; }
  void set_always_dense(bool always_dense) { always_dense_ = always_dense; }
  void set_retention(std::function<Result<Retention>(const AppliedPoint&)> retention) {
    retention_ = std::move(retention);
  }
  std::uint64_t EntriesInTables() const {
    std::uint64_t entries = 0;
    engine_->CurrentViewReference()->version->ForEachTable(
        [&entries](int, const TableMeta& table) { entries += table.properties.entry_count; });
    return entries;
  }

  // Since construction.
  const DenseFileCounts& dense_files() const { return *dense_files_; }

  bool is_open() const { return engine_ != nullptr; }
  Engine& engine() { return *engine_; }
  SteppedScheduler& scheduler() { return *scheduler_; }
  MemoryFileSystem& memory() { return *memory_; }
  const std::shared_ptr<MemoryFileSystem>& shared_memory() const { return memory_; }
  FaultyFileSystem& files() { return *files_; }

 private:
  // Checks version order after each change that adds tables, or one in 16 for a large tree
  // unless `checks_all`. Bypasses injected faults and tolerates damaged tables.
  static void CheckOrder(std::shared_ptr<MemoryFileSystem> memory, const Version& version,
                         const VersionEdit& change, bool checks_all) {
    constexpr std::uint64_t kEntriesOfLarge = 10'000;
    std::uint64_t entries = 0;
    version.ForEachTable(
        [&entries](int, const TableMeta& table) { entries += table.properties.entry_count; });
    if (change.added.empty() || (!checks_all && entries > kEntriesOfLarge &&
                                 change.added.front().table.name.number.value % 16 != 0)) {
      return;
    }
    KeyRange range;
    for (const VersionEdit::Added& added : change.added) {
      if (!added.table.empty() && !added.table.name.is_blob_file()) {
        range.Extend(added.table);
      }
    }
    if (!range.is_extended) {
      return;
    }
    const auto tables = std::make_shared<TableDirectory>(
        std::move(memory), kTestDirectory, std::make_shared<BlockCache>(std::size_t{1} << 20));
    const Result<void> ordered = CheckVersionOrder(
        {.version = version,
         .open = [&](const TableFile& table) { return TableFile(table.meta(), tables).Open(); },
         .range = &range,
         .tolerates_damage = true});
    EXPECT_TRUE(ordered.has_value()) << ordered.error().Describe() << "\n" << Describe(version);
  }

  // The old engine shuts down on the old files, so it cannot affect the clone.
  void Replace(std::shared_ptr<MemoryFileSystem> memory) {
    engine_.reset();
    memory_ = std::move(memory);
    files_ = std::make_shared<FaultyFileSystem>(memory_);
  }

  std::uint64_t seed_;
  std::uint64_t manifest_bytes_max_ = VersionSet::kRollOverBytes;
  bool separates_values_ = true;
  bool always_dense_ = false;
  std::shared_ptr<DenseFileCounts> dense_files_ = std::make_shared<DenseFileCounts>();
  std::function<Result<Retention>(const AppliedPoint&)> retention_;
  std::shared_ptr<MemoryFileSystem> memory_;
  std::shared_ptr<FaultyFileSystem> files_;
  std::shared_ptr<SteppedScheduler> scheduler_ = std::make_shared<SteppedScheduler>(seed_);
  std::shared_ptr<Engine> engine_;
};

}  // namespace firn
