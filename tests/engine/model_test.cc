// SPDX-License-Identifier: Apache-2.0
//
// Compares random histories with a model. Each history depends only on its seed and runs under
// several random option sets, all of which must match the model. The model distinguishes empty
// values from absent ones. A failure prints how to reproduce it.
#include <gtest/gtest.h>

#include <cstdio>
#include <set>
#include <sstream>
#include <vector>

#include "engine/engine_testing.h"
#include "engine/model_run.h"
#include "engine/run_testing.h"
#include "engine/sleep_testing.h"

namespace firn::model_test {
namespace {

Options RandomOptions(std::uint64_t seed) {
  Random random(seed * 31 + 7);
  Options options;
  // The smallest memtables flush every few writes and are slow, so pick them rarely.
  options.auto_compaction = !random.OneIn(5);
  options.memtable_bytes = std::size_t{4 << 10} << (random.OneIn(12) ? 0 : random.Below(4) + 3);
  options.memory_budget_bytes =
      std::max<std::size_t>(64 << 10, options.memtable_bytes * (4 + random.Below(20)));
  options.block_bytes = std::size_t{1 << 10} << random.Below(5);
  options.bloom_bits_per_key = static_cast<unsigned>(random.Below(21));
  options.compression = static_cast<Compression>(random.Below(4));
  options.wal = !random.OneIn(5);
  options.wal_append = random.OneIn(2) ? WalAppend::kWrite : WalAppend::kMapped;
  options.durability = random.OneIn(2) ? Options().durability : Durability::kProcess;
  options.sync_interval = std::chrono::milliseconds(random.OneIn(3) ? 0 : 100);
  options.table_bytes = std::size_t{4 << 10} << random.Below(6);
  options.level0_tables_max = static_cast<unsigned>(1 + random.Below(8));
  options.level0_bytes_max = std::uint64_t{16 << 10} << random.Below(6);
  options.level_ratio = static_cast<unsigned>(2 + random.Below(9));
  options.level1_bytes_max = random.OneIn(2) ? 0 : std::uint64_t{16 << 10} << random.Below(8);
  options.background_threads = 1U << random.Below(5);
  if (options.background_threads > 2) {  // Jobs side by side borrow memory.
    options.memory_budget_bytes += 16 * options.table_bytes;
  }
  if (!options.auto_compaction) {
    options.memtable_bytes = std::max<std::size_t>(options.memtable_bytes, 256 << 10);
    options.memory_budget_bytes = std::max(options.memory_budget_bytes, 4 * options.memtable_bytes);
  }
  return options;
}

// Every other option set of every other history writes dense tables, however small they are. Half
// of those have the least memory, so that the cache keeps pages as they are stored.
bool HasSimilarValues(std::uint64_t history) { return history % 2 == 1; }
bool IsAlwaysDense(std::uint64_t history, std::uint64_t option_seed) {
  return HasSimilarValues(history) && option_seed % 2 == 1;
}

Options OptionsFor(std::uint64_t history, std::uint64_t option_seed) {
  Options options = RandomOptions(option_seed);
  if (IsAlwaysDense(history, option_seed)) {
    const std::uint64_t turn = history / 2 + option_seed % 16 / 2;
    options.compression = turn % 3 == 2 ? Compression::kZstd : Compression::kDense;
    if (options.compression == Compression::kZstd) {  // Training needs several blocks.
      options.block_bytes = 1 << 10;
      options.table_bytes = std::max<std::size_t>(options.table_bytes, 16 << 10);
    }
    options.auto_compaction = true;
    options.memtable_bytes = std::min<std::size_t>(options.memtable_bytes, 64 << 10);
    options.memory_budget_bytes = turn % 2 == 0 ? LeastBudgetFor(options) : 4 << 20;
  }
  return options;
}

std::string Describe(const Options& options) {
  std::ostringstream text;
  text << "memtable " << options.memtable_bytes << ", budget " << options.memory_budget_bytes
       << ", block " << options.block_bytes << ", bloom " << options.bloom_bits_per_key
       << ", codec " << static_cast<int>(options.compression) << ", wal " << options.wal << " way "
       << static_cast<int>(options.wal_append) << ", table " << options.table_bytes << ", level 0 "
       << options.level0_tables_max << "/" << options.level0_bytes_max << ", level 1 "
       << options.level1_bytes_max << ", ratio " << options.level_ratio << ", auto "
       << options.auto_compaction << ", threads " << options.background_threads;
  return text.str();
}

// One history under one set of options.
class EngineRun {
 public:
  EngineRun(std::uint64_t history, std::uint64_t option_seed)
      : model_({.seed = history,
                .has_similar_values = HasSimilarValues(history),
                .has_merges = history % 4 == 2}),
        options_(OptionsFor(history, option_seed)),
        engine_(option_seed) {
    engine_.set_always_dense(IsAlwaysDense(history, option_seed));
  }

  // Runs `operations` steps. Returns the first mismatch, or an empty string.
  std::string Run(std::uint64_t operations) {
    Open();
    while (count_ < operations && !model_.has_failed()) {
      ++count_;
      Step(random_.Below(10'000));
    }
    if (!model_.has_failed()) {
      Sleep();
      run_.CompareAll();
      run_.Detach();
      Sleep();  // Its snapshots and iterators are released now.
      model_.Require(engine_.Close(), "close");
    }
    if (!model_.has_failed()) {
      return "";
    }
    return "operation " + std::to_string(count_) + ": " + model_.complaint() + "\n  " +
           Describe(options_);
  }

  std::uint64_t answers() const { return model_.answers(); }
  std::uint64_t operations() const { return count_; }
  const DenseFileCounts& dense_files() const { return engine_.dense_files(); }

 private:
  void Open() {
    if (model_.Require(engine_.Open(options_), "open")) {
      run_.Attach(engine_.Handle());
    }
  }

  void Step(std::uint64_t draw) {
    if (draw < ModelRun::kDraws) {
      run_.Step(draw);
    } else if (draw < ModelRun::kDraws + 20) {
      WriteTogether();
    } else if (draw < 9'990) {
      engine_.scheduler().RunOne();
    } else {
      Seldom();
    }
  }

  // The keys differ, because a write that must stall is made after the others.
  void WriteTogether() {
    std::set<std::size_t> slots;
    for (std::uint64_t left = 1 + random_.Below(12); left > 0; --left) {
      slots.insert(model_.DrawSlot(0));
    }
    std::vector<ModelWrite> writes;
    std::vector<WriteBatch> batches;
    for (const std::size_t slot : slots) {
      writes.push_back(ModelWrite::DrawUpdate(model_, slot));
      writes.back().SendTo(batches.emplace_back());
    }
    const std::vector<Result<void>> outcomes = engine_.WriteTogether(batches);
    for (std::size_t i = 0; i < writes.size(); ++i) {
      if (writes[i].IsRefusedIn(run_.state(), model_)) {
        model_.RequireRefusal(outcomes[i], "a joined write");
      } else if (model_.Require(outcomes[i], "joined write")) {
        run_.RecordCommit({&writes[i], 1});
      }
    }
  }

  void Seldom() {
    switch (random_.Below(24)) {
      case 0:
      case 1:
      case 2: model_.Require(engine_.engine().Flush(), "flush"); break;
      case 3: CompactRange(); break;
      case 4:
      case 5:
        model_.Require(engine_.engine().CompactLevel(static_cast<int>(random_.Below(6))),
                       "compact level");
        break;
      case 6: Reopen(); break;
      case 7: run_.CompareAll(); break;
      case 8:
        engine_.scheduler().RunUntilIdle();
        model_.Require(engine_.engine().CheckInvariants(), "invariants");
        break;
      case 9: engine_.scheduler().Advance(std::chrono::milliseconds(random_.Below(300))); break;
      case 10: model_.Require(engine_.engine().Verify(), "verify"); break;
      case 11: Sleep(); break;
      case 12:
      case 13: StepClock(); break;
      default: break;
    }
  }

  // An idle database would notice the step only at its next poll.
  void StepClock() {
    engine_.SetWallClockError(std::chrono::days(365) * (static_cast<int>(random_.Below(3)) - 1));
    engine_.clock().set_synchronized(engine_.clock().wall_error().count() == 0 && random_.OneIn(2));
    engine_.engine().core().state.setup.housekeeping->Wake();
  }

  void Sleep() {
    if (!FallAsleep(engine_)) {
      model_.Complain("the idle database does not sleep");
    } else if (NeedlessTicksFindWork(engine_)) {
      model_.Complain("the database slept while work was due");
    }
  }

  void CompactRange() {
    ScanOptions range;
    if (random_.OneIn(2)) {
      range.lower = model_.keys.DrawNear(random_);
    }
    if (random_.OneIn(2)) {
      range.upper = model_.keys.DrawNear(random_);
    }
    if (!range.upper || range.lower < *range.upper) {
      model_.Require(engine_.engine().CompactRange(range), "compact range");
    }
  }

  // Without a log, unflushed writes survive only a clean close.
  void Reopen() {
    const bool kill = random_.OneIn(2);
    const bool reboots = random_.OneIn(2);
    run_.Detach();
    if (kill && options_.wal && options_.durability == Durability::kDisk) {
      Random survival(count_);  // The history must not depend on the options.
      engine_.CrashByPowerLoss(survival);
    } else if (kill && options_.wal) {
      engine_.CrashByKill();
    } else {
      model_.Require(engine_.Close(), "close");
      if (reboots) {
        engine_.clock().Reboot();
      }
    }
    Open();
    run_.CompareAll();
  }

  ModelContext model_;
  Random& random_ = model_.random;
  const Options options_;
  TestEngine engine_;
  ModelRun run_{model_};
  std::uint64_t count_ = 0;
};

// Prints a test's totals on destruction.
class Tally {
 public:
  ~Tally() {
    std::printf("%llu operations in %llu histories under %llu option sets\n",
                static_cast<unsigned long long>(operations),
                static_cast<unsigned long long>(histories),
                static_cast<unsigned long long>(option_sets));
  }

  void ExpectDenseFiles() const {
    if (histories >= 10) {  // Not for a single seed.
      EXPECT_GT(dense_files.with_phrases, 10u);
      EXPECT_GT(dense_files.with_packed_pages, 10u);
      EXPECT_GT(dense_files.with_zstd_dictionary, 0u);
    }
  }

  DenseFileCounts dense_files;
  std::uint64_t operations = 0;
  std::uint64_t histories = 0;
  std::uint64_t option_sets = 0;
};

// One history under `option_sets` random sets of options.
void RunHistory(std::uint64_t seed, std::uint64_t operations, std::uint64_t option_sets,
                Tally& tally) {
  ++tally.histories;
  std::optional<std::uint64_t> answers;
  for (std::uint64_t set = 0; set < option_sets; ++set) {
    EngineRun run(seed, seed * 16 + set);
    const std::string complaint = run.Run(operations);
    tally.operations += run.operations();
    ++tally.option_sets;
    tally.dense_files.with_phrases += run.dense_files().with_phrases;
    tally.dense_files.with_packed_pages += run.dense_files().with_packed_pages;
    tally.dense_files.with_zstd_dictionary += run.dense_files().with_zstd_dictionary;
    ASSERT_EQ(complaint, "") << "option set " << set;
    ASSERT_EQ(run.answers(), answers.value_or(run.answers()))
        << "option set " << set << " gave other answers";
    answers = run.answers();
  }
}

TEST(ModelBrief, MatchesTheModelUnderAllOptions) {
  Tally tally;
  ForSeeds(1'000'001, 10, [&](std::uint64_t seed) { RunHistory(seed, 5'000, 2, tally); });
  tally.ExpectDenseFiles();
}

class Model : public testing::TestWithParam<std::uint64_t> {};

TEST_P(Model, MatchesTheModelUnderAllOptions) {
  Tally tally;  // Eight shards of 1,320,000 operations: over ten million in all.
  ForSeeds(GetParam() * 1'000, 11, [&](std::uint64_t seed) { RunHistory(seed, 30'000, 4, tally); });
  tally.ExpectDenseFiles();
}

INSTANTIATE_TEST_SUITE_P(Shards, Model, testing::Range<std::uint64_t>(1, 9));

TEST(ModelSoak, MatchesTheModelUnderAllOptions) {
  Tally tally;
  Soak(10'000'000, [&](std::uint64_t seed) { RunHistory(seed, 100'000, 4, tally); });
}

}  // namespace
}  // namespace firn::model_test
