// SPDX-License-Identifier: Apache-2.0
//
// Archives that have been in use for long: after many crashes, while history expires, and beside
// the objects of other programs.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "archive/stores/objects.h"
#include "engine/archive/archive_testing.h"

namespace firn::archive_testing::long_history {

class LongHistory : public ::testing::Test {
 protected:
  // A job that exits without a close. Returns a time at which the key had this value.
  ArchiveTime RunJob(const std::string& value) {
    machine_.Open().value();
    machine_.database.SyncArchive().value();
    machine_.database.Put("key", value).value();
    machine_.Run(1s);
    const ArchiveTime time = machine_.Now();
    machine_.Run(1s);
    machine_.database.SyncArchive().value();
    machine_.Kill();
    machine_.Run(58s, 58s);
    return time;
  }

  std::string ValueAt(const Moment& moment) {
    Result<Content> content = machine_.Restore(moment);
    return content ? (*content)["key"] : content.error().Describe();
  }

  void OpenWithShortRetention() {
    machine_.setup.options.retention = 4s;
    machine_.setup.pace = {.base_interval = 1s, .collection_interval = 1s};
    machine_.Open().value();
  }

  void ReplaceTablesFor(std::chrono::seconds duration) {
    for (; duration > 0s; --duration) {
      machine_.database.Put("key", "old").value();
      machine_.database.CompactRange().value();
      machine_.database.Put("key", "new").value();
      machine_.Run(1s);
    }
    machine_.database.SyncArchive().value();
  }

  // Calls `read` once for each of its requests, with a store that turns into the machine's there.
  void AtEachRequest(const FaultyObjectStore& earlier,
                     const std::function<void(const std::shared_ptr<FaultyObjectStore>&)>& read) {
    for (int turn = 0, requests = 1; turn < requests; ++turn) {
      SCOPED_TRACE(turn);
      const auto store = earlier.Clone();
      requests = 0;
      store->SetHook([&](StoreRequest, std::string_view) {
        if (requests++ == turn) {
          store->DropAll();
          store->AddObjectsOf(*machine_.store);
        }
        return StoreFault::kNone;
      });
      read(store);
    }
  }

  TestArchive machine_;
};

TEST_F(LongHistory, TenTimesTheExitsCostARestoreFewMoreRequestsAndTheRestTenTimesAsMuch) {
  struct Costs {
    std::uint64_t restore_gets, listing_gets, verified_bytes;
  };
  std::vector<ArchiveTime> times;
  const auto costs_after = [&](std::size_t jobs) {
    while (times.size() < jobs) {
      times.push_back(RunJob(std::to_string(times.size())));
    }
    EXPECT_EQ(ValueAt({.time = times[jobs / 2]}), std::to_string(jobs / 2));
    const std::uint64_t restore_gets = machine_.Gets();
    ArchiveStore store(machine_.store);
    const std::vector<HistorySpan> spans = ReadHistory(store).value();
    EXPECT_EQ(spans.size(), jobs);
    EXPECT_EQ(spans.back().cause, RunCause::kOpen);
    EXPECT_EQ(ReadNewestManifest(store).value()->runs.size(), 1U);
    return Costs{restore_gets, machine_.Gets() - restore_gets, machine_.Verify().value().bytes};
  };
  const Costs few = costs_after(20);
  const Costs many = costs_after(200);
  EXPECT_LE(many.restore_gets, few.restore_gets + 12);
  EXPECT_LE(many.listing_gets, few.listing_gets * 11);
  EXPECT_LE(many.verified_bytes, few.verified_bytes * 12);
  EXPECT_TRUE(Mentions(machine_.Restore({.time = times[7] + 30s}).error(), "in a gap"));
}

TEST_F(LongHistory, ATimeThatTwoJobsHaveSeenIsRefused) {
  const ArchiveTime first = RunJob("first");
  const ArchiveTime repeated = RunJob("second");
  machine_.scheduler->SetWallClockError(
      std::chrono::floor<std::chrono::milliseconds>(repeated - 1s - machine_.Now()));
  RunJob("third");
  const ArchiveTime last = RunJob("last");
  EXPECT_TRUE(Mentions(machine_.Restore({.time = repeated}).error(), "the clock was set back"));
  EXPECT_EQ(ValueAt({.time = first}), "first");
  EXPECT_EQ(ValueAt({.time = last}), "last");
}

TEST_F(LongHistory, AJobWhoseClockWasAheadSpoilsNoOtherTime) {
  const ArchiveTime first = RunJob("first");
  machine_.scheduler->SetWallClockError(24h);
  RunJob("ahead");
  machine_.scheduler->SetWallClockError(0h);
  EXPECT_EQ(ValueAt({.time = RunJob("corrected")}), "corrected");
  EXPECT_EQ(ValueAt({.time = first}), "first");
}

TEST_F(LongHistory, ATimeBetweenTheLastPieceAndTheLastBaseSurvivesTheNextJob) {
  machine_.setup.pace.base_interval = 10s;
  machine_.Open().value();
  machine_.database.SyncArchive().value();
  machine_.database.Put("key", "first").value();
  machine_.database.Flush().value();
  machine_.Run(8s);
  const ArchiveTime time = machine_.Now();
  machine_.Run(4s);
  machine_.Kill();
  ASSERT_EQ(ValueAt({.time = time}), "first");
  RunJob("second");
  EXPECT_EQ(ValueAt({.time = time}), "first");
}

TEST_F(LongHistory, ALostManifestDoesNotRestoreTheAbandonedStateOfASequence) {
  machine_.setup.pace.base_interval = 1s;
  machine_.Open().value();
  machine_.database.SyncArchive().value();
  TestArchive copy = machine_.Beside(machine_.memory->CloneAfterKill());
  machine_.database.Put("key", "abandoned").value();
  machine_.Close().value();
  copy.OpenWithoutArchive().value();
  copy.database.Put("key", "current").value();
  copy.Close().value();
  copy.extended.archive_take_over = true;
  copy.Open().value();
  copy.database.SyncArchive().value();
  ArchiveStore archive(copy.store);
  const ArchiveManifest first = ReadRestorableManifest(archive).value();
  const Moment moment{.sequence = first.base->point.sequence.value};
  copy.database.Put("key", "later").value();
  copy.database.Flush().value();
  copy.Run(3s);
  ASSERT_EQ(ValueAt(moment), "current");
  copy.store->Drop(ManifestObject(first.number));
  EXPECT_NE(ValueAt(moment).find(ManifestObject(first.number)), std::string::npos)
      << ValueAt(moment);
}

TEST_F(LongHistory, AReaderStopsIfLaterJobsLackWhatItHasSeen) {
  for (const bool is_lost : {false, true}) {
    TestArchive writer;
    writer.Open().value();
    writer.database.SyncArchive().value();
    const auto followed = writer.store->Clone();
    const auto earlier_store = writer.store->Clone();
    const auto earlier_disk = writer.memory->CloneAfterKill();
    writer.database.Put("seen", "1").value();
    writer.database.SyncArchive().value();
    followed->AddObjectsOf(*writer.store);
    TestArchive other = writer.Beside();
    other.store = followed;
    Reader reader = other.OpenReader().value();
    is_lost ? writer.Crash(earlier_disk, earlier_store) : writer.Kill();
    for (int job = 0; job < 3; ++job) {
      writer.Open().value();
      writer.database.SyncArchive().value();
      writer.database.Put("job", "1").value();
      writer.database.SyncArchive().value();
      writer.Kill();
    }
    followed->DropAll();
    followed->AddObjectsOf(*writer.store);
    EXPECT_EQ(reader.CatchUp().has_value(), !is_lost);
    if (is_lost) {
      EXPECT_EQ(reader.database().Get("seen").error().code, ErrorCode::kUnavailable);
    } else {
      EXPECT_TRUE(ContentOf(reader.database()).value().contains("seen"));
    }
  }
}

TEST_F(LongHistory, ACollectionDuringAnyRequestIsNoDamage) {
  OpenWithShortRetention();
  ReplaceTablesFor(8s);
  const ArchiveTime time = machine_.Now() - 3500ms;
  const auto earlier = machine_.store->Clone();
  for (const auto passed :
       {4s, 8s}) {  // A part of the earlier history expires, and then all of it.
    ReplaceTablesFor(passed);
    AtEachRequest(*earlier, [](const auto& objects) {
      ArchiveStore store(objects);
      SteppedScheduler scheduler(1);
      std::vector<Error> damage = VerifyObjects(store, scheduler).value().damage;
      EXPECT_TRUE(ReadHistory(store, &damage));
      EXPECT_TRUE(damage.empty()) << damage.front().Describe();
    });
    for (const Moment& moment : {Moment{}, Moment{.time = time}}) {
      AtEachRequest(*earlier, [&](const auto& objects) {
        const auto restored = machine_.Restore(moment, RestoredTables::kDownloaded, objects);
        if (restored) {
          EXPECT_EQ(restored->at("key"), "new");
        } else {
          EXPECT_EQ(restored.error().code,
                    moment.time ? ErrorCode::kNotFound : ErrorCode::kUnavailable)
              << restored.error().Describe();
        }
      });
    }
  }
}

TEST_F(LongHistory, ACollectionHidesNoDamageThatRemains) {
  OpenWithShortRetention();
  ReplaceTablesFor(8s);
  const auto earlier = machine_.store->Clone();
  ArchiveStore archive(earlier);
  const std::string table = ReadRestorableManifest(archive).value().base->files.front().object;
  ReplaceTablesFor(2s);
  earlier->Drop(table);
  machine_.store->Drop(table);
  AtEachRequest(*earlier, [](const auto& objects) {
    ArchiveStore store(objects);
    SteppedScheduler scheduler(1);
    EXPECT_EQ(VerifyObjects(store, scheduler).value().damage.size(), 1U);
  });
}

TEST_F(LongHistory, ForeignObjectsAreNeitherReadNorDeleted) {
  const std::vector<std::string> names = {"log/2026-12-31-10-00-00",
                                          "log/202612311000",
                                          "log/000000000001.bak",
                                          "log/000000009000.gz",
                                          "manifest/2026.json",
                                          "manifest/99",
                                          "manifest/999999999998.bak",
                                          "tables/000000000001.csv",
                                          "tables/000000000002-7-L0_001.sst.bak"};
  for (const std::string& name : names) {
    PutBytes(*machine_.store, name, "foreign").value();
  }
  OpenWithShortRetention();
  ReplaceTablesFor(10s);
  EXPECT_EQ(machine_.Status().gaps, 0U);
  EXPECT_EQ(ValueAt({}), "new");
  EXPECT_TRUE(machine_.Verify().value().damage.empty());
  EXPECT_FALSE(machine_.store->Get(PieceObject(2), 0, 1));
  for (const std::string& name : names) {
    EXPECT_TRUE(machine_.store->Get(name, 0, 1)) << name;
  }
}

TEST_F(LongHistory, ADeletedValueExpiresFromTheLogOfAWriterThatUploadsRarely) {
  const std::string secret = NoiseOf(1, 32);
  const auto is_archived = [&] {
    return std::ranges::any_of(machine_.store->Objects(), [&](const ObjectInfo& object) {
      return machine_.store->Get(object.name, 0, object.bytes)->find(secret) != std::string::npos;
    });
  };
  machine_.setup.options.retention = 1h;
  machine_.setup.options.interval = 1h;
  machine_.Open().value();
  machine_.database.Put("password", secret).value();
  machine_.database.Delete("password").value();
  machine_.database.SyncArchive().value();
  ASSERT_TRUE(is_archived());
  for (int step = 0; step < 36; ++step) {
    machine_.database.Put("key", "value").value();
    machine_.Run(20min, 10min);
  }
  EXPECT_FALSE(is_archived());
}

}  // namespace firn::archive_testing::long_history
