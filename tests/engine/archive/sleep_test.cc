// SPDX-License-Identifier: Apache-2.0
//
// Tests that the writer of an idle database sleeps, and that whatever needs it wakes it (I-E31).
#include <gtest/gtest.h>

#include "engine/archive/writer_testing.h"

namespace firn::archive_testing {
namespace {

class SleepingWriter : public WriterFixture {
 protected:
  // Ends far from the next mark of the time.
  void StartAndRest() {
    machine_.setup.pace = {};
    Start();
    WriteTables(2);
    machine_.Run(10min + 20s);
  }
};

TEST_F(SleepingWriter, WakesOnlyForTheDutiesOfEachMinute) {
  StartAndRest();
  const std::uint64_t before = machine_.scheduler->timers_fired();
  const std::uint64_t puts = store().counts(StoreRequest::kPut).requests;
  machine_.Run(10min);
  // The engine polls the disk. The writer logs the time, looks for a manifest, and sees the result.
  EXPECT_LE(machine_.scheduler->timers_fired() - before, 4u * 10);
  EXPECT_EQ(store().counts(StoreRequest::kPut).requests - puts, 10u);
  machine_.Run(45min);
  EXPECT_LT(Health().proof_age, 10min);
}

TEST_F(SleepingWriter, ArchivesAWriteWithinTheInterval) {
  StartAndRest();
  Write(machine_);
  ExpectArchived(machine_);
}

TEST_F(SleepingWriter, ArchivesAWriteWithinALongInterval) {
  machine_.setup.options.interval = 20s;
  StartAndRest();
  for (int round = 0; round < 5; ++round) {
    Write(machine_);
    machine_.Run(19s);
    ExpectArchived(machine_);
  }
}

TEST_F(SleepingWriter, RetriesAFailureAtOnce) {
  StartAndRest();
  store().SetUnreachable(true);
  static_cast<void>(machine_.database.SyncArchive(0s));
  machine_.Run(3s);
  ASSERT_TRUE(machine_.Status().error);
  store().SetUnreachable(false);
  machine_.Run(2s);
  ExpectArchived(machine_);
}

}  // namespace
}  // namespace firn::archive_testing
