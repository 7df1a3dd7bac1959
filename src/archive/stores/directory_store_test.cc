// SPDX-License-Identifier: Apache-2.0
#include "archive/stores/directory_store.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "archive/stores/objects.h"
#include "archive/stores/objects_testing.h"
#include "env/testing/faulty_file_system.h"
#include "env/testing/memory_file_system.h"
#include "env/testing/temporary_directory.h"

namespace firn::directory_store_test {

constexpr ObjectStore::Overwrite kIfAbsent = ObjectStore::Overwrite::kNo;
using Names = std::vector<std::string>;

TEST(DirectoryStore, KeepsWholeObjectsAndNoDraftsAfterAPowerLossAtAnyStep) {
  const auto disk = std::make_shared<MemoryFileSystem>();
  const auto files = std::make_shared<FaultyFileSystem>(disk);
  const std::string bytes = RandomContent(1, 10'000);
  Random random(1);
  Names acknowledged;
  const auto check = [&] {
    const auto after = disk->CloneAfterPowerLoss(random);
    DirectoryStore store(after, "/store");
    const Names names = NamesOf(ListAll(store, "").value());
    EXPECT_TRUE(std::ranges::includes(names, acknowledged));
    EXPECT_LE(names.size(), acknowledged.size() + 1);
    for (const std::string& name : names) {
      EXPECT_TRUE(GetAll(store, name).value() == bytes) << name;
    }
    PutBytes(store, "next", "").value();
    EXPECT_EQ(after->List("/store/~drafts").value().size(), 1) << "only the store's lock";
  };
  files->SetHook([&](const Operation&) { check(); });
  DirectoryStore store(files, "/store");
  for (const char* name : {"a", "log/1/1", "log/1/2", "tables/1"}) {
    PutBytes(store, name, bytes, kIfAbsent).value();
    acknowledged.emplace_back(name);
    check();
  }
  files->SetHook({});
}

TEST(DirectoryStore, MakesAPutDurableWhenItIsRetriedAfterAnyFailure) {
  using enum OperationKind;
  for (const OperationKind kind : {kCreate, kWrite, kSync, kClose, kLink, kSyncDirectory}) {
    const auto disk = std::make_shared<MemoryFileSystem>();
    const auto files = std::make_shared<FaultyFileSystem>(disk);
    DirectoryStore store(files, "/store");
    files->Plant({.kind = kind});
    const Error error = PutBytes(store, "m/1", "bytes", kIfAbsent).error();
    EXPECT_EQ(error.code, ErrorCode::kIo);
    EXPECT_TRUE(error.context.starts_with("put /store/m/1: ")) << error.context;
    EXPECT_EQ(FailureOf(PutBytes(store, "m/1", "bytes", kIfAbsent)),
              kind == kSyncDirectory ? std::optional(ErrorCode::kAlreadyExists) : std::nullopt);
    EXPECT_EQ(disk->List("/store/~drafts").value().size(), 1) << "only the store's lock";
    Random random(1);
    DirectoryStore after(disk->CloneAfterPowerLoss(random, 0), "/store");
    EXPECT_EQ(GetAll(after, "m/1").value(), "bytes");
  }
}

TEST(DirectoryStore, SharesItsDirectoryWithAnotherWriter) {
  const TemporaryDirectory directory;
  const auto first = OpenDirectoryStore(directory.path()).value();
  const auto second = OpenDirectoryStore(directory.path()).value();
  const auto overtake = [&](std::uint64_t, std::span<char>) {
    return PutBytes(*second, "m/1", "second", kIfAbsent);
  };
  EXPECT_EQ(FailureOf(first->Put("m/1", {1, overtake}, kIfAbsent)), ErrorCode::kAlreadyExists);
  EXPECT_EQ(GetAll(*first, "m/1").value(), "second");
}

TEST(DirectoryStore, ListsAtTheCostOfTheResult) {
  const auto files = std::make_shared<FaultyFileSystem>(std::make_shared<MemoryFileSystem>());
  DirectoryStore store(files, "/store");
  for (int i = 100; i < 200; ++i) {
    PutBytes(store, "log/" + std::to_string(i), "").value();
    PutBytes(store, "tables/" + std::to_string(i), "").value();
  }
  Names touched;
  files->SetHook([&](const Operation& operation) { touched.push_back(operation.path); });
  EXPECT_EQ(NamesOf(store.List("log/", "log/150", 1).value()), Names{"log/151"});
  touched.erase(std::unique(touched.begin(), touched.end()), touched.end());
  EXPECT_EQ(touched, (Names{"/store/~drafts", "/store/log", "/store/log/150", "/store/log/151"}));
  files->SetHook({});
}

TEST(DirectoryStore, RecreatesDeletedDirectories) {
  const TemporaryDirectory directory;
  const auto store = OpenDirectoryStore(directory / "store").value();
  PutBytes(*store, "log/1", "").value();
  std::filesystem::remove_all(directory / "store/log");
  EXPECT_EQ(FailureOf(PutBytes(*store, "log/2", "")), ErrorCode::kIo);
  EXPECT_EQ(FailureOf(PutBytes(*store, "log/2", "")), std::nullopt);
}

TEST(DirectoryStore, FailsWhileItsFileSystemIsUnmounted) {
  const TemporaryDirectory directory;
  const auto store = OpenDirectoryStore(directory / "store").value();
  PutBytes(*store, "log/1", "bytes").value();
  std::filesystem::rename(directory / "store", directory / "away");
  std::filesystem::create_directory(directory / "store");
  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_EQ(FailureOf(PutBytes(*store, "log/2", "")), ErrorCode::kIo);
    EXPECT_EQ(FailureOf(GetAll(*store, "log/1")), ErrorCode::kIo);
    EXPECT_EQ(FailureOf(ListAll(*store, "")), ErrorCode::kIo);
    EXPECT_EQ(FailureOf(store->Delete("log/1")), ErrorCode::kIo);
  }
  std::filesystem::rename(directory / "away", directory / "store");  // Replaces an empty one.
  EXPECT_EQ(GetAll(*store, "log/1").value(), "bytes");
  EXPECT_EQ(FailureOf(PutBytes(*store, "log/2", "")), std::nullopt);
}

TEST(DirectoryStore, RefusesAPathThatIsNoDirectory) {
  const TemporaryDirectory directory;
  std::ofstream(directory / "file") << "text";
  EXPECT_EQ(FailureOf(OpenDirectoryStore(directory / "file")), ErrorCode::kInvalidArgument);
  EXPECT_EQ(FailureOf(OpenDirectoryStore("")), ErrorCode::kInvalidArgument);
}

}  // namespace firn::directory_store_test
