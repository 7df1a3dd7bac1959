// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include <functional>

#include "archive/format/encryption_mark.h"
#include "archive/stores/errors_testing.h"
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

}  // namespace firn::archive_testing::key_test
