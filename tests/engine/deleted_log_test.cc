// SPDX-License-Identifier: Apache-2.0
//
// Tests that a WAL file which is deleted after a crash is reported. The crash and fault tests show
// that no crash looks like that.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "db/directory/directory.h"
#include "db/repair/repair.h"
#include "engine/engine_testing.h"
#include "wal/wal_file_name.h"

namespace firn::deleted_log_test {
namespace {

class DeletedLog : public testing::Test {
 protected:
  void PutAndCrash(Durability durability = Durability::kDisk) {
    test_.Open(options_).value();
    test_.Put("key", "value", {.durability = durability}).value();
    test_.CrashByKill();
  }

  // Bit 0 of `which` stands for the oldest segment.
  void DeleteSegments(unsigned which = ~0U) {
    const DirectoryListing listing = ListDirectory(test_.memory(), kTestDirectory).value();
    for (const WalNumber segment : listing.segments) {
      if (which % 2 == 1) {
        test_.memory().Delete(JoinPath(kTestDirectory, WalFileName(segment))).value();
      }
      which /= 2;
    }
  }

  void ExpectReported() {
    const Result<void> opened = test_.Open(options_);
    ASSERT_FALSE(opened.has_value());
    EXPECT_EQ(opened.error().code, ErrorCode::kCorruption);
    for (const char* part : {".wal", "missing", "firn repair"}) {
      EXPECT_NE(opened.error().context.find(part), std::string::npos) << opened.error().context;
    }
    EXPECT_EQ(test_.Open({.read_only = true}).error().code, ErrorCode::kCorruption);
    EXPECT_FALSE(Repair({.files = test_.shared_memory(), .from = kTestDirectory, .to = "/new"})
                     .value()
                     .is_whole());
  }

  Options options_ = SmallOptions();
  TestEngine test_;
};

TEST_F(DeletedLog, AnySegmentsWithSyncedWritesAreReported) {
  for (unsigned segments = 1; segments <= 3; ++segments) {
    for (unsigned which = 1; which < 1U << segments; ++which) {
      SCOPED_TRACE(testing::Message() << which << " of " << segments);
      test_ = TestEngine();
      for (unsigned run = 0; run < segments; ++run) {
        PutAndCrash();
      }
      DeleteSegments(which);
      ExpectReported();
    }
  }
}

// Only the last sync covers the two segments, so no record says that the first was synced.
TEST_F(DeletedLog, EitherSegmentOfOneSyncIsReported) {
  options_.memtable_bytes = 1 << 20;
  for (const unsigned which : {1U, 2U}) {
    test_ = TestEngine();
    test_.Open(options_).value();
    test_.Put("small", "value").value();
    test_.Put("large", std::string(100'000, 'v'), {.durability = Durability::kDisk}).value();
    test_.CrashByKill();
    DeleteSegments(which);
    ExpectReported();
  }
}

TEST_F(DeletedLog, WritesThatAnOpenHasSyncedAreReported) {
  PutAndCrash(Durability::kProcess);
  test_.Open(options_).value();
  test_.CrashByKill();
  DeleteSegments();
  ExpectReported();
}

TEST_F(DeletedLog, SegmentsWithoutUnflushedWritesAreNoLoss) {
  PutAndCrash();
  test_.Open(options_).value();
  test_.engine().Flush().value();
  for (const bool wal : {true, false, true}) {
    test_.CrashByKill();
    DeleteSegments();
    options_.wal = wal;
    ASSERT_TRUE(test_.Open(options_).has_value());
    EXPECT_EQ(test_.Get("key").value(), "value");
  }
}

TEST_F(DeletedLog, TheMarkCostsOneWriteForEachSegmentAndNoSync) {
  test_.Open(options_).value();
  std::vector<OperationKind> changes;
  test_.files().SetHook([&changes](const Operation& operation) {
    if (operation.path.ends_with("SUPER") &&
        (operation.kind == OperationKind::kWrite || operation.kind == OperationKind::kSync)) {
      changes.push_back(operation.kind);
    }
  });
  for (int put = 0; put < 10; ++put) {
    test_.Put("key", "value", {.durability = Durability::kDisk}).value();
  }
  test_.files().SetHook(nullptr);
  EXPECT_EQ(changes, std::vector{OperationKind::kWrite});
}

}  // namespace
}  // namespace firn::deleted_log_test
