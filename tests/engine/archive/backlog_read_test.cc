// SPDX-License-Identifier: Apache-2.0
//
// Frames in the backlog's files that fail to read.
#include "archive/writer/log_backlog.h"
#include "archive/writer/piece_content.h"
#include "engine/archive/archive_testing.h"

namespace firn::archive_testing::backlog_read {

class BacklogRead : public ::testing::Test {
 protected:
  void SetUp() override {
    machine_.setup.pace.backlog_memory_bytes = 4 << 10;
    ASSERT_ARCHIVE_OK(machine_.Open());
    ASSERT_ARCHIVE_OK(machine_.database.SyncArchive());
    machine_.store->SetUnreachable(true);
    for (std::uint64_t row = 0; row < 6; ++row) {
      ASSERT_ARCHIVE_OK(machine_.database.Put(KeyOf(row), NoiseOf(row, 2000)));
      machine_.Run(1s);
    }
  }
  void FailOpens(ErrorCode code, bool for_ever) {
    machine_.files->Plant({.kind = OperationKind::kOpen,
                           .name_part = std::string(kBacklogFilePrefix),
                           .for_ever = for_ever,
                           .code = code});
  }
  void ExpectNoGapAfterRetries() {
    machine_.store->SetUnreachable(false);
    machine_.Run(30s);
    EXPECT_GT(machine_.files->faults_hit(), 0U);
    machine_.files->ClearFaults();
    ASSERT_ARCHIVE_OK(machine_.database.SyncArchive());
    EXPECT_EQ(machine_.Status().gaps, 0U);
  }

  TestArchive machine_;
};

TEST_F(BacklogRead, OneFailureLeavesNoGap) {
  FailOpens(ErrorCode::kIo, /*for_ever=*/false);
  ExpectNoGapAfterRetries();
}

TEST_F(BacklogRead, ALackOfDescriptorsLeavesNoGap) {
  FailOpens(ErrorCode::kNoSpace, /*for_ever=*/true);
  ExpectNoGapAfterRetries();
}

TEST_F(BacklogRead, OnlyItsOwnReadsDecideWhetherAFrameIsLost) {
  PieceContent piece(*machine_.files);
  for (const std::string& name : machine_.memory->List(kTestDirectory).value()) {
    if (name.starts_with(kBacklogFilePrefix)) {
      const std::string path = JoinPath(kTestDirectory, name);
      piece.AppendFrameFile(path, ReadWholeFile(*machine_.memory, path).value().size());
    }
  }
  piece.AppendFrame(MappedString("end"));
  FailOpens(ErrorCode::kIo, /*for_ever=*/true);
  std::string byte(1, '\0');
  for (int attempt = 0; attempt < 3; ++attempt) {
    EXPECT_FALSE(piece.is_damaged());
    EXPECT_FALSE(piece.Read(0, byte));
    EXPECT_TRUE(piece.Read(piece.bytes() - 1, byte));
  }
  EXPECT_TRUE(piece.is_damaged());
  machine_.files->ClearFaults();
  EXPECT_TRUE(piece.Read(0, byte));
  EXPECT_FALSE(piece.is_damaged());
}

}  // namespace firn::archive_testing::backlog_read
