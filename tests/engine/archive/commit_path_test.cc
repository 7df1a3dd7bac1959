// SPDX-License-Identifier: Apache-2.0
//
// The commit leader, for which all writers wait, does not wait for the store.
#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "engine/archive/archive_testing.h"
#include "firn/transaction.h"

namespace firn::commit_path_test {
namespace {

using namespace archive_testing;

// Every table turns cold, and the disk caches nothing.
class ColdCommit : public testing::Test {
 protected:
  ColdCommit() {
    archive_.options = {.memtable_bytes = 1 << 20, .auto_compaction = false};
    archive_.setup.pace.local_bytes_min = archive_.setup.options.local_bytes_max = 4;
    archive_.Open().value();
    WriteColdTable("a", "7");
  }
  ~ColdCommit() override { archive_.store->SetHook(nullptr); }

  void WriteColdTable(const std::string& key, const std::string& value) {
    database().Put(key, value).value();
    for (std::uint64_t i = 0; i < 100; ++i) {
      database().Put(KeyOf(i), NoiseOf(i, 500)).value();
    }
    database().Flush().value();
    archive_.Run(3s);
  }

  // A commit has to download a block, to see that the newer table has no key in the scanned range.
  Transaction BeginBeforeAColdTable() {
    Transaction transaction = database().Begin();
    EXPECT_EQ(transaction.Get("a").value(), "7");
    Iterator absent = transaction.NewIterator({.prefix = "c"});
    absent.SeekToFirst();
    transaction.Put("result", "1");
    WriteColdTable("b", "other");
    return transaction;
  }

  // A write in `action` would never return if the download ran on the commit leader.
  void DuringNextDownload(std::function<void()> action) {
    action_ = std::move(action);
    archive_.store->SetHook([this](StoreRequest request, std::string_view name) {
      if (action_ && request == StoreRequest::kGet && name.starts_with(kTablesPrefix)) {
        std::exchange(action_, nullptr)();
      }
      return StoreFault::kNone;
    });
  }

  Database& database() { return archive_.database; }

  std::function<void()> action_;
  TestArchive archive_;
};

TEST_F(ColdCommit, OthersWriteWhileAnAddDownloadsItsValueOnce) {
  DuringNextDownload([this] { database().Put("unrelated", "x").value(); });
  EXPECT_EQ(database().Increment("a").value(), 8);
  EXPECT_FALSE(action_);
  const std::uint64_t before = archive_.Gets();
  for (int i = 0; i < 99; ++i) {
    database().Add("a", 1).value();
    archive_.scheduler->Advance(1ms);
  }
  EXPECT_EQ(database().Get("a").value(), "107");
  EXPECT_EQ(archive_.Gets(), before);
}

TEST_F(ColdCommit, AnAddSeesAWriteThatTurnsColdDuringItsDownload) {
  DuringNextDownload([this] {
    WriteColdTable("a", "20");
    action_ = [this] { database().Put("unrelated", "x").value(); };
  });
  EXPECT_EQ(database().Increment("a").value(), 21);
}

TEST_F(ColdCommit, OthersWriteWhileATransactionValidatesAgainstAColdTable) {
  Transaction transaction = BeginBeforeAColdTable();
  DuringNextDownload([this] { database().Put("unrelated", "x").value(); });
  ASSERT_ARCHIVE_OK(transaction.Commit());
  EXPECT_FALSE(action_);
  EXPECT_EQ(database().Get("result").value(), "1");
}

TEST_F(ColdCommit, AWriteInAColdTableConflicts) {
  Transaction transaction = BeginBeforeAColdTable();
  WriteColdTable("a", "8");
  EXPECT_EQ(transaction.Commit().error().code, ErrorCode::kConflict);
}

TEST_F(ColdCommit, AWriteDuringTheValidationConflicts) {
  Transaction transaction = BeginBeforeAColdTable();
  DuringNextDownload([this] { database().Put("a", "8").value(); });
  EXPECT_EQ(transaction.Commit().error().code, ErrorCode::kConflict);
}

TEST_F(ColdCommit, AWriteThatIsFlushedDuringTheValidationConflicts) {
  Transaction transaction = BeginBeforeAColdTable();
  DuringNextDownload([this] {
    database().Put("a", "8").value();
    database().Flush().value();
  });
  EXPECT_EQ(transaction.Commit().error().code, ErrorCode::kConflict);
}

TEST_F(ColdCommit, AnInsertDuringTheValidationConflicts) {
  Transaction transaction = BeginBeforeAColdTable();
  DuringNextDownload([this] { database().Put("c1", "new").value(); });
  EXPECT_EQ(transaction.Commit().error().code, ErrorCode::kConflict);
}

TEST_F(ColdCommit, ARangeDeleteDuringTheValidationConflicts) {
  Transaction transaction = BeginBeforeAColdTable();
  DuringNextDownload([this] { database().DeleteRange("a", "b").value(); });
  EXPECT_EQ(transaction.Commit().error().code, ErrorCode::kConflict);
}

TEST_F(ColdCommit, AnInsertInAColdTableConflicts) {
  Transaction transaction = BeginBeforeAColdTable();
  WriteColdTable("c1", "new");
  EXPECT_EQ(transaction.Commit().error().code, ErrorCode::kConflict);
}

TEST_F(ColdCommit, ABulkLoadDuringTheValidationConflicts) {
  Transaction transaction = BeginBeforeAColdTable();
  BulkLoad load = database().BeginBulkLoad().value();
  load.Put("a", "8").value();
  DuringNextDownload([&load] { load.Finish().value(); });
  EXPECT_EQ(transaction.Commit().error().code, ErrorCode::kConflict);
}

TEST_F(ColdCommit, AnOutageFailsOnlyTheTransaction) {
  Transaction transaction = BeginBeforeAColdTable();
  archive_.store->SetUnreachable(true);
  EXPECT_EQ(transaction.Commit().error().code, ErrorCode::kUnavailable);
  EXPECT_EQ(database().Get("result").value(), std::nullopt);
  ASSERT_ARCHIVE_OK(database().Put("unrelated", "x"));
}

}  // namespace
}  // namespace firn::commit_path_test
