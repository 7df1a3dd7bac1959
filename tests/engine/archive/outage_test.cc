// SPDX-License-Identifier: Apache-2.0
//
// A store that does not answer.
#include "archive/format/log_piece.h"
#include "engine/archive/archive_testing.h"

namespace firn::archive_testing::outage {

std::uint64_t BacklogOnDisk(const TestArchive& machine) {
  std::uint64_t bytes = 0;
  for (const std::string& name : machine.memory->List(kTestDirectory).value()) {
    if (name.starts_with("ARCHIVE-BACKLOG")) {
      bytes += ReadWholeFile(*machine.memory, JoinPath(kTestDirectory, name)).value().size();
    }
  }
  return bytes;
}

class ArchiveOutage : public ::testing::Test {
 protected:
  void SetUp() override {
    machine_.setup.pace.backlog_memory_bytes = 4 << 10;
    machine_.setup.options.backlog_bytes_max = 64 << 10;
    machine_.setup.notify = [this](const ArchiveNotice& notice) {
      notices_.push_back(notice.kind);
    };
    machine_.options.callbacks.event = [this](const Event& event) {
      if (event.kind == Event::Kind::kArchive) {
        events_.push_back(event.text.substr(0, event.text.find_first_of(",:")));
      }
    };
    ASSERT_ARCHIVE_OK(machine_.Open());
    ASSERT_ARCHIVE_OK(machine_.database.SyncArchive());
    machine_.store->SetUnreachable(true);
  }

  void WriteFor(std::uint64_t seconds) {
    for (; seconds > 0; --seconds) {
      const std::string key = KeyOf(model_.size());
      ASSERT_ARCHIVE_OK(machine_.database.Put(key, model_[key] = NoiseOf(model_.size(), 2000)));
      machine_.Run(1s);
    }
  }

  std::vector<std::string> events_;
  std::vector<ArchiveNotice::Kind> notices_;
  TestArchive machine_;
  Content model_;
};

TEST_F(ArchiveOutage, AShortOneLeavesNoGap) {
  WriteFor(10);
  const std::pair middle(machine_.Now() - 1ms, model_);
  WriteFor(10);
  EXPECT_GT(BacklogOnDisk(machine_), 0U);
  EXPECT_EQ(machine_.Status().lag, 20s);
  EXPECT_EQ(machine_.Status().error->code, ErrorCode::kUnavailable);
  EXPECT_TRUE(Mentions(machine_.database.SyncArchive(1s).error(), machine_.store->Url()));
  machine_.store->SetUnreachable(false);
  machine_.Run(1s);
  EXPECT_EQ(machine_.Status().lag, 0s);
  EXPECT_FALSE(machine_.Status().error);
  EXPECT_EQ(BacklogOnDisk(machine_), 0U);
  EXPECT_TRUE(machine_.Restore({.time = middle.first}).value() == middle.second);
  EXPECT_EQ(events_, (std::vector<std::string>{"failing", "working again"}));
  EXPECT_EQ(notices_, (std::vector{ArchiveNotice::Kind::kFailing, ArchiveNotice::Kind::kResumed}));
}

TEST_F(ArchiveOutage, ALongOneIsBoundedAndLeavesARecordedGap) {
  WriteFor(100);
  EXPECT_LE(BacklogOnDisk(machine_), 64U << 10);
  EXPECT_EQ(machine_.Status().gaps, 1U);
  EXPECT_EQ(machine_.Status().lag, 100s);
  const ArchiveTime in_gap = machine_.Now() - 10s;
  machine_.store->SetUnreachable(false);
  ASSERT_ARCHIVE_OK(machine_.database.SyncArchive(5s));
  EXPECT_TRUE(machine_.Restore().value() == model_);
  EXPECT_EQ(machine_.History().value().back().cause, RunCause::kBacklog);
  EXPECT_TRUE(Mentions(machine_.Restore({.time = in_gap}).error(), "gap"));
  EXPECT_EQ(std::ranges::count(events_, "the backlog is full"), 1);
}

// An event goes to the disk, which a timer must not touch.
TEST_F(ArchiveOutage, TheGapIsReportedOnALane) {
  const auto gaps = [this] { return std::ranges::count(notices_, ArchiveNotice::Kind::kGap); };
  while (machine_.Status().gaps == 0) {
    WriteFor(1);
  }
  machine_.scheduler->Advance(1s);
  EXPECT_EQ(gaps(), 0);
  machine_.scheduler->RunUntilIdle();
  EXPECT_EQ(gaps(), 1);
}

TEST_F(ArchiveOutage, ADamagedBacklogFileCausesAGapAndNoDamagedPiece) {
  WriteFor(10);
  for (const std::string& name : machine_.memory->List(kTestDirectory).value()) {
    if (name.starts_with("ARCHIVE-BACKLOG")) {
      machine_.memory->SetContent(JoinPath(kTestDirectory, name), "garbage");
    }
  }
  machine_.store->SetUnreachable(false);
  ASSERT_ARCHIVE_OK(machine_.database.SyncArchive(5s));
  EXPECT_TRUE(machine_.Restore().value() == model_);
  EXPECT_TRUE(machine_.Verify().value().damage.empty());
}

TEST_F(ArchiveOutage, APieceThatIsDamagedAfterALostAnswerLeavesAGap) {
  WriteFor(10);
  machine_.store->SetHook(
      [this, puts = std::make_shared<int>()](StoreRequest request, std::string_view name) {
        if (request != StoreRequest::kPut || !name.starts_with(kLogPrefix) || ++*puts != 2) {
          return StoreFault::kNone;
        }
        for (const std::string& file : machine_.memory->List(kTestDirectory).value()) {
          if (file.starts_with("ARCHIVE-BACKLOG")) {
            machine_.memory->SetContent(JoinPath(kTestDirectory, file), "garbage");
          }
        }
        return StoreFault::kLoseAnswer;
      });
  machine_.store->SetUnreachable(false);
  WriteFor(10);
  ASSERT_ARCHIVE_OK(machine_.database.SyncArchive(5s));
  EXPECT_GT(machine_.Status().gaps, 0U);
  EXPECT_EQ(BacklogOnDisk(machine_), 0U);
  EXPECT_TRUE(machine_.Restore().value() == model_);
  EXPECT_TRUE(machine_.Verify().value().damage.empty());
}

TEST(ArchiveBacklog, ASmallBudgetLimitsItsMemoryButNotItsPieces) {
  TestArchive machine;
  machine.options.memory_budget_bytes = 4 << 20;
  machine.options.memtable_bytes = 1 << 20;
  ASSERT_ARCHIVE_OK(machine.Open());
  ASSERT_ARCHIVE_OK(machine.database.SyncArchive());
  machine.store->SetUnreachable(true);
  Content model;
  for (std::uint64_t i = 0; i < 50; ++i) {
    ASSERT_ARCHIVE_OK(machine.database.Put("key", model["key"] = NoiseOf(i, 100'000)));
    machine.Run(100ms);
  }
  EXPECT_GT(BacklogOnDisk(machine), 4'400'000U);
  machine.store->SetUnreachable(false);
  ASSERT_ARCHIVE_OK(machine.database.SyncArchive(5s));
  EXPECT_GT(std::ranges::max(machine.store->Objects(kLogPrefix), {}, &ObjectInfo::bytes).bytes,
            3U << 20);
  EXPECT_EQ(BacklogOnDisk(machine), 0U);
  EXPECT_TRUE(machine.Restore().value() == model);
  EXPECT_TRUE(machine.Verify().value().damage.empty());
}

TEST_F(ArchiveOutage, CloseReportsItAndTheNextOpenNeedsNoStore) {
  WriteFor(3);
  EXPECT_EQ(machine_.Close().error().code, ErrorCode::kUnavailable);
  ASSERT_ARCHIVE_OK(machine_.Open());
  WriteFor(3);
  machine_.store->SetUnreachable(false);
  ASSERT_ARCHIVE_OK(machine_.Close());
  EXPECT_TRUE(machine_.Restore().value() == model_);
}

TEST_F(ArchiveOutage, AnEmptyDirectoryDoesNotOpenAsANewDatabase) {
  EXPECT_EQ(machine_.Beside().Open().error().code, ErrorCode::kUnavailable);
}

}  // namespace firn::archive_testing::outage
