// SPDX-License-Identifier: Apache-2.0
//
// A bulk load becomes visible atomically, no matter when a snapshot or transaction begins.
#include <gtest/gtest.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "engine/engine_testing.h"
#include "env/testing/temporary_directory.h"
#include "firn/database.h"

namespace firn::bulk_load_test {
namespace {

// Finishes a load that overwrites "k" while a reader starts.
class FinishingLoad {
 public:
  FinishingLoad() {
    engine_.Open(SmallOptions()).value();
    engine_.Put("k", "old").value();
    engine_.engine().Flush().value();
    load_ = engine_.Handle().BeginBulkLoad().value();
    load_->Put("k", "loaded").value();
  }

  // Calls `action` before file operation `number`. Returns false if there are fewer operations.
  template <typename Action>
  bool FinishWith(int number, Action&& action) {
    int seen = 0;
    engine_.files().SetHook([&](const Operation&) {
      if (++seen == number) {
        action();
      }
    });
    load_->Finish().value();
    engine_.files().SetHook(nullptr);
    return seen >= number;
  }

  TestEngine& engine() { return engine_; }

 private:
  TestEngine engine_;
  std::optional<firn::BulkLoad> load_;
};

TEST(BulkLoad, IsAtomicForASnapshotTakenDuringFinish) {
  for (int number = 1;; ++number) {
    SCOPED_TRACE(number);
    FinishingLoad load;
    TestEngine& engine = load.engine();
    std::optional<Snapshot> snapshot;
    std::optional<std::string> first;
    const bool was_taken = load.FinishWith(number, [&] {
      snapshot = engine.engine().TakeSnapshot();
      first = engine.Get("k", {.snapshot = &*snapshot}).value();
    });
    if (!was_taken) {
      EXPECT_GT(number, 5);
      break;
    }
    EXPECT_EQ(engine.Get("k", {.snapshot = &*snapshot}).value(), first);
    EXPECT_EQ(engine.Get("k").value(), "loaded");
    snapshot.reset();
    engine.engine().CompactRange({}).value();
    EXPECT_EQ(engine.Get("k").value(), "loaded");
    engine.engine().Verify().value();
    engine.Close().value();
    engine.Open(SmallOptions()).value();
    EXPECT_EQ(engine.Get("k").value(), "loaded");
  }
}

TEST(BulkLoad, ConflictsWithATransactionThatReadTheOldValue) {
  for (int number = 1;; ++number) {
    SCOPED_TRACE(number);
    FinishingLoad load;
    const Database database = load.engine().Handle();
    std::optional<Transaction> transaction;
    std::optional<std::string> read;
    if (!load.FinishWith(number, [&] {
          transaction = database.Begin();
          read = transaction->Get("k").value();
        })) {
      break;
    }
    EXPECT_EQ(transaction->Get("k").value(), read);
    transaction->Put("made of it", *read);
    EXPECT_EQ(transaction->Commit({}).has_value(), read == "loaded");
  }
}

// The load exceeds one batch, and the open snapshot forces it to take a new sequence.
// The snapshot sends the load through the log, and the database does not sync its other writes.
TEST(BulkLoad, StaysInvisibleIfItsSyncFails) {
  TestEngine engine;
  engine.Open(SmallOptions()).value();
  BulkLoad load = engine.Handle().BeginBulkLoad().value();
  load.Put("k", "loaded").value();
  engine.Put("other", "").value();
  const Snapshot snapshot = engine.engine().TakeSnapshot();
  engine.files().Plant({.kind = OperationKind::kSync, .name_part = ".wal"});
  EXPECT_EQ(load.Finish().error().code, ErrorCode::kIo);
  EXPECT_EQ(engine.Get("k").value(), std::nullopt);
}

TEST(BulkLoad, LargeLoadIsAtomicWithAnOpenSnapshot) {
  const TemporaryDirectory directory;
  Database database = Database::Open(directory.path()).value();
  BulkLoad load = database.BeginBulkLoad().value();
  const Snapshot snapshot = database.TakeSnapshot();
  constexpr int kRows = 72;
  for (int i = 0; i < kRows; ++i) {
    load.Put(std::to_string(100 + i), std::string(std::size_t{1} << 20, 'v')).value();
  }
  std::atomic<bool> is_finished{false};
  std::thread reader([&] {
    for (bool is_last = false; !is_last;) {
      is_last = is_finished;
      const Snapshot now = database.TakeSnapshot();
      const bool has_first = database.GetPinned("100", {.snapshot = &now}).value().has_value();
      const bool has_last = database.GetPinned("171", {.snapshot = &now}).value().has_value();
      EXPECT_EQ(has_first, has_last);
      EXPECT_TRUE(has_last || !is_last);
    }
  });
  load.Finish().value();
  is_finished = true;
  reader.join();
  EXPECT_EQ(database.Get("100", {.snapshot = &snapshot}).value(), std::nullopt);
  database.Put("after", "it").value();
  EXPECT_EQ(database.Get("after").value(), "it");
}

TEST(BulkLoad, LargeLoadIsAtomicForCheckpointsBesideAWriter) {
  const TemporaryDirectory directory;
  Database database =
      Database::Open(directory / "db", {.keep_changes_for = std::chrono::hours(1)}).value();
  BulkLoad load = database.BeginBulkLoad().value();
  for (int i = 100; i < 172; ++i) {
    load.Put(std::to_string(i), std::string(std::size_t{1} << 20, 'v')).value();
  }
  std::atomic<bool> is_finished{false};
  int written = 0;
  std::thread writer([&] {
    for (; !is_finished; ++written) {
      database.Add("count", 1).value();
    }
  });
  std::thread copier([&] {
    for (bool is_last = false; !is_last;) {
      is_last = is_finished;
      database.Checkpoint(directory / "copy").value();
      {
        const Database copy = Database::Open(directory / "copy", {.read_only = true}).value();
        const bool has_last = copy.GetPinned("171").value().has_value();
        EXPECT_EQ(copy.GetPinned("100").value().has_value(), has_last);
        EXPECT_TRUE(has_last || !is_last);
      }
      Database::Destroy(directory / "copy").value();
    }
  });
  load.Finish().value();
  is_finished = true;
  writer.join();
  copier.join();
  database.Close().value();
  database = Database::Open(directory / "db").value();
  EXPECT_EQ(database.Get("count").value().value_or("0"), std::to_string(written));
}

// Keys on both sides of the change log, values in blob files, and more than one row of changes.
TEST(BulkLoad, LargeLoadIsOneBatchOfChangesOrNoneAfterAKill) {
  Options options = SmallOptions();
  options.table_bytes = 4 << 20;
  options.keep_changes_for = std::chrono::hours(1);
  const std::vector<std::string> keys = {"a", "b", "c", "\xFF\xFF"};
  const std::string value(400'000, 'v');
  TestEngine engine;
  engine.Open(options).value();
  BulkLoad load = engine.Handle().BeginBulkLoad().value();
  for (const std::string& key : keys) {
    load.Put(key, value).value();
  }
  std::vector<std::shared_ptr<MemoryFileSystem>> disks;
  engine.files().SetHook([&](const Operation& operation) {
    if (operation.kind == OperationKind::kSync) {
      disks.push_back(engine.memory().CloneAfterKill());
    }
  });
  load.Finish().value();
  engine.files().SetHook(nullptr);
  std::set<std::string> outcomes;
  for (const auto& disk : disks) {
    TestEngine recovered(1, disk);
    recovered.Open(options).value();
    recovered.Put("later", "").value();
    recovered.engine().Verify().value();
    std::string outcome = recovered.Get("b").value() == value ? "loaded: " : "";
    ChangeStream changes = recovered.Handle().ChangesSince(0).value();
    while (const auto change = changes.Next().value()) {
      EXPECT_EQ(recovered.Get(change->entry.key).value(), change->entry.value);
      outcome += std::string(change->entry.key) + (change->ends_batch ? ";" : ",");
    }
    outcomes.insert(outcome);
  }
  EXPECT_EQ(outcomes, (std::set<std::string>{"later;", "loaded: a,b,c,\xFF\xFF;later;"}));
}

TEST(BulkLoad, IsVisibleInARangeThatAScanFoundEmptyMeanwhile) {
  TestEngine engine;
  engine.Open({.auto_compaction = false}).value();
  Database database = engine.Handle();
  for (const bool deletes : {false, true}) {
    for (int i = 1'000; i < 2'000; ++i) {
      (deletes ? database.Delete(std::to_string(i)) : database.Put(std::to_string(i), "")).value();
    }
    database.Flush().value();
  }
  const auto first_key = [&database] {
    Iterator rows = database.NewIterator();
    rows.SeekToFirst();
    return std::string(rows.valid() ? rows.key() : "none");
  };
  BulkLoad load = database.BeginBulkLoad().value();
  load.Put("1900", "loaded").value();
  EXPECT_EQ(first_key(), "none");
  load.Finish().value();
  EXPECT_EQ(first_key(), "1900");
}

TEST(BulkLoad, ThatOutlivesItsDatabaseCannotTouchTheNextOnesFiles) {
  const TemporaryDirectory directory;
  Database database = Database::Open(directory.path()).value();
  BulkLoad finished = database.BeginBulkLoad().value();
  finished.Put("a", "loaded").value();
  finished.Finish().value();
  std::optional<BulkLoad> unfinished = database.BeginBulkLoad().value();
  unfinished->Put("b", "discarded").value();
  database.Close().value();

  EXPECT_EQ(unfinished->Put("c", "").error().code, ErrorCode::kClosed);
  EXPECT_EQ(Database::Open(directory.path()).error().code, ErrorCode::kBusy);
  unfinished.reset();
  database = Database::Open(directory.path()).value();
  EXPECT_EQ(database.Get("a").value(), "loaded");
  EXPECT_EQ(database.Get("b").value(), std::nullopt);
}

// Retries a failed put once, and goes on in any case. Returns whether the fault was hit.
bool LoadDespite(const Fault& fault) {
  constexpr std::uint64_t kKeys = 200;
  TestEngine engine;
  Options options = SmallOptions();
  options.compression = Compression::kNone;
  engine.Open(options).value();
  Database database = engine.Handle();
  BulkLoad load = database.BeginBulkLoad().value();
  engine.files().Plant(fault);
  for (std::uint64_t number = 0; number < kKeys; ++number) {
    const auto put = [&] { return load.Put(std::to_string(1000 + number), std::string(200, 'v')); };
    if (!put()) {
      const Result<void> retried = put();
      EXPECT_TRUE(retried || retried.error().code == fault.code);
    }
  }
  const bool was_hit = engine.files().faults_hit() > 0;
  engine.files().ClearFaults();
  const bool has_finished = load.Finish().has_value();
  EXPECT_EQ(has_finished, !was_hit || fault.kind == OperationKind::kCreate);
  EXPECT_EQ(database.Count().value(), has_finished ? kKeys : 0);
  return was_hit;
}

TEST(BulkLoad, HasEveryKeyOrFailsAfterAFailedPut) {
  for (const auto kind : {OperationKind::kCreate, OperationKind::kWrite, OperationKind::kSync}) {
    SCOPED_TRACE(Name(kind));
    Fault fault{.kind = kind, .name_part = ".sst", .code = ErrorCode::kNoSpace};
    while (LoadDespite(fault)) {
      ++fault.nth;
    }
    EXPECT_GT(fault.nth, 2u);
  }
}

}  // namespace
}  // namespace firn::bulk_load_test
