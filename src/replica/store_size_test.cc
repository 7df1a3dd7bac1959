// SPDX-License-Identifier: Apache-2.0
// The reported size of an etcd store, and how compacted revisions are reclaimed.
#include "replica/store_size.h"

#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "replica/historical_reader.h"
#include "replica/state_machine_testing.h"

namespace firn::store_size_test {
namespace {

constexpr std::uint64_t kKeys = 100;
constexpr std::uint64_t kValueBytes = 2'000;
constexpr std::uint64_t kDataBytes = kKeys * kValueBytes;

// Leveled compaction never becomes due.
Options RoomyOptions(bool auto_compaction = true) {
  Options options = ReplicaOptions();
  options.memtable_bytes = 128 << 10;
  options.level0_tables_max = 64;
  options.level0_bytes_max = 8 << 20;
  options.compression = Compression::kNone;
  options.compact_when_idle = false;
  options.auto_compaction = auto_compaction;
  return options;
}

class EtcdStore : public Replayer {
 public:
  explicit EtcdStore(const Options& options = RoomyOptions()) : Replayer(1, options) {}

  void Run(const etcd::Command& command) {
    const std::string bytes = etcd::Encode(command);
    entries_.push_back(log_.Group({{.kind = Command::Kind::kEtcd, .operations = bytes}}));
    Apply(entries_.back());
  }
  void RunTxn(const etcd::Operation& operation) {
    Run(etcd::Txn{.compares = {}, .success = {operation}, .failure = {}});
  }
  // Overwrites the keys in turn.
  void Update(std::uint64_t count, char fill = 'v') {
    const std::string value(kValueBytes, fill);
    for (; count > 0; --count) {
      const std::string key = "key" + std::to_string(updates_++ * 37 % kKeys);
      RunTxn({etcd::Put{.key = key, .value = value}});
    }
  }
  void CompactAllBut(std::uint64_t revisions) {
    Run(etcd::Compact{static_cast<std::int64_t>(machine().state().etcd.revision - revisions)});
    Settle();
  }
  void Settle(std::chrono::milliseconds time = std::chrono::milliseconds(100)) {
    scheduler().Advance(time);
    scheduler().RunUntilIdle();
  }
  void LosePower() {
    Random random(1);
    Crash(entries_, random);
    Settle();
  }
  std::unique_ptr<HistoricalReader> Pin(std::uint64_t sequence) {
    return RowsAt(machine().shared_engine(), sequence);
  }

  // In multiples of the live data.
  double total() { return static_cast<double>(StoreSizeOf(engine()).total) / kDataBytes; }
  double in_use() { return static_cast<double>(StoreSizeOf(engine()).in_use) / kDataBytes; }

 private:
  LogWriter log_;
  std::vector<LogEntry> entries_;
  std::uint64_t updates_ = 0;
};

char FillOf(const HistoricalReader& rows) {
  return rows.Get(etcd::ValueRowName("key0")).value().value().value.front();
}

TEST(StoreSizeTest, CountsLiveKeysAndUncompactedHistoryAsInUse) {
  for (const std::size_t memtable_bytes : {128u << 10, 4u << 20}) {
    Options options = RoomyOptions(/*auto_compaction=*/false);
    options.memtable_bytes = memtable_bytes;
    EtcdStore store(options);
    store.Update(4 * kKeys);
    EXPECT_EQ(store.in_use(), store.total());
    store.CompactAllBut(kKeys);
    EXPECT_NEAR(store.total(), 4.1, 0.1);
    EXPECT_NEAR(store.in_use(), 2.1, 0.1);
    store.Update(kKeys);
    const double in_use = store.in_use();
    EXPECT_NEAR(in_use, 3.1, 0.1);
    ASSERT_TRUE(store.engine().Flush());
    store.LosePower();
    EXPECT_NEAR(store.in_use(), in_use, 0.01);
    ASSERT_TRUE(Defragment(store.engine()));
    EXPECT_NEAR(store.total(), in_use, 0.01);
  }
}

TEST(StoreSizeTest, DefragmentEmptiesAStoreWhoseKeysWereDeleted) {
  EtcdStore store(RoomyOptions(/*auto_compaction=*/false));
  EXPECT_EQ(StoreSizeOf(store.engine()).total, 4096u);
  store.Update(kKeys);
  store.RunTxn({etcd::Delete{.keys = etcd::kAllKeys}});
  store.Update(1);
  ASSERT_TRUE(store.engine().Flush());
  store.CompactAllBut(0);
  EXPECT_LT(store.in_use(), 0.05);
  EXPECT_GT(store.total(), 1);
  ASSERT_TRUE(Defragment(store.engine()));
  EXPECT_LT(store.total(), 0.05);
}

TEST(StoreSizeTest, BoundsSpaceAndWriteAmplificationUnderFrequentCompactions) {
  EtcdStore store;
  store.Update(kKeys);
  for (int round = 0; round < 100; ++round) {
    store.Update(kKeys / 10);
    ASSERT_LT(store.total(), 2.2) << round;
    store.CompactAllBut(kKeys / 10);
  }
  EXPECT_LT(store.engine().GetStatistics().WriteAmplification(), 3.2);
}

TEST(StoreSizeTest, ReclaimsEveryLevelAndKeepsUncompactedRevisions) {
  EtcdStore store;
  for (int depth = 3; depth > 0; --depth) {
    store.Update(kKeys, static_cast<char>('0' + depth));
    ASSERT_TRUE(store.engine().Flush());
    for (int level = 0; level < depth; ++level) {
      ASSERT_TRUE(store.engine().CompactLevel(level));
    }
  }
  store.Update(kKeys);
  store.CompactAllBut(kKeys);
  EXPECT_NEAR(store.total(), 2.1, 0.1);
  store.LosePower();
  EXPECT_EQ(FillOf(*store.Pin(store.machine().state().etcd.compacted_sequence)), '1');
  EXPECT_TRUE(store.engine().CheckInvariants());
}

TEST(StoreSizeTest, WaitsForAReaderOfCompactedRevisions) {
  EtcdStore store;
  store.Update(kKeys, 'a');
  auto reader = store.Pin(store.machine().state().etcd.sequence);
  store.Update(2 * kKeys);
  store.CompactAllBut(0);
  store.Settle(std::chrono::seconds(2));
  EXPECT_EQ(store.engine().GetStatistics().compaction_bytes_written, 0u);
  EXPECT_GT(store.total(), 2.9);
  EXPECT_EQ(FillOf(*reader), 'a');
  reader.reset();
  store.Settle();
  EXPECT_LT(store.total(), 1.1);
}

TEST(StoreSizeTest, ResumesReclaimingWhenAFullDiskHasSpaceAgain) {
  EtcdStore store;
  store.Update(3 * kKeys);
  store.Settle();
  store.files().SetQuota(0);
  store.CompactAllBut(0);
  EXPECT_EQ(Defragment(store.engine()).error().code, ErrorCode::kNoSpace);
  EXPECT_GT(store.total(), 3);
  store.files().SetQuota(std::nullopt);
  store.Settle(std::chrono::seconds(10));
  EXPECT_LT(store.total(), 1.1);
}

}  // namespace
}  // namespace firn::store_size_test
