// SPDX-License-Identifier: Apache-2.0
//
// An archive carries the time by which its keys expire.
#include <chrono>

#include "engine/archive/archive_testing.h"

namespace firn::archive_testing::expiry {

class ArchivedExpiry : public ::testing::Test {
 protected:
  // The key is written while the clock is a year behind.
  void SetUp() override {
    machine_.scheduler->Advance(std::chrono::years(5));
    machine_.scheduler->SetWallClockError(-8760h);
    machine_.Open().value();
    machine_.database.Put("key", "value", {.expire_after = 24h}).value();
    machine_.database.SyncArchive().value();
  }

  void ExpectKeyToLiveForADay() {
    EXPECT_EQ(machine_.Restore().value(), (Content{{"key", "value"}}));
    const Reader reader = machine_.OpenReader().value();
    EXPECT_EQ(reader.database().Get("key").value(), "value");
    machine_.scheduler->manual_clock().Advance(24h);
    EXPECT_EQ(reader.database().Get("key").value(), std::nullopt);
    EXPECT_EQ(machine_.Restore().value(), Content{});
  }

  // Returns the moment before. Every later base has the deletion.
  Moment DeleteKey() {
    const Moment before{.sequence = 1};
    machine_.database.Delete("key").value();
    machine_.database.Flush().value();
    return before;
  }

  void ExpectKeyToLiveForADayAt(const Moment& moment) {
    for (const Content& expected : {Content{{"key", "value"}}, Content{}}) {
      TestArchive other = machine_.Beside();
      RestoreFromArchive(other.environment(), other.CurrentSetup(), kTestDirectory,
                         {.moment = ExactMoment::Of(moment)}, RestoredTables::kDownloaded)
          .value();
      other.OpenWithoutArchive().value();
      EXPECT_EQ(ContentOf(other.database).value(), expected);
      other.Close().value();
      machine_.scheduler->manual_clock().Advance(24h);
    }
  }

  TestArchive machine_;
};

TEST_F(ArchivedExpiry, FollowsACorrectionWhileTheWriterRuns) {
  machine_.scheduler->SetWallClockError(0h);
  machine_.Run(3min, 1s);
  ExpectKeyToLiveForADay();
}

TEST_F(ArchivedExpiry, FollowsACorrectionJustBeforeTheClose) {
  machine_.scheduler->SetWallClockError(0h);
  machine_.Close().value();
  ExpectKeyToLiveForADay();
}

TEST_F(ArchivedExpiry, FollowsACorrectionBetweenTwoRuns) {
  machine_.Close().value();
  machine_.scheduler->SetWallClockError(0h);
  machine_.Open().value();
  machine_.Close().value();
  ExpectKeyToLiveForADay();
}

TEST_F(ArchivedExpiry, ARestoredDirectoryThatCatchesUpTakesTheWritersTime) {
  TestArchive standby = machine_.Beside();
  RestoreFromArchive(standby.environment(), standby.CurrentSetup(), kTestDirectory, {},
                     RestoredTables::kDownloaded)
      .value();
  machine_.scheduler->SetWallClockError(0h);
  machine_.database.Put("later", "value", {.expire_after = 24h}).value();
  machine_.Close().value();
  standby.Open().value();
  EXPECT_EQ(ContentOf(standby.database).value(), (Content{{"key", "value"}, {"later", "value"}}));
}

TEST_F(ArchivedExpiry, APastMomentFollowsALaterCorrection) {
  const Moment before = DeleteKey();
  machine_.scheduler->SetWallClockError(0h);
  machine_.Close().value();
  machine_.scheduler->manual_clock().Reboot();
  ExpectKeyToLiveForADayAt(before);
}

TEST_F(ArchivedExpiry, APastMomentIgnoresAFalseDowntimeThatWasConfirmedLater) {
  const Moment before = DeleteKey();
  machine_.Close().value();
  machine_.scheduler->SetWallClockError(0h);
  machine_.scheduler->manual_clock().Reboot();
  machine_.Open().value();
  machine_.database.CompactRange().value();
  machine_.scheduler->SetWallClockError(-8760h);
  machine_.Close().value();
  ExpectKeyToLiveForADayAt(before);
}

}  // namespace firn::archive_testing::expiry
