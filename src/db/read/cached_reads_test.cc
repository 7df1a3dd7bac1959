// SPDX-License-Identifier: Apache-2.0
#include "db/read/cached_reads.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <thread>

#include "db/traced_multi_get.h"
#include "engine/engine_testing.h"

namespace firn::cached_reads_test {
namespace {

using Outcome = CachedReads::Outcome;

class CachedReadsTest : public testing::Test {
 protected:
  CachedReadsTest() { test_.Open({}).value(); }

  Outcome Read(const std::vector<std::string>& keys, const Snapshot* snapshot = nullptr) {
    reads_ = CachedReads(keys.size());
    for (const std::string& key : keys) {
      reads_.AddKey(key);
    }
    return MultiGetInMemory(test_.engine(), snapshot, reads_);
  }

  TestEngine test_;
  CachedReads reads_{0};
};

TEST_F(CachedReadsTest, ReadsTheLatestStateOrASnapshot) {
  test_.Put("a", "old").value();
  const Snapshot snapshot = test_.engine().TakeSnapshot();
  test_.Delete("a").value();
  test_.Put("b", "").value();
  ASSERT_EQ(Read({"a", "b"}), Outcome::kRead);
  EXPECT_FALSE(reads_[0].value);
  EXPECT_EQ(reads_[1].value, "");
  EXPECT_EQ(reads_[1].sequence, reads_.sequence());
  ASSERT_EQ(Read({"a", "b"}, &snapshot), Outcome::kRead);
  EXPECT_EQ(reads_[0].value, "old");
  EXPECT_FALSE(reads_[1].value);
}

TEST_F(CachedReadsTest, GivesUpInsteadOfReadingTheDiskAndCountsNoGet) {
  test_.Put("cold", "v").value();
  test_.engine().Flush().value();
  test_.Close().value();
  test_.Open({}).value();
  test_.Put("hot", "v").value();
  const Statistics before = test_.engine().GetStatistics();
  EXPECT_EQ(Read({"hot", "cold"}), Outcome::kGaveUp);
  EXPECT_EQ(test_.engine().GetStatistics().table_bytes_read, before.table_bytes_read);
  EXPECT_EQ(test_.engine().GetStatistics().gets, before.gets);
  test_.Get("cold").value();
  EXPECT_EQ(Read({"hot", "cold"}), Outcome::kRead);
}

TEST_F(CachedReadsTest, BoundsItsBytesAndItsMergedKeys) {
  WriteBatch batch;
  batch.Put("large", std::string(CachedReads::kBytesMax / 2, 'v'));
  batch.Append("sum", "2");  // An add would leave a plain value.
  test_.Put("sum", "1").value();
  test_.engine().Flush().value();
  test_.Write(batch).value();
  test_.Get("sum").value();
  EXPECT_EQ(Read({"large"}), Outcome::kRead);
  EXPECT_EQ(Read({"large", "large"}), Outcome::kGaveUp);

  std::vector<std::string> sums(CachedReads::kMergedKeysMax, "sum");
  EXPECT_EQ(Read(sums), Outcome::kNeedsSnapshot);
  const Snapshot snapshot = test_.engine().TakeSnapshot();
  ASSERT_EQ(Read(sums, &snapshot), Outcome::kRead);
  EXPECT_EQ(reads_[0].value, "12");
  sums.emplace_back("sum");
  EXPECT_EQ(Read(sums, &snapshot), Outcome::kGaveUp);
}

TEST_F(CachedReadsTest, ReadsAnExpiringKeyOnlyFromASnapshot) {
  const UnixTime expires = std::chrono::years(100);
  WriteBatch batch;
  batch.Put("live", "v", std::chrono::system_clock::time_point(expires));
  batch.Put("expired", "v", std::chrono::system_clock::time_point(UnixTime{1}));
  test_.Write(batch).value();
  EXPECT_EQ(Read({"absent", "live"}), Outcome::kNeedsSnapshot);
  EXPECT_EQ(Read({"expired"}), Outcome::kNeedsSnapshot);
  const Snapshot snapshot = test_.engine().TakeSnapshot();
  ASSERT_EQ(Read({"live", "expired"}, &snapshot), Outcome::kRead);
  EXPECT_EQ(reads_[0].value, "v");
  EXPECT_EQ(reads_[0].expires, expires);
  EXPECT_FALSE(reads_[1].value);
}

// Only the writer uses the simulated scheduler.
TEST_F(CachedReadsTest, ReadsOneStateBesideAWriter) {
  std::vector<std::string> keys(CachedReads::kKeysMax, "first");
  keys.back() = "last";
  std::atomic<int> reads_left = 200;
  std::atomic<std::uint64_t> written = 0;
  std::thread reader([&] {
    for (written.wait(0); reads_left > 0; --reads_left) {
      const std::uint64_t before = written;
      EXPECT_EQ(Read(keys), Outcome::kRead);
      EXPECT_EQ(reads_[0].value, reads_[keys.size() - 1].value);
      EXPECT_GE(std::stoull(std::string(reads_[0].value.value_or("0"))), before);
    }
  });
  while (reads_left > 0 && written < 20'000) {  // These fit one memtable.
    WriteBatch batch;
    batch.Put("first", std::to_string(written + 1));
    batch.Put("last", std::to_string(written + 1));
    test_.Write(batch).value();
    ++written;
    written.notify_one();
  }
  reader.join();
}

}  // namespace
}  // namespace firn::cached_reads_test
