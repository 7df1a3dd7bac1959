// SPDX-License-Identifier: Apache-2.0
//
// A directory keeps its archives across changes of the URL, and its copies leave them alone.
#include <filesystem>

#include "archive/identity/former_archives.h"
#include "db/directory/directory.h"
#include "engine/archive/writer_testing.h"
#include "env/testing/temporary_directory.h"

namespace firn::archive_testing::identity {

class RenamedStore final : public ObjectStore {
 public:
  RenamedStore(std::shared_ptr<ObjectStore> store, std::string url)
      : store_(std::move(store)), url_(std::move(url)) {}

  Result<void> Put(std::string_view name, const ObjectContent& content, Overwrite how) override {
    return store_->Put(name, content, how);
  }
  Result<std::string> Get(std::string_view name, std::uint64_t at, std::uint64_t bytes) override {
    return store_->Get(name, at, bytes);
  }
  Result<std::vector<ObjectInfo>> List(std::string_view prefix, std::string_view after,
                                       std::size_t limit) override {
    return store_->List(prefix, after, limit);
  }
  Result<void> Delete(std::string_view name) override { return store_->Delete(name); }
  std::string Url() const override { return url_; }

 private:
  std::shared_ptr<ObjectStore> store_;
  std::string url_;
};

class ArchiveIdentity : public WriterFixture {
 protected:
  void Use(const std::string& url) {
    machine_.store = stores_.try_emplace(url, std::make_shared<FaultyObjectStore>()).first->second;
    machine_.wrap_store = [url](const std::shared_ptr<ObjectStore>& store) {
      return std::make_shared<RenamedStore>(store, url);
    };
  }
  void WriteTo(const std::string& url, int tables = 1) {
    SCOPED_TRACE(url);
    Use(url);
    Start();
    WriteTables(tables);
    ExpectArchived(machine_);
    ASSERT_ARCHIVE_OK(machine_.Close());
  }
  // Another machine continues "a", while this one writes more than that to "b".
  void ExpectBehindAfterDetour(std::shared_ptr<MemoryFileSystem> other_disk = nullptr) {
    TestArchive other = machine_.Beside(std::move(other_disk));
    ASSERT_TRUE(other.Open() && other.database.Put("other", "1") && other.Close());
    WriteTo("b", 6);
    Use("a");
    for (int attempt = 0; attempt < 2; ++attempt) {
      const Result<void> opened = machine_.Open();
      EXPECT_TRUE(Mentions((opened ? machine_.Close() : opened).error(), "is behind"));
    }
    EXPECT_TRUE(machine_.Restore().value().contains("other"));
    WriteTo("b");
    machine_.extended.archive_take_over = true;
    WriteTo("a");
  }
  void CopyTo(const std::string& path) {
    FileSystem& disk = *machine_.memory;
    disk.CreateDirectory(path).value();
    for (const std::string& name : disk.List(kTestDirectory).value()) {
      static_cast<void>(CopyFile(disk, JoinPath(kTestDirectory, name), disk, JoinPath(path, name)));
    }
  }
  Result<void> OpenAndClose(const std::string& path) {
    FIRN_TRY_ASSIGN(const auto engine,
                    OpenArchivedEngine(machine_.environment(), path, machine_.options,
                                       machine_.CurrentSetup()));
    return engine->Close();
  }

  std::map<std::string, std::shared_ptr<FaultyObjectStore>> stores_;
};

TEST_F(ArchiveIdentity, ADirectoryReturnsToEachOfItsArchivesUnderAnySpelling) {
  WriteTo("a");
  const Content first = model_;
  stores_["a/."] = stores_["a"];
  stores_["copy"] = store().Clone();
  for (const char* url : {"b", "a", "a/.", "a", "b", "a/.", "c", "a", "copy", "a", "copy", "a/."}) {
    WriteTo(url);
  }
  EXPECT_TRUE(HasSaid("has a gap"));
  EXPECT_TRUE(machine_.Restore({.sequence = 2}).value() == first);
  EXPECT_TRUE(machine_.Verify().value().damage.empty());
}

TEST_F(ArchiveIdentity, AReplicaReturnsUnderAnySpelling) {
  machine_.setup.database_id = 7;
  machine_.setup.is_sole_writer = [](const AppliedPoint&) { return true; };
  WriteTo("a");
  stores_["a/."] = stores_["a"];
  for (const char* url : {"b", "a", "a/.", "b", "a", "a"}) {
    WriteTo(url);
  }
  ExpectBehindAfterDetour(machine_.memory->CloneAfterKill());
}

TEST_F(ArchiveIdentity, ADirectoryIsBehindAnArchiveThatWasContinuedMeanwhile) {
  WriteTo("a");
  ExpectBehindAfterDetour();
}

TEST_F(ArchiveIdentity, ALongerLogInACopiedArchiveHidesNoSuccessor) {
  WriteTo("a");
  stores_["b"] = store().Clone();
  ExpectBehindAfterDetour();
}

TEST_F(ArchiveIdentity, AReturnToAnEmptiedArchiveIsAGap) {
  WriteTo("a");
  store().DropAll();
  WriteTo("b");
  WriteTo("a");
  EXPECT_TRUE(HasSaid("no other is left"));
}

TEST_F(ArchiveIdentity, APowerLossDuringAChangeOfTheUrlLocksNothingOut) {
  WriteTo("a");
  TestArchive before = machine_.Beside();
  Random random(1);
  std::vector<std::shared_ptr<MemoryFileSystem>> disks;
  machine_.files->SetHook([&](const Operation& operation) {
    if (operation.kind == OperationKind::kSync) {
      disks.push_back(machine_.memory->CloneAfterPowerLoss(random));
    }
  });
  Use("b");
  Start();
  machine_.files->SetHook(nullptr);
  for (const auto& disk : disks) {
    TestArchive after = before.Beside(disk);
    after.store = before.store->Clone();
    ASSERT_TRUE(after.Open() && after.database.SyncArchive());
    ExpectArchived(after);
  }
}

TEST_F(ArchiveIdentity, ADirectoryWithoutTheRecordNeedsTheFileAndTheOption) {
  Start();
  WriteTables(1);
  ASSERT_ARCHIVE_OK(machine_.database.Checkpoint("/checkpoint"));
  const std::string mark = "/checkpoint/" + FormerArchivePrefix(Newest().database_id);
  machine_.extended.archive_take_over = true;
  EXPECT_TRUE(Mentions(OpenAndClose("/checkpoint").error(), mark));
  ASSERT_ARCHIVE_OK(machine_.memory->CreateAppendable(mark));
  machine_.extended.archive_take_over = false;
  EXPECT_FALSE(OpenAndClose("/checkpoint"));
  ASSERT_TRUE(machine_.database.Put("later", "1") && machine_.database.SyncArchive());
  machine_.extended.archive_take_over = true;
  ASSERT_ARCHIVE_OK(OpenAndClose("/checkpoint"));
  EXPECT_TRUE(machine_.Restore().value() == model_);
}

TEST_F(ArchiveIdentity, ACopyIsRefusedWhileItsOriginalIsOpen) {
  Use("a");
  Start();
  WriteTables(1);
  CopyTo("/copy");
  EXPECT_TRUE(Mentions(OpenAndClose("/copy").error(), "is a copy of"));
  Use("rehearsal");
  ASSERT_ARCHIVE_OK(OpenAndClose("/copy"));
  Use("a");
  EXPECT_TRUE(Mentions(OpenAndClose("/copy").error(), "is a copy of"));
  Write(machine_);
  ExpectArchived(machine_);
  ASSERT_ARCHIVE_OK(machine_.Close());
  ASSERT_ARCHIVE_OK(OpenAndClose("/copy"));
  EXPECT_TRUE(machine_.Restore().value() == model_);
}

TEST_F(ArchiveIdentity, ACopyOfAClosedOriginalWarnsAndDisplacesItOnlyByWriting) {
  WriteTo("a");
  CopyTo("/copy");
  ASSERT_ARCHIVE_OK(OpenAndClose("/copy"));
  EXPECT_TRUE(HasSaid("warning: /copy seems to be a copy of"));
  said_.clear();
  WriteTo("a");
  EXPECT_FALSE(HasSaid("copy"));
}

TEST_F(ArchiveIdentity, AColdTableBehindAMissingMountIsNotLost) {
  namespace fs = std::filesystem;
  const TemporaryDirectory root;
  machine_.wrap_store = [&root](const auto&) { return OpenDirectoryStore(root / "mnt/a").value(); };
  machine_.setup.options.local_bytes_max = machine_.setup.pace.local_bytes_min = 1;
  Start();
  WriteTables(1, 100'000);
  ASSERT_ARCHIVE_OK(machine_.Close());
  fs::rename(root / "mnt", root / "server");
  fs::create_directory(root / "mnt");
  ASSERT_ARCHIVE_OK(machine_.Open());
  EXPECT_TRUE(Mentions(ContentOf(machine_.database).error(), "mount it"));
  fs::rename(root / "server", root / "mnt");
  machine_.Run(1min);
  EXPECT_TRUE(ContentOf(machine_.database).value() == model_);
  ASSERT_ARCHIVE_OK(machine_.Close());
}

TEST_F(ArchiveIdentity, ARecreatedDirectoryIsNoMissingMount) {
  const TemporaryDirectory root;
  machine_.wrap_store = [&root](const auto&) { return OpenDirectoryStore(root / "a").value(); };
  ASSERT_TRUE(machine_.Open() && machine_.Close());
  std::filesystem::rename(root / "a", root / "old");
  std::filesystem::create_directory(root / "a");
  ASSERT_TRUE(machine_.Open() && machine_.database.SyncArchive(3s) && machine_.Close());
}

TEST_F(ArchiveIdentity, AnOlderCopyIsBehindTheTablesOfItsOwnWriter) {
  Start();
  WriteTables(1);
  TestArchive copy = machine_.Beside(machine_.memory->CloneAfterKill());
  WriteTables(1);
  machine_.Kill();
  copy.store = machine_.store;
  store().DropAll(kManifestPrefix);
  store().DropAll(kLogPrefix);
  EXPECT_TRUE(Mentions(copy.Open().error(), "older copy"));
  Start();
  ExpectArchived(machine_);
}

TEST_F(ArchiveIdentity, AnUnfinishedFirstUploadIsReplacedOnRequest) {
  ASSERT_TRUE(machine_.OpenWithoutArchive() && machine_.database.Put("lost", "1") &&
              machine_.Close());
  store().Deny(StoreRequest::kPut, "tables/");
  ASSERT_ARCHIVE_OK(machine_.Open());
  machine_.Run(2s);
  machine_.Crash(std::make_shared<MemoryFileSystem>(), store().Clone());
  EXPECT_TRUE(Mentions(machine_.Open().error(), "archive_take_over"));
  machine_.extended.archive_take_over = true;
  Start();
  Write(machine_);
  ExpectArchived(machine_);
}

TEST_F(ArchiveIdentity, AMissingMountFailsUntilItIsBackButADeletedArchiveIsRepaired) {
  namespace fs = std::filesystem;
  const TemporaryDirectory root;
  machine_.wrap_store = [&root](const auto&) { return OpenDirectoryStore(root / "mnt/a").value(); };
  ASSERT_TRUE(machine_.Open() && machine_.Close());
  fs::rename(root / "mnt", root / "server");
  fs::create_directories(root / "mnt/stray");
  ASSERT_ARCHIVE_OK(machine_.Open());
  Write(machine_);
  EXPECT_TRUE(Mentions(machine_.database.SyncArchive(3s).error(), "mount it"));
  EXPECT_EQ(fs::remove_all(root / "mnt"), 2U);
  fs::rename(root / "server", root / "mnt");
  ASSERT_ARCHIVE_OK(machine_.database.SyncArchive());
  EXPECT_EQ(machine_.Status().gaps, 0U);
  ASSERT_ARCHIVE_OK(machine_.Close());
  fs::remove_all(root / "mnt/a");
  Start();
  EXPECT_EQ(machine_.Status().gaps, 1U);
  ExpectArchived(machine_);
  ASSERT_ARCHIVE_OK(machine_.Close());
}

}  // namespace firn::archive_testing::identity
