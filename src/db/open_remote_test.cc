// SPDX-License-Identifier: Apache-2.0
//
// What a Database asks of a cluster: round trips, checks, holds and repeated attempts.
#include "db/open_remote.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "base/check.h"
#include "db/remote/connection_testing.h"
#include "db/remote/kept_rows.h"

namespace firn {
namespace {

class OnACluster : public ::testing::Test {
 protected:
  void Fill(int count) {
    for (int i = 0; i < count; ++i) {
      cluster_->rows[std::to_string(100'000 + i)] = "v";
    }
  }
  static Result<void> ReadTwoAndWrite(Transaction& transaction) {
    FIRN_TRY(transaction.Get("a"));
    FIRN_TRY(transaction.Get("b"));
    transaction.Put("z", "1");
    return {};
  }
  Result<void> Transact(const std::function<Result<void>(Transaction&)>& body) {
    attempts_ = 0;
    return database_.Transact([&](Transaction& transaction) {
      ++attempts_;
      return body(transaction);
    });
  }

  const std::shared_ptr<remote::ScriptedConnection> cluster_ =
      std::make_shared<remote::ScriptedConnection>();
  Database database_ =
      DatabaseOf(std::make_shared<remote::RemoteDatabase>(remote::RemoteDatabase::Setup{
          .connection = cluster_, .clock = std::make_shared<ManualClock>()}));
  int attempts_ = 0;
};

TEST_F(OnACluster, AShortScanTakesOneRoundTripAndNoSnapshot) {
  Fill(10);
  Iterator rows = database_.NewIterator();
  rows.SeekToLast();
  rows.Prev();
  EXPECT_EQ(rows.key(), "100008");
  rows.Seek("100003");
  EXPECT_EQ(rows.key(), "100003");
  EXPECT_EQ(cluster_->reads, 1);
  EXPECT_EQ(cluster_->open_snapshots, 0);
}

TEST_F(OnACluster, ALongScanReadsAheadInBothDirections) {
  Fill(10'000);
  for (const bool reverse : {false, true}) {
    cluster_->reads = 0;
    ScanRange rows = database_.Scan({.reverse = reverse});
    EXPECT_EQ(std::ranges::distance(rows.begin(), rows.end()), 10'000);
    EXPECT_EQ(cluster_->reads, 4);
    EXPECT_EQ(cluster_->open_snapshots, 1);
  }
  EXPECT_EQ(cluster_->open_snapshots, 0);
}

TEST_F(OnACluster, AScanThatStopsEarlyFetchesFewRows) {
  Fill(10'000);
  database_.NewIterator().SeekToFirst();
  EXPECT_EQ(cluster_->rows_sent, 32U);
}

TEST_F(OnACluster, ATransactionGetsEachKeyOnce) {
  cluster_->rows = {{"a", "1"}, {"b", "2"}, {"c", "3"}};
  Transaction transaction = database_.Begin();
  cluster_->queries = 0;
  transaction.MultiGet(std::vector<std::string_view>{"a", "x"}).value();
  EXPECT_EQ(transaction.MultiGet(std::vector<std::string_view>{"x", "b", "a"}).value(),
            (std::vector<std::optional<std::string>>{std::nullopt, "2", "1"}));
  transaction.Append("a", "+");
  EXPECT_EQ(transaction.Get("a").value(), "1+");
  EXPECT_TRUE(transaction.Contains("b").value());
  EXPECT_FALSE(transaction.Contains("y").value());
  EXPECT_EQ(transaction.Get("y").value(), std::nullopt);
  EXPECT_EQ(cluster_->queries, 4U);
  EXPECT_TRUE(transaction.Contains("c").value());
  EXPECT_EQ(transaction.Get("c").value(), "3");
  transaction.For(database_.Keyspace("other").value()).Get("b").value();
  EXPECT_EQ(cluster_->queries, 7U);
}

TEST_F(OnACluster, ATransactionReadsItsPagesAgainAndChecksOnlyWhatItVisits) {
  cluster_->rows = {{"a", "1"}, {"c", "2"}, {"e", "3"}, {"g", "4"}};
  Transaction transaction = database_.Begin();
  transaction.NewIterator().SeekToFirst();
  cluster_->reads = 0;
  EXPECT_EQ(transaction.Get("g").value(), "4");
  EXPECT_EQ(transaction.Get("x").value(), std::nullopt);
  for (const bool reverse : {false, true}) {
    ScanRange rows = transaction.Scan({.lower = "b", .upper = "d", .reverse = reverse});
    EXPECT_EQ(std::ranges::distance(rows.begin(), rows.end()), 1);
  }
  EXPECT_EQ(cluster_->reads, 0);
  transaction.Get("").value();  // A real cluster refuses this key.
  EXPECT_EQ(cluster_->reads, 1);
  transaction.Put("z", "");
  transaction.Commit().value();
  EXPECT_EQ(cluster_->checked, "[,a+)=1 [b,d)=1 g=1 x=0 ");
}

TEST_F(OnACluster, ATransactionFetchesValuesThatItHasOnlyCounted) {
  Fill(2'000);
  Transaction transaction = database_.Begin();
  for (int round = 0; round < 2; ++round) {
    cluster_->reads = 0;
    EXPECT_EQ(transaction.Count().value(), 2'000U);
    ScanRange rows = transaction.Scan({.reverse = round == 1});
    int values = 0;
    for (const auto [key, value] : rows) {
      values += value == "v" ? 1 : 0;
    }
    EXPECT_EQ(values, 2'000);
    EXPECT_EQ(cluster_->reads, round == 0 ? 6 : 0);
  }
}

TEST_F(OnACluster, ATransactionKeepsItsLatestRowsWithinALimit) {
  for (const char* key : {"a", "b", "c"}) {
    cluster_->rows[key] = std::string(remote::kKeptRowsBytesMax * 2 / 5, 'v');
  }
  cluster_->rows["huge"] = std::string(remote::kKeptRowsBytesMax, 'v');
  Transaction transaction = database_.Begin();
  std::string fetched;
  for (const char* key : {"a", "b", "a", "c", "huge", "huge", "c", "a"}) {
    cluster_->reads = 0;
    EXPECT_TRUE(transaction.Get(key).value() == cluster_->rows[key]);
    fetched += cluster_->reads > 0 ? std::string(key) + " " : "";
  }
  EXPECT_EQ(fetched, "a b c huge huge a ");
}

TEST_F(OnACluster, AMultiGetOfLargeValuesSendsEachKeyOnlyAFewTimes) {
  Fill(500);
  cluster_->page_rows = 1;
  std::vector<std::string_view> keys;
  keys.reserve(cluster_->rows.size());
  for (const auto& [key, value] : cluster_->rows) {
    keys.push_back(key);
  }
  EXPECT_EQ(std::ranges::count(database_.MultiGet(keys).value(), "v"), 500);
  EXPECT_LE(cluster_->queries, 1'500U);
}

TEST_F(OnACluster, ACountStartsAgainAfterALossUnlessTheCallerChoseItsSnapshot) {
  Fill(100);
  cluster_->page_rows = 30;
  cluster_->losses = 1;
  EXPECT_EQ(database_.Count().value(), 100U);
  const Snapshot snapshot = database_.TakeSnapshot();
  cluster_->losses = 1;
  EXPECT_EQ(database_.Count({.snapshot = &snapshot}).error().code, ErrorCode::kSnapshotLost);
}

TEST_F(OnACluster, OnlyAReadThatStartsAgainByItselfMayLeaveASilentMemberEarly) {
  Fill(100);
  cluster_->page_rows = 30;
  EXPECT_TRUE(database_.Count() && cluster_->could_restart);
  Iterator rows = database_.NewIterator();
  for (rows.SeekToFirst(); rows.valid(); rows.Next()) {
    EXPECT_FALSE(cluster_->could_restart);
  }
  EXPECT_TRUE(Transact(ReadTwoAndWrite) && cluster_->could_restart);
  Transaction transaction = database_.Begin();
  EXPECT_TRUE(ReadTwoAndWrite(transaction) && !cluster_->could_restart);
  const Snapshot snapshot = database_.TakeSnapshot();
  EXPECT_TRUE(database_.Count({.snapshot = &snapshot}) && !cluster_->could_restart);
}

TEST_F(OnACluster, ACommitChecksEachVisitedRowOnce) {
  cluster_->rows = {{"a", ""}, {"b", ""}, {"d", ""}, {"f", ""}, {"x", ""}};
  Transaction transaction = database_.Begin();
  transaction.Put("c", "own");
  for (const char* expected : {"a", "b", "c"}) {
    Iterator first = transaction.NewIterator();
    first.SeekToFirst();
    EXPECT_EQ(first.key(), expected);
    transaction.Delete(first.key());
  }
  EXPECT_TRUE(transaction.Contains("f").value());
  EXPECT_FALSE(transaction.Contains("g").value());
  transaction.NewIterator().SeekToLast();
  transaction.Commit().value();
  EXPECT_EQ(cluster_->checked, "[,c+)=2 f=1 g=0 [x,)=1 ");
}

TEST_F(OnACluster, ATransactionDoesNotReadTheRangesThatItHasDeleted) {
  Fill(1'000);
  Transaction transaction = database_.Begin();
  transaction.DeleteRange("", "100999");
  transaction.DeleteRange("2", std::nullopt);
  transaction.Put("100500", "own");
  EXPECT_EQ(transaction.Count().value(), 2U);
  ScanRange rows = transaction.Scan({.lower = "2", .reverse = true});
  EXPECT_TRUE(rows.begin() == rows.end());
  transaction.Commit().value();
  EXPECT_EQ(cluster_->checked, "[100999,)=1 ");
}

TEST_F(OnACluster, IteratorsOfATransactionMoveOnOtherThreads) {
  Fill(30);
  Transaction transaction = database_.Begin();
  std::vector<std::thread> threads;
  for (int i = 0; i < 4; ++i) {
    Iterator rows = transaction.NewIterator({.upper = "2"});
    rows.SeekToFirst();
    threads.emplace_back([rows = std::move(rows)]() mutable {
      for (int seek = 0; seek < 500; ++seek) {
        rows.Seek(std::to_string(100'000 + seek * 7 % 30));
        rows.Next();
      }
    });
  }
  for (int i = 0; i < 500; ++i) {
    transaction.Put("2" + std::to_string(i), "own");
    transaction.DeleteRange("3", "4");
  }
  std::ranges::for_each(threads, &std::thread::join);
  transaction.Commit().value();
  EXPECT_EQ(cluster_->checked, "[,2)=30 ");
}

TEST_F(OnACluster, TransactRunsAgainAfterALossWhateverTheBodyMakesOfIt) {
  for (const Result<void>& reaction : {Result<void>(), Result<void>(Error{ErrorCode::kIo})}) {
    cluster_->losses = 1;
    EXPECT_TRUE(Transact(
        [&](Transaction& each) { return ReadTwoAndWrite(each) ? Result<void>() : reaction; }));
    EXPECT_EQ(attempts_, 2);
  }
  cluster_->losses = 1'000;
  EXPECT_EQ(Transact(ReadTwoAndWrite).error().code, ErrorCode::kSnapshotLost);
}

TEST_F(OnACluster, TransactNeverRunsAgainAfterAnUnknownOutcome) {
  cluster_->commit_failures = 1;
  cluster_->commit_error = ErrorCode::kUnknownOutcome;
  EXPECT_EQ(Transact(ReadTwoAndWrite).error().code, ErrorCode::kUnknownOutcome);
  EXPECT_EQ(attempts_, 1);
}

TEST_F(OnACluster, ARepeatedAttemptFetchesItsKeysTogether) {
  cluster_->commit_failures = 1;
  Transact(ReadTwoAndWrite).value();
  EXPECT_EQ(cluster_->reads, 3);
  EXPECT_EQ(cluster_->checked, "a=0 b=0 ");
}

TEST_F(OnACluster, AHoldCoversWholeScansAndEndsWithItsAttempt) {
  cluster_->rows = {{"job1", ""}, {"job2", ""}};
  cluster_->commit_failures = 2;
  std::vector<std::string> holds;
  Transact([&](Transaction& transaction) {
    transaction.NewIterator({.prefix = "job"}).SeekToFirst();
    holds.push_back(cluster_->held);
    return ReadTwoAndWrite(transaction);
  }).value();
  EXPECT_EQ(holds.front(), "");
  EXPECT_EQ(holds.back(), "[a,a+) [b,b+) [job,joc) [z,z+) ");
  EXPECT_EQ(cluster_->held, "");
}

TEST_F(OnACluster, AHoldCoversAMarginOfAScanAndNamesTheWrittenKeys) {
  cluster_->rows = {{"job/1234", ""}, {"job/5678", ""}};
  const auto hold_of = [&](bool is_reverse) {
    cluster_->commit_failures = 1;
    std::string hold;
    Transact([&](Transaction& transaction) {
      Iterator jobs = transaction.NewIterator({.prefix = "job/"});
      is_reverse ? jobs.SeekToLast() : jobs.SeekToFirst();
      transaction.Put(jobs.key(), "taken");
      hold = cluster_->held;
      return jobs.status();
    }).value();
    return hold;
  };
  EXPECT_EQ(hold_of(false), "[job/,job/13) [job/1234,job/1234+) ");
  EXPECT_EQ(hold_of(true), "[job/56,job0) [job/5678,job/5678+) ");
}

TEST_F(OnACluster, HoldsThatDoNotHelpBecomeRare) {
  cluster_->commit_failures = 16;
  std::vector<int> holds;
  Transact([&](Transaction& transaction) -> Result<void> {
    FIRN_TRY(ReadTwoAndWrite(transaction));
    if (!cluster_->held.empty()) {
      holds.push_back(attempts_);
    }
    return {};
  }).value();
  EXPECT_EQ(holds, (std::vector{2, 3, 4, 8, 16}));
}

TEST_F(OnACluster, ABodyThatConflictsWithItselfNeitherWaitsForItsHoldNorRunsForEver) {
  cluster_->commit_failures = 1'000;
  const Result<void> outcome = Transact([&](Transaction& transaction) -> Result<void> {
    FIRN_TRY(ReadTwoAndWrite(transaction));
    return database_.Put("a", "outside");
  });
  EXPECT_EQ(outcome.error().code, ErrorCode::kConflict);
  EXPECT_EQ(attempts_, 32);
  EXPECT_EQ(cluster_->delayed_writes, 0);
}

TEST_F(OnACluster, OnlyLateHoldsOutlastAWriteOutsideTheTransaction) {
  cluster_->commit_failures = 12;
  Transact([&](Transaction& transaction) -> Result<void> {
    FIRN_TRY(ReadTwoAndWrite(transaction));
    return database_.Put("log", "outside");
  }).value();
  EXPECT_EQ(cluster_->delayed_writes, 1);
}

TEST_F(OnACluster, OnlyTheHandleOfTheUrlsKeyspaceClosesTheConnection) {
  Database root = DatabaseOf(std::make_shared<remote::RemoteDatabase>(remote::RemoteDatabase::Setup{
      .connection = cluster_, .root = remote::OpenKeyspaceOn(*cluster_, "k", true, {}).value()}));
  Database same = root.Keyspace("k").value();
  same.Close().value();
  EXPECT_TRUE(root.is_open());
  root.Close().value();
  EXPECT_EQ(same.Get("a").error().code, ErrorCode::kClosed);
}

TEST_F(OnACluster, HandlesOfADirectoryAndAClusterRefuseEachOther) {
  Database local = Database::Open("local", {.in_memory = true}).value();
  for (const auto& [own, other] : {std::pair(&local, &database_), std::pair(&database_, &local)}) {
    const Snapshot snapshot = other->TakeSnapshot();
    EXPECT_EQ(own->Get("a", {.snapshot = &snapshot}).error().code, ErrorCode::kInvalidArgument);
    EXPECT_EQ(own->Count({.snapshot = &snapshot}).error().code, ErrorCode::kInvalidArgument);
    EXPECT_EQ(own->Begin().For(*other).Get("a").error().code, ErrorCode::kInvalidArgument);
    WriteBatch batch;
    batch.For(*other).Put("a", "1");
    EXPECT_EQ(own->Write(batch).error().code, ErrorCode::kInvalidArgument);
  }
}

TEST_F(OnACluster, EachCallAboutFilesSaysThatItIsNotSupported) {
  for (const Error& error :
       {database_.Flush().error(), database_.CompactRange().error(),
        database_.CompactLevel(0).error(), database_.Checkpoint("copy").error(),
        database_.Backup("copy").error(), database_.Verify().error(), database_.SetScrub().error(),
        database_.BeginBulkLoad().error(), database_.Merge("a", "1").error(),
        database_.Put("a", "1", {.applied_index = 1}).error()}) {
    EXPECT_EQ(error.code, ErrorCode::kUnsupported);
    EXPECT_NE(error.context.find("is not supported on a cluster: "), std::string::npos);
  }
  EXPECT_TRUE(database_.Levels().empty());
}

}  // namespace
}  // namespace firn
