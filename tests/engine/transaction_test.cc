// SPDX-License-Identifier: Apache-2.0
//
// Tests transaction isolation, conflict detection and serializability.
#include <gtest/gtest.h>

#include <atomic>
#include <map>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "base/random.h"
#include "engine/engine_testing.h"
#include "env/testing/temporary_directory.h"
#include "firn/database.h"

namespace firn::transaction_test {
namespace {

std::map<std::string, std::string> ReadAll(ScanRange range) {
  std::map<std::string, std::string> content;
  for (auto [key, value] : range) {
    content.emplace(key, value);
  }
  range.status().value();
  return content;
}

class Transactions : public testing::Test {
 protected:
  Transactions() : database_(Database::Open(directory_.path()).value()) {}

  TemporaryDirectory directory_;
  Database database_;
};

TEST_F(Transactions, SeeTheirSnapshotAndTheirOwnWrites) {
  for (const char* key : {"a", "b", "c", "d"}) {
    database_.Put(key, "old").value();
  }
  Transaction transaction = database_.Begin();
  database_.Put("a", "somebody else").value();
  database_.Put("aa", "somebody else").value();
  transaction.Put("b", "mine");
  transaction.Delete("c");
  transaction.Append("d", "er");
  transaction.Add("n", 5);
  EXPECT_EQ(transaction.Get("b").value(), "mine");
  EXPECT_EQ(transaction.Get("c").value(), std::nullopt);
  EXPECT_EQ(transaction.Get("d").value(), "older");
  using Content = std::map<std::string, std::string>;
  EXPECT_EQ(ReadAll(transaction.Scan()),
            (Content{{"a", "old"}, {"b", "mine"}, {"d", "older"}, {"n", "5"}}));
  transaction.DeleteRange("b", "e");
  transaction.Put("c", "again");
  EXPECT_EQ(ReadAll(transaction.Scan({.reverse = true})),
            (Content{{"a", "old"}, {"c", "again"}, {"n", "5"}}));
  EXPECT_EQ(database_.Get("b").value(), "old");
}

TEST_F(Transactions, ConflictWhenTheirReadSetChanges) {
  database_.Put("a", "1").value();
  const auto conflicts = [this](auto&& read, auto&& change) {
    Transaction transaction = database_.Begin();
    read(transaction);
    transaction.Put("result", "1");
    change();
    const Result<void> committed = transaction.Commit();
    EXPECT_TRUE(committed || committed.error().code == ErrorCode::kConflict);
    return !committed;
  };
  const auto read_a = [](Transaction& transaction) { transaction.Get("a").value(); };
  const auto read_absent = [](Transaction& transaction) { transaction.Get("absent").value(); };
  const auto scan = [](Transaction& transaction) {
    ReadAll(transaction.Scan({.lower = "a", .upper = "c"}));
  };
  EXPECT_FALSE(conflicts(read_a, [] {}));
  EXPECT_FALSE(conflicts(read_a, [this] { database_.Put("b", "2").value(); }));
  EXPECT_TRUE(conflicts(read_a, [this] { database_.Put("a", "1").value(); }));
  EXPECT_TRUE(conflicts(read_a, [this] {
    database_.Delete("a").value();
    database_.Flush().value();
  }));
  EXPECT_TRUE(conflicts(read_absent, [this] { database_.Put("absent", "1").value(); }));
  EXPECT_TRUE(conflicts(read_a, [this] { database_.DeleteRange("", "z").value(); }));
  EXPECT_TRUE(conflicts(scan, [this] { database_.Put("bb", "1").value(); }));
  EXPECT_TRUE(conflicts(scan, [this] { database_.DeleteRange("b", "z").value(); }));
  EXPECT_FALSE(conflicts(scan, [this] { database_.Put("c", "1").value(); }));
  EXPECT_FALSE(conflicts([](Transaction&) {}, [this] { database_.Put("result", "2").value(); }));
}

TEST_F(Transactions, SpanKeyspaces) {
  Database users = database_.Keyspace("users").value();
  Transaction transaction = database_.Begin();
  transaction.Put("count", "1");
  transaction.For(users).Put("alice", "1");
  EXPECT_EQ(transaction.Get("alice").value(), "1");
  EXPECT_EQ(transaction.For(database_).Get("alice").value(), std::nullopt);
  EXPECT_EQ(ReadAll(transaction.Scan()).size(), 1u);
  transaction.Commit().value();
  EXPECT_EQ(users.Get("alice").value(), "1");
  EXPECT_EQ(transaction.Commit().error().code, ErrorCode::kInvalidArgument);
}

TEST_F(Transactions, ScansDoNotConflictWithOtherKeyspaces) {
  Database orders = database_.Keyspace("orders").value();
  Transaction transaction = database_.Begin();
  EXPECT_EQ(ReadAll(transaction.Scan()).size(), 0u);
  orders.Put("x", "1").value();
  orders.DeleteRange("", std::nullopt).value();
  transaction.Put("total", "0");
  transaction.Commit().value();
  Transaction late = database_.Begin();
  EXPECT_EQ(ReadAll(late.Scan()).size(), 1u);
  database_.Put("\xFF\xFF", "behind them").value();
  late.Put("total", "1");
  EXPECT_EQ(late.Commit().error().code, ErrorCode::kConflict);
}

// A doctor goes off call only if another one is on call.
Result<void> ChangeShift(Transaction& transaction, int doctor) {
  int on_call = 0;
  ScanRange doctors = transaction.Scan({.prefix = "doctor"});
  for (auto [key, value] : doctors) {
    on_call += value == "on call" ? 1 : 0;
  }
  doctors.status().value();
  const std::string own = "doctor" + std::to_string(doctor);
  const bool is_on_call = transaction.Get(own).value() == "on call";
  transaction.Put(own, is_on_call && on_call > 1 ? "off" : "on call");
  transaction.Add("changes", 1);
  return {};
}

// Each transaction reads all keys and writes one. Each is valid alone, but not all together.
TEST_F(Transactions, WriteSkewIsImpossible) {
  constexpr int kThreads = 4;
  constexpr int kRounds = 200;
  std::vector<std::thread> threads;
  threads.reserve(kThreads);
  for (int thread = 0; thread < kThreads; ++thread) {
    threads.emplace_back([this, thread] {
      for (int round = 0; round < kRounds; ++round) {
        database_
            .Transact(
                [thread](Transaction& transaction) { return ChangeShift(transaction, thread); })
            .value();
        int on_call = 0;
        for (const auto& [key, value] : ReadAll(database_.Scan({.prefix = "doctor"}))) {
          on_call += value == "on call" ? 1 : 0;
        }
        EXPECT_GE(on_call, 1);
      }
    });
  }
  for (std::thread& thread : threads) {
    thread.join();
  }
  EXPECT_EQ(database_.Get("changes").value(), std::to_string(kThreads * kRounds));
}

TEST_F(Transactions, ConflictOnlyWithTheRangeActuallyScanned) {
  const auto conflicts = [this](auto&& move, std::string_view written) {
    database_.DeleteRange("", std::nullopt).value();
    for (const char* key : {"c", "e", "g"}) {
      database_.Put(key, "job").value();
    }
    Transaction transaction = database_.Begin();
    Iterator rows = transaction.NewIterator({.lower = "b", .upper = "i"});
    move(rows);
    transaction.Put("result", "");
    database_.Put(written, "new").value();
    return !transaction.Commit();
  };
  const auto conflicting_keys = [&](auto&& move) {
    std::string keys;
    for (char key = 'a'; key <= 'j'; ++key) {
      keys.append(conflicts(move, {&key, 1}) ? 1 : 0, key);
    }
    return keys;
  };
  EXPECT_EQ(conflicting_keys([](Iterator&) {}), "");
  EXPECT_EQ(conflicting_keys([](Iterator& rows) { rows.SeekToFirst(); }), "bc");
  EXPECT_EQ(conflicting_keys([](Iterator& rows) { rows.SeekToLast(); }), "gh");
  EXPECT_EQ(conflicting_keys([](Iterator& rows) { rows.Seek("h"); }), "h");
  EXPECT_EQ(conflicting_keys([](Iterator& rows) { rows.Seek("z"); }), "");
  EXPECT_EQ(conflicting_keys([](Iterator& rows) { rows.SeekForPrev("f"); }), "ef");
  EXPECT_EQ(conflicting_keys([](Iterator& rows) { rows.Seek("f"), rows.Prev(); }), "efg");
  EXPECT_EQ(conflicting_keys([](Iterator& rows) { rows.Seek("a"), rows.Seek("g"); }), "bcg");
}

TEST_F(Transactions, ConflictWithADeleteAnywhereInALongScan) {
  for (int i = 100; i < 300; ++i) {
    database_.Put(std::to_string(i), "").value();
  }
  for (const std::string key : {"100", "101", "250", "251"}) {
    Transaction transaction = database_.Begin();
    ReadAll(transaction.Scan());
    transaction.Put("result", "");
    (key.ends_with('0') ? database_.Delete(key) : database_.DeleteRange(key, key + "!")).value();
    EXPECT_FALSE(transaction.Commit()) << key;
  }
}

TEST_F(Transactions, ConflictWithARangeDeleteThatWasFlushedAlone) {
  database_.Put("a", "1").value();
  database_.Flush().value();
  Transaction transaction = database_.Begin();
  transaction.Put("copy", *transaction.Get("a").value());
  database_.DeleteRange("a", "b").value();
  database_.Flush().value();
  EXPECT_FALSE(transaction.Commit());
}

TEST_F(Transactions, CannotScanADroppedKeyspace) {
  const Database jobs = database_.Keyspace("jobs").value();
  database_.DropKeyspace("jobs").value();
  EXPECT_EQ(database_.Begin().For(jobs).Scan().status().error().code, ErrorCode::kNotFound);
}

TEST(TransactionsWithExpiry, ConflictWhenAValueThatTheyReadExpires) {
  TestEngine engine;
  engine.Open({}).value();
  Database database = engine.Handle();
  for (const bool scans : {false, true}) {
    for (const int waited : {9, 10}) {
      database.Put("lock", "mine", {.expire_after = std::chrono::milliseconds(10)}).value();
      Transaction transaction = database.Begin();
      transaction.Put(
          "work", scans ? ReadAll(transaction.Scan())["lock"] : *transaction.Get("lock").value());
      engine.scheduler().Advance(std::chrono::milliseconds(waited));
      EXPECT_EQ(transaction.Commit().has_value(), waited < 10);
    }
  }
}

}  // namespace
}  // namespace firn::transaction_test
