// SPDX-License-Identifier: Apache-2.0
//
// An add gives the right sum, or fails and changes nothing. Also tests lifetimes in batches.
#include <gtest/gtest.h>

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <limits>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/wait_testing.h"
#include "engine/engine_testing.h"
#include "env/testing/temporary_directory.h"
#include "env/thread_scheduler.h"
#include "firn/database.h"
#include "format/operand.h"
#include "wal/operations.h"

namespace firn::add_test {
namespace {

using std::chrono::hours;
using std::chrono::milliseconds;
using Limits = std::numeric_limits<std::int64_t>;

template <typename T>
bool IsRefused(const Result<T>& result) {
  return !result && result.error().code == ErrorCode::kInvalidArgument;
}

std::string Concatenate(std::string_view, std::optional<std::string_view> value,
                        std::string_view operand) {
  return std::string(value.value_or("")).append(operand);
}

class AddTest : public testing::Test {
 protected:
  AddTest() {
    options_.auto_compaction = false;
    options_.callbacks.merge = [this](auto&&... arguments) {
      RunAction();
      return Concatenate(arguments...);
    };
    Open();
  }

  void Open() {
    engine_.Open(options_).value();
    database_ = engine_.Handle();
  }
  void KillAndReopen() {
    database_ = {};
    engine_.CrashByKill();
    Open();
  }
  std::string Get(std::string_view key) { return database_.Get(key).value().value_or("(none)"); }
  bool Expires(const Database& keyspace, std::string_view key) {
    Iterator rows = keyspace.NewIterator();
    rows.Seek(key);
    EXPECT_EQ(rows.key(), key);
    return rows.expires().has_value();
  }

  // A write in the action would never return if the commit leader called the merge operator.
  void RunAction() {
    if (action_) {
      std::exchange(action_, nullptr)();
    }
  }

  std::function<void()> action_;  // Runs in the next call of the merge operator.
  Options options_;
  TestEngine engine_;
  Database database_;
};

TEST_F(AddTest, AcceptsWhiteSpaceAndAPlus) {
  for (const bool is_flushed : {false, true}) {
    for (const char* value : {"100", "100\n", "+100", " \t+0100\r\n"}) {
      database_.Put("k", value).value();
      if (is_flushed) {
        database_.Flush().value();
      }
      EXPECT_EQ(database_.Increment("k").value(), 101) << value;
      KillAndReopen();
      EXPECT_EQ(Get("k"), "101") << value;
    }
  }
  EXPECT_EQ(database_.Increment("missing", Limits::min()).value(), Limits::min());
  EXPECT_EQ(database_.Increment("missing", Limits::max()).value(), -1);
}

TEST_F(AddTest, RefusesAnyOtherValueAndAnOverflow) {
  const std::string large(100'000, '1');
  for (const bool is_flushed : {false, true}) {
    for (const std::string value : {"", " ", "+", "+-1", "+ 1", "1 1", "9.90", "0x1", "{\"a\":7}",
                                    "9223372036854775807", "9223372036854775808", large.c_str()}) {
      database_.Put("k", value).value();
      if (is_flushed) {
        database_.Flush().value();
      }
      const std::uint64_t sequence = database_.TakeSnapshot().sequence();
      EXPECT_TRUE(IsRefused(database_.Add("k", 1))) << value;
      EXPECT_EQ(database_.TakeSnapshot().sequence(), sequence);
      EXPECT_EQ(Get("k"), value);
    }
  }
  Database users = database_.Keyspace("users").value();
  users.Put("ann", "secret").value();
  EXPECT_EQ(users.Increment("ann").error().context,
            "cannot add to key \"ann\": its value is not a 64-bit decimal integer: check the key, "
            "or put an integer first");
  users.Put("ann", "-2").value();
  EXPECT_EQ(users.Add("ann", -Limits::max()).error().context,
            "cannot add to key \"ann\": the sum would overflow 64 bits: put a number closer to 0 "
            "first");
}

TEST_F(AddTest, SeesTheEarlierOperationsOfItsBatchWhichFailsWhole) {
  WriteBatch batch;
  for (const char* key : {"put", "delete", "range", "append", "merge"}) {
    database_.Put(key, key[0] == 'a' || key[0] == 'm' ? "4" : "text").value();
  }
  batch.Put("put", " 1");
  batch.Delete("delete");
  batch.DeleteRange("r", "s");
  batch.Append("append", "0\n");
  batch.Merge("merge", "0");
  for (const char* key : {"put", "delete", "range", "append", "merge", "put"}) {
    batch.Add(key, 2);
  }
  const auto values = [this] {
    return Get("put") + " " + Get("delete") + " " + Get("range") + " " + Get("append") + " " +
           Get("merge");
  };
  WriteBatch refused = batch;
  refused.Append("put", "x");
  refused.Add("put", 1);
  refused.Put("put", "1");
  EXPECT_TRUE(IsRefused(database_.Write(refused)));
  EXPECT_EQ(values(), "text text text 4 4");
  database_.Write(batch).value();
  EXPECT_EQ(values(), "5 2 2 42 42");
  KillAndReopen();
  EXPECT_EQ(values(), "5 2 2 42 42");
}

TEST_F(AddTest, SeesEveryKindOfWriteThatOvertakesItsRead) {
  const auto load = [this] {
    BulkLoad loading = database_.BeginBulkLoad().value();
    loading.Put("k", "30").value();
    loading.Finish().value();
  };
  const std::vector<std::pair<std::function<void()>, std::int64_t>> writes = {
      {[this] { database_.Put("k", "5").value(); }, 6},
      {[this] { database_.Delete("k").value(); }, 1},
      {[this] { database_.DeleteRange("a", "z").value(); }, 1},
      {[this] { database_.Add("k", 3).value(); }, 16},
      {[this] { database_.Append("k", "3").value(); }, 124},
      {[this] { database_.Merge("k", "4").value(); }, 125},
      {load, 31}};
  for (const bool is_flushed : {false, true}) {
    for (const auto& [write, sum] : writes) {
      database_.Put("k", "1").value();
      database_.Merge("k", "2").value();
      action_ = [&] {
        write();
        if (is_flushed) {
          database_.Flush().value();
        }
      };
      EXPECT_EQ(database_.Increment("k").value(), sum);
      EXPECT_FALSE(action_);
      KillAndReopen();
      EXPECT_EQ(Get("k"), std::to_string(sum));
    }
  }
}

TEST_F(AddTest, MergesItsOwnOperandAgainIfTheValueHasChanged) {
  database_.Put("k", "1").value();
  WriteBatch batch;
  batch.Merge("k", "0");
  batch.Add("k", 1);
  action_ = [this] {
    database_.Put("k", "2").value();
    action_ = [this] { database_.Put("unrelated", "").value(); };
  };
  database_.Write(batch).value();
  EXPECT_FALSE(action_);
  EXPECT_EQ(Get("k"), "21");
}

// The add has not seen the loaded value, so the load comes after it.
TEST_F(AddTest, DuringABulkLoadIsReplacedByTheLoad) {
  options_.memtable_bytes = 64 << 10;
  KillAndReopen();
  for (const int keys : {1, 2'000}) {  // The larger load is no batch.
    const std::string key = "k" + std::to_string(keys);
    BulkLoad load = database_.BeginBulkLoad().value();
    EXPECT_EQ(database_.Increment(key).value(), 1);
    for (int i = 0; i < keys; ++i) {
      load.Put(i == 0 ? key : key + std::to_string(10'000 + i), std::string(100, 'v')).value();
    }
    load.Finish().value();
    EXPECT_EQ(Get(key), std::string(100, 'v'));
  }
  KillAndReopen();
  EXPECT_EQ(Get("k1") + Get("k2000"), std::string(200, 'v'));
}

TEST_F(AddTest, KeepsItsSumIfAFilterChangesTheValueBelowIt) {
  options_.callbacks.filter = [](std::string_view, std::string_view key, std::string_view value) {
    using enum FilterVerdict::Action;
    return value != "100"     ? FilterVerdict{}
           : key == "deleted" ? FilterVerdict{.action = kDelete}
                              : FilterVerdict{.action = kReplace, .value = "text"};
  };
  KillAndReopen();
  for (int table = 0; table < 2; ++table) {
    database_.Put("deleted", "100").value();
    database_.Put("replaced", "100").value();
    database_.Put("expiring", "100", {.expire_after = hours(1)}).value();
    database_.Put("filtered", "100").value();
    database_.Flush().value();
  }
  for (const char* key : {"deleted", "replaced", "expiring"}) {
    EXPECT_EQ(database_.Increment(key).value(), 101);
  }
  engine_.engine().CompactLevel(0).value();
  ASSERT_EQ(Get("filtered"), "text");
  EXPECT_EQ(Get("deleted") + " " + Get("replaced") + " " + Get("expiring"), "101 101 101");
  KillAndReopen();
  EXPECT_EQ(Get("deleted") + " " + Get("replaced") + " " + Get("expiring"), "101 101 101");
  EXPECT_TRUE(Expires(database_, "expiring"));
}

TEST_F(AddTest, KeepsTheExpiryOfItsValueAcrossACompactionAndACrash) {
  for (const char* key : {"bare", "padded", "text"}) {
    database_
        .Put(key,
             key[0] == 'b'   ? "5"
             : key[0] == 'p' ? "5\n"
                             : "x",
             {.expire_after = hours(1)})
        .value();
  }
  for (int table = 0; table < 2; ++table) {
    database_.Put("other", "").value();
    database_.Flush().value();
  }
  for (int sum = 6; sum < 9; ++sum) {
    EXPECT_EQ(database_.Increment("bare").value(), sum);
    EXPECT_EQ(database_.Increment("padded").value(), sum);
  }
  engine_.scheduler().Advance(hours(2));
  engine_.engine().CompactLevel(0).value();
  KillAndReopen();
  EXPECT_EQ(Get("bare") + Get("padded"), "(none)(none)");
  EXPECT_EQ(database_.Increment("text").value(), 1);
  EXPECT_FALSE(Expires(database_, "text"));
}

TEST_F(AddTest, InATransactionIsCheckedByItsReadsAndItsCommit) {
  database_.Put("padded", "100\n").value();
  database_.Put("text", "x").value();
  database_.Flush().value();
  Transaction reading = database_.Begin();
  reading.Add("padded", 1);
  reading.Add("padded", 1);
  reading.Add("text", 1);
  EXPECT_EQ(reading.Get("padded").value(), "102");
  const Error error = reading.Get("text").error();
  EXPECT_TRUE(reading.Contains("text").value());
  Iterator rows = reading.NewIterator();
  rows.SeekToFirst();
  EXPECT_EQ(rows.value(), "102");
  rows.Next();
  EXPECT_TRUE(IsRefused(rows.status()));
  EXPECT_EQ(reading.Commit().error().Describe(), error.Describe());
  EXPECT_EQ(Get("padded"), "100\n");

  // The value at the commit decides, and the add has read nothing.
  for (const char* value : {"7", "y"}) {
    Transaction blind = database_.Begin();
    blind.Add("text", 1);
    database_.Put("text", value).value();
    EXPECT_EQ(IsRefused(blind.Commit()), value[0] == 'y');
    EXPECT_EQ(Get("text"), value[0] == 'y' ? "y" : "8");
  }

  // A retry might not add at all.
  Transaction outdated = database_.Begin();
  outdated.Get("is counter").value();
  outdated.Add("text", 1);
  database_.Put("is counter", "no").value();
  EXPECT_EQ(outdated.Commit().error().code, ErrorCode::kConflict);
}

TEST_F(AddTest, ThatIsReplayedKeepsItsMeaning) {
  std::string operations;
  for (const auto& [key, value] :
       {std::pair("padded", "100\n"), std::pair("largest", "9223372036854775807")}) {
    database_.Put(key, value).value();
    EncodePut(operations, key, WithWriteTime(EncodeOperand(OperandKind::kAdd, "1"), UnixTime(1)),
              Kind::kMerge);
  }
  database_.Flush().value();
  CommitRequest request;
  request.operations = operations;
  request.is_replayed = true;
  engine_.engine().Write(request, {}).value();
  KillAndReopen();
  EXPECT_EQ(database_.Increment("padded").value(), 2);
  EXPECT_EQ(database_.Increment("largest").value(), Limits::min() + 1);
}

TEST_F(AddTest, ReachesFollowersAsAnAddToABareInteger) {
  options_.keep_changes_for = hours(1);
  KillAndReopen();
  database_.Put("k", "+5\n").value();
  const std::uint64_t sequence = database_.TakeSnapshot().sequence();
  database_.Add("k", 1).value();
  database_.Add("k", 2).value();
  ChangeStream changes = database_.ChangesSince(sequence).value();
  std::string seen;
  while (const std::optional<Change> change = changes.Next().value()) {
    seen += change->entry.kind == BatchEntry::Kind::kAdd ? "add " : "put ";
    seen.append(change->entry.value).append(change->ends_batch ? ";" : ",");
  }
  EXPECT_EQ(seen, "put 5,add 1;add 2;");
}

TEST_F(AddTest, ABatchStartsALifetimeAtEachWrite) {
  WriteBatch batch;
  batch.PutWithExpiry("put", "1", hours(1));
  batch.AddWithExpiry("add", 1, hours(2));
  batch.AppendWithExpiry("append", "1", kNeverExpires);
  batch.MergeWithExpiry("merge", "1", hours(4));
  batch.PutWithExpiry("over", "1", milliseconds::min());
  batch.Put("plain", "1");
  std::vector<std::optional<milliseconds>> lifetimes;
  batch.ForEach([&](const BatchEntry& entry) {
    EXPECT_EQ(entry.value, "1");
    EXPECT_FALSE(entry.expires);
    lifetimes.push_back(entry.expire_after);
  });
  EXPECT_EQ(lifetimes, (std::vector<std::optional<milliseconds>>{
                           hours(1), hours(2), kNeverExpires, hours(4), hours(0), std::nullopt}));
  WriteBatch copy;
  copy.Append(batch);
  for (const WriteBatch& written : {batch, copy}) {
    engine_.scheduler().Advance(hours(5));
    database_.Write(written).value();
    KillAndReopen();
    engine_.scheduler().Advance(std::chrono::minutes(59));
    EXPECT_EQ(Get("put") + Get("over"), "1(none)");
    engine_.scheduler().Advance(std::chrono::minutes(2));
    EXPECT_EQ(Get("put") + Get("add"), "(none)1");
  }
}

TEST_F(AddTest, EveryWriteCanBePermanentInAKeyspaceWithALifetime) {
  // The second lifetime ends beyond the last time that can be stored.
  for (const milliseconds never : {kNeverExpires, kNeverExpires - hours(1)}) {
    const WriteOptions options{.expire_after = never};
    Database brief = database_.Keyspace("brief", {.expire_after = hours(1)}).value();
    brief.Put("put", "1", options).value();
    brief.Add("add", 1, options).value();
    brief.Increment("increment", 1, options).value();
    brief.Append("append", "1", options).value();
    brief.Merge("merge", "1", options).value();
    WriteBatch batch;
    batch.PutWithExpiry("batch put", "1", never);
    batch.AddWithExpiry("batch add", 1, never);
    batch.AppendWithExpiry("batch append", "1", never);
    batch.MergeWithExpiry("batch merge", "1", never);
    brief.Write(batch).value();
    for (const std::string name : {"commit", "section"}) {
      Transaction transaction = brief.Begin();
      if (name == "section") {
        transaction.SetWriteOptions(options);
      }
      transaction.Put(name + " put", "1");
      transaction.Add(name + " add", 1);
      transaction.Append(name + " append", "1");
      transaction.Merge(name + " merge", "1");
      transaction.Commit(name == "commit" ? options : WriteOptions{}).value();
    }
    brief.Add("default", 1).value();
    brief.Add("default", 1, options).value();
    brief = {};
    KillAndReopen();
    brief = database_.Keyspace("brief").value();
    EXPECT_EQ(brief.Count({}).value(), 18u);
    for (const auto [key, value] : brief.Scan()) {
      EXPECT_EQ(Expires(brief, key), key == "default") << key;
    }
    database_.DropKeyspace("brief").value();
  }
}

TEST_F(AddTest, APermanentPutOfABatchHasTheLimitOfAPut) {
  const std::string largest(kValueBytesMax, 'v');
  for (const milliseconds lifetime : {milliseconds(hours(1)), kNeverExpires}) {
    WriteBatch batch;
    batch.PutWithExpiry("k", largest, lifetime);
    EXPECT_EQ(IsRefused(database_.Write(batch)), lifetime != kNeverExpires);
  }
  EXPECT_TRUE(Get("k") == largest);
}

TEST(AddOnThreads, WaitsForTheCommitOfABulkLoadOnlyWithinItsRange) {
  const auto files = std::make_shared<FaultyFileSystem>(std::make_shared<MemoryFileSystem>());
  const std::shared_ptr<Engine> engine =
      Engine::Open({.files = files, .scheduler = MakeThreadScheduler()}, kTestDirectory, {})
          .value();
  Database database = DatabaseOf(engine);
  const auto adds_at_once = [&engine](std::string_view key) {
    WriteBatch batch;
    batch.Add(key, 1);
    JoinedWrite write;
    write.request.operations = batch.encoded();
    engine->WriteTogether(std::array{&write});
    return write.outcome.has_value();
  };
  database.Put("loaded", "5").value();
  BulkLoad load = database.BeginBulkLoad().value();
  load.Put("loaded", "100").value();
  database.Add("other", 1).value();
  database.Flush().value();
  std::future<Result<std::int64_t>> late;
  files->SetHook([&, loader = std::this_thread::get_id()](const Operation& operation) {
    if (std::this_thread::get_id() == loader && operation.kind == OperationKind::kSync &&
        operation.path.contains("MANIFEST") && !late.valid()) {
      late = std::async(std::launch::async, [&database] { return database.Increment("loaded"); });
      database.Put("new", "1").value();
      EXPECT_TRUE(adds_at_once("new"));
      EXPECT_EQ(database.Get("loaded").value(), "5");  // Also brings the value into memory.
      EXPECT_FALSE(adds_at_once("loaded"));
    }
  });
  load.Finish().value();
  EXPECT_EQ(late.get().value(), 101);
  EXPECT_EQ(database.Get("loaded").value(), "101");
  database.Close().value();
}

// The merge is lost, and without it the add would have succeeded.
TEST(AddOnThreads, IsRefusedOnlyOnceTheValueIsDurable) {
  std::atomic<bool> has_read{false};
  Options options;
  options.callbacks.merge = [&has_read](auto&&... arguments) {
    has_read = true;
    return Concatenate(arguments...);
  };
  TestEngine engine;
  engine.Open(options).value();
  Database database = engine.Handle();
  database.Put("k", "1").value();
  engine.files().Plant({.kind = OperationKind::kSync, .name_part = ".wal"});
  std::future<Result<void>> added;
  std::atomic<bool> is_adding{false};
  engine.files().SetHook([&](const Operation& operation) {
    if (operation.kind == OperationKind::kSync && !is_adding.exchange(true)) {
      added = std::async(std::launch::async, [&database] {
        return database.Add("k", 1, {.durability = Durability::kProcess});
      });
      WaitUntil([&has_read] { return has_read.load(); });
    }
  });
  EXPECT_FALSE(database.Merge("k", "text", {.durability = Durability::kDisk}));
  EXPECT_EQ(added.get().error().code, ErrorCode::kIo);
  engine.files().SetHook(nullptr);
}

TEST(AddOnThreads, GivesEachSumOnceBesideRefusalsMergesAndFlushes) {
  constexpr int kThreads = 4;
  constexpr int kRounds = 300;
  const TemporaryDirectory directory;
  Options options;
  options.memtable_bytes = 16 << 10;
  options.callbacks.merge = Concatenate;
  Database database = Database::Open(directory.path(), options).value();
  database.Put("text", "x").value();
  std::vector<std::future<std::vector<std::int64_t>>> threads;
  threads.reserve(kThreads);
  for (int thread = 0; thread < kThreads; ++thread) {
    threads.push_back(std::async(std::launch::async, [&, thread] {
      const WriteOptions write{.durability =
                                   thread % 2 == 0 ? Durability::kDisk : Durability::kProcess};
      std::vector<std::int64_t> sums;
      WriteBatch refused;
      refused.Add("n", 1'000'000);
      refused.Add("text", 1);
      for (int round = 0; round < kRounds; ++round) {
        sums.push_back(database.Increment("n", 1, write).value());
        EXPECT_TRUE(IsRefused(database.Write(refused, write)));
        database.Merge("n", "", write).value();
        database.Put(std::to_string(round), std::string(200, 'v'), write).value();
      }
      return sums;
    }));
  }
  std::set<std::int64_t> sums;
  for (auto& thread : threads) {
    const auto own = thread.get();
    sums.insert(own.begin(), own.end());
  }
  EXPECT_EQ(sums.size(), std::size_t{kThreads} * kRounds);
  EXPECT_EQ(database.Get("n").value(), std::to_string(kThreads * kRounds));
}

}  // namespace
}  // namespace firn::add_test
