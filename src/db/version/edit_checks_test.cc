// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include <cstdint>
#include <memory>

#include "db/version/version_set.h"
#include "db/version/version_testing.h"
#include "env/testing/memory_file_system.h"

namespace firn::edit_checks_test {
namespace {

VersionEdit FlushOf(std::uint64_t number) {
  VersionEdit edit = EditAdding({FakeTable(0, number, "a", "z")});
  edit.last_sequence = SequenceNumber{number};
  edit.min_wal = WalNumber{number};
  edit.applied_index = number;
  return edit;
}

class EditChecksDeathTest : public testing::Test {
 protected:
  EditChecksDeathTest() { versions_->StartManifestFrom(FlushOf(5)).value(); }

  void ExpectAbort(const VersionEdit& edit, const char* invariant) {
    EXPECT_DEATH(static_cast<void>(versions_->Log(edit)), invariant);
  }

  const std::shared_ptr<FileSystem> files_ = std::make_shared<MemoryFileSystem>();
  const std::unique_ptr<VersionSet> versions_ =
      VersionSet::Fresh(files_, "/", std::make_shared<TableDirectory>(files_, "/", nullptr));
};

TEST_F(EditChecksDeathTest, NoCounterGoesBack) {
  VersionEdit edit;
  edit.applied_index = 4;
  ExpectAbort(edit, "I-V5.*applied_index");
  edit.min_wal = WalNumber{4};
  ExpectAbort(edit, "I-V5.*min_wal");
  edit.last_sequence = SequenceNumber{4};
  ExpectAbort(edit, "I-V5.*last_sequence");
}

TEST_F(EditChecksDeathTest, AFlushHoldsOnlyItsOwnWrites) {
  VersionEdit edit = FlushOf(6);
  TableMeta& table = edit.added[0].table;
  table.range_deletes_applied_to = {6};
  ExpectAbort(edit, "I-C7");
  table.properties.largest_sequence = {7};
  ExpectAbort(edit, "I-V5");
  table.properties.smallest_sequence = {5};
  ExpectAbort(edit, "I-V3");
  EXPECT_TRUE(versions_->Log(FlushOf(6)));
}

TEST_F(EditChecksDeathTest, AnUnreferencedBlobFileIsABugUnlessTheManifestHadIt) {
  VersionEdit edit = EditAdding({FakeTable(0, 1, "", "")});
  edit.added[0].table.name.blob = {1};
  ExpectAbort(edit, "I-B1");
  ASSERT_TRUE(versions_->StartManifestFrom(edit));
  EXPECT_TRUE(versions_->Log(FlushOf(6)));
}

}  // namespace
}  // namespace firn::edit_checks_test
