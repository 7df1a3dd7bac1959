// SPDX-License-Identifier: Apache-2.0
//
// A replacement takes the archive over from a writer that syncs after each write.
#include "archive/writer/handover.h"

#include "engine/archive/writer_testing.h"

namespace firn::archive_testing::handover {

class ArchiveHandover : public WriterFixture {
 protected:
  TestArchive Replacement() {
    TestArchive other = machine_.Beside();
    other.scheduler = std::make_shared<SteppedScheduler>(2);
    other.scheduler->Advance(machine_.scheduler->clock().Now());
    return other;
  }
  bool WriteAndSync(std::chrono::milliseconds timeout) {
    const std::string key = KeyOf(++writes_);
    machine_.scheduler->Advance(20ms);
    const bool is_confirmed =
        machine_.database.Put(key, "v") && machine_.database.SyncArchive(timeout);
    if (is_confirmed) {
      model_[key] = "v";
    }
    return is_confirmed;
  }
  // The old writer puts `pieces` for every four requests of its replacement.
  void Race(int pieces) {
    Start();
    TestArchive other = Replacement();
    bool is_old_writer = false;
    int credit = 0;
    store().SetHook([&](StoreRequest, std::string_view) {
      if (!std::exchange(is_old_writer, true)) {
        for (credit += pieces; credit >= 4; credit -= 4) {
          WriteAndSync(1ms);
        }
        is_old_writer = false;
      }
      return StoreFault::kNone;
    });
    Result<void> replaced = other.Open();
    replaced = replaced ? other.database.SyncArchive() : replaced;
    store().SetHook(nullptr);
    ASSERT_ARCHIVE_OK(replaced);
    EXPECT_FALSE(WriteAndSync(1min));
    EXPECT_TRUE(machine_.Status().is_stopped);
    EXPECT_GT(model_.size(), 10U);
    ExpectArchived(other);
    EXPECT_TRUE(store().Objects("FIRN-HANDOVER").empty());
    EXPECT_TRUE(other.Verify().value().damage.empty());
  }
};

TEST_F(ArchiveHandover, AFasterWriterPausesAndLosesNoConfirmedWrite) { Race(12); }

TEST_F(ArchiveHandover, AWriterThatSeesNoRequestIsOvertaken) {
  store().Deny(StoreRequest::kList, "FIRN-HANDOVER");
  Race(3);
}

TEST_F(ArchiveHandover, TheWriterResumesIfTheClaimantHasDied) {
  Start();
  ArchiveStore archive(machine_.store);
  HandoverRequest request(archive);
  ASSERT_TRUE(request.NoteLostRace(10) && request.NoteLostRace(11));
  for (int count = 0; count < 120; ++count) {
    ASSERT_TRUE(WriteAndSync(10s));
  }
  EXPECT_TRUE(HasSaid("uploads pause"));
  EXPECT_EQ(said_.find("uploads pause"), said_.rfind("uploads pause"));
  ExpectArchived(machine_);
}

TEST_F(ArchiveHandover, ABulkLoadThatIsConfirmedAfterTheSealIsNotLost) {
  Start();
  Write(machine_);
  store().Deny(StoreRequest::kPut, "manifest/");
  BulkLoad load = machine_.database.BeginBulkLoad().value();
  ASSERT_TRUE(load.Put("loaded", model_["loaded"] = "1") && load.Finish());
  machine_.Run(2s);
  TestArchive other = Replacement();
  ASSERT_ARCHIVE_OK(other.Open());
  store().ClearFaults();
  machine_.Run(2s);
  ASSERT_EQ(machine_.Status().lag, 0ms);
  EXPECT_EQ(other.Close().error().code, ErrorCode::kBusy);
  EXPECT_EQ(other.Open().error().code, ErrorCode::kBusy);
  TestArchive next = Replacement();
  ASSERT_TRUE(next.Open() && next.database.SyncArchive());
  ExpectArchived(next);
}

}  // namespace firn::archive_testing::handover
