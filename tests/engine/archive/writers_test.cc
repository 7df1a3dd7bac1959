// SPDX-License-Identifier: Apache-2.0
//
// Two writers on one prefix, and other mistakes.
#include "engine/archive/archive_testing.h"

namespace firn::archive_testing::writers {

TEST(ArchiveWriters, ACloneTakesOverAndTheFirstStopsLoudly) {
  TestArchive first;
  std::string said;
  first.options.callbacks.event = [&said](const Event& event) {
    said += event.kind == Event::Kind::kArchive ? event.text : "";
  };
  ASSERT_ARCHIVE_OK(first.Open());
  ASSERT_ARCHIVE_OK(first.database.Put("shared", "1"));
  TestArchive clone = first.Beside(first.memory->CloneAfterKill());
  ASSERT_ARCHIVE_OK(first.database.Put("first", "1"));
  first.Run(2s);
  const std::uint64_t sequence = first.database.TakeSnapshot().sequence();
  const ArchiveTime before = MillisecondOf(first.History().value().back().last.time);
  clone.extended.archive_take_over = true;
  ASSERT_ARCHIVE_OK(clone.Open());
  ASSERT_ARCHIVE_OK(clone.database.SyncArchive());
  ASSERT_ARCHIVE_OK(clone.database.Put("clone", "1"));
  ASSERT_ARCHIVE_OK(first.database.Put("late", "1"));
  first.Run(2s);
  EXPECT_TRUE(first.Status().is_stopped);
  EXPECT_NE(said.find("another writer has taken the archive over"), std::string::npos);
  EXPECT_EQ(first.database.SyncArchive().error().code, ErrorCode::kBusy);
  ASSERT_ARCHIVE_OK(first.database.Put("later", "1"));
  const Content of_clone{{"clone", "1"}, {"shared", "1"}};
  EXPECT_EQ(first.Restore().value(), of_clone);
  EXPECT_EQ(first.Restore({.sequence = sequence}).value(), of_clone);
  EXPECT_EQ(first.Restore({.time = before}).value(), (Content{{"first", "1"}, {"shared", "1"}}));
  EXPECT_EQ(first.Close().error().code, ErrorCode::kBusy);
}

// The clone starts before each request of the first writer in turn, also amid its collection of
// garbage. It is older, so it revives tables that the first has dropped.
TEST(ArchiveWriters, ATakeoverAtAnyRequestDamagesNothing) {
  for (std::uint64_t request = 0; request < 120; request += 7) {
    SCOPED_TRACE(request);
    TestArchive first(request);
    first.setup.options.retention = std::chrono::seconds(request % 2 * 6);
    first.setup.pace = {.base_interval = 1s, .collection_interval = 1s};
    const auto churn = [](TestArchive& machine, std::uint64_t rounds) {
      for (; rounds > 0; --rounds) {
        ASSERT_ARCHIVE_OK(machine.database.Put(KeyOf(rounds % 3), NoiseOf(rounds, 2000)));
        ASSERT_ARCHIVE_OK(machine.database.CompactRange());
        machine.Run(1s);
      }
    };
    ASSERT_ARCHIVE_OK(first.Open());
    churn(first, 4);
    TestArchive clone = first.Beside(first.memory->CloneAfterKill());
    clone.scheduler = std::make_shared<SteppedScheduler>(request);
    clone.extended.archive_take_over = true;
    clone.options.auto_compaction = false;
    std::uint64_t countdown = request;
    first.store->SetHook([&](StoreRequest, std::string_view) {
      if (countdown-- == 0) {
        clone.scheduler->Advance(first.scheduler->clock().Now());
        EXPECT_TRUE(clone.Open() && clone.database.SyncArchive());
      }
      return StoreFault::kNone;
    });
    churn(first, 14);
    first.store->SetHook(nullptr);
    ASSERT_TRUE(clone.database.is_open());
    EXPECT_TRUE(first.Status().is_stopped);
    for (int second = 0; second < 10; ++second) {
      const ArchiveReport report = clone.Verify().value();
      ASSERT_TRUE(report.damage.empty()) << report.damage.front().Describe();
      clone.Run(1s);
    }
    EXPECT_TRUE(clone.Restore().value() == ContentOf(clone.database).value());
  }
}

TEST(ArchiveWriters, AnotherDatabaseIsRefused) {
  TestArchive first;
  ASSERT_ARCHIVE_OK(first.Open());
  ASSERT_ARCHIVE_OK(first.database.SyncArchive());
  TestArchive other = first.Beside();
  ASSERT_ARCHIVE_OK(other.OpenWithoutArchive());
  ASSERT_ARCHIVE_OK(other.Close());
  EXPECT_TRUE(Mentions(other.Open().error(), "archive of another database"));
  ASSERT_ARCHIVE_OK(first.database.Put("key", "value"));
  ASSERT_ARCHIVE_OK(first.Close());
}

TEST(ArchiveWriters, AStoreThatIgnoresConditionsIsRefused) {
  TestArchive machine;
  machine.store->SetIgnoresConditions(true);
  EXPECT_EQ(machine.Open().error().code, ErrorCode::kUnsupported);
}

TEST(ArchiveWriters, AnEmptiedStoreIsFilledAgain) {
  TestArchive machine;
  ASSERT_ARCHIVE_OK(machine.Open());
  ASSERT_ARCHIVE_OK(machine.database.Put("key", "value"));
  ASSERT_ARCHIVE_OK(machine.database.Flush());
  ASSERT_ARCHIVE_OK(machine.Close());
  machine.store = std::make_shared<FaultyObjectStore>();
  ASSERT_ARCHIVE_OK(machine.Open());
  ASSERT_ARCHIVE_OK(machine.Close());
  EXPECT_EQ(machine.Restore().value(), (Content{{"key", "value"}}));
}

TEST(ArchiveWriters, InvalidOptionsAreNamed) {
  TestArchive machine;
  machine.setup.options.interval = 0ms;
  EXPECT_TRUE(Mentions(machine.Open().error(), "interval"));
  machine.setup.options = {.local_bytes_max = 1};
  EXPECT_TRUE(Mentions(machine.Open().error(), "local_bytes_max"));
  machine.setup.options = {};
  machine.options.read_only = true;
  EXPECT_TRUE(Mentions(machine.Open().error(), "read_only"));
  machine.options.read_only = false;
  ASSERT_ARCHIVE_OK(machine.OpenWithoutArchive());
  EXPECT_EQ(machine.database.SyncArchive().error().code, ErrorCode::kInvalidArgument);
}

}  // namespace firn::archive_testing::writers
