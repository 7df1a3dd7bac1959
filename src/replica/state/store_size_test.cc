// SPDX-License-Identifier: Apache-2.0
// The reported size of an etcd store, and how compacted revisions are reclaimed.
#include "replica/state/store_size.h"

#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "db/compaction/history_accountant.h"
#include "db/engine_core.h"
#include "replica/state/historical_reader.h"
#include "replica/state/pod_store_testing.h"
#include "replica/state/state_machine_testing.h"
#include "sstable/table_scan.h"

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

TEST(StoreSizeTest, CompactedHistoryIsReclaimableUnlessAReaderKeepsIt) {
  EtcdStore store(RoomyOptions(/*auto_compaction=*/false));
  const auto reclaimable = [&store] {
    return static_cast<double>(StoreSizeOf(store.engine()).reclaimable) / kDataBytes;
  };
  std::optional<Snapshot> reader = store.engine().TakeSnapshot();
  store.Update(4 * kKeys);
  store.CompactAllBut(kKeys);
  EXPECT_EQ(reclaimable(), 0);
  reader.reset();
  EXPECT_NEAR(reclaimable(), 2, 0.1);
  ASSERT_TRUE(Defragment(store.engine()));
  store.Settle();
  EXPECT_NEAR(reclaimable(), 0, 0.01);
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

double TotalOf(PodStore& store) { return static_cast<double>(StoreSizeOf(store.engine()).total); }
double InUseOf(PodStore& store) { return static_cast<double>(StoreSizeOf(store.engine()).in_use); }

TEST(StoreSizeTest, CompactAndRestartReadLittleAtTenTimesThePods) {
  std::vector<std::uint64_t> read_by_compact;
  for (const std::uint64_t pods : {2'000u, 20'000u}) {
    PodStore store;
    store.PutPods(0, pods);
    store.CompactHistory();
    ASSERT_TRUE(Defragment(store.engine()));
    store.Settle();
    store.PutPods(0, 100);
    const std::uint64_t before = store.files().bytes_read();
    store.CompactHistory();
    store.Settle();
    read_by_compact.push_back(store.files().bytes_read() - before);
    store.Restart();
    store.Settle();
    if (pods > 2'000) {  // Properties and some indexes.
      std::uint64_t table_bytes = 0;
      store.engine().core().state.tree.version()->ForEachTable(
          [&table_bytes](int, const TableMeta& table) { table_bytes += table.bytes(); });
      EXPECT_LT(store.files().bytes_read(), table_bytes / 4);
    }
  }
  EXPECT_LE(read_by_compact[1], 2 * read_by_compact[0]);
}

TEST(StoreSizeTest, EstimatesTheSizeInUseFromSamples) {
  Options options = PodOptions();
  options.auto_compaction = false;
  PodStore store(options);
  store.PutPods(0, 10'000);
  ASSERT_TRUE(Defragment(store.engine()));
  const double live = TotalOf(store);
  for (const std::uint64_t updated : {1'000u, 5'000u}) {
    store.PutPods(0, updated);
    store.CompactHistory();
    store.Settle();
    EXPECT_NEAR(InUseOf(store) / live, 1, 0.1) << updated;
  }
  EXPECT_GT(TotalOf(store) / live, 1.5);
}

TEST(StoreSizeTest, ReclaimsSeparatedValuesUnderLoadAndAtRest) {
  PodStore store;
  store.PutPods(0, 5'000);
  const double live = TotalOf(store);
  for (std::uint64_t first = 0; first < 15'000; first += 500) {
    store.PutPods(first % 5'000, first % 5'000 + 500);
    store.CompactHistory();
    store.scheduler().Advance(std::chrono::milliseconds(100));
    store.scheduler().RunUntilIdle();
    ASSERT_LT(TotalOf(store) / live, 1.6) << first;
  }
  store.Settle();
  double on_disk = 0;
  store.engine().core().state.tree.version()->ForEachFile(
      [&on_disk](int, const TableMeta& file) { on_disk += static_cast<double>(file.bytes()); });
  EXPECT_LT(on_disk / live, 1.3);
}

// Replaces a table by a copy without a sample, as releases up to 0.2.0 wrote them.
void RemoveSample(Engine& engine, int level, const TableFile& table) {
  const TableOutput::Setup output = engine.core().state.tree.output_setup();
  const TableName name{level, output.versions.NewTableNumber()};
  const std::unique_ptr<TableWriter> writer =
      TableWriter::Create({.files = output.files,
                           .path = output.tables.PathOf(name),
                           .creation = name.number.value})
          .value();
  for (Table::Scan scan(table.Open().value()); scan.valid(); scan.Next()) {
    writer->Add(scan.entry()).value();
  }
  TreeChange change;
  change.edit.removed.push_back({.level = level, .table = table.meta().name});
  change.edit.added.push_back(
      {.level = level, .table = {.name = name, .properties = writer->Finish().value()}});
  engine.core().state.tree.Install(change).value();
}

TEST(StoreSizeTest, ReclaimsHistoryInTablesWithoutASample) {
  PodStore store;
  store.PutPods(0, 4'000);
  const double live = TotalOf(store);
  store.PutPods(0, 4'000);
  ASSERT_TRUE(Defragment(store.engine()));
  const int level = store.engine().core().state.tree.version()->deepest_level();
  for (const auto& table : TableList(store.engine().core().state.tree.version()->tables(level))) {
    RemoveSample(store.engine(), level, *table);
  }
  store.Settle();
  EXPECT_GT(TotalOf(store) / live, 1.9);
  store.CompactHistory();
  store.Settle();
  EXPECT_LT(TotalOf(store) / live, 1.05);
}

TEST(StoreSizeTest, DoesNotGrowWhileACompactionTakesSteps) {
  Options options = PodOptions();
  options.table_bytes = 32 << 10;
  options.auto_compaction = false;
  PodStore store(options);
  store.PutPods(0, 2'000);
  ASSERT_TRUE(Defragment(store.engine()));
  store.PutPods(2'000, 4'000);
  ASSERT_TRUE(store.engine().Flush());
  const double before = TotalOf(store);
  double largest = 0;
  std::uint64_t largest_tree = 0;
  store.files().SetHook([&](const Operation&) {
    largest = std::max(largest, TotalOf(store));
    largest_tree =
        std::max(largest_tree, UncompressedBytesOf(*store.engine().CurrentViewReference()));
  });
  ASSERT_TRUE(store.engine().CompactLevel(0));
  store.files().SetHook(nullptr);
  EXPECT_GT(static_cast<double>(largest_tree) / before, 1.3);
  EXPECT_NEAR(largest / before, 1, 0.01);
  EXPECT_NEAR(TotalOf(store) / before, 1, 0.01);
}

}  // namespace
}  // namespace firn::store_size_test
