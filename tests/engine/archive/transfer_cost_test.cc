// SPDX-License-Identifier: Apache-2.0
//
// The table bytes that go to and come from the store for each byte written.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <memory>
#include <ostream>
#include <string>
#include <vector>

#include "archive/format/archive_manifest.h"
#include "archive/table_meter.h"
#include "base/random.h"
#include "engine/archive/archive_testing.h"

namespace firn::transfer_cost_test {
namespace {

using namespace archive_testing;

// The default sizes, divided by 64.
constexpr std::uint64_t kMegabyte = 16 << 10;

struct Load {
  const char* name;
  std::uint64_t megabytes;
  bool has_limit = false;
  std::uint64_t megabytes_per_flush = 64;  // Less stands for slow writes, which time flushes.
  std::size_t value_bytes = 1000;
  std::uint64_t spare_megabytes = 1'000'000;  // Of the disk, beyond the limit.
  double steady_downloads_max = 2;
};

void PrintTo(const Load& load, std::ostream* out) { *out << load.name; }

class Overwriter {
 public:
  explicit Overwriter(const Load& load)
      : load_(load), seeds_(load.megabytes * kMegabyte / load.value_bytes) {
    archive.options = {.memory_budget_bytes = 256 << 20,
                       .memtable_bytes = 64 * kMegabyte,
                       .wal = false,
                       .compression = Compression::kNone,
                       .table_bytes = 64 * kMegabyte,
                       .level0_bytes_max = 512 * kMegabyte};
    archive.setup.options.local_bytes_max = load.has_limit ? load.megabytes * kMegabyte / 4 : 0;
    archive.setup.pace.base_log_bytes = archive.setup.pace.read_back_bytes = 64 * kMegabyte;
    archive.setup.pace.pieces_per_flush = load.megabytes_per_flush;
    archive.wrap_store = [this](const auto&) { return meter; };
    archive.files->SetQuota(archive.setup.options.local_bytes_max +
                            load.spare_megabytes * kMegabyte);
    archive.Open().value();
    for (std::uint64_t key = 0; key < seeds_.size(); ++key) {
      Put(key);
    }
    archive.Run(2min, 1s);
    ResetCounts();
  }

  void ResetCounts() {
    meter->Reset();
    written_ = 0;
  }
  void Overwrite(std::uint64_t times) {
    for (std::uint64_t i = 0; i < times * seeds_.size(); ++i) {
      Put(random_.Below(seeds_.size()));
    }
    archive.database.SyncArchive().value();
    archive.Run(5s, 1s);
  }
  double PerByteWritten(std::uint64_t bytes) const {
    return static_cast<double>(bytes) / static_cast<double>(written_);
  }
  double PerByteOfData(std::uint64_t bytes) const {
    return static_cast<double>(bytes) / static_cast<double>(load_.megabytes * kMegabyte);
  }
  std::uint64_t TreeBytes() const {
    const ArchiveStatus status = archive.Status();
    return status.local_bytes + status.cold_bytes;
  }
  double RequestsPerGet() {
    constexpr int kGets = 200;
    const std::uint64_t before = archive.Gets();
    for (int i = 0; i < kGets; ++i) {
      archive.database.Get(KeyOf(random_.Below(seeds_.size())), {.fill_cache = false}).value();
    }
    return static_cast<double>(archive.Gets() - before) / kGets;
  }
  Content Expected() const {
    Content content;
    for (std::uint64_t key = 0; key < seeds_.size(); ++key) {
      content[KeyOf(key)] = NoiseOf(seeds_[key], load_.value_bytes);
    }
    return content;
  }

  TestArchive archive;
  const std::shared_ptr<TableMeter> meter = std::make_shared<TableMeter>(archive.store);
  std::uint64_t tree_bytes_max = 0;

 private:
  // A megabyte a second, which leaves the database at rest: there it compacts most eagerly.
  void Put(std::uint64_t key) {
    seeds_[key] = random_.Below(UINT32_MAX);
    archive.database.Put(KeyOf(key), NoiseOf(seeds_[key], load_.value_bytes)).value();
    const std::uint64_t before = written_;
    written_ += KeyOf(key).size() + load_.value_bytes;
    if (before / kMegabyte != written_ / kMegabyte) {
      archive.Run(1s, 1s);
      tree_bytes_max = std::max(tree_bytes_max, TreeBytes());
    }
  }

  const Load load_;
  Random random_{1};
  std::vector<std::uint64_t> seeds_;  // Of each key's value.
  std::uint64_t written_ = 0;
};

class TransferCost : public testing::TestWithParam<Load> {};

TEST_P(TransferCost, RandomOverwritesUploadAtMostThreeBytesAndDownloadTwo) {
  Overwriter writer(GetParam());
  writer.Overwrite(4);
  const double uploaded = writer.PerByteWritten(writer.meter->uploaded());
  const double downloaded = writer.PerByteWritten(writer.meter->downloaded());
  const double space = writer.PerByteOfData(writer.tree_bytes_max);
  const double requests = writer.RequestsPerGet();
  std::printf("uploaded %.2f, downloaded %.2f, peak space %.2f, requests for a get %.2f\n",
              uploaded, downloaded, space, requests);
  EXPECT_LE(requests, 1.4);
  EXPECT_LE(uploaded, 3);
  EXPECT_LE(downloaded, 2);
  if (GetParam().has_limit) {
    EXPECT_LE(space, 3.5);
    EXPECT_LE(writer.archive.LocalBytes(), writer.archive.setup.options.local_bytes_max);
  } else {
    EXPECT_LE(space, 2);
  }
  ASSERT_ARCHIVE_OK(writer.archive.database.Verify());
  EXPECT_TRUE(writer.archive.Restore().value() == writer.Expected());
}

std::string NameOf(const testing::TestParamInfo<Load>& load) { return load.param.name; }

INSTANTIATE_TEST_SUITE_P(Small, TransferCost,
                         testing::Values(Load{"Local", 300}, Load{"Cold", 300, true}), NameOf);
INSTANTIATE_TEST_SUITE_P(Large, TransferCost,
                         testing::Values(Load{"ColdAndSlow300", 300, true, 8},
                                         Load{"Local600", 600}, Load{"Cold600", 600, true},
                                         Load{"LocalAndSlow600", 600, false, 8},
                                         Load{"ColdAndSlow600", 600, true, 4},
                                         Load{"LocalBlobs600", 600, false, 64, 8000},
                                         Load{"ColdBlobs600", 600, true, 64, 8000},
                                         Load{"Local3000", 3000}, Load{"Cold3000", 3000, true},
                                         Load{"Local6000", 6000}, Load{"Cold6000", 6000, true}),
                         NameOf);

// A fresh tree owes no compactions, which flatters the figures above.
using SteadyTransferCost = TransferCost;

TEST_P(SteadyTransferCost, IsAsTheManualSays) {
  Overwriter writer(GetParam());
  writer.Overwrite(2);
  writer.ResetCounts();
  for (int round = 0; round < 6; ++round) {
    writer.Overwrite(1);
  }
  const double uploaded = writer.PerByteWritten(writer.meter->uploaded());
  const double downloaded = writer.PerByteWritten(writer.meter->downloaded());
  std::printf("uploaded %.2f, downloaded %.2f\n", uploaded, downloaded);
  EXPECT_LE(uploaded, 3);
  EXPECT_LE(downloaded, GetParam().steady_downloads_max);
  EXPECT_TRUE(writer.archive.Restore().value() == writer.Expected());
}

INSTANTIATE_TEST_SUITE_P(Small, SteadyTransferCost,
                         testing::Values(Load{"SmallDisk", 300, true, 64, 1000, 300}), NameOf);
// Stacks miss the goal of 2: a byte is downloaded from level 0, and again from its stack.
INSTANTIATE_TEST_SUITE_P(Large, SteadyTransferCost,
                         testing::Values(Load{"Local300", 300}, Load{"Local600", 600},
                                         Load{"SmallDisk600", 600, true, 64, 1000, 350},
                                         Load{"LocalAndSlow600", 600, false, 8},
                                         Load{"ColdAndSlow600", 600, true, 4},
                                         Load{"LocalBlobs600", 600, false, 64, 8000},
                                         Load{"ColdBlobs600", 600, true, 64, 8000},
                                         Load{.name = "Cold3000",
                                              .megabytes = 3000,
                                              .has_limit = true,
                                              .steady_downloads_max = 2.3}),
                         NameOf);

// The figures of docs/reference/buckets.md, with the default options but for the retention.
TEST(MonthlyRequests, OfAnIdleDatabaseAndOfAWriteInEverySecond) {
  for (const bool writes : {false, true}) {
    TestArchive archive;
    archive.options = {};
    archive.setup.options.retention = 1h;
    ASSERT_ARCHIVE_OK(archive.Open());
    for (std::uint64_t second = 0; second < 5 * 3600; ++second) {
      if (second == 3 * 3600) {
        archive.store->ResetCounts();
      }
      if (writes || second < 100) {
        archive.database.Put(KeyOf(second % 1000), NoiseOf(second, 100)).value();
      }
      archive.Run(1s, 1s);
    }
    const auto monthly = [&archive](StoreRequest request) {
      return 360 * static_cast<double>(archive.store->counts(request).requests);
    };
    using enum StoreRequest;
    std::printf("puts %.0f, gets %.0f, lists %.0f\n", monthly(kPut), monthly(kGet), monthly(kList));
    EXPECT_LE(monthly(kPut), writes ? 2.7e6 : 5e4);
    EXPECT_LE(monthly(kGet), writes ? 3e5 : 1.1e5);
    EXPECT_LE(monthly(kList), writes ? 3e4 : 1e4);
  }
}

TEST(TieredCompaction, ADatabaseThatOnlyReadsTransfersNoTables) {
  Overwriter writer({"", 300, true});
  writer.Overwrite(1);
  writer.archive.database.Flush().value();
  writer.archive.Run(2min, 1s);
  EXPECT_LT(writer.PerByteWritten(writer.meter->downloaded()), 0.1);
  const std::uint64_t before = writer.meter->uploaded() + writer.meter->downloaded();
  writer.archive.Run(10min, 5s);
  EXPECT_EQ(writer.meter->uploaded() + writer.meter->downloaded(), before);
}

// Their compaction must take steps within that table, so that its outputs can leave the disk.
TEST(TieredCompaction, InsertsIntoOneTablesRangeFitASmallDisk) {
  Overwriter writer({"", 300, true, 64, 1000, 300});
  Random random(3);
  for (std::uint64_t i = 1; i <= 700 * kMegabyte / 1000; ++i) {
    const std::string key = KeyOf(2500) + std::to_string(random.Below(UINT32_MAX));
    ASSERT_ARCHIVE_OK(writer.archive.database.Put(key, NoiseOf(i, 1000)));
    if (i % 64 == 0) {
      writer.archive.Run(1s, 1s);
    }
  }
  EXPECT_EQ(writer.archive.files->faults_hit(), 0u);
  EXPECT_LT(writer.archive.database.Levels().at(0).total_bytes, 600 * kMegabyte);
}

TEST(TieredCompaction, ReclaimsDeletedData) {
  Overwriter writer({"", 300, true});
  std::size_t count = 0;
  for (const auto& [key, value] : writer.Expected()) {
    if (++count % 10 != 0) {
      writer.archive.database.Delete(key).value();
    }
  }
  writer.archive.Run(2min, 1s);
  EXPECT_LT(writer.PerByteOfData(writer.archive.Status().cold_bytes), 0.2);
}

// Puts of small and large values, deletes, range deletes and operands.
void WriteAtRandom(Database& database, Random& random, Content& model) {
  const std::uint64_t number = random.Below(random.Below(4) == 0 ? 100 : 2000);
  const std::string key = KeyOf(number);
  const std::uint64_t kind = random.Below(200);
  if (kind == 0) {
    database.DeleteRange(key, KeyOf(number + 5)).value();
    model.erase(model.lower_bound(key), model.lower_bound(KeyOf(number + 5)));
  } else if (kind < 10) {
    database.Delete(key).value();
    model.erase(key);
  } else if (kind < 40 && number > 1500) {
    database.Append(key, "+").value();
    model[key] += "+";
  } else {
    model[key] = NoiseOf(random.Below(UINT32_MAX), kind == 199 ? 900 : 300);
    database.Put(key, model[key]).value();
  }
}

TEST(TieredCompaction, StacksKeepTheDataThroughCrashesAndAChangeOfTheLimit) {
  TestArchive archive(1, 3);
  archive.options.table_bytes = 64 << 10;
  archive.options.memtable_bytes = 32 << 10;
  archive.setup.pace.local_bytes_min = 0;
  Random random(1);
  Content model;
  for (const std::uint64_t limit : {0U, 300'000U, 300'000U, 300'000U, 0U}) {
    archive.setup.options.local_bytes_max = limit;
    ASSERT_ARCHIVE_OK(archive.Open());
    for (int i = 1; i <= 1550; ++i) {
      WriteAtRandom(archive.database, random, model);
      if (i % 100 == 0) {
        archive.Run(1s, 1s);
      }
    }
    EXPECT_TRUE(limit == 0 || !archive.database.Levels().at(kLevelCount - 1).tables.empty());
    ASSERT_ARCHIVE_OK(archive.database.Verify());
    ASSERT_TRUE(ContentOf(archive.database).value() == model);
    archive.Kill();
  }
}

// A database whose compactions are far too costly to upload.
class ExtendedBase : public testing::Test {
 protected:
  ExtendedBase() {
    archive_.options.memtable_bytes = 256 << 10;
    archive_.setup.pace.base_log_bytes = 16 << 10;
    archive_.setup.pace.base_interval = 1s;
    archive_.setup.pace.collection_interval = archive_.setup.pace.proof_interval = 2min;
    archive_.setup.options.retention = 10min;
    archive_.wrap_store = [this](const auto&) { return meter_; };
    archive_.Open().value();
    WriteAndCompact(1500);
    meter_->Reset();
  }

  void WriteAndCompact(int writes) {
    for (int i = 0; i < writes; ++i) {
      WriteAtRandom(archive_.database, random_, model_);
    }
    archive_.database.CompactRange().value();
    archive_.Run(3s, 1s);
  }
  bool HasUploadedTheTree() const { return meter_->uploaded() >= archive_.LocalBytes() * 3 / 4; }

  TestArchive archive_;
  const std::shared_ptr<TableMeter> meter_ = std::make_shared<TableMeter>(archive_.store);
  Random random_{2};
  Content model_;
};

TEST_F(ExtendedBase, ServesRestoresAndReaders) {
  Reader reader = archive_.OpenReader().value();
  for (std::uint64_t round = 0; round < 12; ++round) {
    const std::string lower = KeyOf(100 * round);
    const std::string upper = KeyOf(100 * round + 20);
    archive_.database.DeleteRange(lower, upper).value();
    model_.erase(model_.lower_bound(lower), model_.lower_bound(upper));
    WriteAndCompact(80);
    EXPECT_TRUE(round > 2 || !HasUploadedTheTree());
    ASSERT_TRUE(archive_.Restore().value() == model_) << round;
    ASSERT_ARCHIVE_OK(reader.CatchUp());
    ASSERT_TRUE(ContentOf(reader.database()).value() == model_) << round;
  }
}

TEST_F(ExtendedBase, KeepsExpiryDroppedKeyspacesAndBulkLoads) {
  for (std::uint64_t round = 0; round < 6; ++round) {
    Database& database = archive_.database;
    database.Keyspace("space")->Put(KeyOf(round), NoiseOf(round, 5000)).value();
    database.Put(KeyOf(round), "brief", {.expire_after = 2s}).value();
    database.Put("counter", "5", {.expire_after = 2s}).value();
    WriteAndCompact(5);
    database.Add("counter", 1).value();
    if (round % 2 == 1) {
      database.DropKeyspace("space").value();
    }
    if (round == 4) {
      BulkLoad load = database.BeginBulkLoad().value();
      load.Put(KeyOf(500), "loaded").value();
      load.Finish().value();
    }
    WriteAndCompact(5);
    EXPECT_EQ(HasUploadedTheTree(), round >= 4);
    ASSERT_TRUE(archive_.Restore().value() == ContentOf(database).value()) << round;
  }
}

TEST_F(ExtendedBase, GivesWayToWhatACompactionFilterChanges) {
  ASSERT_ARCHIVE_OK(archive_.Close());
  archive_.options.callbacks.filter = [](auto&&...) {
    return FilterVerdict{.action = FilterVerdict::Action::kReplace, .value = NoiseOf(1, 300)};
  };
  ASSERT_ARCHIVE_OK(archive_.Open());
  archive_.database.Put("a", "b").value();
  archive_.database.Flush().value();
  archive_.Run(3s, 1s);
  WriteAndCompact(0);
  EXPECT_TRUE(archive_.Restore().value() == ContentOf(archive_.database).value());
}

TEST_F(ExtendedBase, GivesWayIfMostOfItIsDeleted) {
  archive_.database.DeleteRange(KeyOf(0), KeyOf(1600)).value();
  WriteAndCompact(0);
  meter_->Reset();
  ASSERT_ARCHIVE_OK(archive_.Restore());
  EXPECT_LE(meter_->downloaded(), 3 * archive_.LocalBytes());
}

TEST_F(ExtendedBase, CollectsFewRangeDeletes) {
  for (std::uint64_t i = 1; i <= 1200; ++i) {
    const std::string lower = KeyOf(i) + NoiseOf(i, 1000);
    archive_.database.DeleteRange(lower, lower + "z").value();
    if (i % 100 == 0) {
      WriteAndCompact(0);
      ArchiveStore store(archive_.store);
      ASSERT_LE(ReadNewestManifest(store).value()->base->tree.size(), 3u << 19);
    }
  }
}

TEST_F(ExtendedBase, GivesWayToTheCompactedTreeWithinTheRetention) {
  WriteAndCompact(10);
  archive_.Run(9min, 10s);
  EXPECT_FALSE(HasUploadedTheTree());
  archive_.Run(4min, 10s);
  EXPECT_TRUE(HasUploadedTheTree());
}

TEST_F(ExtendedBase, GivesWayIfTheStoreLosesATableThatTheDiskNoLongerHas) {
  WriteAndCompact(10);
  ASSERT_FALSE(HasUploadedTheTree());
  archive_.store->Drop(archive_.store->Objects(kTablesPrefix).back().name);
  archive_.Run(3min, 10s);
  EXPECT_FALSE(archive_.Status().error);
  EXPECT_TRUE(archive_.Restore().value() == model_);
}

TEST_F(ExtendedBase, HoldsFewFlushedTablesDuringAnOutage) {
  archive_.store->SetUnreachable(true);
  for (int round = 0; round < 12; ++round) {
    WriteAndCompact(200);
  }
  const std::uint64_t during = archive_.LocalBytes();
  archive_.store->SetUnreachable(false);
  archive_.Run(1min, 1s);
  EXPECT_LE(during, archive_.LocalBytes() * 4 / 3);
  EXPECT_TRUE(archive_.Restore().value() == model_);
}

}  // namespace
}  // namespace firn::transfer_cost_test
