// SPDX-License-Identifier: Apache-2.0
//
// Reads that need only keys read no blob file and expand no page. The model and differential tests
// compare their answers with those of other reads.
#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/cost_meter.h"
#include "engine/engine_testing.h"
#include "engine/similar_values.h"

namespace firn::keys_only_test {
namespace {

using std::chrono::seconds;

class KeysOnly : public testing::Test {
 protected:
  static constexpr std::size_t kValueBytes = 300'000;

  KeysOnly() {
    Options options;
    options.auto_compaction = false;
    options.callbacks.merge = [this](auto, auto, std::string_view operand) {
      ++merges_;
      return std::string(operand);
    };
    test_.Open(options).value();
    database_ = test_.Handle().Keyspace("films").value();
    for (const char* key : {"appended", "deleted", "merged", "plain"}) {
      Put(key, std::nullopt);
    }
    Put("expired", seconds(1));
    Put("expired merged", seconds(1));
    Put("expiring", seconds(100));
    Put("restarted", seconds(1));
    database_.Flush().value();
    database_.Append("appended", "x").value();
    database_.DeleteRange("d", "e").value();
    database_.Merge("merged", "x").value();
    database_.Merge("expired merged", "x").value();
    test_.scheduler().Advance(seconds(2));
    database_.Merge("restarted", "x").value();
    bytes_before_ = database_.GetStatistics().table_bytes_read;
  }

  void TearDown() override {
    EXPECT_LT(BytesRead(), kValueBytes / 10);
    EXPECT_EQ(merges_, 0);
    EXPECT_EQ(database_.Get("plain").value()->size(), kValueBytes);
    EXPECT_GE(BytesRead(), kValueBytes);
  }

  void Put(std::string_view key, std::optional<std::chrono::milliseconds> lifetime) {
    database_.Put(key, IncompressibleBytes(random_, kValueBytes), {.expire_after = lifetime})
        .value();
  }
  std::uint64_t BytesRead() const {
    return database_.GetStatistics().table_bytes_read - bytes_before_;
  }
  static std::vector<std::string_view> Live() {
    return {"appended", "expiring", "merged", "plain", "restarted"};
  }
  static std::vector<std::string_view> Absent() {
    return {"deleted", "expired", "expired merged", "never written"};
  }
  static void ExpectLiveKeys(ScanRange range) {
    range.SkipValues();
    std::vector<std::string> keys;
    for (const auto [key, value] : range) {
      keys.emplace_back(key);
      EXPECT_EQ(value, "");
    }
    range.status().value();
    EXPECT_EQ(std::vector<std::string_view>(keys.begin(), keys.end()), Live());
  }

  Random random_{1};
  int merges_ = 0;
  TestEngine test_;
  Database database_;
  std::uint64_t bytes_before_ = 0;
};

TEST_F(KeysOnly, ScansAndCountsReadNoValue) {
  ExpectLiveKeys(database_.Scan());
  const Snapshot snapshot = database_.TakeSnapshot();
  database_.Delete("merged").value();
  ExpectLiveKeys(database_.Scan({.snapshot = &snapshot}));
  EXPECT_EQ(database_.Count().value(), 4u);
  EXPECT_EQ(database_.Count({.lower = "f", .snapshot = &snapshot}).value(), 3u);
  EXPECT_EQ(database_.Count({.lower = "a", .prefix = "b"}).error().code,
            ErrorCode::kInvalidArgument);
}

TEST_F(KeysOnly, AnIteratorStillKnowsTheExpiry) {
  Iterator keys = database_.NewIterator();
  keys.SkipValues();
  keys.SeekForPrev("f");
  EXPECT_EQ(keys.key(), "expiring");
  EXPECT_TRUE(keys.expires());
  keys.Prev();
  EXPECT_EQ(keys.key(), "appended");
  EXPECT_FALSE(keys.expires());
}

TEST_F(KeysOnly, ProbesReadNoValue) {
  Transaction transaction = database_.Begin();
  for (const bool exists : {false, true}) {
    const std::vector<std::string_view> keys = exists ? Live() : Absent();
    for (const std::string_view key : keys) {
      EXPECT_EQ(database_.Contains(key).value(), exists) << key;
      EXPECT_EQ(transaction.Contains(key).value(), exists) << key;
    }
    EXPECT_EQ(database_.MultiContains(keys).value(), std::vector<bool>(keys.size(), exists));
  }
}

TEST_F(KeysOnly, ATransactionSeesItsWritesAndValidatesItsReads) {
  Transaction scans = database_.Begin();
  scans.Merge("plain", "x");
  ExpectLiveKeys(scans.Scan());
  scans.Put("new", "");
  EXPECT_EQ(scans.Count().value(), 6u);
  Transaction probes = database_.Begin();
  probes.Put("seen", probes.Contains("later").value() ? "yes" : "no");
  database_.Put("later", "").value();
  EXPECT_EQ(scans.Commit().error().code, ErrorCode::kConflict);
  EXPECT_EQ(probes.Commit().error().code, ErrorCode::kConflict);

  Transaction expires = database_.Begin();
  expires.Put("seen", expires.Contains("expiring").value() ? "yes" : "no");
  test_.clock().Advance(seconds(100));
  EXPECT_EQ(expires.Commit().error().code, ErrorCode::kConflict);
}

TEST(KeysOfDenseTables, AreReadWithoutExpandingAPage) {
  constexpr std::uint64_t kRows = 200;
  constexpr std::size_t kRowBytes = 7000;
  TestEngine test;
  test.Open({}).value();
  std::vector<std::string> keys;
  for (std::uint64_t row = 0; row < kRows; ++row) {
    test.Handle()
        .Put(keys.emplace_back(std::to_string(1000 + row)),
             SimilarValue(row, kRowBytes, {.seed = 1, .words = 400}),
             {.expire_after = row % 2 == 0 ? std::optional(seconds(100)) : std::nullopt})
        .value();
  }
  test.engine().CompactRange({}).value();
  test.Close().value();
  Options options;
  options.auto_compaction = false;
  test.Open(options).value();
  Database database = test.Handle();
  for (std::uint64_t row = 0; row < kRows; row += 3) {
    database.Append(keys[row], "x").value();
  }
  const std::vector<std::string_view> all(keys.begin(), keys.end());
  Transaction transaction = database.Begin();
  ASSERT_TRUE(database.Contains(keys[1]).value());
  ASSERT_EQ(transaction.Count().value(), kRows);
  const std::uint64_t cached = database.GetStatistics().cache_bytes;
  EXPECT_LT(cached, kRows * kRowBytes / 2);

  for (int pass = 0; pass < 70; ++pass) {  // Enough to make every page hot.
    ASSERT_EQ(database.Count().value(), kRows);
    ASSERT_EQ(database.MultiContains(all).value(), std::vector<bool>(kRows, true));
    ASSERT_TRUE(database.Contains(keys[2]).value() && transaction.Contains(keys[3]).value());
  }
  EXPECT_EQ(database.GetStatistics().cache_bytes, cached);
  Transaction validated = database.Begin();
  ASSERT_EQ(validated.Count({.lower = "1"}).value(), kRows);
  validated.Put("2", "");
  database.Put("0", "makes the validation read tables").value();
  database.Flush().value();
  validated.Commit().value();
  EXPECT_LT(database.GetStatistics().cache_bytes, cached + 10 * kRowBytes);

  test.clock().Advance(seconds(100));
  EXPECT_EQ(database.Count({.prefix = "1"}).value(), kRows / 2);
  EXPECT_FALSE(database.Contains(keys[2]).value());
}

}  // namespace
}  // namespace firn::keys_only_test
