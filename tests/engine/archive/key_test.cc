// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include <functional>
#include <vector>

#include "archive/format/encryption_mark.h"
#include "archive/stores/errors_testing.h"
#include "db/directory/directory.h"
#include "db/repair/repair.h"
#include "db/version/superblock.h"
#include "engine/archive/variants_testing.h"

namespace firn::archive_testing::key_test {

class ForgottenKey : public testing::Test {
 protected:
  ForgottenKey() {
    UseKey(machine_);
    machine_.Open().value();
    machine_.database.Put("password", "swordfish").value();
  }

  static void ExpectNoUploadToAnEmptyStore(TestArchive& machine) {
    machine.store->DropAll();
    machine.wrap_store = std::identity();
    ASSERT_ARCHIVE_OK(machine.Open());
    machine.database.Put("later", "secret").value();
    EXPECT_TRUE(FailsWith(machine.database.SyncArchive(5s), ErrorCode::kInvalidArgument,
                          "no key was given"));
    EXPECT_FALSE(IsHealthy(machine.Status()));
    EXPECT_FALSE(machine.Close());
    EXPECT_TRUE(machine.store->Objects().empty());
  }

  TestArchive machine_;
};

TEST_F(ForgottenKey, StopsUploadsUntilItIsBack) {
  machine_.Kill();
  ExpectNoUploadToAnEmptyStore(machine_);
  UseKey(machine_);
  ASSERT_ARCHIVE_OK(machine_.Open());
  ASSERT_ARCHIVE_OK(AwaitHealth(machine_));
  EXPECT_EQ(machine_.Restore().value(), (Content{{"later", "secret"}, {"password", "swordfish"}}));
}

TEST_F(ForgottenKey, StopsARestoredDirectoryUntilItsMarkIsDeleted) {
  machine_.Close().value();
  TestArchive other = machine_.Beside();
  ASSERT_ARCHIVE_OK(RestoreFromArchive(other.environment(), other.CurrentSetup(), kTestDirectory,
                                       {}, RestoredTables::kDownloaded));
  ExpectNoUploadToAnEmptyStore(other);
  other.files->Delete(JoinPath(kTestDirectory, kEncryptionMarkName)).value();
  ASSERT_ARCHIVE_OK(other.Open());
  ASSERT_ARCHIVE_OK(AwaitHealth(other));
  EXPECT_EQ(other.Restore().value().size(), 2U);
}

// The power fails at each step of the repair. Whatever then opens must remember the key.
TEST_F(ForgottenKey, StopsARepairedDatabase) {
  machine_.Close().value();
  TestArchive target = machine_.Beside();
  ASSERT_ARCHIVE_OK(target.memory->CreateDirectory("/original"));
  for (const std::string& name : machine_.memory->List(kTestDirectory).value()) {
    ASSERT_ARCHIVE_OK(CopyFile(*machine_.memory, JoinPath(kTestDirectory, name), *target.memory,
                               JoinPath("/original", name)));
  }
  Random random(1);
  std::vector<std::shared_ptr<MemoryFileSystem>> disks;
  target.files->SetHook(
      [&](const Operation&) { disks.push_back(target.memory->CloneAfterPowerLoss(random)); });
  ASSERT_ARCHIVE_OK(Repair({.files = target.files, .from = "/original", .to = kTestDirectory}));
  target.files->SetHook(nullptr);
  std::erase_if(disks, [](const auto& disk) { return !Superblock::Read(*disk, kTestDirectory); });
  EXPECT_FALSE(disks.empty());
  for (const auto& disk : disks) {
    TestArchive after = machine_.Beside(disk);
    after.store->DropAll();
    after.wrap_store = std::identity();
    EXPECT_TRUE(FailsWith(after.Open(), ErrorCode::kInvalidArgument, "no key was given"));
    EXPECT_TRUE(after.store->Objects().empty());
  }
  // The mark alone does not make missing tables look cold.
  EXPECT_FALSE(ListDirectory(*target.memory, kTestDirectory).value().has_archive);
  ASSERT_ARCHIVE_OK(target.Open());
  ASSERT_ARCHIVE_OK(AwaitHealth(target));
  EXPECT_EQ(target.Restore().value(), (Content{{"password", "swordfish"}}));
}

}  // namespace firn::archive_testing::key_test
