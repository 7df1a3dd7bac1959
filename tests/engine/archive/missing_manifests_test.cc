// SPDX-License-Identifier: Apache-2.0
//
// An archive that has data but no manifest is never taken for an unused prefix.
#include <cstddef>

#include "engine/archive/writer_testing.h"

namespace firn::archive_testing::missing_manifests {

using MissingManifests = WriterFixture;

template <typename T>
bool NamesThem(const Result<T>& result) {
  return HasDamage(result) && Mentions(result.error(), "manifest/: missing");
}

TEST_F(MissingManifests, FailEveryOpenAndRestoreUntilTheyAreBack) {
  Start();
  WriteTables(2);
  ASSERT_ARCHIVE_OK(machine_.Close());
  TestArchive other = machine_.Beside();
  for (const char* also_missing : {"FIRN-ARCHIVE", "log/", "tables/"}) {
    SCOPED_TRACE(also_missing);
    store().DropAll(kManifestPrefix);
    store().DropAll(also_missing);
    const std::size_t objects = store().Objects("").size();
    EXPECT_TRUE(NamesThem(other.Open()));
    EXPECT_TRUE(NamesThem(other.OpenReader()));
    EXPECT_TRUE(NamesThem(other.Restore()));
    EXPECT_TRUE(NamesThem(other.History()));
    EXPECT_TRUE(NamesThem(other.Verify()));
    EXPECT_EQ(store().Objects("").size(), objects);
    store().BringBack();
  }
  ASSERT_ARCHIVE_OK(other.Open());
  EXPECT_TRUE(ContentOf(other.database).value() == model_);
}

TEST_F(MissingManifests, AreReplacedByTheWriterButNotByAnOlderCopy) {
  Start();
  WriteTables(1);
  TestArchive copy = machine_.Beside(machine_.memory->CloneAfterKill());
  WriteTables(1);
  ASSERT_ARCHIVE_OK(machine_.Close());
  store().DropAll(kManifestPrefix);
  EXPECT_EQ(copy.Open().error().code, ErrorCode::kBusy);
  Start();
  ExpectArchived(machine_);
}

TEST_F(MissingManifests, HoldBackAReplicaThatIsNewToThePrefix) {
  machine_.setup.database_id = 7;
  Start();
  WriteTables(1);
  ASSERT_ARCHIVE_OK(machine_.Close());
  store().DropAll(kManifestPrefix);
  const std::size_t objects = store().Objects("").size();
  TestArchive other = machine_.Beside();
  ASSERT_ARCHIVE_OK(other.Open());
  EXPECT_TRUE(NamesThem(other.database.SyncArchive(10s)));
  EXPECT_EQ(store().Objects("").size(), objects);
  store().BringBack();
  ASSERT_ARCHIVE_OK(other.database.SyncArchive(2min));
}

TEST_F(MissingManifests, AreNotAssumedAfterAFirstUploadThatWasCutShort) {
  ArchiveStore(machine_.store).PutOnce("tables/01.csv", "of another program").value();
  for (int attempt = 0; attempt < 3; ++attempt) {
    store().Deny(StoreRequest::kPut, "manifest/");
    ASSERT_ARCHIVE_OK(machine_.Open());
    Write(machine_);
    machine_.Kill();
  }
  store().ClearFaults();
  ASSERT_EQ(store().Objects(kLogPrefix).size(), 3U);
  EXPECT_EQ(machine_.Restore().error().code, ErrorCode::kNotFound);
  TestArchive other = machine_.Beside();
  other.store = store().Clone();
  ASSERT_ARCHIVE_OK(other.Open());
  ASSERT_ARCHIVE_OK(other.database.SyncArchive());
  Start();
  ExpectArchived(machine_);
}

}  // namespace firn::archive_testing::missing_manifests
