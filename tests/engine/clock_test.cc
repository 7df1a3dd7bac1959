// SPDX-License-Identifier: Apache-2.0
//
// A lifetime is elapsed time, in every kind of handle and copy, and a snapshot has one time.
// base/elapsed_time_test.cc tests the rules themselves.
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "db/backup.h"
#include "db/follow/directory_source.h"
#include "db/open_reader.h"
#include "db/repair/repair.h"
#include "db/version/manifest.h"
#include "engine/engine_testing.h"
#include "firn/database.h"
#include "firn/reader.h"

namespace firn::clock_test {
namespace {

using namespace std::chrono_literals;  // NOLINT(google-build-using-namespace): for tests.
using std::chrono::days;
using std::chrono::milliseconds;

constexpr days kYear{365};
constexpr days kLifetime{20};
constexpr std::uint64_t kKeys = 200;

class Clocks : public testing::Test {
 protected:
  Clocks() { clock().Advance(5 * kYear); }

  ManualClock& clock() { return test_.clock(); }
  void Open() { test_.Open(options_).value(); }
  void Create(milliseconds lifetime = kLifetime) {
    Open();
    Database database = test_.Handle();
    for (std::uint64_t i = 0; i < kKeys; ++i) {
      database.Put(std::to_string(i), "1000", {.expire_after = lifetime}).value();
    }
    database.CompactRange().value();
  }
  // The database's time then stays a year behind the wall clock.
  void CreateWhileBehind() {
    clock().StepWall(-kYear);
    Create();
    clock().StepWall(kYear);
  }
  void Run(milliseconds time) {
    test_.scheduler().Advance(time);
    test_.scheduler().RunUntilIdle();
  }
  void Reboot(milliseconds downtime, milliseconds step = {}) {
    test_.Close().value();
    clock().Advance(downtime);
    clock().Reboot();
    clock().StepWall(step);
    Open();
  }
  std::uint64_t Count() { return test_.Handle().Count().value(); }

  // A process of its own, on this machine.
  Environment OtherProcess() {
    const auto scheduler = std::make_shared<SteppedScheduler>(2);
    scheduler->manual_clock().CopyFrom(clock());
    return {.files = test_.shared_memory(), .scheduler = scheduler};
  }
  Reader OpenReaderOn(const Environment& process) {
    return Reader(OpenReader({.source = MakeDirectorySource(process.files, kTestDirectory),
                              .directory = kTestDirectory},
                             process.scheduler, {}, {.poll_interval = 0ms})
                      .value());
  }
  std::optional<std::chrono::system_clock::time_point> FirstExpiryIn(const std::string& directory,
                                                                     const Options& options = {}) {
    const auto engine = Engine::Open(OtherProcess(), directory, options).value();
    Iterator rows = engine->NewIterator({});
    rows.SeekToFirst();
    return rows.valid() ? rows.expires() : std::nullopt;
  }

  // Release 0.6.0 then refuses the directory.
  bool ManifestHasTime(const std::string& directory = kTestDirectory) {
    const SuperSlot super = Superblock::Read(test_.memory(), directory).value();
    return std::ranges::any_of(ReadManifest(test_.memory(), directory, super.durable).value().edits,
                               [](const VersionEdit& edit) { return edit.time.has_value(); });
  }

  Options options_{.sync_interval = 1s};
  TestEngine test_;
};

TEST_F(Clocks, AStepAheadNeitherHidesNorDestroys) {
  Create();
  clock().StepWall(kYear);
  Run(11min);
  EXPECT_EQ(test_.Handle().Increment("7", 1).value(), 1001);
  test_.engine().CompactRange({}).value();
  test_.CrashByKill();
  Open();
  EXPECT_EQ(Count(), kKeys);
  clock().StepWall(-kYear);
  EXPECT_EQ(test_.Get("7").value(), "1001");
}

TEST_F(Clocks, AClockThatWasBehindShortensNoLifetime) {
  CreateWhileBehind();
  Reboot(kLifetime - 1ms);
  EXPECT_EQ(Count(), kKeys);
  Run(1ms);
  EXPECT_EQ(Count(), 0u);
}

TEST_F(Clocks, ACorrectionIsStoredBeforeAPowerLoss) {
  CreateWhileBehind();
  Run(2min);
  Random random(1);
  test_.CrashByPowerLoss(random, 0);
  Open();
  EXPECT_EQ(Count(), kKeys);
}

TEST_F(Clocks, ACorrectionIsStoredByACloseWithoutAWal) {
  options_ = {.wal = false};
  CreateWhileBehind();
  Reboot(1h);
  EXPECT_EQ(Count(), kKeys);
}

TEST_F(Clocks, ABootWithoutABatteryShortensNoLifetime) {
  Create();
  Reboot(1h, -54 * kYear);
  test_.Handle().Put("new", "", {.expire_after = 1min}).value();
  clock().StepWall(54 * kYear);
  clock().set_synchronized(true);
  Run(59s);
  EXPECT_EQ(Count(), kKeys + 1);
  Run(1s);
  EXPECT_EQ(Count(), kKeys);
}

TEST_F(Clocks, ABootIntoTheFutureHidesKeysUntilTheCorrection) {
  Create();
  Reboot(1h, kYear);
  Run(1h);
  Reboot(1h, kYear);
  Run(1h);
  EXPECT_EQ(Count(), 0u);
  clock().StepWall(-2 * kYear);
  EXPECT_EQ(Count(), kKeys);
}

// A rate limiter needs this, although a boot into the future looks the same (decision 56).
TEST_F(Clocks, AnAddStartsAnewAfterADowntimeWithoutAWitness) {
  Create();
  Reboot(kLifetime);
  for (int window = 0; window < 2; ++window) {
    for (const std::int64_t sum : {1, 2}) {
      EXPECT_EQ(test_.Handle().Increment("7", 1, {.expire_after = 1min}).value(), sum);
    }
    Run(1min);
  }
}

TEST_F(Clocks, BriefProgramsFreeSpaceWithinABoot) {
  Create();
  test_.Close().value();
  clock().Advance(kLifetime);
  Open();
  Run(1s);
  EXPECT_EQ(test_.EntriesInTables(), 0u);
}

TEST_F(Clocks, TheKernelConfirmsADowntime) {
  clock().set_synchronized(true);
  Create();
  Reboot(kLifetime);
  Run(1s);
  EXPECT_EQ(test_.EntriesInTables(), 0u);
}

TEST_F(Clocks, ACompactionByTheUserConfirmsADowntime) {
  Create();
  Reboot(kLifetime);
  Run(1s);
  ASSERT_EQ(test_.EntriesInTables(), kKeys);
  test_.engine().CompactRange({}).value();
  EXPECT_EQ(test_.EntriesInTables(), 0u);
}

TEST_F(Clocks, BriefProgramsFreeSpaceWithoutAWitness) {
  Create();
  for (days day{0}; day < kLifetime + 2 * kGapStandsAfter; ++day) {
    Reboot(days(1));
  }
  Run(1s);
  EXPECT_EQ(test_.EntriesInTables(), 0u);
}

TEST_F(Clocks, AStepKeepsTheChanges) {
  options_.keep_changes_for = 1h;
  Create();
  clock().StepWall(kYear);
  Run(11min);
  test_.engine().CompactRange({}).value();
  EXPECT_TRUE(test_.Handle().ChangesSince(0).value().Next().value());
}

TEST_F(Clocks, AbsoluteTimesAreTheWallClocks) {
  options_.keep_changes_for = 1h;
  CreateWhileBehind();
  Database database = test_.Handle();
  const auto expires = TimePointOf(clock().UnixNow() + 1min);
  const std::uint64_t before = test_.engine().LatestSequence().value;
  WriteBatch batch;
  batch.Put("until/batch", "", expires);
  batch.AddWithExpiry("until/counter", 1, 1min);
  database.Write(batch).value();
  BulkLoad load = database.BeginBulkLoad().value();
  load.Put("until/load", "", expires).value();
  load.Finish().value();

  Iterator rows = database.NewIterator({.prefix = "until/"});
  for (rows.SeekToFirst(); rows.valid(); rows.Next()) {
    EXPECT_EQ(rows.expires(), expires) << rows.key();
  }
  ChangeStream changes = database.ChangesSince(before).value();
  EXPECT_EQ(changes.Next().value().value().entry.expires, expires);
  EXPECT_EQ(changes.Next().value().value().entry.expires, expires);
  EXPECT_EQ(changes.write_time(), expires - 1min);
  Run(1min - 1ms);
  EXPECT_EQ(Count(), kKeys + 3);
  Run(1ms);
  EXPECT_EQ(Count(), kKeys);
}

TEST_F(Clocks, CopiesAndReadOnlyHandlesContinueTheTime) {
  CreateWhileBehind();
  const auto expires = TimePointOf(clock().UnixNow() + kLifetime);
  test_.engine().Checkpoint("/checkpoint").value();
  const BackupInfo backup = test_.engine().Backup("/backups").value();
  test_.Close().value();
  clock().Advance(1h);
  clock().Reboot();
  RestoreBackup(test_.memory(), test_.scheduler(), backup.directory, "/restored").value();
  Repair({.files = test_.shared_memory(), .from = kTestDirectory, .to = "/repaired"}).value();
  for (const char* copy : {"/checkpoint", "/restored", "/repaired"}) {
    EXPECT_EQ(FirstExpiryIn(copy), expires) << copy;
  }
  EXPECT_EQ(FirstExpiryIn(kTestDirectory, {.read_only = true}), expires);
}

TEST_F(Clocks, ARepairWithoutSuperContinuesTheTime) {
  CreateWhileBehind();
  const auto expires = TimePointOf(clock().UnixNow() + kLifetime);
  test_.engine().Checkpoint("/checkpoint").value();
  test_.Close().value();
  clock().Advance(1h);
  clock().Reboot();
  for (const std::string from : {kTestDirectory, "/checkpoint"}) {
    test_.memory().Delete(JoinPath(from, kSuperFileName)).value();
    const std::string to = from + "-repaired";
    Repair({.files = test_.shared_memory(), .from = from, .to = to}).value();
    EXPECT_TRUE(ManifestHasTime(to)) << from;
    EXPECT_EQ(FirstExpiryIn(to), expires) << from;
  }
}

TEST_F(Clocks, TheManifestHasTheTimeOnlyWhileTheOffsetIsLarge) {
  Create();
  for (const bool is_large : {false, true}) {  // Small steps add up.
    clock().StepWall(40s);
    Run(2min);
    EXPECT_EQ(ManifestHasTime(), is_large);
  }
  test_.Close().value();
  Open();
  EXPECT_TRUE(ManifestHasTime());
  clock().StepWall(-80s);
  test_.Close().value();
  Open();
  EXPECT_FALSE(ManifestHasTime());
  EXPECT_EQ(Count(), kKeys);
}

TEST_F(Clocks, AReaderHasTheWritersTime) {
  CreateWhileBehind();
  const Environment process = OtherProcess();
  Reader reader = OpenReaderOn(process);
  const Snapshot snapshot = reader.database().TakeSnapshot();
  EXPECT_EQ(reader.database().Count().value(), kKeys);
  static_cast<SteppedScheduler&>(*process.scheduler).manual_clock().Advance(kLifetime);
  EXPECT_EQ(reader.database().Count().value(), 0u);
  EXPECT_EQ(reader.database().Count({.snapshot = &snapshot}).value(), kKeys);
}

TEST_F(Clocks, ATornSlotDoesNotLoseTheTime) {
  CreateWhileBehind();
  Reboot(1h);
  test_.Close().value();
  const std::string path = JoinPath(kTestDirectory, kSuperFileName);
  std::string bytes = ReadWholeFile(test_.memory(), path).value();
  const std::size_t slot = Superblock::Read(test_.memory(), kTestDirectory).value().generation % 2;
  bytes.replace(((slot + 1) * kSlotBytes) - 512, 512, 512, '\0');
  test_.memory().SetContent(path, bytes);
  Open();
  EXPECT_EQ(Count(), kKeys);
}

TEST_F(Clocks, ADatabaseOfAnEarlierReleaseKeepsItsConfirmedTime) {
  Create();
  test_.Close().value();
  const SuperSlot last = Superblock::Read(test_.memory(), kTestDirectory).value();
  EXPECT_EQ(last.clock.confirmed, clock().UnixNow());
  const auto super = Superblock::Open(test_.memory(), kTestDirectory, last).value();
  super->Write(last.durable, last.clean_end, last.clock).value();
  super->Write(last.durable, last.clean_end, last.clock).value();
  clock().StepWall(kYear);
  Open();
  Run(1h);
  EXPECT_EQ(Count(), 0u);
  clock().StepWall(-kYear);
  EXPECT_EQ(Count(), kKeys);
}

TEST_F(Clocks, AReplicasStoreGetsNoTimeOfItsOwn) {
  test_.set_retention([](const AppliedPoint&) { return Retention{}; });
  options_ = {.wal = false};
  Open();
  clock().StepWall(kYear);
  test_.Put("key", "", {.applied_index = 1}).value();
  test_.engine().Checkpoint("/checkpoint").value();
  test_.engine().Flush().value();
  EXPECT_EQ(test_.engine().WallOffset(), 0ms);
  for (const char* store : {kTestDirectory, "/checkpoint"}) {
    EXPECT_FALSE(Superblock::Read(test_.memory(), store).value().time) << store;
    EXPECT_FALSE(ManifestHasTime(store)) << store;
  }
}

TEST_F(Clocks, NoKeyExpiresInASnapshot) {
  Create(1min);
  Database database = test_.Handle();
  std::optional<Snapshot> snapshot = database.TakeSnapshot();
  database.Put("7", "renewed", {.expire_after = kYear}).value();
  Run(1min);
  database.CompactRange().value();
  const ReadOptions options{.snapshot = &*snapshot};
  const std::string_view keys[] = {"7", "8"};
  EXPECT_EQ(database.Get("7", options).value(), "1000");
  EXPECT_EQ(database.MultiGet(keys, options).value()[1], "1000");
  EXPECT_EQ(database.Count({.snapshot = &*snapshot}).value(), kKeys);
  EXPECT_EQ(database.Count().value(), 1u);
  snapshot.reset();
  Run(1min);
  EXPECT_EQ(test_.EntriesInTables(), 1u);
}

TEST_F(Clocks, ATransactionReadsAtItsStartAndConflictsWithAnExpiry) {
  Create();
  Database database = test_.Handle();
  Transaction gets = database.Begin();
  Transaction scans = database.Begin();
  clock().Advance(kLifetime);
  database.CompactRange().value();
  EXPECT_EQ(gets.Get("7").value(), "1000");
  EXPECT_EQ(scans.Count().value(), kKeys);
  for (Transaction* transaction : {&gets, &scans}) {
    transaction->Put("result", "");
    EXPECT_EQ(transaction->Commit().error().code, ErrorCode::kConflict);
  }
}

}  // namespace
}  // namespace firn::clock_test
