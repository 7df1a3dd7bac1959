// SPDX-License-Identifier: Apache-2.0
//
// Compactions give entries a common sequence, unless something could tell (I-C14).
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "db/repair/repair.h"
#include "engine/engine_testing.h"
#include "sstable/table_scan.h"

namespace firn::shared_sequences_test {
namespace {

constexpr std::size_t kRows = 200;

std::string Key(std::size_t row) { return "k" + std::to_string(1'000 + row); }

class SharedSequences : public testing::Test {
 protected:
  void Open() {
    if (engine_.is_open()) {
      database_.reset();
      engine_.Close().value();
    }
    engine_.Open(options_).value();
    database_ = engine_.Handle();
  }
  void Fill(const std::string& value, std::size_t step = 1) {
    for (std::size_t row = 0; row < kRows; row += step) {
      database_->Put(Key(row), value).value();
    }
    database_->Flush().value();
  }
  // Two overlapping tables, so that a compaction has to rewrite them.
  void FillTwice() {
    Fill("old");
    Fill("new");
  }
  void CompactLevel(int level) { engine_.engine().CompactLevel(level).value(); }
  std::size_t DistinctSequences() {
    std::set<SequenceNumber> sequences;
    for (const auto& file : engine_.engine().CurrentViewReference()->version->AllFiles()) {
      for (Table::Scan scan(file->Open().value()); scan.valid(); scan.Next()) {
        sequences.insert(scan.entry().sequence);
      }
    }
    return sequences.size();
  }

  Options options_{.compact_when_idle = false};
  TestEngine engine_;
  std::optional<Database> database_;
};

TEST_F(SharedSequences, ADenseCompactionOfSmallRecordsLeavesOne) {
  engine_.set_always_dense(true);
  Open();
  FillTwice();
  CompactLevel(0);
  EXPECT_EQ(DistinctSequences(), 1u);
  Fill("newer", 3);
  database_->CompactRange().value();
  EXPECT_EQ(DistinctSequences(), 1u);
}

TEST_F(SharedSequences, StayBelowSnapshotsAndTransactions) {
  Open();
  Fill("old");
  auto unaffected = database_->Begin();
  auto overtaken = database_->Begin();
  Fill("new", 2);
  CompactLevel(0);
  EXPECT_EQ(DistinctSequences(), 1 + kRows);  // An overwritten key keeps both of its own.
  EXPECT_EQ(unaffected.Get(Key(1)).value(), "old");
  EXPECT_EQ(overtaken.Get(Key(2)).value(), "old");
  unaffected.Put("a", "1");
  overtaken.Put("b", "1");
  EXPECT_TRUE(unaffected.Commit().has_value());
  EXPECT_FALSE(overtaken.Commit().has_value());
}

TEST_F(SharedSequences, StayBelowAnUnfinishedBulkLoad) {
  options_.table_bytes = 4 << 10;
  options_.block_bytes = 1 << 10;
  options_.compression = Compression::kNone;
  Open();
  Fill(std::string(100, 'o'));
  BulkLoad load = database_->BeginBulkLoad().value();
  load.Put(Key(0), "loaded").value();
  database_->Put(Key(kRows - 1), "later").value();
  database_->CompactRange().value();
  const SequenceNumber before = engine_.engine().LatestSequence();
  load.Finish().value();
  EXPECT_EQ(engine_.engine().LatestSequence(), before) << "the load was written again";
  EXPECT_EQ(database_->Get(Key(0)).value(), "loaded");
}

TEST(SharedSequencesOfSettling, StayBelowABulkLoadThatEndsAsTheJobBegins) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    TestEngine test(seed);
    test.Open({.background_threads = 2}).value();
    Database database = test.Handle();
    const auto fill = [&](const std::string& prefix) {  // Too little to settle alone.
      for (std::size_t row = 0; row < 3'000; ++row) {
        database.Put(prefix + Key(row), std::string(100, 'o')).value();
      }
      database.Flush().value();
    };
    fill("a");
    test.scheduler().Advance(std::chrono::seconds(1));
    test.scheduler().RunUntilIdle();
    BulkLoad load = database.BeginBulkLoad().value();
    load.Put("a" + Key(0), "loaded").value();
    fill("b");
    bool is_sampled = false;
    test.files().SetHook([&](const Operation& operation) {
      if (operation.kind == OperationKind::kRead &&
          test.engine().CurrentViewReference()->version->tables(0).empty() &&
          !std::exchange(is_sampled, true)) {
        test.scheduler().Submit({"loader"}, [&] { load.Finish().value(); });
      }
    });
    test.scheduler().Advance(std::chrono::seconds(1));
    test.scheduler().RunUntilIdle();
    test.files().SetHook(nullptr);
    database.CompactRange().value();
    EXPECT_EQ(database.Get("a" + Key(0)).value(), "loaded") << seed;
  }
}

TEST_F(SharedSequences, LeaveTheChangeLogAlone) {
  options_.keep_changes_for = std::chrono::hours(1);
  Open();
  ChangeStream changes = database_->ChangesSince(database_->TakeSnapshot().sequence()).value();
  FillTwice();
  CompactLevel(0);
  for (std::size_t i = 0; i < 2 * kRows; ++i) {
    ASSERT_TRUE(changes.Next().value().value().ends_batch) << i;
  }
}

TEST_F(SharedSequences, AReplicasStoreKeepsItsRevisionsWhoeverOpensIt) {
  options_.wal = false;
  Open();
  const ReplicaWrite replica{.first_sequence = {1'000}, .state = "state"};
  const std::string key = Key(0);
  CommitRequest request;
  request.key = key;
  request.replica = &replica;
  engine_.engine().Write(request, {.applied_index = 1}).value();
  Fill("old");
  for (const bool has_log : {false, true}) {
    options_.wal = has_log;
    Open();
    FillTwice();
    database_->CompactRange().value();
    EXPECT_EQ(DistinctSequences(), kRows);
  }
}

// The stale tables have older values, and nothing but sequences says so.
TEST_F(SharedSequences, ARepairWithoutAManifestPrefersThemToStaleTables) {
  Open();
  MemoryFileSystem& files = engine_.memory();
  std::map<std::string, std::string> stale;
  for (const char* value : {"first", "second"}) {
    Fill(value);
    for (const auto& file : engine_.engine().CurrentViewReference()->version->AllFiles()) {
      const std::string path = JoinPath(kTestDirectory, Describe(file->meta().name));
      stale[path] = ReadWholeFile(files, path).value();
    }
  }
  Fill("third", 2);
  CompactLevel(0);
  ASSERT_EQ(DistinctSequences(), 1u);
  database_->Append(Key(0), "!").value();
  database_.reset();
  engine_.Close().value();
  for (const auto& [path, bytes] : stale) {
    files.CreateAppendable(path).value()->Append(bytes).value();
  }
  const auto names = files.List(kTestDirectory).value();
  for (const std::string& name : names) {
    if (name == "SUPER" || name.starts_with("MANIFEST")) {
      files.Delete(JoinPath(kTestDirectory, name)).value();
    }
  }
  Repair({.files = engine_.shared_memory(), .from = kTestDirectory, .to = "/new"}).value();
  const auto repaired = Engine::Open({.files = engine_.shared_memory(),
                                      .scheduler = std::make_shared<SteppedScheduler>(1)},
                                     "/new", options_)
                            .value();
  EXPECT_EQ(repaired->Get(Key(0), {}).value().value, "third!");
  for (std::size_t row = 1; row < kRows; ++row) {
    ASSERT_EQ(repaired->Get(Key(row), {}).value().value, row % 2 == 0 ? "third" : "second");
  }
}

}  // namespace
}  // namespace firn::shared_sequences_test
