// SPDX-License-Identifier: Apache-2.0
//
// Tests keyspaces through firn::Database. They have separate keys but share batches, snapshots and
// the log.
#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "env/testing/temporary_directory.h"
#include "firn/database.h"
#include "format/keyspace.h"

namespace firn::keyspaces_test {
namespace {

using Content = std::map<std::string, std::string>;

Content ReadAll(const Database& database, const ScanOptions& options = {}) {
  Content content;
  ScanRange range = database.Scan(options);
  for (auto [key, value] : range) {
    content.emplace(key, value);
  }
  range.status().value();
  return content;
}

class KeyspacesTest : public testing::Test {
 protected:
  void Open(Options options = {}) {
    options.durability = Durability::kProcess;
    database_.reset();
    database_.emplace(Database::Open(directory_.path(), options).value());
  }

  TemporaryDirectory directory_;
  std::optional<Database> database_;
};

TEST_F(KeyspacesTest, HaveSeparateKeys) {
  Open();
  Database users = database_->Keyspace("users").value();
  Database orders = database_->Keyspace("orders").value();
  database_->Put("k", "database").value();
  users.Put("k", "user").value();
  users.Put("", "the empty key").value();
  orders.Put("k", "order").value();
  EXPECT_EQ(database_->Get("k").value(), "database");
  EXPECT_EQ(ReadAll(*database_), (Content{{"k", "database"}}));
  EXPECT_EQ(ReadAll(users), (Content{{"", "the empty key"}, {"k", "user"}}));
  EXPECT_EQ(ReadAll(orders), (Content{{"k", "order"}}));
  users.Delete("k").value();
  EXPECT_EQ(users.Get("k").value(), std::nullopt);
  EXPECT_EQ(orders.GetPinned("k").value()->view(), "order");
  const std::vector<std::string_view> keys = {"k", "absent"};
  EXPECT_EQ(orders.MultiGet(keys).value(),
            (std::vector<std::optional<std::string>>{"order", std::nullopt}));
  EXPECT_EQ(database_->Keyspaces().value(), (std::vector<std::string>{"orders", "users"}));
}

TEST_F(KeyspacesTest, SurviveReopening) {
  Open();
  database_->Keyspace("users").value().Put("k", "user").value();
  Open();
  EXPECT_EQ(ReadAll(*database_), Content());
  EXPECT_EQ(ReadAll(database_->Keyspace("users").value()), (Content{{"k", "user"}}));
  database_->Close().value();
  Open({.read_only = true});
  EXPECT_EQ(database_->Keyspace("users").value().Get("k").value(), "user");
  EXPECT_EQ(database_->Keyspace("no").value_or(*std::move(database_)).Get("k").value(),
            std::nullopt);
}

TEST_F(KeyspacesTest, ABatchAndASnapshotSpanThem) {
  Open();
  Database users = database_->Keyspace("users").value();
  Database orders = database_->Keyspace("orders").value();
  users.Put("gone", "1").value();
  const Snapshot before = database_->TakeSnapshot();
  WriteBatch batch;
  batch.Put("a", "whoever writes it");
  batch.For(users).Put("u", "1");
  batch.Delete("gone");
  batch.For(orders).Put("o", "1");
  batch.For(*database_).Put("d", "1");
  orders.Write(batch).value();
  EXPECT_EQ(ReadAll(*database_), (Content{{"d", "1"}}));
  EXPECT_EQ(ReadAll(users), (Content{{"u", "1"}}));
  EXPECT_EQ(ReadAll(orders), (Content{{"a", "whoever writes it"}, {"o", "1"}}));
  ScanOptions then;
  then.snapshot = &before;
  EXPECT_EQ(ReadAll(users, then), (Content{{"gone", "1"}}));
  EXPECT_EQ(ReadAll(orders, then), Content());
}

TEST_F(KeyspacesTest, RejectHandlesFromAnotherDatabase) {
  Open();
  const TemporaryDirectory elsewhere;
  Database other = Database::Open(elsewhere.path()).value();
  Database theirs = other.Keyspace("theirs").value();
  Database ours = database_->Keyspace("ours").value();
  ours.Put("k", "v").value();
  for (const Database* target : {&other, &theirs}) {
    WriteBatch batch;
    batch.For(*target).Put("k", "wrong");
    EXPECT_EQ(database_->Write(batch).error().code, ErrorCode::kInvalidArgument);
    Transaction transaction = database_->Begin();
    transaction.For(*target).Put("k", "wrong");
    EXPECT_EQ(transaction.Get("k").error().code, ErrorCode::kInvalidArgument);
    EXPECT_EQ(transaction.Scan().status().error().code, ErrorCode::kInvalidArgument);
    EXPECT_EQ(transaction.Commit().error().code, ErrorCode::kInvalidArgument);
  }
  EXPECT_EQ(ReadAll(ours), (Content{{"k", "v"}}));
  EXPECT_EQ(ReadAll(*database_), Content());
}

// The allocator soon gives a database the address of an earlier one.
TEST_F(KeyspacesTest, RejectABatchForADestroyedDatabase) {
  std::vector<WriteBatch> batches;
  for (int round = 0; round < 50; ++round) {
    Open({.in_memory = true});
    const Database keyspace = database_->Keyspace(std::to_string(round)).value();
    for (const WriteBatch& batch : batches) {
      ASSERT_FALSE(database_->Write(batch));
    }
    batches.emplace_back().For(keyspace).Put("k", "wrong");
  }
}

TEST_F(KeyspacesTest, AMovedFromBatchWritesNothing) {
  Open();
  WriteBatch batch;
  batch.Put("k", "v");
  const WriteBatch taken = std::move(batch);
  // NOLINTNEXTLINE(bugprone-use-after-move): tests the moved-from batch.
  database_->Write(batch).value();
  EXPECT_EQ(ReadAll(*database_), Content());
}

TEST_F(KeyspacesTest, DeleteRangeAffectsOnlyOneKeyspace) {
  Open();
  Database users = database_->Keyspace("users").value();
  Database orders = database_->Keyspace("orders").value();
  const std::string behind = "\xFF\xFF behind the keyspaces";
  for (Database* database : {&*database_, &users, &orders}) {
    for (const std::string& key : {std::string("a"), std::string("b"), behind}) {
      database->Put(key, "1").value();
    }
  }
  users.DeleteRange("b", std::nullopt).value();
  EXPECT_EQ(ReadAll(users), (Content{{"a", "1"}}));
  EXPECT_EQ(ReadAll(orders).size(), 3u);
  EXPECT_EQ(ReadAll(*database_).size(), 3u);
  ScanOptions reverse;
  reverse.reverse = true;
  EXPECT_EQ(ReadAll(*database_, reverse).size(), 3u);
  database_->DeleteRange("b", std::nullopt).value();
  EXPECT_EQ(ReadAll(*database_), (Content{{"a", "1"}}));
  EXPECT_EQ(ReadAll(orders).size(), 3u);
  WriteBatch batch;
  batch.DeleteRange("", std::nullopt);
  batch.Put("new", "1");
  orders.Write(batch).value();
  EXPECT_EQ(ReadAll(orders), (Content{{"new", "1"}}));
  EXPECT_EQ(ReadAll(users), (Content{{"a", "1"}}));
}

TEST_F(KeyspacesTest, DropRemovesDataAndInvalidatesHandles) {
  Open();
  Database users = database_->Keyspace("users").value();
  users.Put("k", "old").value();
  database_->DropKeyspace("users").value();
  EXPECT_EQ(users.Put("k", "new").error().Describe(), "not found: keyspace \"users\" was dropped");
  EXPECT_EQ(users.Get("k").error().code, ErrorCode::kNotFound);
  EXPECT_EQ(users.Scan().status().error().code, ErrorCode::kNotFound);
  WriteBatch batch;
  batch.Put("k", "1");
  batch.For(users).Put("k", "1");
  EXPECT_EQ(database_->Write(batch).error().code, ErrorCode::kNotFound);
  EXPECT_EQ(ReadAll(*database_), Content());
  EXPECT_EQ(ReadAll(database_->Keyspace("users").value()), Content());
  EXPECT_EQ(database_->DropKeyspace("nobody").error().Describe(),
            "not found: keyspace \"nobody\" does not exist");
  EXPECT_EQ(database_->Keyspace("").error().code, ErrorCode::kInvalidArgument);
}

TEST_F(KeyspacesTest, ThousandsShareOneTree) {
  Open({.memory_budget_bytes = 4 << 20, .memtable_bytes = 1 << 20});
  constexpr int kCount = 3'000;
  for (int i = 0; i < kCount; ++i) {
    Database keyspace = database_->Keyspace("tenant" + std::to_string(i)).value();
    keyspace.Put("name", std::to_string(i)).value();
    keyspace.Put("more", "1").value();
  }
  database_->Flush().value();
  std::size_t tables = 0;
  for (const LevelInfo& level : database_->Levels()) {
    tables += level.tables.size();
  }
  EXPECT_LT(tables, 10u);
  for (int i = 0; i < kCount; i += 7) {
    database_->DropKeyspace("tenant" + std::to_string(i)).value();
  }
  EXPECT_EQ(database_->Keyspaces().value().size(), 2'571u);
  EXPECT_EQ(ReadAll(database_->Keyspace("tenant8").value()),
            (Content{{"more", "1"}, {"name", "8"}}));
  EXPECT_EQ(ReadAll(*database_), Content());
}

TEST_F(KeyspacesTest, IteratorsMoveBothWaysWithinTheirBounds) {
  Open();
  Database users = database_->Keyspace("users").value();
  Database other = database_->Keyspace("zother").value();
  for (const char* key : {"a", "b1", "b2", "c"}) {
    users.Put(key, "1").value();
    other.Put(key, "1").value();
  }
  Iterator all = users.NewIterator();
  all.SeekToLast();
  EXPECT_EQ(all.key(), "c");
  all.Next();
  EXPECT_FALSE(all.valid());
  all.Seek("b");
  EXPECT_EQ(all.key(), "b1");
  all.SeekForPrev("b");
  EXPECT_EQ(all.key(), "a");
  all.Prev();
  EXPECT_FALSE(all.valid());
  EXPECT_EQ(ReadAll(users, {.prefix = "b"}).size(), 2u);
  EXPECT_EQ(ReadAll(users, {.lower = "b2", .upper = "c"}).size(), 1u);
  EXPECT_EQ(users.Scan({.lower = "a", .prefix = "b"}).status().error().code,
            ErrorCode::kInvalidArgument);
}

TEST_F(KeyspacesTest, EachMayHaveItsOwnCodecAndExpiry) {
  Open({.compression = Compression::kNone});
  const std::string text(1'000, 'x');
  const auto bytes_of = [this, &text](const char* name, const KeyspaceOptions& options) {
    Database keyspace = database_->Keyspace(name, options).value();
    for (int i = 0; i < 2'000; ++i) {
      keyspace.Put(std::to_string(i), text).value();
    }
    database_->CompactRange().value();
    return keyspace.Estimate("", std::nullopt).value().bytes;
  };
  EXPECT_GT(bytes_of("plain", {}), 1'900'000u);
  EXPECT_LT(bytes_of("short", {.expire_after = std::chrono::milliseconds(1)}), 1'000'000u);
  Open({.compression = Compression::kNone});
  EXPECT_EQ(ReadAll(database_->Keyspace("short").value()), Content());
  database_->Keyspace("short").value().Put("k", "v").value();
  database_->DropKeyspace("plain").value();
  database_->CompactRange().value();
  bytes_of("packed", {.compression = Compression::kZstd});
  std::uint64_t bytes = 0;
  for (const LevelInfo& level : database_->Levels()) {
    bytes += level.total_bytes;
  }
  EXPECT_LT(bytes, 100'000u);
}

TEST_F(KeyspacesTest, ReservedPrefixIsRejectedInTheDefaultKeyspace) {
  Open();
  const std::string marked = "\xFF\xF1\x52\x4E\xA7\x3C\x9B\xE4 and more";
  EXPECT_EQ(database_->Put(marked, "1").error().Describe(),
            "invalid argument: the key starts with the 8-byte prefix reserved for keyspaces");
  WriteBatch batch;
  batch.Put(marked, "1");
  EXPECT_EQ(database_->Write(batch).error().code, ErrorCode::kInvalidArgument);
  database_->Keyspace("users").value().Write(batch).value();
  EXPECT_EQ(ReadAll(database_->Keyspace("users").value()), (Content{{marked, "1"}}));
}

TEST_F(KeyspacesTest, MergeFunctionsReceiveTheUserKey) {
  Options options;
  options.callbacks.merge = [](std::string_view key, auto, std::string_view operand) {
    return std::string(key).append(operand);
  };
  Open(options);
  Database users = database_->Keyspace("users").value();
  for (const bool is_in_tables : {false, true}) {
    for (Database* each : {&*database_, &users}) {
      each->Merge("abc", "!").value();
      if (is_in_tables) {
        each->CompactRange().value();
      }
      EXPECT_EQ(each->Get("abc").value(), "abc!");
      EXPECT_EQ(ReadAll(*each), (Content{{"abc", "abc!"}}));
      Transaction transaction = each->Begin();
      transaction.Merge("abc", "?");
      EXPECT_EQ(transaction.Get("abc").value(), "abc?");
    }
  }
  Open();
  EXPECT_NE(database_->Keyspace("users")->Merge("abc", "!").has_value(), false);
  EXPECT_NE(database_->Keyspace("users")->Get("abc").error().context.find("key \"abc\""),
            std::string::npos);
}

TEST_F(KeyspacesTest, BulkLoadFailsIfItsKeyspaceIsDropped) {
  Open();
  Database users = database_->Keyspace("users").value();
  BulkLoad load = users.BeginBulkLoad().value();
  load.Put("k", std::string(100'000, 'v')).value();
  database_->DropKeyspace("users").value();
  EXPECT_EQ(load.Finish().error().code, ErrorCode::kNotFound);
  database_->CompactRange().value();
  for (const LevelInfo& level : database_->Levels()) {
    EXPECT_LT(level.total_bytes, 1'000u);
  }
}

TEST_F(KeyspacesTest, BulkLoadedValuesExpireLikePuts) {
  for (const int kept_for : {0, 1'000}) {  // Change retention forces the normal write path.
    Open({.keep_changes_for = std::chrono::seconds(kept_for)});
    Database hits =
        database_->Keyspace("hits", {.expire_after = std::chrono::milliseconds(1)}).value();
    BulkLoad load = hits.BeginBulkLoad().value();
    load.Put("k", "value").value();
    load.Finish().value();
    while (hits.Get("k").value()) {
    }
    database_->Put("later", "").value();
    EXPECT_EQ(ReadAll(hits), Content());
  }
}

TEST_F(KeyspacesTest, ABatchCanBeAppendedToItself) {
  Open();
  Database users = database_->Keyspace("users").value();
  WriteBatch batch;
  batch.Append("k", "a");
  batch.For(users).Append("k", "u");
  batch.Append(batch);
  database_->Write(batch).value();
  EXPECT_EQ(database_->Get("k").value(), "aa");
  EXPECT_EQ(users.Get("k").value(), "uu");
}

TEST_F(KeyspacesTest, MultiGetRefusesReservedKeysAsGetDoes) {
  Open();
  const std::string reserved = KeyspacePrefix(1) + "k";
  const std::string_view keys[] = {"k", reserved};
  EXPECT_FALSE(database_->Get(reserved).has_value());
  EXPECT_FALSE(database_->MultiGet(keys));
}

}  // namespace
}  // namespace firn::keyspaces_test
